/* Making a cone: from the wanted chunk back, value by value, each when all that read it have said
   what they want. */
#include "verification/proof/cone/cone_impl.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"

#define NONE UINT32_MAX

void gm_cone_free(struct gm_cone *cone)
{
    if (cone == NULL)
        return;
    for (uint32_t i = 0; cone->steps != NULL && i < cone->step_count; i++)
        gm_mem_free(cone->steps[i]);
    gm_mem_free(cone->steps);
    gm_mem_free(cone->pieces);
    gm_mem_free(cone->leaves);
    gm_mem_free(cone);
}

static void builder_fini(struct gm_cone_builder *b)
{
    gm_mem_free(b->known);
    gm_mem_free(b->first);
    gm_mem_free(b->dense);
    gm_mem_free(b->wants);
    gm_mem_free(b->scratch);
}

static enum gm_status no_memory(struct gm_error *err)
{
    return gm_error_set(err, GM_NO_MEMORY, "no memory for a cone");
}

bool gm_cone_is_leaf(const struct gm_program *program, gm_value value)
{
    if (value < program->input_count)
        return true;
    const struct gm_node *node = gm_program_writer(program, value);
    return (node->commit >> (value - node->output_first) & 1) != 0;
}

/* To find its stages, gm_stages_behind looks at all that lies between a value and a long sum. */
static uint64_t cone_steps(const struct gm_cone_builder *b, const struct gm_node *last)
{
    uint64_t steps = GM_EFFORT_CONE + b->end / 8;
    for (uint32_t i = 0; i < last->input_count; i++) {
        const gm_value input = last->inputs[i];
        if (!gm_cone_is_leaf(b->program, input) && gm_stages_of(b->program, input).count > 0)
            steps += GM_EFFORT_ITEM * (uint64_t)(b->end - input);
    }
    return steps;
}

static enum gm_status builder_init(struct gm_cone_builder *b, const struct gm_program *program,
                                   gm_value value, struct gm_cone_goal goal, struct gm_error *err)
{
    const struct gm_node *last = gm_program_writer(program, value);
    *b = (struct gm_cone_builder){
        .program = program, .effort = goal.effort, .want_free = NONE, .ended = GM_VALUE_NONE};
    b->end = last->output_first + gm_op_find(last->op)->output_count;
    b->lowest = b->end;
    b->cone = gm_mem_new(1, sizeof *b->cone);
    b->known = gm_mem_new(b->end, sizeof *b->known);
    b->first = gm_mem_new(b->end, sizeof *b->first);
    b->dense = gm_mem_new(b->end, sizeof *b->dense);
    b->scratch = goal.outline ? gm_mem_new(1, sizeof *b->scratch) : NULL;
    if (b->cone == NULL || b->known == NULL || b->first == NULL || b->dense == NULL ||
        (goal.outline && b->scratch == NULL))
        return no_memory(err);
    memset(b->first, 0xff, b->end * sizeof *b->first);
    return gm_effort_spend(b->effort, cone_steps(b, last), err);
}

static enum gm_status check_asked(const struct gm_program *program, gm_value value, uint64_t chunk,
                                  struct gm_error *err)
{
    if (value < program->input_count || value >= program->value_count)
        return gm_error_set(err, GM_INVALID, "cone: value %" PRIu32 " is none that is computed",
                            value);
    const struct gm_node *node = gm_program_writer(program, value);
    if ((node->commit >> (value - node->output_first) & 1) == 0)
        return gm_error_set(err, GM_INVALID, "cone: value %" PRIu32 " is not committed", value);
    uint64_t chunks = gm_region_chunk_count(&program->values[value]);
    if (chunk >= chunks)
        return gm_error_set(err, GM_INVALID, "cone: chunk %" PRIu64 " of %" PRIu64, chunk, chunks);
    return GM_OK;
}

/* Steps for whatever is wanted and not known, from the latest value to the earliest. */
static enum gm_status walk_back(struct gm_cone_builder *b, gm_value from, struct gm_error *err)
{
    for (gm_value value = from; value-- > b->lowest;) {
        if (b->known[value])
            continue;
        for (uint32_t at = b->first[value]; at != NONE; at = b->wants[at].next) {
            const struct gm_region region = b->wants[at].region; /* the list may move */
            if (value == b->ended && !gm_region_equal(&region, &b->ended_region))
                return gm_error_set(err, GM_INTERNAL, "cone: states of another region");
            const struct gm_cone_goal goal = {.extent =
                                                  value == b->ended ? GM_PART_END : GM_PART_ALL};
            GM_TRY(gm_cone_step_add(b, value, &region, goal, err));
        }
    }
    return gm_effort_spend(b->effort, (b->end - b->lowest) / 2, err);
}

static int order_leaves(const void *a, const void *b)
{
    const struct gm_cone_leaf *x = a, *y = b;
    if (x->value != y->value)
        return x->value < y->value ? -1 : 1;
    if (x->sparse != y->sparse)
        return x->sparse ? 1 : -1;
    return gm_region_order(&x->region, &y->region);
}

