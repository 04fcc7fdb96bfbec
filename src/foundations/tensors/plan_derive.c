#include "foundations/tensors/plan_derive.h"

#include <string.h>

#include "foundations/base/mem.h"

static void *copy_of(const void *array, size_t count, size_t element_bytes)
{
    void *copy = gm_mem_new(count, element_bytes);
    if (copy != NULL && count > 0)
        memcpy(copy, array, count * element_bytes);
    return copy;
}

void gm_derived_free(struct gm_derived *derived)
{
    if (derived == NULL)
        return;
    gm_mem_free(derived->program.nodes);
    gm_mem_free(derived->program.outputs);
    gm_mem_free(derived->program.values);
    gm_mem_free(derived->values);
    gm_mem_free(derived);
}

/* Copies the program's first `node_count` nodes and `value_count` values. The arrays of inputs and
   carried state are shared with the original. */
static struct gm_derived *derived_new(const struct gm_program *program, uint32_t node_count,
                                      uint32_t value_count)
{
    struct gm_derived *derived = gm_mem_new(1, sizeof *derived);
    if (derived == NULL)
        return NULL;
    struct gm_program *own = &derived->program;
    *own = *program;
    own->node_count = derived->node_capacity = node_count;
    own->value_count = derived->value_capacity = value_count;
    derived->output_capacity = program->output_count;
    own->nodes = copy_of(program->nodes, node_count, sizeof *own->nodes);
    own->values = copy_of(program->values, value_count, sizeof *own->values);
    own->outputs = copy_of(program->outputs, program->output_count, sizeof *own->outputs);
    derived->values = gm_mem_new(value_count, sizeof *derived->values);
    if (own->nodes == NULL || own->values == NULL || own->outputs == NULL ||
        derived->values == NULL) {
        gm_derived_free(derived);
        return NULL;
    }
    for (uint32_t v = 0; v < value_count; v++)
        derived->values[v].origin = derived->values[v].root_of = GM_VALUE_NONE;
    return derived;
}

struct gm_derived *gm_derived_from_program(const struct gm_program *program, enum gm_trace trace)
{
    struct gm_derived *derived = derived_new(program, program->node_count, program->value_count);
    for (uint32_t n = 0; derived != NULL && trace != GM_TRACE_NONE && n < program->node_count;
         n++) {
        const struct gm_node *node = &program->nodes[n];
        for (uint32_t j = 0; j < gm_node_output_count(node); j++) {
            if ((node->commit >> j & 1) != 0)
                derived->values[node->output_first + j].origin = node->output_first + j;
        }
    }
    return derived;
}

struct gm_derived *gm_derived_begin(const struct gm_derived *from, gm_value **map)
{
    const struct gm_program *program = &from->program;
    struct gm_derived *to = derived_new(program, 0, program->input_count);
    *map = gm_mem_new(program->value_count, sizeof **map);
    if (to == NULL || *map == NULL) {
        gm_derived_free(to);
        gm_mem_free(*map);
        return NULL;
    }
    to->recompute_flops = from->recompute_flops;
    for (uint32_t v = 0; v < program->value_count; v++)
        (*map)[v] = v < program->input_count ? v : GM_VALUE_NONE;
    return to;
}

/* Grows the array if it holds fewer than `needed` elements, and returns its capacity, which the
   caller stores. */
static uint32_t array_reserve(struct gm_derived *to, void **array, uint32_t capacity,
                              uint32_t needed, size_t element_bytes)
{
    if (needed <= capacity || to->failed)
        return capacity;
    void *grown = gm_mem_resize(*array, 2 * (size_t)needed, element_bytes);
    to->failed = grown == NULL;
    if (grown != NULL)
        *array = grown;
    return grown != NULL ? 2 * needed : capacity;
}

gm_value gm_derived_node_add(struct gm_derived *to, const struct gm_node *node,
                             const struct gm_tensor_desc *outputs)
{
    struct gm_program *program = &to->program;
    const gm_value first = program->value_count;
    const uint32_t end = first + gm_node_output_count(node);
    to->node_capacity = array_reserve(to, (void **)&program->nodes, to->node_capacity,
                                      program->node_count + 1, sizeof *program->nodes);
    (void)array_reserve(to, (void **)&to->values, to->value_capacity, end, sizeof *to->values);
    to->value_capacity = array_reserve(to, (void **)&program->values, to->value_capacity, end,
                                       sizeof *program->values);
    if (to->failed)
        return 0;
    struct gm_node *added = &program->nodes[program->node_count++];
    *added = *node;
    added->output_first = first;
    added->commit = 0;
    for (gm_value v = first; v < end; v++) {
        program->values[v] = outputs[v - first];
        to->values[v] = (struct gm_plan_value){.origin = GM_VALUE_NONE, .root_of = GM_VALUE_NONE};
    }
    program->value_count = end;
    return first;
}

