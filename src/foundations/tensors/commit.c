/* The planner of commit bits. An audit of a tile opens committed values and recomputes everything
   between. Two passes over the operations:

   - backwards: which reaches of every value audits of heavy operations and of program outputs read,
     through the cheap operations between;
   - forwards: what each reach costs to open, from the committed values before it. A cheap value
   whose reach would cost more than COST_TIMES_MAX of its own bytes is committed, and what follows
     starts from its own bytes again.

   So a residual stream is committed each time that so many terms have piled up, and a value that
   gets sums of its rows on the way (the gradient of a norm) where somebody reads its columns. A
   value that only one elementwise operation reads waits for that one's decision: after
   add(stream, change) the sum serves whatever follows, and the change would be hashed besides.

   The rejected alternative, weighing by each reader's share of the work, gives the same bits but
   for values that hardly matter, and makes one layer's bits depend on the size of all others. */
#include "foundations/tensors/commit.h"

#include "foundations/base/mem.h"
#include "foundations/tensors/commit_reach.h"
#include "foundations/trust/merkle/tile.h"

enum {
    COST_TIMES_MAX = 3,
    /* Below this a record is not worth its place in a trace. */
    SAVED_BYTES_MIN = 8192,
    /* A value that waits must not grow beyond this many times its own bytes. */
    WAIT_TIMES_MAX = 24,
    /* A verifier recomputes so many operations in the time in which a byte of an opening arrives.
     */
    FLOPS_PER_BYTE = 256,
};

struct reach_cost {
    uint64_t bytes;
    uint64_t flops;
};

struct planner {
    const struct gm_program *program;
    struct reach_cost (*costs)[GM_REACH_COUNT]; /* per value */
    uint8_t *reads;                             /* per value: bit r: somebody reads reach r */
    uint32_t *readers;                          /* per value: operations that read it */
    uint32_t *reader;                           /* per value: the first operation that does */
    bool *is_output;
    bool *is_carried; /* per input: of later iterations a verifier knows nothing */
};

static uint64_t product_of(uint64_t a, uint64_t b)
{
    uint64_t result;
    return gm_u64_mul(a, b, &result) ? result : UINT64_MAX;
}

static uint64_t weight_of(const struct reach_cost *cost)
{
    return gm_u64_saturating_add(cost->bytes, cost->flops / FLOPS_PER_BYTE);
}

static uint32_t slot_count(const struct gm_node *node)
{
    return node->input_count + gm_op_find(node->op)->output_count;
}

/* ---- backwards: who reads what ---- */

static void read_slots(struct planner *p, const struct gm_node *node, uint32_t output,
                       enum gm_reach reach)
{
    for (uint32_t s = 0; s < slot_count(node); s++) {
        enum gm_reach needed = gm_reach_need(p->program, node, output, reach, s).reach;
        if (needed != GM_REACH_NONE)
            p->reads[gm_node_slot_value(node, s)] |= (uint8_t)(1U << needed);
    }
}

static void find_reads(struct planner *p)
{
    const struct gm_program *program = p->program;
    for (uint32_t n = program->node_count; n-- > 0;) {
        const struct gm_node *node = &program->nodes[n];
        const struct gm_op_desc *desc = gm_op_find(node->op);
        for (uint32_t j = 0; j < desc->output_count; j++) {
            gm_value value = node->output_first + j;
            if (desc->heavy || p->is_output[value])
                p->reads[value] |= 1U << GM_REACH_TILE;
            for (uint32_t reach = GM_REACH_TILE; reach < GM_REACH_COUNT; reach++) {
                bool asked =
                    desc->heavy ? reach == GM_REACH_TILE : (p->reads[value] >> reach & 1U) != 0;
                if (asked)
                    read_slots(p, node, j, (enum gm_reach)reach);
            }
        }
        for (uint32_t i = 0; i < node->input_count; i++) {
            p->readers[node->inputs[i]]++;
            p->reader[node->inputs[i]] = n;
        }
    }
}

/* ---- forwards: what it costs ---- */

static void set_own_cost(struct planner *p, gm_value value)
{
    for (uint32_t reach = 0; reach < GM_REACH_COUNT; reach++)
        p->costs[value][reach] = (struct reach_cost){
            gm_reach_bytes(&p->program->values[value], (enum gm_reach)reach), 0};
}

static uint64_t share_of(uint64_t amount, const struct gm_reach_need *need)
{
    uint64_t result;
    if (gm_u64_mul(amount, need->times, &result))
        return result / need->parts;
    return product_of(amount / need->parts, need->times);
}

