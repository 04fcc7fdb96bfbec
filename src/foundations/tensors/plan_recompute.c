/* Activation recomputation. The arena is fullest at one node, the turn, usually where the backward
   pass begins. A value that is alive across it can be dropped after its last use before the turn,
   and computed again when it is next needed.

   Values are dropped in the order of operations per byte: activations and norms first, then the
   outputs of matmuls. Dropped values that depend on each other come back together, so such groups
   are bounded, and what stays between two of them is a checkpoint. The bound that gives the lowest
   peak is found by trying; in a transformer it leaves each layer's input. */
#include <stdlib.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/plan_derive.h"

enum {
    /* A value below 1/SMALL_PART of a typical saved activation is never dropped. */
    SMALL_PART = 64,
    /* A value with more readers is never dropped, such as a table that all layers share. */
    READERS_MAX = 16,
    /* This many limits on a group's size are tried, each half of the one before. */
    BOUNDS_MAX = 10,
    HOST_PART = 4, /* A byte in host memory counts as 1/HOST_PART of a byte on the device. */
    /* The search for one size limit may make this many visits per node. Real models need about two,
       but without a cap the time can be quadratic. */
    VISITS_MAX = 32,
};

enum fate {
    KEPT,
    SAVED,   /* kept for the backward pass, but a candidate for dropping */
    DROPPED, /* freed before the memory peak, and recomputed if it is needed later */
};

static double size_of(const struct gm_program *program, gm_value value)
{
    return (double)gm_tensor_size_bytes(&program->values[value]);
}

/* Returns each value's initial fate. Large values whose last use precedes the memory peak
   (from->turn) start as DROPPED. */
static enum fate *keep_or_drop_states_new(const struct gm_derived *from,
                                          const struct gm_plan_life *lives)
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

/* ---- writing the derived program ---- */

/* Returns the node's first input that has been dropped and not yet recomputed, or GM_VALUE_NONE. */
static gm_value dropped_input_find(const struct gm_node *node, const gm_value *map)
{
    for (uint32_t i = 0; i < node->input_count; i++) {
        if (map[node->inputs[i]] == GM_VALUE_NONE)
            return node->inputs[i];
    }
    return GM_VALUE_NONE;
}

/* Appends node `n`, preceded by the nodes that recompute its dropped inputs. `stack` has room for
   all nodes. */
static void node_write(struct gm_derived *to, const struct gm_derived *from, uint32_t n,
                       const struct gm_plan_life *lives, gm_value *map, uint32_t *stack)
{
    uint32_t depth = 0;
    stack[depth++] = n;
    while (depth > 0) {
        const gm_value missing = dropped_input_find(&from->program.nodes[stack[depth - 1]], map);
        if (missing != GM_VALUE_NONE) {
            stack[depth++] = lives[missing].first;
            continue;
        }
        depth--;
        gm_derived_node_copy(to, from, stack[depth], map, depth == 0);
    }
}

