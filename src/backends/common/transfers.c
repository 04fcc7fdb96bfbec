#include "backends/common/transfers.h"

#include "foundations/base/mem.h"

/* A transfer may start or finish at most this many operations away from its place in the program,
   which bounds the search for conflicts. */
enum { WINDOW = 256 };

static bool in_arena(const struct gm_plan_value *at)
{
    return at->place == GM_PLACE_ARENA || at->place == GM_PLACE_NOWHERE;
}

bool gm_transfer_serves(const struct gm_plan *plan, uint32_t node)
{
    const struct gm_node *copy = &plan->program->nodes[node];
    if (copy->op != GM_OP_COPY || copy->commit != 0)
        return false;
    const struct gm_plan_value *source = &plan->values[copy->inputs[0]];
    const struct gm_plan_value *target = &plan->values[copy->output_first];
    return (source->host && in_arena(target)) || (in_arena(source) && target->host);
}

static bool values_overlap(const struct gm_plan *plan, gm_value a, gm_value b)
{
    const struct gm_plan_value *x = &plan->values[a];
    const struct gm_plan_value *y = &plan->values[b];
    if (!in_arena(x) || !in_arena(y))
        return a == b;
    return x->offset_bytes < y->offset_bytes + gm_tensor_size_bytes(&plan->program->values[b]) &&
           y->offset_bytes < x->offset_bytes + gm_tensor_size_bytes(&plan->program->values[a]);
}

/* Whether operation `index` writes memory that the transfer touches, or reads what the transfer
   writes. Other transfers never conflict, because their stream orders them. */
static bool conflicts_with_node(const struct gm_plan *plan, const struct gm_transfer_step *transfer,
                                uint32_t index)
{
    const struct gm_node *node = &plan->program->nodes[index];
    bool found = false;
    for (uint32_t i = 0; i < node->input_count; i++)
        found = found || values_overlap(plan, node->inputs[i], transfer->target);
    for (uint32_t j = 0; j < gm_op_find(node->op)->output_count; j++) {
        found = found || values_overlap(plan, node->output_first + j, transfer->target) ||
                values_overlap(plan, node->output_first + j, transfer->source);
    }
    return found && !gm_transfer_serves(plan, index);
}

static struct gm_transfer_step transfer_schedule(const struct gm_plan *plan, uint32_t node,
                                                 uint32_t earliest)
{
    const struct gm_program *program = plan->program;
    const struct gm_node *copy = &program->nodes[node];
    struct gm_transfer_step t = {.source = copy->inputs[0],
                                 .target = copy->output_first,
                                 .size_bytes =
                                     gm_tensor_size_bytes(&program->values[copy->output_first]),
                                 .start = node,
                                 .due = node + 1};
    while (t.start > earliest && node - t.start < WINDOW &&
           !conflicts_with_node(plan, &t, t.start - 1))
        t.start--;
    while (t.due < program->node_count && t.due - node < WINDOW &&
           !conflicts_with_node(plan, &t, t.due))
        t.due++;
    return t;
}

enum gm_status gm_transfers_find(const struct gm_plan *plan, struct gm_transfer_step **out,
                                 uint32_t *count)
{
    uint32_t total = 0;
    *count = 0;
    for (uint32_t n = 0; n < plan->program->node_count; n++)
        total += gm_transfer_serves(plan, n);
    struct gm_transfer_step *transfers = gm_mem_new(total, sizeof *transfers);
    *out = transfers;
    if (transfers == NULL)
        return GM_NO_MEMORY;
    for (uint32_t n = 0, earliest = 0; n < plan->program->node_count; n++) {
        if (!gm_transfer_serves(plan, n))
            continue;
        transfers[*count] = transfer_schedule(plan, n, earliest);
        earliest = transfers[(*count)++].start;
    }
    /* Transfers finish in order, so waiting for one also waits for all earlier ones. */
    for (uint32_t t = total; t > 1; t--) {
        if (transfers[t - 2].due > transfers[t - 1].due)
            transfers[t - 2].due = transfers[t - 1].due;
    }
    return GM_OK;
}

struct gm_transfer_progress gm_transfers_needed_before(const struct gm_transfer_step *transfers,
                                                       uint32_t count,
                                                       struct gm_transfer_progress now,
                                                       uint32_t node)
{
    while (now.started < count && transfers[now.started].start <= node)
        now.started++;
    while (now.awaited < now.started && transfers[now.awaited].due <= node)
        now.awaited++;
    return now;
}
