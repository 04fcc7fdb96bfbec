/* Offloads tensors to host memory. A frozen input stays on the host, and a saved activation is
   copied there once computed. Either is copied to the device one matmul before it is needed, so
   that the transfer overlaps that matmul. An embedding reads its few rows directly from the
   host. */
#include "foundations/base/mem.h"
#include "foundations/tensors/plan_derive.h"

enum {
    /* A tensor below 1/SMALL_PART of all frozen inputs (or all saved activations) is not
       offloaded. */
    SMALL_PART = 4096,
    /* A weight's device copy is reused if less than 1/REUSE_PART of the frozen inputs was read
       since its last use, as between a layer's recomputation and its backward pass. */
    REUSE_PART = 16,
};

#define NO_NODE UINT32_MAX

static uint64_t size_of(const struct gm_program *program, gm_value value)
{
    return gm_tensor_size_bytes(&program->values[value]);
}

static bool is_frozen(const struct gm_program *program, gm_value value)
{
    return value < program->input_count && program->inputs[value].frozen;
}

static uint64_t frozen_bytes(const struct gm_program *program)
{
    uint64_t bytes = 0;
    for (gm_value v = 0; v < program->input_count; v++)
        bytes += is_frozen(program, v) ? size_of(program, v) : 0;
    return bytes;
}

static bool is_lookup(const struct gm_node *node, uint32_t input)
{
    return node->op == GM_OP_EMBEDDING && input == 0;
}

bool gm_plan_is_table(const struct gm_program *program, uint32_t input)
{
    for (uint32_t n = 0; n < program->node_count; n++) {
        for (uint32_t i = 0; i < program->nodes[n].input_count; i++) {
            if (program->nodes[n].inputs[i] == input && !is_lookup(&program->nodes[n], i))
                return false;
        }
    }
    return is_frozen(program, input);
}

uint64_t gm_plan_offloaded_bytes(const struct gm_plan *plan)
{
    uint64_t bytes = 0;
    for (gm_value v = 0; v < plan->program->input_count; v++)
        bytes += plan->values[v].host ? size_of(plan->program, v) : 0;
    return bytes;
}

/* ---- what to offload ---- */

/* The kinds of tensor in the order in which they are offloaded: by rising bus traffic per byte
   saved. */
enum kind { TABLE, ACTIVATION, WEIGHT, NEITHER };

static void offload_kinds_assign(const struct gm_derived *from, const struct gm_plan_life *lives,
                                 enum kind *kinds)
{
    const struct gm_program *program = &from->program;
    uint64_t bytes[2] = {0, frozen_bytes(program)};
    for (gm_value v = 0; v < program->value_count; v++) {
        const bool saved =
            !lives[v].buffer && lives[v].forward_last < from->turn && lives[v].last > from->turn;
        kinds[v] = is_frozen(program, v) ? TABLE : saved ? ACTIVATION : NEITHER;
        bytes[0] += saved ? size_of(program, v) : 0;
    }
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        for (uint32_t i = 0; i < node->input_count; i++) {
            if (kinds[node->inputs[i]] == TABLE && !is_lookup(node, i))
                kinds[node->inputs[i]] = WEIGHT;
        }
    }
    for (gm_value v = 0; v < program->value_count; v++) {
        if (size_of(program, v) < bytes[kinds[v] != ACTIVATION] / SMALL_PART)
            kinds[v] = NEITHER;
    }
    for (uint32_t j = 0; j < program->output_count; j++)
        kinds[program->outputs[j].value] = NEITHER;
}

enum gm_status gm_plan_offloads_choose(const struct gm_derived *from, uint64_t host_bytes,
                                       struct gm_plan_moves *out)
{
    const struct gm_program *program = &from->program;
    struct gm_plan_life *lives = gm_plan_lifetimes_new(program, from->turn);
    enum kind *kinds = gm_mem_new(program->value_count, sizeof *kinds);
    *out = (struct gm_plan_moves){gm_mem_new(program->value_count, sizeof *out->values), 0};
    const bool there = lives != NULL && kinds != NULL && out->values != NULL;
    if (there)
        offload_kinds_assign(from, lives, kinds);
    for (enum kind kind = TABLE; there && kind < NEITHER; kind++) {
        for (gm_value v = 0; v < program->value_count; v++) {
            if (kinds[v] != kind || size_of(program, v) > host_bytes)
                continue;
            host_bytes -= size_of(program, v);
            out->values[out->count++] = v;
        }
    }
    gm_mem_free(lives);
    gm_mem_free(kinds);
    return there ? GM_OK : GM_NO_MEMORY;
}

/* ---- when to copy ---- */

struct offloaded {
    bool host;
    gm_value home; /* the value of the derived program that holds it in host memory */
    uint32_t used; /* the last node that read the device copy, or NO_NODE if there is none yet */
    uint64_t used_bytes; /* the loader's read_bytes at that last use */
};

struct load {
    uint32_t before; /* The copy to the device is inserted before this node. */
    gm_value value;
};