struct gm_derived *gm_derive_recompute(const struct gm_derived *from, struct gm_plan_moves drops)
{
    const struct gm_program *program = &from->program;
    struct gm_plan_life *lives = gm_plan_lifetimes_new(program, from->turn);
    enum fate *fates = keep_or_drop_states_new(from, lives);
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

/* One node's entry in a union-find structure, which groups the nodes that are recomputed
   together. */
struct member {
    double flops;
    /* The node's FLOPs plus those of the dropped values that it needs, if all candidates stay
       saved. */
    double chain_flops;
    bool again;
    uint32_t parent;
    double bytes; /* In a group's root, the total size of the activations that the group drops. */
    gm_value seen_for; /* 1 + the candidate value for which this node was last visited */
};

struct chooser {
    const struct gm_derived *from;
    const struct gm_program *program;
    struct gm_plan_life *lives;
    enum fate *fates;
    struct member *members; /* one entry per node */
    uint32_t *visited;      /* the nodes visited for the current candidate */
    uint32_t visited_count;
    uint64_t visits; /* the node visits so far for the current size limit */
    struct candidate *candidates;
    uint32_t candidate_count;
    double saved_bytes;
    uint64_t host_bytes;
};

/* Sorts candidates by recomputation cost per byte. Ties go to the earliest value, which would stay
   alive longest. */
static int compare_candidates(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    if (x->flops_per_byte != y->flops_per_byte)
        return x->flops_per_byte < y->flops_per_byte ? -1 : 1;
    return x->value < y->value ? -1 : x->value > y->value;
}

/* Returns the extra cost of a residual addition whose branch ends in a norm, as in Gemma and OLMo.
   The norm's input is saved, so such additions look free to recompute. Dropped first, they would
   join all layers into one group and fill its size limit, so each is charged for its branch. */
static double residual_branch_flops(const struct chooser *c, const struct gm_node *node,
                                    gm_value term)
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
                                       residual_branch_flops(c, node, node->inputs[i]);
        }
        for (gm_value v = node->output_first; v < node->output_first + gm_node_output_count(node);
             v++) {
            if (c->fates[v] != SAVED)
                continue;
            c->saved_bytes += size_of(c->program, v);
            c->candidates[c->candidate_count++] =
                (struct candidate){v, member->chain_flops / size_of(c->program, v)};
        }
    }
    qsort(c->candidates, c->candidate_count, sizeof *c->candidates, compare_candidates);
}

/* Adds node `n` to `visited`, at most once per candidate. A node that is already recomputed is
   represented by its group's root. */
static void node_visit(struct chooser *c, uint32_t n, gm_value candidate)
{
    struct member *members = c->members;
    for (; members[n].parent != n; n = members[n].parent)
        members[n].parent = members[members[n].parent].parent;
    if (members[n].seen_for == candidate + 1)
        return;
    members[n].seen_for = candidate + 1;
    c->visited[c->visited_count++] = n;
}

static bool node_reads(const struct gm_node *node, gm_value value)
{
    for (uint32_t i = 0; i < node->input_count; i++) {
        if (node->inputs[i] == value)
            return true;
    }
    return false;
}

/* Collects in `visited` the nodes and groups that would merge if the value were dropped. */
static void merging_groups_collect(struct chooser *c, gm_value value)
{
    const struct gm_plan_life *life = &c->lives[value];
    c->visited_count = 0;
    node_visit(c, life->first, value);
    for (uint32_t k = 0; k < c->visited_count; k++) {
        const struct gm_node *node = &c->program->nodes[c->visited[k]];
        for (uint32_t i = 0; !c->members[c->visited[k]].again && i < node->input_count; i++) {
            if (c->fates[node->inputs[i]] == DROPPED)
                node_visit(c, c->lives[node->inputs[i]].first, value);
        }
    }
    for (uint32_t n = life->first + 1; n <= life->forward_last; n++) {
        if (c->members[n].again && node_reads(&c->program->nodes[n], value))
            node_visit(c, n, value);
    }
    c->visits += c->visited_count + (life->forward_last - life->first);
}

/* Drops the value if its recomputation group stays within `bound_bytes`, and the extra work within
 *flops_left. Returns whether it did. */
static bool value_drop_try(struct chooser *c, gm_value value, double bound_bytes,
                           double *flops_left)
{
    double bytes = size_of(c->program, value), flops = 0;
    merging_groups_collect(c, value);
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

static void dropped_values_choose(struct chooser *c, double bound_bytes, struct gm_plan_moves *out)
{
    /* Splitting the logits into bands may already recompute some values. That is no part of the
       task's own work, and uses up some of the recomputation budget. */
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
        if (value_drop_try(c, c->candidates[i].value, bound_bytes, &flops_left))
            out->values[out->count++] = c->candidates[i].value;
    }
}

/* Computes the peak memory with these values dropped. Checkpoints that are offloaded to the host
   count for less, so keeping more of them may be better. */
