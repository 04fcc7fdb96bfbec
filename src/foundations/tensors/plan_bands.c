/* Saves memory by computing the logits in bands of rows. The "wide" values, which have a column per
   vocabulary entry, are never stored whole: all operations on them, from the head's matmul through
   the loss to its gradient's matmuls, run on one band after another. Rows are independent, so no
   bit changes. For a sum over rows, such as a trained head's gradient, the bands match the fixed
   summation order's segments of GM_DOT_SEGMENT terms. */
#include "foundations/base/mem.h"
#include "foundations/tensors/commit_reach.h"
#include "foundations/tensors/plan_derive.h"
#include "foundations/trust/merkle/tile.h"
#include "kernels/num/dot.h"

enum {
    BAND_ROWS = 512, /* This many rows let a GPU's matmuls run at full speed. */
    ROOT_WORDS = 8,
};

/* How a node is treated when the logits are split into bands of rows. */
enum cut {
    CUT_NONE,
    CUT_ROWS, /* Each band of its outputs is computed from the same band of its inputs. */
    CUT_SUM,  /* The node's output is the sum of its results for each band. */
    /* The node is not split, but depends on a split one, and so runs after the last band. */
    CUT_LATER,
};

struct banding {
    const struct gm_derived *from;
    const struct gm_program *program;
    struct gm_plan_life *lives;
    bool *wide;           /* for each value, whether it is as wide as the vocabulary */
    enum cut *cuts;       /* how each node is split */
    uint32_t first, last; /* the first and last node that are split into bands */
    uint64_t rows, columns, band_rows;
    uint32_t band_count;

    struct gm_derived *to;
    gm_value *map;
    gm_value *band; /* for each value, the new value that holds its current band */
    /* For each output of the nodes first ... last, one result per band, to be joined at the end. */
    gm_value *parts;
    uint32_t number; /* the index of the current band */
};

static bool is_softmax(enum gm_op op)
{
    return op == GM_OP_CROSS_ENTROPY || op == GM_OP_TOKEN_LOSSES;
}

static bool is_softmax_grad(enum gm_op op)
{
    return op == GM_OP_CROSS_ENTROPY_GRAD || op == GM_OP_TOKEN_LOSSES_GRAD;
}

static bool is_split_into_bands(enum cut cut)
{
    return cut == CUT_ROWS || cut == CUT_SUM;
}

/* ---- finding the nodes to split into bands ---- */

static bool is_sum(const struct gm_node *node)
{
    return node->op == GM_OP_SUM_ROWS ||
           (node->op == GM_OP_MATMUL && node->attrs[0] != 0 && node->attrs[1] == 0 &&
            node->attrs[2] == 0 && node->input_count == 2);
}

/* Returns a bit mask of the node's inputs that are sliced by rows, or 0 if the node cannot be
   split. */
static uint32_t row_sliced_input_mask(const struct gm_node *node)
{
    switch (node->op) {
    case GM_OP_MATMUL:
        return is_sum(node) ? 3 : node->attrs[0] == 0 && node->attrs[2] == 0;
    case GM_OP_CROSS_ENTROPY:
    case GM_OP_TOKEN_LOSSES:
    case GM_OP_SAMPLE:
        return 3;
    case GM_OP_TOKEN_LOSSES_GRAD:
        return 31;
    case GM_OP_CROSS_ENTROPY_GRAD:
        return 15;
    case GM_OP_SUM_ROWS:
    case GM_OP_RESHAPE:
    case GM_OP_SCALE_BY:
    case GM_OP_ADD_ROW:
        return 1;
    case GM_OP_ADD_CHANNEL:
        return 0;
    default:
        return gm_reach_is_elementwise(node->op) ? (1U << node->input_count) - 1 : 0;
    }
}

static bool has_vocab_wide_value(const struct banding *b, const struct gm_node *node)
{
    bool touches = b->wide[node->output_first];
    for (uint32_t i = 0; i < node->input_count; i++)
        touches = touches || b->wide[node->inputs[i]];
    return touches;
}

/* Marks the value as being as wide as the vocabulary. Returns true if it was not marked before. */
static bool wide_mark(struct banding *b, gm_value value)
{
    const bool is_new = !b->wide[value];
    b->wide[value] = true;
    return is_new;
}

/* Spreads the `wide` mark across a node, from any input or output to the others, and returns
   whether it marked more. Matmuls, row sums, the loss and sampling stop the spread. */
