/* Activation recomputation. The arena is fullest at one node, the turn, usually where the backward
   pass begins. A value that is alive across it can be dropped after its last use before the turn,
   and computed again when it is next needed.

   Values are dropped in the order of operations per byte: activations and norms first, then the
   outputs of matmuls. Dropped values that depend on each other come back together, so such groups
   are bounded, and what stays between two of them is a checkpoint. The bound that gives the lowest
   peak is found by trying; in a transformer it leaves each layer's input. */
#include <stdlib.h>

#include "base/mem.h"
#include "core/plan_derive.h"

enum {
    SMALL_PART = 64,  /* of a typical saved value: anything smaller is kept */
    READERS_MAX = 16, /* of a value that is dropped; tables that all layers share have more */
    BOUNDS_MAX = 10,  /* each half of the one before */
    HOST_PART = 4,    /* a byte in host memory weighs this part of one on the device */
    /* Per node and bound. Models need about two; without a limit the time can be quadratic. */
    VISITS_MAX = 32,
};

enum fate {
    KEPT,
    SAVED,   /* kept, but may be dropped */
    DROPPED, /* not alive after the turn, unless it is computed again */
};

static uint32_t output_count_of(const struct gm_node *node)
{
    return gm_op_find(node->op)->output_count;
}

static double size_of(const struct gm_program *program, gm_value value)
{
    return (double)gm_tensor_size_bytes(&program->values[value]);
}

/* Before anything is chosen, large values that die before the turn are dropped already. */
static enum fate *fates_new(const struct gm_derived *from, const struct gm_plan_life *lives)
{
    const struct gm_program *program = &from->program;
    enum fate *fates = lives == NULL ? NULL : gm_mem_new(program->value_count, sizeof *fates);
    double bytes = 0, squares = 0;
    for (gm_value v = 0; fates != NULL && v < program->value_count; v++) {
        if (lives[v].buffer || lives[v].first > from->turn || lives[v].read_count > READERS_MAX)
            continue;
        fates[v] = lives[v].last > from->turn ? SAVED : DROPPED;
        bytes += fates[v] == SAVED ? size_of(program, v) : 0;
        squares += fates[v] == SAVED ? size_of(program, v) * size_of(program, v) : 0;
    }
    for (gm_value v = 0; fates != NULL && v < program->value_count; v++)
        fates[v] = size_of(program, v) * bytes * SMALL_PART < squares ? KEPT : fates[v];
    return fates;
}

/* ---- the program ---- */

/* The first input of the node that is not there, or GM_VALUE_NONE. */
static gm_value input_missing(const struct gm_node *node, const gm_value *map)
{
    for (uint32_t i = 0; i < node->input_count; i++) {
        if (map[node->inputs[i]] == GM_VALUE_NONE)
            return node->inputs[i];
    }
    return GM_VALUE_NONE;
}

/* Node n, after whatever has to be computed again for it. `stack` has room for all nodes. */
static void node_write(struct gm_derived *to, const struct gm_derived *from, uint32_t n,
                       const struct gm_plan_life *lives, gm_value *map, uint32_t *stack)
{
    uint32_t depth = 0;
    stack[depth++] = n;
    while (depth > 0) {
        const gm_value missing = input_missing(&from->program.nodes[stack[depth - 1]], map);
        if (missing != GM_VALUE_NONE) {
            stack[depth++] = lives[missing].first;
            continue;
        }
        depth--;
        gm_derived_copy(to, from, stack[depth], map, depth == 0);
    }
}

struct gm_derived *gm_derive_recompute(const struct gm_derived *from, struct gm_plan_moves drops)
{
    const struct gm_program *program = &from->program;
    struct gm_plan_life *lives = gm_plan_lives(program, from->turn);
    enum fate *fates = fates_new(from, lives);
    uint32_t *stack = gm_mem_new(program->node_count, sizeof *stack);
    gm_value *map = NULL;
    struct gm_derived *to = fates != NULL && stack != NULL ? gm_derived_begin(from, &map) : NULL;
    for (uint32_t i = 0; to != NULL && i < drops.count; i++)
        fates[drops.values[i]] = DROPPED;
    for (uint32_t n = 0; to != NULL && n < program->node_count; n++) {
        node_write(to, from, n, lives, map, stack);
        for (gm_value v = 0; n == from->turn && v < program->value_count; v++)
            map[v] = fates[v] == DROPPED ? GM_VALUE_NONE : map[v];
    }
    gm_mem_free(lives);
    gm_mem_free(fates);
    gm_mem_free(stack);
    if (to == NULL)
        return NULL;
    to->turn = from->turn;
    return gm_derived_finish(to, from, map);
}

/* ---- what to drop ---- */

struct candidate {
    gm_value value;
    double flops_per_byte;
};

/* Nodes that run again form groups: a union-find structure. */
struct member {
    double flops;
    double chain_flops; /* with those of the nodes that it needs, whatever else is saved */
    bool again;
    uint32_t parent;
    double bytes;      /* of a group's root: the saved values that the group has dropped */
    gm_value seen_for; /* + 1: the candidate for which it was last visited */
};

