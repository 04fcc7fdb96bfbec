/* Which values fast/1 keeps in bf16: those that only operations touch which can. An operation takes
   and gives all that its kernels know in bf16, or none of it. */
#include "backends/cuda/values.h"

#include "backends/cuda/prepared.h"
#include "foundations/base/mem.h"

static const struct gm_cuda_half_kernel KERNELS[] = {
#define GM_CUDA_HALVES(exact, special, inputs, outputs, kind)                                      \
    {GM_KERNEL_##exact, GM_CUDA_SPECIAL_##special, {(inputs), (outputs)}, GM_CUDA_HALF_##kind},
#include "backends/cuda/halves.def"
#undef GM_CUDA_HALVES
};

static const struct gm_cuda_halves NONE;
/* Passes over the program, each once down and once up. Models need a few. */
enum { PASSES_MAX = 64 };

struct work {
    const struct gm_plan *plan;
    const struct gm_program *program;
    struct gm_cuda_value *values;
    struct gm_cuda_node *nodes;
    uint32_t *writer;     /* per value: the operation that writes it */
    uint32_t *read_count; /* per value */
};

const struct gm_cuda_half_kernel *gm_cuda_half_kernel_find(enum gm_kernel exact)
{
    for (size_t i = 0; i < sizeof KERNELS / sizeof *KERNELS; i++) {
        if (KERNELS[i].exact == exact)
            return &KERNELS[i];
    }
    return NULL;
}

static bool is_product(const struct gm_program *program, const struct gm_node *node)
{
    return gm_cuda_is_product(program, node) && node->attrs[2] == 0;
}

static bool is_attention(const struct gm_node *node)
{
    return node->op == GM_OP_ATTENTION || node->op == GM_OP_ATTENTION_GRAD;
}

/* ---- what could be ---- */

static bool whole_eights(const struct gm_program *program, const struct gm_node *node,
                         struct gm_cuda_halves halves)
{
    bool whole = true;
    for (uint32_t i = 0; i < node->input_count; i++)
        whole = whole && ((halves.inputs >> i & 1) == 0 ||
                          gm_tensor_cols(&program->values[node->inputs[i]]) % 8 == 0);
    for (uint32_t j = 0; j < gm_node_output_count(node); j++)
        whole = whole && ((halves.outputs >> j & 1) == 0 ||
                          gm_tensor_cols(&program->values[node->output_first + j]) % 8 == 0);
    return whole;
}

/* Of operations that are no step of their own under fast/1. */
static struct gm_cuda_halves halves_of(const struct gm_cuda_device *device,
                                       const struct gm_program *program, const struct gm_node *node)
{
    struct gm_cuda_halves halves = NONE;
    if (node->op == GM_OP_ATTENTION && gm_cuda_attention_serves(device, program, node))
        halves = (struct gm_cuda_halves){1 | 2 | 4, 1}; /* q, k, v; o */
    if (node->op == GM_OP_ATTENTION_GRAD && gm_cuda_attention_serves(device, program, node))
        halves = (struct gm_cuda_halves){1 | 2 | 4 | 8 | 64, 1 | 2 | 4}; /* q, k, v, o, do */
    if (node->op == GM_OP_SLICE_COLS && node->attrs[0] % 8 == 0)
        halves = (struct gm_cuda_halves){1, 1};
    if (node->op == GM_OP_CONCAT_COLS)
        halves = (struct gm_cuda_halves){(uint8_t)((1u << node->input_count) - 1), 1};
    return whole_eights(program, node, halves) ? halves : NONE;
}

static void find_candidates(struct work *w, const struct gm_cuda_device *device,
                            const struct gm_steps *steps)
{
    const struct gm_program *program = w->program;
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        w->nodes[n] =
            (struct gm_cuda_node){.halves = halves_of(device, program, node), .sum = GM_VALUE_NONE};
        for (uint32_t i = 0; i < node->input_count; i++)
            w->read_count[node->inputs[i]]++;
        for (uint32_t j = 0; j < gm_node_output_count(node); j++)
            w->writer[node->output_first + j] = n;
    }
    for (uint32_t s = 0; s < steps->count; s++) {
        const struct gm_step *step = &steps->steps[s];
        const struct gm_cuda_half_kernel *kernel =
            step->library ? NULL : gm_cuda_half_kernel_find(step->kernel);
        if (kernel != NULL && (kernel->kind == GM_CUDA_HALF_ROWS ||
                               whole_eights(program, &program->nodes[step->node], kernel->halves)))
            w->nodes[step->node].halves = kernel->halves;
    }
    for (uint32_t v = 0; v < program->value_count; v++) {
        enum gm_place place = steps->plan->values[v].place;
        w->values[v].half = (place == GM_PLACE_ARENA || place == GM_PLACE_NOWHERE) &&
                            program->values[v].dtype == GM_DTYPE_F32 &&
                            gm_tensor_rows(&program->values[v]) % 8 == 0;
    }
}

/* ---- what is ---- */

/* Columns of another tensor are for attention alone, which knows how far apart rows are, and are
   joined where it alone writes them. */
static bool takes(const struct work *w, uint32_t n, uint32_t input)
{
    const struct gm_node *node = &w->program->nodes[n];
    gm_value value = node->inputs[input];
    enum gm_op written_by = w->program->nodes[w->writer[value]].op;
    if (written_by == GM_OP_SLICE_COLS && !is_attention(node))
        return false;
    if (is_product(w->program, node))
        return input < 2;
    if (node->op == GM_OP_CONCAT_COLS &&
        (written_by != GM_OP_ATTENTION_GRAD || w->read_count[value] != 1))
        return false;
    return (w->nodes[n].halves.inputs >> input & 1) != 0;
}