static bool vocab_wide_propagate(struct banding *b, const struct gm_node *node)
{
    bool grown = false;
    if (node->op == GM_OP_MATMUL || node->op == GM_OP_SUM_ROWS || is_softmax(node->op) ||
        node->op == GM_OP_SAMPLE || !has_vocab_wide_value(b, node))
        return false;
    const uint32_t inputs = is_softmax_grad(node->op) ? 1 : row_sliced_input_mask(node);
    for (uint32_t i = 0; i < node->input_count; i++)
        grown = ((inputs >> i & 1) != 0 && wide_mark(b, node->inputs[i])) || grown;
    return wide_mark(b, node->output_first) || grown;
}

/* Marks all values that are as wide as the vocabulary. Returns false if one of them cannot be split
   into bands. */
static bool vocab_wide_values_mark(struct banding *b, gm_value logits)
{
    enum { PASSES_MAX = 16 };
    const struct gm_program *program = b->program;
    bool grown = wide_mark(b, logits);
    for (uint32_t pass = 0; grown && pass < PASSES_MAX; pass++) {
        grown = false;
        for (uint32_t n = 0; n < program->node_count; n++)
            grown = vocab_wide_propagate(b, &program->nodes[n]) || grown;
    }
    for (uint32_t v = 0; v < program->value_count; v++) {
        const struct gm_tensor_desc *desc = &program->values[v];
        if (b->wide[v] && (b->lives[v].buffer || desc->dtype != GM_DTYPE_F32 ||
                           gm_tensor_rows(desc) != b->rows || gm_tensor_cols(desc) != b->columns))
            return false;
    }
    return !grown;
}

/* Returns whether the value is computed row by row. The losses' token count and cross_entropy's
   loss are not, since they are sums over all bands. */
static bool is_computed_per_row(const struct banding *b, gm_value value)
{
    const uint32_t n = b->lives[value].first;
    const struct gm_node *node = &b->program->nodes[n];
    const uint32_t sums = node->op == GM_OP_CROSS_ENTROPY  ? 3
                          : node->op == GM_OP_TOKEN_LOSSES ? 2
                                                           : 0;
    return b->cuts[n] == CUT_ROWS && (sums >> (value - node->output_first) & 1) == 0;
}

/* Returns whether the value is complete only after the last band. */
static bool depends_on_bands(const struct banding *b, gm_value value)
{
    return value >= b->program->input_count && b->cuts[b->lives[value].first] != CUT_NONE;
}

static bool node_split_choose(struct banding *b, uint32_t n)
{
    const struct gm_node *node = &b->program->nodes[n];
    const uint32_t by_rows = row_sliced_input_mask(node);
    if (!has_vocab_wide_value(b, node)) {
        for (uint32_t i = 0; i < node->input_count; i++)
            b->cuts[n] = depends_on_bands(b, node->inputs[i]) ? CUT_LATER : b->cuts[n];
        return true;
    }
    for (uint32_t i = 0; i < node->input_count; i++) {
        const gm_value value = node->inputs[i];
        const bool sliced = (by_rows >> i & 1) != 0;
        if ((depends_on_bands(b, value) && !(sliced && is_computed_per_row(b, value))) ||
            (sliced && gm_dtype_size_bytes(b->program->values[value].dtype) != 4))
            return false;
    }
    b->cuts[n] = is_sum(node) ? CUT_SUM : CUT_ROWS;
    b->band_rows = is_sum(node) ? GM_DOT_SEGMENT : b->band_rows;
    b->first = n < b->first ? n : b->first;
    b->last = n;
    return by_rows != 0 && !(is_sum(node) && b->wide[node->output_first]);
}

static bool bands_find(struct banding *b, gm_value logits)
{
    const struct gm_program *program = b->program;
    if (program->values[logits].rank < 2)
        return false;
    b->rows = gm_tensor_rows(&program->values[logits]);
    b->columns = gm_tensor_cols(&program->values[logits]);
    const uint64_t quarter = (b->rows / 4 / GM_TILE_SIDE + 1) * GM_TILE_SIDE;
    b->band_rows = b->rows >= 2 * BAND_ROWS ? BAND_ROWS : quarter;
    b->first = UINT32_MAX;
    if (b->columns < GM_TILE_SIDE || !vocab_wide_values_mark(b, logits))
        return false;
    for (uint32_t n = 0; n < program->node_count; n++) {
        if (!node_split_choose(b, n))
            return false;
    }
    const uint64_t count = (b->rows + b->band_rows - 1) / b->band_rows;
    b->band_count = (uint32_t)count;
    return count >= 2 && count * (b->last - b->first + 1) <= GM_PROGRAM_NODES_MAX;
}

