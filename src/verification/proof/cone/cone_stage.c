/* Long sums, stage by stage. */
#include <inttypes.h>

#include "foundations/base/mem.h"
#include "verification/proof/cone/cone_impl.h"

enum { PER_CHUNK = GM_TILE_BYTES / sizeof(float) };

static struct gm_stages behind(const struct gm_program *program, gm_value value)
{
    return gm_stages_of(program, gm_stages_behind(program, value));
}

struct gm_cone_stages gm_cone_stages(const struct gm_program *program, gm_value value,
                                     uint64_t chunk, uint32_t strip)
{
    const struct gm_stages stages = behind(program, value);
    if (stages.count == 0)
        return (struct gm_cone_stages){0};
    const struct gm_region region = gm_cone_region(program, value, chunk, strip);
    uint64_t bytes = gm_region_count(&region) * stages.state_words * sizeof(float);
    return (struct gm_cone_stages){stages.count, (uint32_t)bytes};
}

uint32_t gm_cone_state_element(const struct gm_program *program, gm_value value, uint64_t chunk,
                               uint32_t strip, uint32_t word)
{
    const struct gm_tensor_desc *desc = &program->values[value];
    const struct gm_region tile = gm_region_of_chunk(desc, chunk);
    const struct gm_region region = gm_cone_region(program, value, chunk, strip);
    uint64_t at = word / behind(program, value).state_words;
    uint64_t row = region.row_first + at / region.col_count;
    uint64_t col = region.col_first + at % region.col_count;
    if (desc->rank >= 2 && gm_tensor_cols(desc) >= GM_TILE_SIDE)
        return (uint32_t)((row - tile.row_first) * GM_TILE_SIDE + col - tile.col_first);
    /* Rows of a narrow matrix are computed wholly, and may begin before the chunk or end behind it.
     */
    uint64_t flat = row * gm_tensor_cols(desc) + col, first = chunk * PER_CHUNK;
    if (flat < first)
        return 0;
    return flat - first < PER_CHUNK ? (uint32_t)(flat - first) : PER_CHUNK - 1;
}

static enum gm_status make(const struct gm_program *program, gm_value value, uint64_t chunk,
                           uint32_t strip, struct gm_cone_goal goal, struct gm_cone **out,
                           struct gm_error *err)
{
    const struct gm_stages stages = behind(program, value);
    if (goal.stage >= stages.count)
        return gm_error_set(err, GM_INVALID, "cone: stage %" PRIu32 " of %" PRIu32, goal.stage,
                            stages.count);
    GM_TRY(gm_cone_strip_pick(program, value, chunk, &strip, err));
    GM_TRY(gm_cone_make(program, value, chunk, strip, goal, out, err));
    const struct gm_region region = gm_cone_strip_region(program, value, chunk, strip);
    (*out)->state_floats = gm_region_count(&region) * stages.state_words *
                           (goal.extent == GM_PART_END ? stages.count : 1);
    (*out)->bytes = gm_u64_saturating_add((*out)->bytes, (*out)->state_floats * sizeof(float));
    return GM_OK;
}

enum gm_status gm_cone_stage_new(const struct gm_program *program, gm_value value, uint64_t chunk,
                                 uint32_t strip, uint32_t stage, struct gm_cone **out,
                                 struct gm_error *err)
{
    const struct gm_cone_goal goal = {.extent = GM_PART_STAGE, .stage = stage};
    return make(program, value, chunk, strip, goal, out, err);
}

enum gm_status gm_cone_end_new(const struct gm_program *program, gm_value value, uint64_t chunk,
                               uint32_t strip, struct gm_cone **out, struct gm_error *err)
{
    const struct gm_cone_goal goal = {.extent = GM_PART_END};
    return make(program, value, chunk, strip, goal, out, err);
}

enum gm_status gm_cone_outline_new(const struct gm_program *program, gm_value value, uint64_t chunk,
                                   uint32_t strip, uint32_t part, struct gm_effort *effort,
                                   struct gm_cone **out, struct gm_error *err)
{
    struct gm_cone_goal goal = {.extent = GM_PART_ALL, .outline = true, .effort = effort};
    if (part == GM_CONE_WHOLE) {
        GM_TRY(gm_cone_strip_pick(program, value, chunk, &strip, err));
        return gm_cone_make(program, value, chunk, strip, goal, out, err);
    }
    const bool is_end = part == behind(program, value).count;
    goal.extent = is_end ? GM_PART_END : GM_PART_STAGE;
    goal.stage = is_end ? 0 : part;
    return make(program, value, chunk, strip, goal, out, err);
}