static bool gives(const struct work *w, uint32_t n, uint32_t output)
{
    return is_product(w->program, &w->program->nodes[n]) ||
           (w->nodes[n].halves.outputs >> output & 1) != 0;
}

static bool runs_halves(const struct work *w, uint32_t n)
{
    return (w->nodes[n].halves.inputs | w->nodes[n].halves.outputs) != 0;
}

static bool all_halves(const struct work *w, uint32_t n)
{
    const struct gm_node *node = &w->program->nodes[n];
    for (uint32_t i = 0; i < node->input_count; i++) {
        if ((w->nodes[n].halves.inputs >> i & 1) != 0 && !w->values[node->inputs[i]].half)
            return false;
    }
    for (uint32_t j = 0; j < gm_node_output_count(node); j++) {
        if ((w->nodes[n].halves.outputs >> j & 1) != 0 && !w->values[node->output_first + j].half)
            return false;
    }
    return true;
}

/* Whether something changed. */
static bool settle_node(struct work *w, uint32_t n)
{
    const struct gm_node *node = &w->program->nodes[n];
    bool changed = false;
    if (runs_halves(w, n) && !all_halves(w, n)) {
        w->nodes[n].halves = NONE;
        changed = true;
    }
    for (uint32_t i = 0; i < node->input_count; i++) {
        struct gm_cuda_value *value = &w->values[node->inputs[i]];
        if (value->half && !takes(w, n, i)) {
            value->half = false;
            changed = true;
        }
    }
    for (uint32_t j = 0; j < gm_node_output_count(node); j++) {
        struct gm_cuda_value *value = &w->values[node->output_first + j];
        if (value->half && !gives(w, n, j)) {
            value->half = false;
            changed = true;
        }
    }
    return changed;
}

static bool settle(struct work *w)
{
    const uint32_t count = w->program->node_count;
    bool changed = true;
    for (uint32_t pass = 0; changed && pass < PASSES_MAX; pass++) {
        changed = false;
        for (uint32_t n = 0; n < count; n++)
            changed = settle_node(w, n) || changed;
        for (uint32_t n = count; n-- > 0;)
            changed = settle_node(w, n) || changed;
    }
    return !changed;
}

static bool is_view(const struct gm_node *node)
{
    return node->op == GM_OP_SLICE_COLS || node->op == GM_OP_CONCAT_COLS;
}

static void find_views(struct work *w)
{
    for (uint32_t v = 0; v < w->program->value_count; v++)
        w->values[v].in = v;
    for (uint32_t n = 0; n < w->program->node_count; n++) {
        const struct gm_node *node = &w->program->nodes[n];
        w->nodes[n].done = runs_halves(w, n) && is_view(node);
        if (!w->nodes[n].done)
            continue;
        if (node->op == GM_OP_SLICE_COLS) {
            w->values[node->output_first].in = node->inputs[0];
            w->values[node->output_first].column = node->attrs[0];
        }
        for (uint32_t i = 0, column = 0; node->op == GM_OP_CONCAT_COLS && i < node->input_count;
             i++) {
            w->values[node->inputs[i]].in = node->output_first;
            w->values[node->inputs[i]].column = column;
            column += (uint32_t)gm_tensor_cols(&w->program->values[node->inputs[i]]);
        }
    }
}

/* `part` is the gradient of a norm that nobody else reads, and `rest` is there before it. */
static bool is_added(const struct work *w, gm_value part, gm_value rest)
{
    if (part < w->program->input_count || w->plan->values[part].place != GM_PLACE_ARENA ||
        w->read_count[part] != 1 || w->values[rest].half)
        return false;
    uint32_t n = w->writer[part];
    const struct gm_node *node = &w->program->nodes[n];
    return (node->op == GM_OP_LAYERNORM_GRAD_X || node->op == GM_OP_RMSNORM_GRAD_X) &&
           runs_halves(w, n) && rest < node->output_first;
}

static void find_sums(struct work *w)
{
    for (uint32_t n = 0; n < w->program->node_count; n++) {
        const struct gm_node *node = &w->program->nodes[n];
        for (uint32_t i = 0; node->op == GM_OP_ADD && !w->nodes[n].done && i < 2; i++) {
            gm_value part = node->inputs[i];
            gm_value rest = node->inputs[1 - i];
            w->nodes[n].done = is_added(w, part, rest);
            if (!w->nodes[n].done)
                continue;
            w->values[part].in = node->output_first;
            w->nodes[w->writer[part]].sum = rest;
        }
    }
}

enum gm_status gm_cuda_halves_find(struct gm_cuda_values *values,
                                   const struct gm_cuda_device *device,
                                   const struct gm_steps *steps)
{
    struct work w = {.plan = steps->plan,
                     .program = steps->program,
                     .values = values->values,
                     .nodes = values->nodes};
    w.writer = gm_mem_new(w.program->value_count, sizeof *w.writer);
    w.read_count = gm_mem_new(w.program->value_count, sizeof *w.read_count);
    bool made = w.writer != NULL && w.read_count != NULL;
    if (made) {
        find_candidates(&w, device, steps);
        if (!settle(&w)) {
            for (uint32_t n = 0; n < w.program->node_count; n++)
                w.nodes[n].halves = NONE;
            for (uint32_t v = 0; v < w.program->value_count; v++)
                w.values[v].half = false;
        }
        find_views(&w);
        find_sums(&w);
    }
    gm_mem_free(w.writer);
    gm_mem_free(w.read_count);
    return made ? GM_OK : GM_NO_MEMORY;
}