/* ---- emitting the nodes of one band ---- */

static gm_value node_add(struct banding *b, enum gm_op op, const gm_value *inputs,
                         uint32_t input_count, uint64_t attr, struct gm_tensor_desc output)
{
    struct gm_node node = {.op = op, .input_count = input_count, .attrs = {attr}};
    for (uint32_t i = 0; i < input_count; i++)
        node.inputs[i] = inputs[i];
    return gm_derived_node_add(b->to, &node, &output);
}

static uint64_t band_first_row(const struct banding *b)
{
    return b->number * b->band_rows;
}

static uint64_t row_elements(const struct banding *b, gm_value value)
{
    return gm_tensor_count(&b->program->values[value]) / b->rows;
}

/* Returns the shape of the value's current band: one-dimensional if `vector`, and otherwise a
   matrix. */
static struct gm_tensor_desc band_desc(const struct banding *b, gm_value value, bool vector)
{
    const uint64_t left = b->rows - band_first_row(b);
    const uint64_t dims[] = {left < b->band_rows ? left : b->band_rows, row_elements(b, value)};
    return gm_tensor_desc_make(b->program->values[value].dtype, vector ? 1 : 2, dims);
}

static gm_value band_slice(struct banding *b, gm_value value, bool vector)
{
    if (depends_on_bands(b, value))
        return b->band[value];
    return node_add(b, GM_OP_SLICE_ROWS, &b->map[value], 1,
                    band_first_row(b) * row_elements(b, value), band_desc(b, value, vector));
}

static gm_value *value_band_parts(const struct banding *b, gm_value value)
{
    return &b->parts[(size_t)(value - b->program->nodes[b->first].output_first) * b->band_count];
}

static struct gm_tensor_desc chunks_desc(const struct banding *b, uint64_t rows)
{
    const uint64_t across = (b->columns + GM_TILE_SIDE - 1) / GM_TILE_SIDE;
    const uint64_t dims[] = {(rows + GM_TILE_SIDE - 1) / GM_TILE_SIDE * across, ROOT_WORDS};
    return gm_tensor_desc_make(GM_DTYPE_U32, 2, dims);
}

/* A vocabulary-wide value is not kept. If it belongs to the trace that the result commits to, this
   adds a node that hashes the band's tiles, and returns those hashes. */
static gm_value band_tile_hashes_add(struct banding *b, gm_value value)
{
    if (b->from->values[value].origin == GM_VALUE_NONE || b->to->failed)
        return GM_VALUE_NONE;
    struct gm_plan_value *band = &b->to->values[b->band[value]];
    band->origin = b->from->values[value].origin;
    band->origin_offset_bytes = band_first_row(b) * b->columns * sizeof(float);
    return node_add(b, GM_OP_CHUNK_VALUES, &b->band[value], 1,
                    chunks_desc(b, band_first_row(b)).dims[0],
                    chunks_desc(b, band_desc(b, value, false).dims[0]));
}

/* Adds the current band's result to the running total of a sum over bands, and returns that
   total. */
static gm_value running_sum_add(struct banding *b, gm_value value)
{
    if (b->number == 0)
        return b->band[value];
    const gm_value terms[] = {value_band_parts(b, value)[b->number - 1], b->band[value]};
    const gm_value total = node_add(b, GM_OP_ADD, terms, 2, 0, b->program->values[value]);
    if (b->number + 1 == b->band_count)
        gm_derived_trace_inherit(b->to, total, b->from, value);
    return total;
}

static bool is_loss(const struct gm_node *node, gm_value value)
{
    return node->op == GM_OP_CROSS_ENTROPY && value == node->output_first;
}

static void band_node_add(struct banding *b, const struct gm_node *whole)
{
    struct gm_node node = *whole;
    struct gm_tensor_desc outputs[GM_OP_OUTPUTS_MAX];
    const bool of_loss = is_softmax(node.op) || is_softmax_grad(node.op);
    for (uint32_t i = 0; i < node.input_count; i++)
        node.inputs[i] = (row_sliced_input_mask(whole) >> i & 1) != 0
                             ? band_slice(b, whole->inputs[i], of_loss && i > 0)
                             : b->map[whole->inputs[i]];
    for (uint32_t j = 0; j < gm_node_output_count(whole); j++) {
        const gm_value value = whole->output_first + j;
        outputs[j] = is_computed_per_row(b, value) ? band_desc(b, value, is_softmax(node.op))
                                                   : b->program->values[value];
    }
    const gm_value first = gm_derived_node_add(b->to, &node, outputs);
    for (uint32_t j = 0; j < gm_node_output_count(whole); j++) {
        const gm_value value = whole->output_first + j;
        const gm_value terms[] = {node.inputs[0], node.inputs[1], first + 2, first + 3};
        b->band[value] = first + j;
        value_band_parts(b, value)[b->number] =
            is_loss(whole, value)           ? node_add(b, GM_OP_ROW_LOSSES, terms, 4, 0, outputs[2])
            : b->wide[value]                ? band_tile_hashes_add(b, value)
            : is_computed_per_row(b, value) ? first + j
                                            : running_sum_add(b, value);
    }
}