static enum gm_status peak_bytes_with_drops(const struct chooser *c, struct gm_plan_moves drops,
                                            uint64_t *bytes)
{
    struct gm_plan_moves offloads = {NULL, 0};
    struct gm_derived *derived = gm_derive_recompute(c->from, drops);
    if (derived != NULL && c->host_bytes > 0) {
        struct gm_derived *recomputing = derived;
        derived = gm_plan_offloads_choose(recomputing, c->host_bytes, &offloads) == GM_OK
                      ? gm_derive_offload(recomputing, offloads)
                      : NULL;
        gm_derived_free(recomputing);
    }
    const enum gm_status status =
        derived == NULL ? GM_NO_MEMORY
                        : gm_plan_peak_memory_find(&derived->program, bytes, &(uint32_t){0});
    for (uint32_t j = c->program->output_count;
         status == GM_OK && j < derived->program.output_count; j++)
        *bytes +=
            gm_tensor_size_bytes(&derived->program.values[derived->program.outputs[j].value]) /
            HOST_PART;
    /* Count the weights that stay on the device, as they must when checkpoints fill the host
       memory. */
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

static enum gm_status memory_bound_try(struct chooser *c, double bound_bytes, struct best *best,
                                       struct gm_plan_moves *drops)
{
    uint64_t bytes;
    dropped_values_choose(c, bound_bytes, drops);
    GM_TRY(peak_bytes_with_drops(c, *drops, &bytes));
    if (bytes < best->peak_bytes)
        *best = (struct best){bound_bytes, bytes};
    return GM_OK;
}

static enum gm_status best_drops_choose(struct chooser *c, struct gm_plan_moves *out)
{
    struct best best = {0};
    GM_TRY(peak_bytes_with_drops(c, *out, &best.peak_bytes));
    candidates_find(c);
    for (uint32_t k = 0; k < BOUNDS_MAX && c->candidate_count > 0; k++)
        GM_TRY(memory_bound_try(c, c->saved_bytes / (1U << k), &best, out));
    /* If layers differ in size, as in Qwen3.5, halving can skip the limit that fits one layer per
       group, so also try limits near the best one. */
    const double near_bytes = best.bound_bytes;
    if (near_bytes > 0) {
        GM_TRY(memory_bound_try(c, 1.5 * near_bytes, &best, out));
        GM_TRY(memory_bound_try(c, 0.75 * near_bytes, &best, out));
    }
    dropped_values_choose(c, best.bound_bytes, out);
    return GM_OK;
}

enum gm_status gm_plan_drops_choose(struct gm_derived *from, uint64_t host_bytes,
                                    struct gm_plan_moves *out)
{
    const struct gm_program *program = &from->program;
    *out = (struct gm_plan_moves){NULL, 0};
    GM_TRY(gm_plan_peak_memory_find(program, &(uint64_t){0}, &from->turn));
    struct chooser c = {.from = from,
                        .program = program,
                        .host_bytes = host_bytes,
                        .lives = gm_plan_lifetimes_new(program, from->turn),
                        .members = gm_mem_new(program->node_count, sizeof *c.members),
                        .visited = gm_mem_new(program->node_count, sizeof *c.visited),
                        .candidates = gm_mem_new(program->value_count, sizeof *c.candidates)};
    c.fates = keep_or_drop_states_new(from, c.lives);
    out->values = gm_mem_new(program->value_count, sizeof *out->values);
    const bool there = c.fates != NULL && c.members != NULL && c.visited != NULL &&
                       c.candidates != NULL && out->values != NULL;
    const enum gm_status status = there ? best_drops_choose(&c, out) : GM_NO_MEMORY;
    gm_mem_free(c.lives);
    gm_mem_free(c.fates);
    gm_mem_free(c.members);
    gm_mem_free(c.visited);
    gm_mem_free(c.candidates);
    return status;
}
