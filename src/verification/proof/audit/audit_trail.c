#include "verification/proof/audit/audit_trail.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"

/* These are indices of the cross-entropy's outputs. The row maximum m is followed by the sum l. */
enum { CROSS_ENTROPY_COUNT = 1, CROSS_ENTROPY_M };

struct trail {
    const struct gm_audit_view *view;
    bool wide; /* The trail is that of a task's outputs, so every operand is followed. */
    uint32_t count_max;
    bool *own; /* For each value, this tells whether it depends on data that only this task has. */
    /* For each value, this tells whether it is on the trail in the current iteration. */
    bool *wanted;
    uint64_t iteration;
    uint32_t count;
    struct gm_audit_value *list;
};

bool gm_audit_is_of_logits(const struct gm_audit_view *view, gm_value value)
{
    const uint32_t node = view->producers[value];
    if (node == GM_AUDIT_NOTHING)
        return false;
    const struct gm_node *loss = &view->program->nodes[node];
    const uint32_t output = value - loss->output_first;
    return loss->op == GM_OP_TOKEN_LOSSES
               ? output != CROSS_ENTROPY_COUNT
               : loss->op == GM_OP_CROSS_ENTROPY && output >= CROSS_ENTROPY_M;
}

/* Marks the values that depend on data which only this task has. Input tensors that the task names
   by hash are shared with other tasks, but inputs carried over from an earlier iteration are
   computed by this one. */
static void task_specific_values_mark(struct trail *t)
{
    const struct gm_program *program = t->view->program;
    for (uint32_t i = 0; i < program->input_count; i++)
        t->own[i] = program->inputs[i].source != GM_SOURCE_TENSOR ||
                    t->view->carries[i] != GM_AUDIT_NOTHING;
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        bool own = false;
        for (uint32_t i = 0; i < node->input_count; i++)
            own = own || t->own[node->inputs[i]];
        for (uint32_t j = 0; j < gm_node_output_count(node); j++)
            t->own[node->output_first + j] = own;
    }
}

static enum gm_status trail_value_add(struct trail *t, uint64_t iteration, gm_value value,
                                      struct gm_error *err)
{
    for (uint32_t i = 0; i < t->count; i++) {
        if (t->list[i].iteration == iteration && t->list[i].value == value)
            return GM_OK;
    }
    if (t->count == t->count_max)
        return gm_error_set(err, GM_LIMIT, "audit: a trail of more than %" PRIu32 " values",
                            t->count_max);
    t->list[t->count++] = (struct gm_audit_value){iteration, value};
    return GM_OK;
}

/* Puts an operand on the trail. It may be computed in this iteration, or carried over from an
   earlier one. An input that the task itself names needs no audit. */
static enum gm_status operand_mark(struct trail *t, gm_value value, struct gm_error *err)
{
    const struct gm_audit_origin origin = gm_audit_origin_of(t->view, t->iteration, value);
    if (!origin.is_record)
        return GM_OK;
    if (origin.iteration != t->iteration)
        return trail_value_add(t, origin.iteration, origin.value, err);
    t->wanted[origin.value] = true;
    return GM_OK;
}

/* Chooses which term of a sum to follow. A sum is trivial to compute only if both terms are, so one
   is enough. The term with this task's own data is preferred, and then the older one, from which
   the other was usually computed. */
static gm_value sum_term_choose(const struct trail *t, const struct gm_node *sum)
{
    gm_value a = sum->inputs[0], b = sum->inputs[1];
    if (t->own[a] != t->own[b])
        return t->own[a] ? a : b;
    return a < b ? a : b;
}

static enum gm_status operands_follow(struct trail *t, const struct gm_node *node,
                                      struct gm_error *err)
{
    if (!t->wide && (node->op == GM_OP_ADD || node->op == GM_OP_SUB))
        return operand_mark(t, sum_term_choose(t, node), err);
    for (uint32_t i = 0; i < node->input_count; i++) {
        if (t->wide || !gm_audit_is_of_logits(t->view, node->inputs[i]))
            GM_TRY(operand_mark(t, node->inputs[i], err));
    }
    return GM_OK;
}

/* Follows the trail backwards through the current iteration, from the values marked in `wanted`.
   Values of earlier iterations are only added to the list, to be followed later. */