/* ---- after the last band ---- */

/* Concatenates the bands' parts into one value of shape `whole`, in rounds of up to eight inputs
   per node. */
static gm_value parts_concat(struct banding *b, gm_value *parts, struct gm_tensor_desc whole)
{
    uint32_t count = b->band_count;
    for (; count > GM_OP_INPUTS_MAX && !b->to->failed; count = (count - 1) / GM_OP_INPUTS_MAX + 1) {
        for (uint32_t i = 0; i < count; i += GM_OP_INPUTS_MAX) {
            const uint32_t taken = count - i < GM_OP_INPUTS_MAX ? count - i : GM_OP_INPUTS_MAX;
            uint64_t elements = 0;
            for (uint32_t k = 0; k < taken; k++)
                elements += gm_tensor_count(&b->to->program.values[parts[i + k]]);
            parts[i / GM_OP_INPUTS_MAX] = node_add(b, GM_OP_CONCAT_ROWS, parts + i, taken, 0,
                                                   gm_tensor_desc_make(whole.dtype, 1, &elements));
        }
    }
    return b->to->failed ? 0 : node_add(b, GM_OP_CONCAT_ROWS, parts, count, 0, whole);
}

static void merkle_root_add(struct banding *b, gm_value value)
{
    const gm_value chunks = parts_concat(b, value_band_parts(b, value), chunks_desc(b, b->rows));
    const gm_value root = node_add(b, GM_OP_TREE_ROOT, &chunks, 1, 0,
                                   gm_tensor_desc_make(GM_DTYPE_U32, 1, &(uint64_t){ROOT_WORDS}));
    gm_derived_output_add(b->to, root);
    if (!b->to->failed)
        b->to->values[root].root_of = b->from->values[value].origin;
}

static void value_bands_join(struct banding *b, const struct gm_node *node, gm_value value)
{
    const struct gm_tensor_desc *whole = &b->program->values[value];
    if (b->wide[value]) {
        if (b->from->values[value].origin != GM_VALUE_NONE)
            merkle_root_add(b, value);
        return;
    }
    if (is_loss(node, value)) {
        const gm_value terms =
            parts_concat(b, value_band_parts(b, value), b->program->values[value + 2]);
        b->map[value] = node_add(b, GM_OP_SUM, &terms, 1, 0, *whole);
    } else if (is_computed_per_row(b, value)) {
        b->map[value] = parts_concat(b, value_band_parts(b, value), *whole);
    } else {
        b->map[value] = value_band_parts(b, value)[b->band_count - 1];
        return;
    }
    gm_derived_trace_inherit(b->to, b->map[value], b->from, value);
}

static void program_write(struct banding *b)
{
    const struct gm_node *nodes = b->program->nodes;
    for (uint32_t n = 0; n < b->last; n++) {
        if (b->cuts[n] == CUT_NONE)
            gm_derived_node_copy(b->to, b->from, n, b->map, true);
    }
    for (b->number = 0; b->number < b->band_count; b->number++) {
        for (uint32_t n = b->first; n <= b->last; n++) {
            if (is_split_into_bands(b->cuts[n]))
                band_node_add(b, &nodes[n]);
        }
    }
    for (uint32_t n = b->first; n <= b->last; n++) {
        for (uint32_t j = 0; is_split_into_bands(b->cuts[n]) && j < gm_node_output_count(&nodes[n]);
             j++)
            value_bands_join(b, &nodes[n], nodes[n].output_first + j);
    }
    for (uint32_t n = b->first; n < b->program->node_count; n++) {
        if (n > b->last || b->cuts[n] == CUT_LATER)
            gm_derived_node_copy(b->to, b->from, n, b->map, true);
    }
}

