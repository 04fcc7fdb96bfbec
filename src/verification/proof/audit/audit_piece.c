#include "verification/proof/audit/audit_piece.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "kernels/dialect.h"

enum { WORDS = GM_TILE_BYTES / 4 };

/* Words of the chunk that the tile is about. */
static struct gm_cone_words words_of(const struct gm_program *program,
                                     const struct gm_audit_tile *tile)
{
    return gm_cone_strip_words(program, gm_audit_tile_value(program, tile), tile->chunk,
                               tile->strip);
}

const uint8_t *gm_audit_chunk(const struct gm_audit_ground *ground,
                              const struct gm_audit_tile *tile)
{
    const struct gm_audit_need *need = gm_audit_need_find(
        ground->needs, tile->iteration, gm_audit_tile_value(ground->view->program, tile));
    const uint8_t *at = need->data.data;
    for (uint32_t i = 0;; i++) {
        const struct gm_chunk_run *run = &need->runs.runs[i];
        assert(i < need->runs.count && tile->chunk >= run->first);
        if (tile->chunk < run->first + run->count)
            return at + (tile->chunk - run->first) * GM_TILE_BYTES;
        at += run->count * GM_TILE_BYTES;
    }
}

static bool is_nan(uint32_t bits)
{
    return (bits & 0x7fffffff) > 0x7f800000;
}

static void found(struct gm_audit_finding *out, enum gm_fraud_kind kind, uint32_t element,
                  uint32_t expected, uint32_t got)
{
    out->kind = kind;
    out->element = element;
    out->expected_bits = expected;
    out->found_bits = got;
}

static void compare(const struct gm_audit_ground *ground, const struct gm_audit_tile *tile,
                    const uint8_t *expected, enum gm_fraud_kind kind, struct gm_audit_finding *out)
{
    const struct gm_cone_words words = words_of(ground->view->program, tile);
    const uint8_t *signed_chunk = gm_audit_chunk(ground, tile);
    for (uint32_t i = words.first; i < words.first + words.count; i++) {
        uint32_t e = gm_load_u32(expected + 4 * i);
        uint32_t f = gm_load_u32(signed_chunk + 4 * i);
        if (e == f)
            continue;
        found(out, kind, i, e, f);
        return;
    }
}

/* Takes the cone. */
static enum gm_status run_and_free(struct gm_audit_ground *ground, uint64_t iteration,
                                   struct gm_cone *cone, const uint8_t *states, uint8_t *chunk,
                                   struct gm_audit_finding *out, struct gm_error *err)
{
    enum gm_status status = states == NULL
                                ? gm_audit_run(ground, iteration, cone, chunk, err)
                                : gm_audit_run_end(ground, iteration, cone, states, chunk, err);
    out->flops += gm_cone_flops(cone);
    gm_cone_free(cone);
    return status;
}

enum gm_status gm_audit_tile_check(struct gm_audit_ground *ground, const struct gm_audit_tile *tile,
                                   struct gm_audit_finding *out, struct gm_error *err)
{
    const struct gm_program *program = ground->view->program;
    uint8_t chunk[GM_TILE_BYTES];
    struct gm_cone *cone;
    gm_value value = gm_audit_tile_value(program, tile);
    GM_TRY(gm_cone_strip_new(program, value, tile->chunk, tile->strip, &cone, err));
    GM_TRY(run_and_free(ground, tile->iteration, cone, NULL, chunk, out, err));
    compare(ground, tile, chunk, GM_FRAUD_TILE, out);
    return GM_OK;
}

enum gm_status gm_audit_sum_check(struct gm_audit_ground *ground, const struct gm_audit_tile *tile,
                                  const uint8_t *states, struct gm_audit_finding *out,
                                  struct gm_error *err)
{
    const struct gm_program *program = ground->view->program;
    uint8_t chunk[GM_TILE_BYTES];
    struct gm_cone *cone;
    gm_value value = gm_audit_tile_value(program, tile);
    GM_TRY(gm_cone_end_new(program, value, tile->chunk, tile->strip, &cone, err));
    GM_TRY(run_and_free(ground, tile->iteration, cone, states, chunk, out, err));
    compare(ground, tile, chunk, GM_FRAUD_SUM, out);
    return GM_OK;
}

/* States are not stored anywhere, so their NaNs have no one form. */
static void compare_states(const struct gm_program *program, const struct gm_audit_tile *tile,
                           uint32_t size_bytes, const uint8_t *expected, const uint8_t *stated,
                           struct gm_audit_finding *out)
{
    for (uint32_t i = 0; i < size_bytes / 4; i++) {
        uint32_t e = gm_load_u32(expected + 4 * i);
        uint32_t f = gm_load_u32(stated + 4 * i);
        if (e == f || (is_nan(e) && is_nan(f)))
            continue;
        uint32_t element = gm_cone_state_element(program, gm_audit_tile_value(program, tile),
                                                 tile->chunk, tile->strip, i);
        found(out, GM_FRAUD_STAGE, element, e, f);
        return;
    }
}