/* No more than all of the value. */
static struct reach_cost need_cost(const struct planner *p, gm_value value,
                                   const struct gm_reach_need *need)
{
    const struct reach_cost *all = &p->costs[value][GM_REACH_WHOLE];
    struct reach_cost cost = p->costs[value][need->reach];
    cost.bytes = share_of(cost.bytes, need);
    cost.flops = share_of(cost.flops, need);
    if (cost.bytes > all->bytes)
        cost.bytes = all->bytes;
    if (cost.flops > all->flops)
        cost.flops = all->flops;
    return cost;
}

/* Rows of a table lie anywhere in it, so each brings a chunk of its own. Counted for inputs of the
   program, too: a fraud proof has to show them. */
static struct reach_cost table_cost(const struct planner *p, const struct gm_node *node,
                                    enum gm_reach reach)
{
    const struct gm_tensor_desc *table = &p->program->values[node->inputs[0]];
    const struct gm_tensor_desc *desc = &p->program->values[node->output_first];
    uint64_t rows =
        reach == GM_REACH_COLUMNS || reach == GM_REACH_WHOLE ? gm_tensor_rows(desc) : GM_TILE_SIDE;
    bool all_columns = reach == GM_REACH_ROWS || reach == GM_REACH_WHOLE;
    uint64_t row_bytes = gm_reach_bytes(table, all_columns ? GM_REACH_ROWS : GM_REACH_TILE);
    uint64_t all_bytes = gm_reach_bytes(table, GM_REACH_WHOLE);
    uint64_t bytes = product_of(rows, row_bytes);
    return (struct reach_cost){bytes < all_bytes ? bytes : all_bytes, 0};
}

/* Of recomputing a reach of one output from what is known. */
static struct reach_cost inner_cost(const struct planner *p, const struct gm_node *node,
                                    uint32_t output, enum gm_reach reach, uint64_t flops)
{
    const struct gm_tensor_desc *desc = &p->program->values[node->output_first + output];
    uint64_t elements = gm_tensor_count(desc);
    struct reach_cost total = {
        0, product_of(flops / elements + (flops % elements != 0), gm_reach_elements(desc, reach))};
    bool of_one = node->op == GM_OP_CONCAT_COLS &&
                  (reach == GM_REACH_TILE || reach == GM_REACH_COLUMNS); /* not of all */
    for (uint32_t s = 0; s < slot_count(node); s++) {
        struct gm_reach_need need = gm_reach_need(p->program, node, output, reach, s);
        if (need.reach == GM_REACH_NONE)
            continue;
        struct reach_cost cost = node->op == GM_OP_EMBEDDING && s == 0
                                     ? table_cost(p, node, reach)
                                     : need_cost(p, gm_node_slot_value(node, s), &need);
        total.flops = gm_u64_saturating_add(total.flops, cost.flops);
        total.bytes = of_one && cost.bytes < total.bytes ? total.bytes
                      : of_one                           ? cost.bytes
                               : gm_u64_saturating_add(total.bytes, cost.bytes);
    }
    return total;
}

static void set_inner_cost(struct planner *p, const struct gm_node *node, uint32_t output)
{
    uint64_t flops = gm_node_flops(p->program, node);
    struct reach_cost *costs = p->costs[node->output_first + output];
    for (uint32_t reach = GM_REACH_TILE; reach < GM_REACH_COUNT; reach++)
        costs[reach] = inner_cost(p, node, output, (enum gm_reach)reach, flops);
}

static bool is_dear(const struct planner *p, gm_value value, enum gm_reach reach, uint64_t times)
{
    uint64_t own = gm_reach_bytes(&p->program->values[value], reach);
    uint64_t weight = weight_of(&p->costs[value][reach]);
    return weight > product_of(own, times) && weight - own >= SAVED_BYTES_MIN;
}

static bool waits(const struct planner *p, gm_value value)
{
    if (p->readers[value] != 1)
        return false;
    const struct gm_node *reader = &p->program->nodes[p->reader[value]];
    return gm_reach_is_elementwise(reader->op) &&
           gm_tensor_size_bytes(&p->program->values[reader->output_first]) <=
               gm_tensor_size_bytes(&p->program->values[value]) &&
           !is_dear(p, value, GM_REACH_WHOLE, WAIT_TIMES_MAX);
}

static bool is_worth_it(const struct planner *p, gm_value value)
{
    for (uint32_t reach = GM_REACH_TILE; reach < GM_REACH_COUNT; reach++) {
        if ((p->reads[value] >> reach & 1U) != 0 &&
            is_dear(p, value, (enum gm_reach)reach, COST_TIMES_MAX))
            return !waits(p, value);
    }
    return false;
}