static struct gm_derived *bands_write(struct banding *b)
{
    const struct gm_node *last = &b->program->nodes[b->last];
    const size_t outputs =
        last->output_first + gm_node_output_count(last) - b->program->nodes[b->first].output_first;
    b->band = gm_mem_new(b->program->value_count, sizeof *b->band);
    b->parts = gm_mem_new(outputs * b->band_count, sizeof *b->parts);
    b->to = b->band != NULL && b->parts != NULL ? gm_derived_begin(b->from, &b->map) : NULL;
    if (b->to != NULL)
        program_write(b);
    gm_mem_free(b->band);
    gm_mem_free(b->parts);
    return b->to != NULL ? gm_derived_finish(b->to, b->from, b->map) : NULL;
}

static enum gm_status logits_split(const struct gm_derived *from, gm_value logits,
                                   struct gm_derived **out)
{
    const struct gm_program *program = &from->program;
    struct banding b = {.from = from,
                        .program = program,
                        .lives = gm_plan_lifetimes_new(program, 0),
                        .wide = gm_mem_new(program->value_count, sizeof *b.wide),
                        .cuts = gm_mem_new(program->node_count, sizeof *b.cuts)};
    bool there = b.lives != NULL && b.wide != NULL && b.cuts != NULL;
    *out = NULL;
    if (there && bands_find(&b, logits)) {
        *out = bands_write(&b);
        there = *out != NULL;
    }
    gm_mem_free(b.lives);
    gm_mem_free(b.wide);
    gm_mem_free(b.cuts);
    return there ? GM_OK : GM_NO_MEMORY;
}

/* ---- several sets of logits ---- */

/* Returns the first logits tensor with `rows` rows (any number if 0). Logits that are already split
   have fewer rows, and so are skipped. */
static gm_value logits_find(const struct gm_program *program, uint64_t rows)
{
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        if ((is_softmax(node->op) || (rows > 0 && is_softmax_grad(node->op))) &&
            (rows == 0 || gm_tensor_rows(&program->values[node->inputs[0]]) == rows))
            return node->inputs[0];
    }
    return GM_VALUE_NONE;
}

/* The gradient of token_losses may depend on the losses of all rows, so it needs a second pass over
   the bands, for which this recomputes the logits. *out is NULL if there is no such gradient. */
static enum gm_status gradient_logits_recompute(const struct gm_derived *from,
                                                struct gm_derived **out)
{
    enum { CHAIN_MAX = 4 };
    const struct gm_node *nodes = from->program.nodes;
    struct gm_derived turned = *from;
    *out = NULL;
    for (uint32_t n = 1; n < from->program.node_count; n++) {
        gm_value logits = nodes[n].inputs[0];
        if (nodes[n].op != GM_OP_TOKEN_LOSSES_GRAD || logits < from->program.input_count)
            continue;
        gm_value drops[CHAIN_MAX] = {logits};
        uint32_t count = 1;
        /* Also recompute elementwise nodes between the head and the loss, such as soft-capping. */
        for (; count < CHAIN_MAX; count++) {
            const struct gm_node *writer = gm_program_writer(&from->program, drops[count - 1]);
            if (!gm_reach_is_elementwise(writer->op) ||
                writer->inputs[0] < from->program.input_count)
                break;
            drops[count] = writer->inputs[0];
        }
        turned.turn = n - 1;
        *out = gm_derive_recompute(&turned, (struct gm_plan_moves){drops, count});
        return *out != NULL ? GM_OK : GM_NO_MEMORY;
    }
    return GM_OK;
}

enum gm_status gm_derive_bands(const struct gm_derived *from, struct gm_derived **out)
{
    /* DPO has three sets of logits: for the reference model, the losses and their gradient. */
    enum { SETS_MAX = 3 };
    gm_value logits = logits_find(&from->program, 0);
    *out = NULL;
    if (logits == GM_VALUE_NONE)
        return GM_OK;
    const uint64_t rows = gm_tensor_rows(&from->program.values[logits]);
    enum gm_status status = gradient_logits_recompute(from, out);
    for (uint32_t set = 0; set < SETS_MAX && status == GM_OK; set++) {
        struct gm_derived *banded = NULL;
        from = *out != NULL ? *out : from;
        logits = logits_find(&from->program, rows);
        if (logits != GM_VALUE_NONE)
            status = logits_split(from, logits, &banded);
        if (banded == NULL)
            break;
        gm_derived_free(*out);
        *out = banded;
    }
    if (status != GM_OK) {
        gm_derived_free(*out);
        *out = NULL;
    }
    return status;
}
