#include "backends/cuda/fuse/batch.h"

#include <assert.h>
#include <string.h>

#include "backends/cuda/launch.h"
#include "foundations/base/mem.h"

enum {
    NODES_MAX = 256,     /* This many operations are compared with each other. */
    COUNT_MAX = 1 << 22, /* A larger launch gains nothing, and a batch of them could fill a grid. */
};

static enum gm_batch_kind kind_of(enum gm_kernel kernel)
{
    switch (kernel) {
    case GM_KERNEL_adamw_constants:
        return GM_BATCH_ADAMW_CONSTANTS;
    case GM_KERNEL_adamw_fours:
        return GM_BATCH_ADAMW;
    case GM_KERNEL_sum_lanes:
        return GM_BATCH_SUM;
    case GM_KERNEL_sum_squares_lanes:
        return GM_BATCH_SUM_SQUARES;
    case GM_KERNEL_copy_cols:
        return GM_BATCH_COPY_COLS;
    case GM_KERNEL_check_finite:
        return GM_BATCH_CHECK_FINITE;
    default:
        return GM_BATCH_NONE;
    }
}

/* ---- the order of the steps ---- */

/* The steps of one operation. Those from `roots` on take the roots of its outputs. */
struct member {
    uint32_t first, roots, end;
};

/* Returns the operation whose steps begin at `first`, and whether all of them could be batched. */
static bool member_read(const struct gm_steps *s, uint32_t first, struct member *out)
{
    bool batched = true;
    *out = (struct member){first, first, first};
    for (; out->end < s->count && s->steps[out->end].node == s->steps[first].node; out->end++) {
        const struct gm_step *step = &s->steps[out->end];
        out->roots += !step->root;
        batched = batched && (step->root || (kind_of(step->kernel) != GM_BATCH_NONE &&
                                             step->rows == 1 && step->count <= COUNT_MAX));
    }
    return batched;
}

static bool overlap(const struct gm_plan *plan, gm_value a, gm_value b)
{
    const struct gm_plan_value *x = &plan->values[a], *y = &plan->values[b];
    const bool x_outside = x->place == GM_PLACE_INPUT || x->place == GM_PLACE_OUTPUT;
    if (x_outside || y->place == GM_PLACE_INPUT || y->place == GM_PLACE_OUTPUT)
        return x->place == y->place && x->index == y->index;
    return x->offset_bytes < y->offset_bytes + gm_tensor_size_bytes(&plan->program->values[b]) &&
           y->offset_bytes < x->offset_bytes + gm_tensor_size_bytes(&plan->program->values[a]);
}

static bool disturbs(const struct gm_plan *plan, const struct gm_node *a, const struct gm_node *b)
{
    for (uint32_t j = 0; j < gm_node_output_count(a); j++) {
        for (uint32_t slot = 0; slot < b->input_count + gm_node_output_count(b); slot++) {
            if (overlap(plan, a->output_first + j, gm_node_slot_value(b, slot)))
                return true;
        }
    }
    return false;
}

static bool may_join(const struct gm_steps *s, const struct member *members, uint32_t count)
{
    const struct gm_node *late = &s->program->nodes[s->steps[members[count].first].node];
    for (uint32_t i = 0; i < count; i++) {
        const struct gm_node *early = &s->program->nodes[s->steps[members[i].first].node];
        if (early->op != late->op || disturbs(s->plan, early, late) ||
            disturbs(s->plan, late, early))
            return false;
    }
    return true;
}

/* Moves the member's scratch memory by `shift_bytes`, and returns how much of it there is. */
static uint64_t scratch_move(struct gm_steps *s, struct member member, uint64_t shift_bytes)
{
    uint64_t size_bytes = 0;
    for (struct gm_step *step = &s->steps[member.first]; step < &s->steps[member.roots]; step++) {
        for (uint32_t i = 0; i < step->arg_count; i++) {
            struct gm_launch_arg *arg = &s->args[step->arg_first + i];
            if (arg->kind != GM_ARG_SCRATCH)
                continue;
            size_bytes = gm_u64_max(size_bytes, step->scratch_bytes - arg->number);
            arg->number += shift_bytes;
        }
        step->scratch_bytes += shift_bytes;
        s->scratch_bytes = gm_u64_max(s->scratch_bytes, step->scratch_bytes);
    }
    return gm_plan_aligned_bytes(size_bytes);
}