/* What is wanted of known values becomes leaves. */
static enum gm_status make_leaves(struct gm_cone_builder *b, struct gm_error *err)
{
    struct gm_cone *cone = b->cone;
    cone->leaves = gm_mem_new(b->want_count, sizeof *cone->leaves);
    if (cone->leaves == NULL)
        return no_memory(err);
    for (uint32_t at = 0; at < b->want_count; at++) {
        const struct gm_cone_want *want = &b->wants[at];
        if (want->value != GM_VALUE_NONE && b->known[want->value])
            cone->leaves[cone->leaf_count++] =
                (struct gm_cone_leaf){want->value, want->region, want->sparse};
    }
    if (cone->leaf_count > GM_CONE_LEAVES_MAX)
        return gm_error_set(err, GM_LIMIT, "cone: over %d leaves", GM_CONE_LEAVES_MAX);
    qsort(cone->leaves, cone->leaf_count, sizeof *cone->leaves, order_leaves);
    for (const struct gm_cone_leaf *leaf = cone->leaves; leaf < cone->leaves + cone->leaf_count;
         leaf++) {
        if (!leaf->sparse)
            cone->leaf_bytes = gm_u64_saturating_add(
                cone->leaf_bytes, gm_cone_region_bytes(b->program, leaf->value, &leaf->region));
    }
    cone->bytes = gm_u64_saturating_add(
        cone->bytes, gm_u64_saturating_add(cone->leaf_bytes, b->workspace_bytes));
    return GM_OK;
}

static int order_pieces(const void *a, const void *b)
{
    const struct gm_cone_piece *x = a, *y = b;
    if (x->value != y->value)
        return x->value < y->value ? -1 : 1;
    return gm_region_order(&x->region, &y->region);
}

static uint32_t find_piece(const struct gm_cone *cone, gm_value value,
                           const struct gm_region *region)
{
    const struct gm_cone_piece key = {.value = value, .region = *region};
    const struct gm_cone_piece *found =
        bsearch(&key, cone->pieces, cone->piece_count, sizeof *cone->pieces, order_pieces);
    return (uint32_t)(found - cone->pieces);
}

/* One block of memory for every leaf that is read at once, and for what every step gives. */
static enum gm_status make_pieces(struct gm_cone_builder *b, struct gm_error *err)
{
    struct gm_cone *cone = b->cone;
    cone->pieces = gm_mem_new(cone->leaf_count + cone->step_count, sizeof *cone->pieces);
    if (cone->pieces == NULL)
        return no_memory(err);
    for (uint32_t i = 0; i < cone->leaf_count; i++)
        if (!cone->leaves[i].sparse)
            cone->pieces[cone->piece_count++] =
                (struct gm_cone_piece){cone->leaves[i].value, cone->leaves[i].region, i};
    for (uint32_t i = 0; i < cone->step_count; i++) {
        const struct gm_part *part = &cone->steps[i]->part;
        cone->pieces[cone->piece_count++] = (struct gm_cone_piece){
            cone->steps[i]->node->output_first + part->output, part->wanted, NONE};
    }
    qsort(cone->pieces, cone->piece_count, sizeof *cone->pieces, order_pieces);
    for (uint32_t i = 0; i < cone->step_count; i++) {
        struct gm_cone_step *step = cone->steps[i];
        step->piece =
            find_piece(cone, step->node->output_first + step->part.output, &step->part.wanted);
    }
    return GM_OK;
}

static void reverse_steps(struct gm_cone *cone)
{
    for (uint32_t i = 0, j = cone->step_count; i + 1 < j--; i++) {
        struct gm_cone_step *step = cone->steps[i];
        cone->steps[i] = cone->steps[j];
        cone->steps[j] = step;
    }
}

static enum gm_status make(struct gm_cone_builder *b, gm_value value, uint64_t chunk,
                           uint32_t strip, struct gm_cone_goal goal, struct gm_error *err)
{
    struct gm_cone *cone = b->cone;
    *cone = (struct gm_cone){.program = b->program,
                             .value = value,
                             .chunk = chunk,
                             .extent = goal.extent,
                             .has_strip = strip != GM_CONE_ALL_STRIPS,
                             .strip = strip};
    const struct gm_region region = gm_cone_strip_region(b->program, value, chunk, strip);
    if (goal.extent == GM_PART_STAGE)
        value = gm_stages_behind(b->program, value);
    if (goal.extent == GM_PART_END && gm_stages_of(b->program, value).count == 0) {
        b->ended = gm_stages_behind(b->program, value);
        b->ended_region = region;
        goal.extent = GM_PART_ALL;
    }
    GM_TRY(gm_cone_step_add(b, value, &region, goal, err));
    GM_TRY(walk_back(b, gm_program_writer(b->program, value)->output_first, err));
    GM_TRY(make_leaves(b, err));
    if (goal.outline)
        return GM_OK;
    reverse_steps(cone);
    return make_pieces(b, err);
}

enum gm_status gm_cone_make(const struct gm_program *program, gm_value value, uint64_t chunk,
                            uint32_t strip, struct gm_cone_goal goal, struct gm_cone **out,
                            struct gm_error *err)
{
    GM_TRY(check_asked(program, value, chunk, err));
    struct gm_cone_builder builder;
    enum gm_status status = builder_init(&builder, program, value, goal, err);
    if (status == GM_OK)
        status = make(&builder, value, chunk, strip, goal, err);
    builder_fini(&builder);
    if (status != GM_OK) {
        gm_cone_free(builder.cone);
        return status;
    }
    *out = builder.cone;
    return GM_OK;
}

enum gm_status gm_cone_new(const struct gm_program *program, gm_value value, uint64_t chunk,
                           struct gm_cone **out, struct gm_error *err)
{
    const struct gm_cone_goal goal = {.extent = GM_PART_ALL};
    return gm_cone_make(program, value, chunk, GM_CONE_ALL_STRIPS, goal, out, err);
}

const struct gm_cone_leaf *gm_cone_leaves(const struct gm_cone *cone, uint32_t *count)
{
    *count = cone->leaf_count;
    return cone->leaves;
}

uint64_t gm_cone_flops(const struct gm_cone *cone)
{
    return cone->flops;
}

uint64_t gm_cone_leaf_bytes(const struct gm_cone *cone)
{
    return cone->leaf_bytes;
}

uint64_t gm_cone_bytes(const struct gm_cone *cone)
{
    return cone->bytes;
}