struct loader {
    const struct gm_derived *from;
    struct offloaded *values;
    struct load *loads; /* the copies to the device, sorted by node */
    uint32_t load_count;
    uint64_t small_bytes, reuse_bytes;
    /* The bytes of frozen inputs read so far, which serve as this schedule's clock. */
    uint64_t read_bytes;
    gm_value weight; /* the large frozen input that was read last */
    /* The node that read `weight`. Prefetches are inserted before it, to overlap with it. */
    uint32_t ahead;
};

static void load_schedule(struct loader *l, uint32_t n, gm_value value)
{
    struct offloaded *at = &l->values[value];
    const bool frozen = is_frozen(&l->from->program, value);
    if (!frozen && n <= l->from->turn)
        return;
    if (at->used == NO_NODE || (frozen && l->read_bytes - at->used_bytes > l->reuse_bytes)) {
        const uint32_t after = !frozen ? l->from->turn : at->used;
        uint32_t before = after != NO_NODE && l->ahead <= after ? after + 1 : l->ahead;
        if (l->load_count > 0 && before < l->loads[l->load_count - 1].before)
            before = l->loads[l->load_count - 1].before;
        l->loads[l->load_count++] = (struct load){before, value};
    }
    at->used = n;
}

static void host_loads_schedule(struct loader *l)
{
    const struct gm_program *program = &l->from->program;
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        for (uint32_t i = 0; i < node->input_count; i++) {
            if (l->values[node->inputs[i]].host &&
                !(is_lookup(node, i) && is_frozen(program, node->inputs[i])))
                load_schedule(l, n, node->inputs[i]);
        }
        for (uint32_t i = 0; i < node->input_count; i++) {
            const gm_value value = node->inputs[i];
            if (!is_frozen(program, value) || is_lookup(node, i) ||
                size_of(program, value) < l->small_bytes)
                continue;
            l->read_bytes += value != l->weight ? size_of(program, value) : 0;
            l->values[value].used_bytes = l->read_bytes;
            l->weight = value;
            l->ahead = n;
        }
        /* Without frozen inputs, prefetches overlap with the last heavy operation instead. */
        if (l->small_bytes == 0 && gm_op_find(node->op)->heavy)
            l->ahead = n;
    }
}

/* ---- writing the derived program ---- */

static gm_value copy_node_add(struct gm_derived *to, gm_value value,
                              const struct gm_tensor_desc *desc)
{
    const struct gm_node node = {.op = GM_OP_COPY, .input_count = 1, .inputs = {value}};
    return gm_derived_node_add(to, &node, desc);
}

static void node_write(struct loader *l, struct gm_derived *to, uint32_t n, gm_value *map)
{
    const struct gm_program *program = &l->from->program;
    const struct gm_node *node = &program->nodes[n];
    gm_derived_node_copy(to, l->from, n, map, true);
    if (!to->failed && is_lookup(node, 0) && is_frozen(program, node->inputs[0]))
        to->program.nodes[to->program.node_count - 1].inputs[0] = node->inputs[0];
    for (uint32_t j = 0; j < gm_op_find(node->op)->output_count; j++) {
        const gm_value value = node->output_first + j;
        if (!l->values[value].host)
            continue;
        l->values[value].home = copy_node_add(to, map[value], &program->values[value]);
        gm_derived_output_add(to, l->values[value].home);
        if (!to->failed)
            to->values[l->values[value].home].host = true;
    }
}

static struct gm_derived *program_write(struct loader *l)
{
    const struct gm_program *program = &l->from->program;
    const struct load *load = l->loads;
    gm_value *map;
    struct gm_derived *to = gm_derived_begin(l->from, &map);
    if (to == NULL)
        return NULL;
    for (gm_value v = 0; v < program->input_count; v++)
        to->values[v].host = l->values[v].host;
    for (uint32_t n = 0; n < program->node_count; n++) {
        for (; load < l->loads + l->load_count && load->before == n; load++)
            map[load->value] =
                copy_node_add(to, l->values[load->value].home, &program->values[load->value]);
        node_write(l, to, n, map);
    }
    return gm_derived_finish(to, l->from, map);
}

struct gm_derived *gm_derive_offload(const struct gm_derived *from, struct gm_plan_moves offloads)
{
    const struct gm_program *program = &from->program;
    struct loader l = {
        .from = from,
        .values = gm_mem_new(program->value_count, sizeof *l.values),
        .loads = gm_mem_new((size_t)program->node_count * GM_OP_INPUTS_MAX, sizeof *l.loads),
        .small_bytes = frozen_bytes(program) / SMALL_PART,
        .reuse_bytes = frozen_bytes(program) / REUSE_PART,
        .weight = GM_VALUE_NONE,
    };
    struct gm_derived *to = NULL;
    if (l.values != NULL && l.loads != NULL) {
        for (uint32_t i = 0; i < offloads.count; i++)
            l.values[offloads.values[i]] =
                (struct offloaded){.host = true, .home = offloads.values[i], .used = NO_NODE};
        host_loads_schedule(&l);
        to = program_write(&l);
    }
    gm_mem_free(l.values);
    gm_mem_free(l.loads);
    return to;
}