struct chooser {
    const struct gm_derived *from;
    const struct gm_program *program;
    struct gm_plan_life *lives;
    enum fate *fates;
    struct member *members; /* per node */
    uint32_t *visited;      /* nodes, for the candidate at hand */
    uint32_t visited_count;
    uint64_t visits; /* to nodes, for the bound at hand */
    struct candidate *candidates;
    uint32_t candidate_count;
    double saved_bytes;
    uint64_t host_bytes;
};

/* Among equals the earliest, whose values would be alive for longest. */
static int compare_candidates(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    if (x->flops_per_byte != y->flops_per_byte)
        return x->flops_per_byte < y->flops_per_byte ? -1 : 1;
    return x->value < y->value ? -1 : x->value > y->value;
}

/* Where a branch ends in a norm, as in Gemma and OLMo, the norm's input is saved, and the sums
   along the residual stream look free. Dropped first, they would join all layers into one group and
   leave no room in it for anything else. So such a sum is priced with the branch that it ends. */
static double branch_flops(const struct chooser *c, const struct gm_node *node, gm_value term)
{
    const struct gm_node *norm = &c->program->nodes[c->lives[term].first];
    if (node->op != GM_OP_ADD || norm->op != GM_OP_RMSNORM || c->fates[norm->inputs[0]] != SAVED)
        return 0;
    return c->members[c->lives[norm->inputs[0]].first].chain_flops;
}

static void candidates_find(struct chooser *c)
{
    for (uint32_t n = 0; n <= c->from->turn && n < c->program->node_count; n++) {
        const struct gm_node *node = &c->program->nodes[n];
        struct member *member = &c->members[n];
        member->flops = member->chain_flops = (double)gm_node_flops(c->program, node);
        for (uint32_t i = 0; i < node->input_count; i++) {
            if (c->fates[node->inputs[i]] == DROPPED)
                member->chain_flops += c->members[c->lives[node->inputs[i]].first].chain_flops +
                                       branch_flops(c, node, node->inputs[i]);
        }
        for (gm_value v = node->output_first; v < node->output_first + output_count_of(node); v++) {
            if (c->fates[v] != SAVED)
                continue;
            c->saved_bytes += size_of(c->program, v);
            c->candidates[c->candidate_count++] =
                (struct candidate){v, member->chain_flops / size_of(c->program, v)};
        }
    }
    qsort(c->candidates, c->candidate_count, sizeof *c->candidates, compare_candidates);
}

/* A node that runs again already stands for its group. */
static void visit(struct chooser *c, uint32_t n, gm_value candidate)
{
    struct member *members = c->members;
    for (; members[n].parent != n; n = members[n].parent)
        members[n].parent = members[members[n].parent].parent;
    if (members[n].seen_for == candidate + 1)
        return;
    members[n].seen_for = candidate + 1;
    c->visited[c->visited_count++] = n;
}

static bool reads(const struct gm_node *node, gm_value value)
{
    for (uint32_t i = 0; i < node->input_count; i++) {
        if (node->inputs[i] == value)
            return true;
    }
    return false;
}

/* The nodes and groups that would become one group if the value were dropped. */
static void group_visit(struct chooser *c, gm_value value)
{
    const struct gm_plan_life *life = &c->lives[value];
    c->visited_count = 0;
    visit(c, life->first, value);
    for (uint32_t k = 0; k < c->visited_count; k++) {
        const struct gm_node *node = &c->program->nodes[c->visited[k]];
        for (uint32_t i = 0; !c->members[c->visited[k]].again && i < node->input_count; i++) {
            if (c->fates[node->inputs[i]] == DROPPED)
                visit(c, c->lives[node->inputs[i]].first, value);
        }
    }
    for (uint32_t n = life->first + 1; n <= life->forward_last; n++) {
        if (c->members[n].again && reads(&c->program->nodes[n], value))
            visit(c, n, value);
    }
    c->visits += c->visited_count + (life->forward_last - life->first);
}

/* Drops the value if its group stays within the bound and the operations within what is left. */
static bool drop_try(struct chooser *c, gm_value value, double bound_bytes, double *flops_left)
{
    double bytes = size_of(c->program, value), flops = 0;
    group_visit(c, value);
    for (uint32_t k = 0; k < c->visited_count; k++) {
        const struct member *member = &c->members[c->visited[k]];
        bytes += member->bytes;
        flops += member->again ? 0 : member->flops;
    }
    if (bytes > bound_bytes || flops > *flops_left)
        return false;
    for (uint32_t k = 0; k < c->visited_count; k++) {
        c->members[c->visited[k]].again = true;
        c->members[c->visited[k]].parent = c->visited[0];
    }
    c->members[c->visited[0]].bytes = bytes;
    c->fates[value] = DROPPED;
    *flops_left -= flops;
    return true;
}