/* ---- life ---- */

static void planner_fini(struct planner *p)
{
    gm_mem_free(p->costs);
    gm_mem_free(p->reads);
    gm_mem_free(p->readers);
    gm_mem_free(p->reader);
    gm_mem_free(p->is_output);
    gm_mem_free(p->is_carried);
}

static enum gm_status planner_init(struct planner *p, const struct gm_program *program)
{
    *p = (struct planner){
        .program = program,
        .costs = gm_mem_new(program->value_count, sizeof *p->costs),
        .reads = gm_mem_new(program->value_count, sizeof *p->reads),
        .readers = gm_mem_new(program->value_count, sizeof *p->readers),
        .reader = gm_mem_new(program->value_count, sizeof *p->reader),
        .is_output = gm_mem_new(program->value_count, sizeof *p->is_output),
        .is_carried = gm_mem_new(program->input_count, sizeof *p->is_carried),
    };
    if (p->costs == NULL || p->reads == NULL || p->readers == NULL || p->reader == NULL ||
        p->is_output == NULL || p->is_carried == NULL) {
        planner_fini(p);
        return GM_NO_MEMORY;
    }
    for (uint32_t i = 0; i < program->output_count; i++)
        p->is_output[program->outputs[i].value] = true;
    for (uint32_t c = 0; c < program->carry_count; c++)
        p->is_carried[program->carries[c].input] = true;
    for (uint32_t i = 0; i < program->input_count; i++) {
        if (p->is_carried[i])
            set_own_cost(p, i);
    }
    return GM_OK;
}

enum gm_status gm_commit_choose(struct gm_program *program)
{
    struct planner p;
    GM_TRY(planner_init(&p, program));
    find_reads(&p);
    for (uint32_t n = 0; n < program->node_count; n++) {
        struct gm_node *node = &program->nodes[n];
        const struct gm_op_desc *desc = gm_op_find(node->op);
        node->commit = 0;
        /* Backwards: the first output may go on from the others. */
        for (uint32_t j = desc->output_count; j-- > 0;) {
            gm_value value = node->output_first + j;
            /* A dispute could not open the logits of a whole chunk of tokens. */
            bool commit = desc->heavy || p.is_output[value] ||
                          (node->op == GM_OP_SAMPLE && j == 1) || gm_reach_scatters(program, node);
            if (!commit) {
                set_inner_cost(&p, node, j);
                commit = is_worth_it(&p, value);
            }
            if (commit) {
                node->commit |= (uint8_t)(1U << j);
                set_own_cost(&p, value);
            }
        }
    }
    planner_fini(&p);
    return GM_OK;
}

/* ---- what it comes to ---- */

/* An operation is drawn by its cost; the numbers of all operations together stay below 2^64 when
   they are scaled. */
static void estimate_node(const struct planner *p, const struct gm_node *node, double share,
                          double means[2], struct gm_commit_estimate *out)
{
    const struct gm_op_desc *desc = gm_op_find(node->op);
    double bytes = 0;
    double flops = 0;
    uint64_t node_work = gm_node_flops(p->program, node);
    for (uint32_t j = 0; j < desc->output_count; j++) {
        struct reach_cost cost = inner_cost(p, node, j, GM_REACH_TILE, node_work);
        if (desc->heavy && cost.bytes > out->opened_bytes_max)
            out->opened_bytes_max = cost.bytes;
        bytes += (double)cost.bytes;
        flops += (double)cost.flops;
    }
    means[0] += share * bytes / desc->output_count;
    means[1] += share * flops / desc->output_count;
}

enum gm_status gm_commit_estimate(const struct gm_program *program, struct gm_commit_estimate *out)
{
    struct planner p;
    const double all_flops = (double)gm_program_operations(program);
    double means[2] = {0, 0};
    *out = (struct gm_commit_estimate){0};
    GM_TRY(planner_init(&p, program));
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        estimate_node(&p, node, (double)gm_node_flops(program, node) / all_flops, means, out);
        for (uint32_t j = gm_op_find(node->op)->output_count; j-- > 0;) {
            gm_value value = node->output_first + j;
            if ((node->commit >> j & 1U) == 0) {
                set_inner_cost(&p, node, j);
                continue;
            }
            set_own_cost(&p, value);
            out->record_count++;
            out->hashed_bytes = gm_u64_saturating_add(
                out->hashed_bytes, gm_reach_bytes(&program->values[value], GM_REACH_WHOLE));
        }
    }
    out->opened_bytes_mean = (uint64_t)means[0];
    out->flops_mean = (uint64_t)means[1];
    planner_fini(&p);
    return GM_OK;
}