enum gm_status gm_audit_stage_check(struct gm_audit_ground *ground,
                                    const struct gm_audit_tile *tile, uint32_t stage,
                                    const uint8_t *before, const uint8_t *stated,
                                    struct gm_audit_finding *out, struct gm_error *err)
{
    const struct gm_program *program = ground->view->program;
    const gm_value value = gm_audit_tile_value(program, tile);
    const uint32_t size_bytes =
        gm_cone_stages(program, value, tile->chunk, tile->strip).state_bytes;
    struct gm_cone *cone;
    GM_TRY(gm_cone_stage_new(program, value, tile->chunk, tile->strip, stage, &cone, err));
    uint8_t *state = gm_mem_new(1, size_bytes);
    enum gm_status status = GM_OK;
    if (state == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory");
    else if (before != NULL)
        memcpy(state, before, size_bytes);
    if (status == GM_OK)
        status = gm_audit_run_stage(ground, tile->iteration, cone, state, err);
    if (status == GM_OK)
        compare_states(program, tile, size_bytes, state, stated, out);
    if (out->kind == GM_FRAUD_STAGE)
        out->stage = stage;
    out->flops += gm_cone_flops(cone);
    gm_cone_free(cone);
    gm_mem_free(state);
    return status;
}

enum gm_status gm_audit_piece_check(struct gm_audit_ground *ground,
                                    const struct gm_audit_tile *tile, const uint8_t *states,
                                    struct gm_audit_finding *out, struct gm_error *err)
{
    const struct gm_program *program = ground->view->program;
    const struct gm_cone_stages stages =
        gm_cone_stages(program, gm_audit_tile_value(program, tile), tile->chunk, tile->strip);
    if (stages.count == 0)
        return gm_audit_tile_check(ground, tile, out, err);
    GM_TRY(gm_audit_sum_check(ground, tile, states, out, err));
    for (uint32_t s = 0; s < stages.count && out->kind == GM_FRAUD_NONE; s++) {
        const uint8_t *stated = states + (size_t)s * stages.state_bytes;
        GM_TRY(gm_audit_stage_check(ground, tile, s, s == 0 ? NULL : stated - stages.state_bytes,
                                    stated, out, err));
    }
    return GM_OK;
}

void gm_audit_place_check(struct gm_audit_ground *ground, const struct gm_audit_tile *tile,
                          struct gm_audit_finding *out)
{
    const struct gm_program *program = ground->view->program;
    const uint8_t *chunk = gm_audit_chunk(ground, tile);
    bool reals = program->values[gm_audit_tile_value(program, tile)].dtype == GM_DTYPE_F32;
    for (uint32_t i = 0; i < WORDS && reals; i++) {
        if ((gm_load_u32(chunk + 4 * i) & 0x7f800000) == 0x7f800000)
            return;
    }
    out->kind = GM_FRAUD_PLACE;
}

void gm_audit_element_place(const struct gm_program *program, const struct gm_audit_tile *tile,
                            uint32_t element, uint64_t *row, uint64_t *column)
{
    const struct gm_tensor_desc *desc = &program->values[gm_audit_tile_value(program, tile)];
    struct gm_tile_layout layout = gm_tensor_layout_of(desc);
    if (layout.tiled) {
        *row = tile->chunk / layout.tile_columns * GM_TILE_SIDE + element / GM_TILE_SIDE;
        *column = tile->chunk % layout.tile_columns * GM_TILE_SIDE + element % GM_TILE_SIDE;
        return;
    }
    uint64_t at = tile->chunk * WORDS + element;
    uint64_t columns = desc->dims[desc->rank - 1];
    *row = at / columns;
    *column = at % columns;
}

void gm_audit_finding_text(const struct gm_program *program, const struct gm_audit_tile *tile,
                           const struct gm_audit_finding *finding, char *out, size_t size_bytes)
{
    const struct gm_tensor_desc *desc = &program->values[gm_audit_tile_value(program, tile)];
    const char *name = gm_op_find(program->nodes[tile->node].op)->name;
    char piece[64] = "";
    uint64_t row, column;
    gm_audit_element_place(program, tile, finding->element, &row, &column);
    if (finding->kind == GM_FRAUD_PLACE) {
        snprintf(out, size_bytes,
                 "the tile said to hold NaN or infinity holds none: iteration %" PRIu64
                 ", operation %" PRIu32 " (%s), output %" PRIu32 ", tile %" PRIu64,
                 tile->iteration, tile->node, name, tile->output, tile->chunk);
        return;
    }
    if (finding->kind == GM_FRAUD_STAGE)
        snprintf(piece, sizeof piece, ", stage %" PRIu32 " of its sum", finding->stage);
    snprintf(out, size_bytes,
             "iteration %" PRIu64 ", operation %" PRIu32 " (%s), output %" PRIu32 ", tile %" PRIu64
             "%s: row %" PRIu64 ", column %" PRIu64 " is 0x%08" PRIx32 "%s, %s 0x%08" PRIx32,
             tile->iteration, tile->node, name, tile->output, tile->chunk, piece, row, column,
             finding->found_bits, finding->kind == GM_FRAUD_SUM ? " in the committed tile" : "",
             finding->kind == GM_FRAUD_SUM ? "the stated states end in" : "the operation gives",
             finding->expected_bits);
    size_t used = strlen(out);
    if (desc->dtype == GM_DTYPE_F32 && used < size_bytes)
        snprintf(out + used, size_bytes - used, " (%.9g, not %.9g)",
                 (double)gm_bits_f32(finding->expected_bits),
                 (double)gm_bits_f32(finding->found_bits));
}