/* All members take their first step, then their second, and so on, and their roots come last. */
static void members_order(struct gm_steps *s, const struct member *members, uint32_t count,
                          struct gm_cuda_turn *turn)
{
    uint64_t shift_bytes = 0;
    uint32_t stages = 0;
    for (uint32_t i = 0; i < count; i++) {
        shift_bytes += scratch_move(s, members[i], shift_bytes);
        stages = (uint32_t)gm_u64_max(stages, members[i].roots - members[i].first);
    }
    for (uint32_t stage = 0; stage < stages; stage++) {
        for (uint32_t i = 0, size = 0; i < count; i++) {
            const uint32_t at = members[i].first + stage;
            if (at >= members[i].roots)
                continue;
            const bool joins =
                size > 0 && s->steps[turn[-1].step].kernel == s->steps[at].kernel &&
                gm_cuda_batch_has_room(size, gm_cuda_batch_param_count(&s->steps[at]));
            size = joins ? size + 1 : 1;
            *turn++ = (struct gm_cuda_turn){at, joins};
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t at = members[i].roots; at < members[i].end; at++)
            *turn++ = (struct gm_cuda_turn){.step = at};
    }
}

enum gm_status gm_cuda_turns_make(struct gm_steps *steps, struct gm_cuda_turn **out,
                                  struct gm_error *err)
{
    struct member members[NODES_MAX];
    *out = gm_mem_new(steps->count, sizeof **out);
    if (*out == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory to order a program's launches");
    for (uint32_t first = 0, count; first < steps->count; first = members[count - 1].end) {
        /* Transfers are due at their operations, which must therefore stay in order. */
        const bool batched = member_read(steps, first, members) && steps->transfer_count == 0;
        for (count = 1; batched && count < NODES_MAX && members[count - 1].end < steps->count;
             count++) {
            if (!member_read(steps, members[count - 1].end, &members[count]) ||
                !may_join(steps, members, count))
                break;
        }
        members_order(steps, members, count, *out + first);
    }
    return GM_OK;
}

/* ---- a launch ---- */

static uint64_t block_count(const struct gm_batch *batch)
{
    return batch->member_count == 0 ? 0
                                    : batch->words[(batch->member_count - 1) * batch->member_words];
}

void gm_cuda_batch_add(struct gm_batch *batch, enum gm_kernel kernel, uint64_t count,
                       const void *params, uint32_t param_count)
{
    assert(kind_of(kernel) != GM_BATCH_NONE);
    assert(gm_cuda_batch_has_room(batch->member_count, param_count));
    batch->kind = kind_of(kernel);
    batch->member_words = param_count + 1;
    unsigned long long *words = &batch->words[batch->member_count * batch->member_words];
    words[0] = block_count(batch) + (gm_kernel_group_items(kernel) != 0
                                         ? count
                                         : gm_u64_divide_up(count, GM_BATCH_PLAIN_ITEMS));
    memcpy(words + 1, params, param_count * sizeof *words);
    batch->member_count++;
}

enum gm_status gm_cuda_batch_launch(struct gm_cuda_device *device, struct gm_batch *batch,
                                    struct gm_error *err)
{
    if (batch->member_count == 0)
        return GM_OK;
    const struct gm_step step = {
        .kernel = GM_KERNEL_batch, .count = block_count(batch), .rows = 1, .arg_count = 1};
    const struct gm_cuda_launch launch = gm_cuda_launch_of(&device->tuning, &step, batch);
    const enum gm_status status = gm_cuda_launch(device, device->compute.stream, &launch, err);
    *batch = (struct gm_batch){};
    return status;
}
