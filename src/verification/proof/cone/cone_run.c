/* Running a cone: leaves are read, steps run one after the other, the last one's region is packed.
 */
#include "verification/proof/cone/cone_impl.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/fpmode.h"
#include "foundations/base/mem.h"

static size_t element_bytes(const struct gm_cone *cone, gm_value value)
{
    return gm_dtype_size_bytes(cone->program->values[value].dtype);
}

static enum gm_status make_blocks(struct gm_cone_run_state *run, struct gm_error *err)
{
    const struct gm_cone *cone = run->cone;
    for (uint32_t i = 0; i < cone->piece_count; i++) {
        const struct gm_cone_piece *piece = &cone->pieces[i];
        run->blocks[i] =
            gm_mem_new(gm_region_count(&piece->region), element_bytes(cone, piece->value));
        if (run->blocks[i] == NULL)
            return gm_cone_no_memory(err);
        if (piece->leaf != UINT32_MAX)
            GM_TRY(run->source->leaf(run->source->ctx, piece->leaf, &piece->region, run->blocks[i],
                                     err));
    }
    return GM_OK;
}

/* Sets the floating-point mode, reads the leaves and runs every step. To be ended in every case.
   `states`: bytes of floats, which may stand anywhere. */
static enum gm_status run_begin(struct gm_cone_run_state *run, const struct gm_cone *cone,
                                const struct gm_cone_source *source, const uint8_t *states,
                                struct gm_error *err)
{
    *run = (struct gm_cone_run_state){.cone = cone, .source = source, .mode = gm_fpmode_enter()};
    run->blocks = gm_mem_new(cone->piece_count, sizeof *run->blocks);
    run->states = gm_mem_new(cone->state_floats, sizeof *run->states);
    if (run->blocks == NULL || run->states == NULL)
        return gm_cone_no_memory(err);
    if (states != NULL)
        memcpy(run->states, states, cone->state_floats * sizeof *run->states);
    GM_TRY(make_blocks(run, err));
    for (uint32_t i = 0; i < cone->step_count; i++)
        GM_TRY(gm_cone_step_run(run, cone->steps[i], err));
    return GM_OK;
}

static void run_end(struct gm_cone_run_state *run)
{
    for (uint32_t i = 0; run->blocks != NULL && i < run->cone->piece_count; i++)
        gm_mem_free(run->blocks[i]);
    gm_mem_free(run->blocks);
    gm_mem_free(run->states);
    gm_fpmode_restore(run->mode);
}

uint32_t gm_cone_piece_at(const struct gm_cone *cone, gm_value value, uint64_t row, uint64_t col)
{
    const struct gm_region at = {row, 1, col, 1};
    uint32_t low = 0, high = cone->piece_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (cone->pieces[middle].value < value)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < cone->piece_count && cone->pieces[low].value == value; low++)
        if (gm_region_contains(&cone->pieces[low].region, &at))
            return low;
    return UINT32_MAX;
}

/* What the last step gave, as it stands in the chunk. */
static void pack(const struct gm_cone_run_state *run, uint8_t chunk[static GM_TILE_BYTES])
{
    const struct gm_cone *cone = run->cone;
    const uint32_t piece = cone->steps[cone->step_count - 1]->piece;
    const struct gm_region *region = &cone->pieces[piece].region;
    if (cone->has_strip)
        gm_cone_strip_pack(cone, region, run->blocks[piece], chunk);
    else
        gm_region_pack(&cone->program->values[cone->value], region, run->blocks[piece], cone->chunk,
                       chunk);
}

static enum gm_status check_extent(const struct gm_cone *cone, enum gm_part_extent extent,
                                   struct gm_error *err)
{
    return cone->extent == extent
               ? GM_OK
               : gm_error_set(err, GM_INVALID, "cone: it is run by another function");
}

enum gm_status gm_cone_run(const struct gm_cone *cone, const struct gm_cone_source *source,
                           uint8_t chunk[static GM_TILE_BYTES], struct gm_error *err)
{
    struct gm_cone_run_state run;
    GM_TRY(check_extent(cone, GM_PART_ALL, err));
    enum gm_status status = run_begin(&run, cone, source, NULL, err);
    if (status == GM_OK)
        pack(&run, chunk);
    run_end(&run);
    return status;
}

enum gm_status gm_cone_stage_run(const struct gm_cone *cone, const struct gm_cone_source *source,
                                 uint8_t *state, struct gm_error *err)
{
    struct gm_cone_run_state run;
    GM_TRY(check_extent(cone, GM_PART_STAGE, err));
    enum gm_status status = run_begin(&run, cone, source, state, err);
    if (status == GM_OK)
        memcpy(state, run.states, cone->state_floats * sizeof *run.states);
    run_end(&run);
    return status;
}

enum gm_status gm_cone_end_run(const struct gm_cone *cone, const struct gm_cone_source *source,
                               const uint8_t *states, uint8_t chunk[static GM_TILE_BYTES],
                               struct gm_error *err)
{
    struct gm_cone_run_state run;
    GM_TRY(check_extent(cone, GM_PART_END, err));
    enum gm_status status = run_begin(&run, cone, source, states, err);
    if (status == GM_OK)
        pack(&run, chunk);
    run_end(&run);
    return status;
}