static void drops_choose(struct chooser *c, double bound_bytes, struct gm_plan_moves *out)
{
    /* What the bands compute twice is no part of the task, and has used some of the share. */
    const double twice = (double)c->from->recompute_flops;
    double flops_left =
        ((double)gm_program_operations(c->program) - twice) * GM_PLAN_RECOMPUTE_PERCENT / 100 -
        twice;
    for (uint32_t n = 0; n < c->program->node_count; n++)
        c->members[n] = (struct member){.flops = c->members[n].flops, .parent = n};
    for (uint32_t i = 0; i < c->candidate_count; i++)
        c->fates[c->candidates[i].value] = SAVED;
    const uint64_t visits_max = (uint64_t)c->program->node_count * VISITS_MAX;
    out->count = 0;
    c->visits = 0;
    for (uint32_t i = 0; i < c->candidate_count && c->visits <= visits_max; i++) {
        if (drop_try(c, c->candidates[i].value, bound_bytes, &flops_left))
            out->values[out->count++] = c->candidates[i].value;
    }
}

/* A checkpoint that goes to host memory counts for less, so that more of them may be better. */
static enum gm_status peak_with(const struct chooser *c, struct gm_plan_moves drops,
                                uint64_t *bytes)
{
    struct gm_plan_moves offloads = {NULL, 0};
    struct gm_derived *derived = gm_derive_recompute(c->from, drops);
    if (derived != NULL && c->host_bytes > 0) {
        struct gm_derived *recomputing = derived;
        derived = gm_plan_offloads(recomputing, c->host_bytes, &offloads) == GM_OK
                      ? gm_derive_offload(recomputing, offloads)
                      : NULL;
        gm_derived_free(recomputing);
    }
    const enum gm_status status =
        derived == NULL ? GM_NO_MEMORY : gm_plan_peak(&derived->program, bytes, &(uint32_t){0});
    for (uint32_t j = c->program->output_count;
         status == GM_OK && j < derived->program.output_count; j++)
        *bytes +=
            gm_tensor_size_bytes(&derived->program.values[derived->program.outputs[j].value]) /
            HOST_PART;
    /* Weights stay on the device when checkpoints have filled the host memory. */
    for (gm_value v = 0; status == GM_OK && v < derived->program.input_count; v++)
        *bytes += derived->values[v].host ? 0 : gm_tensor_size_bytes(&derived->program.values[v]);
    gm_mem_free(offloads.values);
    gm_derived_free(derived);
    return status;
}

struct best {
    double bound_bytes;
    uint64_t peak_bytes;
};

static enum gm_status bound_try(struct chooser *c, double bound_bytes, struct best *best,
                                struct gm_plan_moves *drops)
{
    uint64_t bytes;
    drops_choose(c, bound_bytes, drops);
    GM_TRY(peak_with(c, *drops, &bytes));
    if (bytes < best->peak_bytes)
        *best = (struct best){bound_bytes, bytes};
    return GM_OK;
}

static enum gm_status best_choose(struct chooser *c, struct gm_plan_moves *out)
{
    struct best best = {0};
    GM_TRY(peak_with(c, *out, &best.peak_bytes));
    candidates_find(c);
    for (uint32_t k = 0; k < BOUNDS_MAX && c->candidate_count > 0; k++)
        GM_TRY(bound_try(c, c->saved_bytes / (1U << k), &best, out));
    /* Where layers differ in size, as in Qwen3.5, halving can skip the bound that holds one each.
     */
    const double near_bytes = best.bound_bytes;
    if (near_bytes > 0) {
        GM_TRY(bound_try(c, 1.5 * near_bytes, &best, out));
        GM_TRY(bound_try(c, 0.75 * near_bytes, &best, out));
    }
    drops_choose(c, best.bound_bytes, out);
    return GM_OK;
}

enum gm_status gm_plan_drops(struct gm_derived *from, uint64_t host_bytes,
                             struct gm_plan_moves *out)
{
    const struct gm_program *program = &from->program;
    *out = (struct gm_plan_moves){NULL, 0};
    GM_TRY(gm_plan_peak(program, &(uint64_t){0}, &from->turn));
    struct chooser c = {.from = from,
                        .program = program,
                        .host_bytes = host_bytes,
                        .lives = gm_plan_lives(program, from->turn),
                        .members = gm_mem_new(program->node_count, sizeof *c.members),
                        .visited = gm_mem_new(program->node_count, sizeof *c.visited),
                        .candidates = gm_mem_new(program->value_count, sizeof *c.candidates)};
    c.fates = fates_new(from, c.lives);
    out->values = gm_mem_new(program->value_count, sizeof *out->values);
    const bool there = c.fates != NULL && c.members != NULL && c.visited != NULL &&
                       c.candidates != NULL && out->values != NULL;
    const enum gm_status status = there ? best_choose(&c, out) : GM_NO_MEMORY;
    gm_mem_free(c.lives);
    gm_mem_free(c.fates);
    gm_mem_free(c.members);
    gm_mem_free(c.visited);
    gm_mem_free(c.candidates);
    return status;
}