static enum gm_status iteration_walk_back(struct trail *t, struct gm_error *err)
{
    const struct gm_program *program = t->view->program;
    for (uint32_t n = program->node_count; n-- > 0;) {
        const struct gm_node *node = &program->nodes[n];
        bool *wanted = &t->wanted[node->output_first];
        bool any = false;
        for (uint32_t j = 0; j < gm_node_output_count(node); j++)
            any = any || wanted[j];
        if (!any)
            continue;
        for (uint32_t j = 0; j < gm_node_output_count(node); j++) {
            /* An unused loss is skipped, since checking it would reveal all logits, and no gradient
               depends on it. */
            const bool unread_loss =
                t->wide && node->op == GM_OP_CROSS_ENTROPY && j < CROSS_ENTROPY_M && !wanted[j];
            if (gm_audit_committed(program, n, j) && !unread_loss)
                GM_TRY(trail_value_add(t, t->iteration, node->output_first + j, err));
        }
        GM_TRY(operands_follow(t, node, err));
    }
    return GM_OK;
}

/* Moves to the latest earlier iteration that has values in the list, and marks them as wanted.
   Returns false if there is none. */
static bool earlier_iteration_enter(struct trail *t)
{
    uint64_t next = UINT64_MAX;
    for (uint32_t i = 0; i < t->count; i++) {
        uint64_t at = t->list[i].iteration;
        if (at < t->iteration && (next == UINT64_MAX || at > next))
            next = at;
    }
    memset(t->wanted, 0, t->view->program->value_count * sizeof *t->wanted);
    t->iteration = next;
    for (uint32_t i = 0; i < t->count; i++) {
        if (t->list[i].iteration == next)
            t->wanted[t->list[i].value] = true;
    }
    return next != UINT64_MAX;
}

/* Lists the trail that starts at the tiles `from`. The caller has set `t.view`, `t.wide` and
   `t.count_max`. */
static enum gm_status trail_values_list(struct trail t, const struct gm_audit_tile *from,
                                        uint32_t from_count, struct gm_audit_value **out,
                                        uint32_t *count, struct gm_error *err)
{
    const struct gm_program *program = t.view->program;
    enum gm_status status = GM_OK;
    t.own = gm_mem_new(program->value_count, sizeof *t.own);
    t.wanted = gm_mem_new(program->value_count, sizeof *t.wanted);
    t.list = gm_mem_new(t.count_max, sizeof *t.list);
    if (t.own == NULL || t.wanted == NULL || t.list == NULL) {
        status = gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory");
    } else {
        task_specific_values_mark(&t);
        for (uint32_t i = 0; i < from_count; i++) {
            t.iteration = from[i].iteration;
            t.wanted[program->nodes[from[i].node].output_first + from[i].output] = true;
        }
        do
            status = iteration_walk_back(&t, err);
        while (status == GM_OK && earlier_iteration_enter(&t));
    }
    gm_mem_free(t.own);
    gm_mem_free(t.wanted);
    if (status != GM_OK) {
        gm_mem_free(t.list);
        return status;
    }
    *out = t.list;
    *count = t.count;
    return GM_OK;
}

enum gm_status gm_audit_trail(const struct gm_audit_view *view, uint64_t iteration, uint32_t node,
                              struct gm_audit_value **out, uint32_t *count, struct gm_error *err)
{
    const struct gm_audit_tile from = {.iteration = iteration, .node = node};
    return trail_values_list((struct trail){.view = view, .count_max = GM_AUDIT_TRAIL_MAX}, &from,
                             1, out, count, err);
}

static int audit_value_compare(const void *one, const void *other)
{
    const struct gm_audit_value *a = one;
    const struct gm_audit_value *b = other;
    if (a->iteration != b->iteration)
        return a->iteration < b->iteration ? -1 : 1;
    return a->value < b->value ? -1 : a->value > b->value;
}

enum gm_status gm_audit_outputs_trail(const struct gm_audit_view *view,
                                      const struct gm_audit_tile *tiles, uint32_t tile_count,
                                      struct gm_audit_value **out, uint32_t *count,
                                      struct gm_error *err)
{
    const struct trail t = {.view = view, .wide = true, .count_max = GM_AUDIT_OUTPUTS_TRAIL_MAX};
    GM_TRY(trail_values_list(t, tiles, tile_count, out, count, err));
    qsort(*out, *count, sizeof **out, audit_value_compare);
    return GM_OK;
}
