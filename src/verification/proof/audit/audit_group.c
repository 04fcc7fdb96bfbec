#include "verification/proof/audit/audit_group.h"

#include <assert.h>

#include "foundations/base/mem.h"

#define WEIGHT_MAX ((uint64_t)1 << 46)

enum { FLOPS_PER_WEIGHT = 1024 };

/* Collects the groups: a walk back from each committed operation that stops at committed ones and
   at what an earlier group has taken. */
struct collector {
    const struct gm_audit_view *view;
    bool *taken; /* by node */
    uint32_t *stack;
    uint32_t depth;
    uint64_t flops;
};

static void take(struct collector *c, uint32_t node)
{
    uint64_t flops = gm_node_paid_flops(c->view->program, &c->view->program->nodes[node]);
    if (!gm_u64_add(c->flops, flops, &c->flops))
        c->flops = UINT64_MAX;
    c->taken[node] = true;
    c->stack[c->depth++] = node;
}

/* Every node is put on the stack once in all, so node_count entries are room enough. */
static uint64_t group_flops(struct collector *c, uint32_t node)
{
    const struct gm_program *program = c->view->program;
    c->flops = 0;
    take(c, node);
    while (c->depth > 0) {
        const struct gm_node *at = &program->nodes[c->stack[--c->depth]];
        for (uint32_t i = 0; i < at->input_count; i++) {
            uint32_t before = c->view->producers[at->inputs[i]];
            if (before != GM_AUDIT_NOTHING && !c->taken[before] &&
                program->nodes[before].commit == 0)
                take(c, before);
        }
    }
    return c->flops;
}

static uint64_t committed_chunks(const struct gm_program *program, uint32_t node)
{
    uint64_t chunks = 0;
    for (uint32_t j = 0; j < gm_op_find(program->nodes[node].op)->output_count; j++) {
        if (gm_audit_committed(program, node, j))
            chunks += gm_tensor_layout_of(&program->values[program->nodes[node].output_first + j])
                          .tile_count;
    }
    return chunks;
}

static void collect(struct collector *c, struct gm_audit_groups *groups)
{
    const struct gm_program *program = c->view->program;
    uint64_t end = 0;
    for (uint32_t n = 0; n < program->node_count; n++) {
        if (program->nodes[n].commit == 0)
            continue;
        uint64_t weight = group_flops(c, n) / FLOPS_PER_WEIGHT + 1;
        weight = weight < WEIGHT_MAX ? weight : WEIGHT_MAX;
        end += weight;
        groups->groups[groups->count++] =
            (struct gm_audit_group){.node = n,
                                    .weight = weight,
                                    .weight_end = end,
                                    .chunk_count = committed_chunks(program, n)};
    }
}

enum gm_status gm_audit_groups_init(struct gm_audit_groups *groups,
                                    const struct gm_audit_view *view, struct gm_error *err)
{
    const uint32_t node_count = view->program->node_count;
    struct collector c = {.view = view,
                          .taken = gm_mem_new(node_count, sizeof *c.taken),
                          .stack = gm_mem_new(node_count, sizeof *c.stack)};
    *groups = (struct gm_audit_groups){.groups = gm_mem_new(node_count, sizeof *groups->groups)};
    enum gm_status status = GM_OK;
    if (c.taken == NULL || c.stack == NULL || groups->groups == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory");
    else
        collect(&c, groups);
    gm_mem_free(c.taken);
    gm_mem_free(c.stack);
    if (status != GM_OK)
        gm_audit_groups_fini(groups);
    return status;
}

void gm_audit_groups_fini(struct gm_audit_groups *groups)
{
    gm_mem_free(groups->groups);
    *groups = (struct gm_audit_groups){0};
}

const struct gm_audit_group *gm_audit_group_at(const struct gm_audit_groups *groups, uint64_t at)
{
    uint32_t low = 0;
    uint32_t high = groups->count - 1;
    assert(groups->count > 0 && at < groups->groups[high].weight_end);
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (at < groups->groups[middle].weight_end)
            high = middle;
        else
            low = middle + 1;
    }
    return &groups->groups[low];
}

void gm_audit_group_chunk(const struct gm_audit_view *view, const struct gm_audit_group *group,
                          uint64_t at, uint32_t *output, uint64_t *chunk)
{
    const struct gm_program *program = view->program;
    assert(at < group->chunk_count);
    for (uint32_t j = 0;; j++) {
        if (!gm_audit_committed(program, group->node, j))
            continue;
        gm_value value = program->nodes[group->node].output_first + j;
        uint64_t count = gm_tensor_layout_of(&program->values[value]).tile_count;
        if (at < count) {
            *output = j;
            *chunk = at;
            return;
        }
        at -= count;
    }
}