void gm_derived_trace_inherit(struct gm_derived *to, gm_value added, const struct gm_derived *from,
                              gm_value was)
{
    if (to->failed || from->values[was].origin == GM_VALUE_NONE)
        return;
    struct gm_node *node = &to->program.nodes[to->program.node_count - 1];
    node->commit |= (uint8_t)(1U << (added - node->output_first));
    to->values[added] = from->values[was];
}

void gm_derived_node_copy(struct gm_derived *to, const struct gm_derived *from, uint32_t n,
                          gm_value *map, bool first)
{
    struct gm_node node = from->program.nodes[n];
    for (uint32_t i = 0; i < node.input_count; i++)
        node.inputs[i] = map[node.inputs[i]];
    const gm_value added = gm_derived_node_add(to, &node, &from->program.values[node.output_first]);
    for (uint32_t j = 0; j < gm_node_output_count(&node); j++) {
        if (map[node.output_first + j] == GM_VALUE_NONE)
            map[node.output_first + j] = added + j;
        if (first && !to->failed)
            to->values[added + j] = from->values[node.output_first + j];
    }
    if (!first)
        to->recompute_flops += gm_node_flops(&from->program, &from->program.nodes[n]);
    else if (!to->failed)
        to->program.nodes[to->program.node_count - 1].commit = node.commit;
}

void gm_derived_output_add(struct gm_derived *to, gm_value value)
{
    struct gm_program *program = &to->program;
    to->output_capacity = array_reserve(to, (void **)&program->outputs, to->output_capacity,
                                        program->output_count + 1, sizeof *program->outputs);
    if (!to->failed)
        program->outputs[program->output_count++] = (struct gm_output){.value = value};
}

struct gm_derived *gm_derived_finish(struct gm_derived *to, const struct gm_derived *from,
                                     gm_value *map)
{
    for (uint32_t j = 0; j < from->program.output_count; j++)
        to->program.outputs[j].value = map[from->program.outputs[j].value];
    gm_mem_free(map);
    if (!to->failed)
        return to;
    gm_derived_free(to);
    return NULL;
}

/* ---- lifetimes ---- */

struct gm_plan_life *gm_plan_lifetimes_new(const struct gm_program *program, uint32_t turn)
{
    struct gm_plan_life *lives = gm_mem_new(program->value_count, sizeof *lives);
    if (lives == NULL)
        return NULL;
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        for (uint32_t i = 0; i < node->input_count; i++) {
            lives[node->inputs[i]].last = n;
            if (n <= turn)
                lives[node->inputs[i]].forward_last = n;
            lives[node->inputs[i]].read_count++;
        }
        for (uint32_t j = 0; j < gm_node_output_count(node); j++)
            lives[node->output_first + j] =
                (struct gm_plan_life){.first = n, .last = n, .forward_last = n};
    }
    for (uint32_t i = 0; i < program->input_count; i++)
        lives[i].buffer = true;
    for (uint32_t j = 0; j < program->output_count; j++)
        lives[program->outputs[j].value].buffer = true;
    return lives;
}

enum gm_status gm_plan_peak_memory_find(const struct gm_program *program, uint64_t *bytes,
                                        uint32_t *node)
{
    struct gm_plan_life *lives = gm_plan_lifetimes_new(program, 0);
    uint64_t *change = gm_mem_new((size_t)program->node_count + 1, sizeof *change);
    const bool there = lives != NULL && change != NULL;
    for (uint32_t v = 0; there && v < program->value_count; v++) {
        const uint64_t size_bytes = lives[v].buffer ? 0 : gm_tensor_size_bytes(&program->values[v]);
        change[lives[v].first] += size_bytes;
        /* This may wrap around, but the running sum below is still right. */
        change[lives[v].last + (program->node_count > 0)] -= size_bytes;
    }
    uint64_t alive = 0;
    *bytes = *node = 0;
    for (uint32_t n = 0; there && n < program->node_count; n++) {
        alive += change[n];
        *node = alive > *bytes ? n : *node;
        *bytes = alive > *bytes ? alive : *bytes;
    }
    gm_mem_free(lives);
    gm_mem_free(change);
    return there ? GM_OK : GM_NO_MEMORY;
}
