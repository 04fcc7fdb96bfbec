#include "graphs.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "training/model/programs/train_programs.h"

enum { LAYERS = 6, WIDTH = 64, HEADS = 2, HEAD = WIDTH / HEADS, RANK = 8, CHANNELS = 8 };
enum { T = GRAPH_TOKENS, MASK_COLS = 8 };
enum list { PARAMETERS, FROZEN, FIELDS, NODES, LISTS };

/* A value's number depends on the lengths of the lists before its own, so a graph is written twice,
   and the first pass only counts the entries. */
struct writer {
    const struct graph *graph;
    enum list weights;
    uint32_t firsts[LISTS], counts[LISTS];
    char texts[LISTS][1 << 15];
    /* These are the value numbers of the graph's input fields. */
    uint32_t scores, shares, image, targets, ids, label;
};

__attribute__((format(printf, 3, 4))) static uint32_t add(struct writer *w, enum list list,
                                                          const char *format, ...)
{
    char entry[128];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(entry, sizeof entry, format, args);
    va_end(args);
    const size_t used = strlen(w->texts[list]);
    (void)snprintf(w->texts[list] + used, sizeof w->texts[list] - used, "%s[%s]",
                   used > 0 ? "," : "", entry);
    return w->firsts[list] + w->counts[list]++;
}

#define NODE(w, name, ...) add(w, NODES, "\"" name "\"," __VA_ARGS__)

static uint32_t tensor_count(const struct writer *w)
{
    return w->counts[PARAMETERS] + w->counts[FROZEN];
}

static uint32_t weight_vector_add(struct writer *w, char start, int size)
{
    return add(w, w->weights, "\"%c%u\",[%d]", start, tensor_count(w), size);
}

static uint32_t weight_matrix_add(struct writer *w, enum list list, char start, int rows, int cols)
{
    return add(w, list, "\"%c%u\",[%d,%d]", start, tensor_count(w), rows, cols);
}

static uint32_t linear_layer_add(struct writer *w, uint32_t x, char start, int in, int out)
{
    const uint32_t weight = weight_matrix_add(w, w->weights, start, out, in);
    const uint32_t bias = weight_vector_add(w, start == 'z' ? 'z' : 'b', out);
    return NODE(w, "matmul", "[%u,%u,%u],[0,1,0]", x, weight, bias);
}

static uint32_t lora_linear_add(struct writer *w, uint32_t x)
{
    const uint32_t y = linear_layer_add(w, x, 'w', WIDTH, WIDTH);
    if (!w->graph->lora)
        return y;
    x = NODE(w, "matmul", "[%u,%u],[0,1,0]", x, weight_matrix_add(w, PARAMETERS, 'w', RANK, WIDTH));
    x = NODE(w, "matmul", "[%u,%u],[0,1,0]", x, weight_matrix_add(w, PARAMETERS, 'z', WIDTH, RANK));
    return NODE(w, "add", "[%u,%u]", y, x);
}

static uint32_t norm_of_sum(struct writer *w, uint32_t a, uint32_t b)
{
    const uint32_t gain = weight_vector_add(w, 'g', WIDTH);
    const uint32_t bias = weight_vector_add(w, 'b', WIDTH);
    const uint32_t sum = NODE(w, "add", "[%u,%u]", a, b);
    return NODE(w, "layernorm", "[%u,%u,%u],[1e-12]", sum, gain, bias);
}

static uint32_t mask_columns_fill(struct writer *w, int value)
{
    return NODE(w, "fill", "[],[%d],[[0,%d],%d]", value, T * HEADS, MASK_COLS);
}

static uint32_t heads_widen(struct writer *w, uint32_t x, uint32_t columns)
{
    x = NODE(w, "reshape", "[%u],[],[[0,%d],%d]", x, T * HEADS, HEAD);
    x = NODE(w, "concat_cols", "[%u,%u]", x, columns);
    return NODE(w, "reshape", "[%u],[],[[0,1],%d,%d]", x, T, HEADS * (HEAD + MASK_COLS));
}

/* Adds attention with a padding mask. The mask is in extra columns of each head, which are 1 in a
   query and very negative in a masked key. */
static uint32_t masked_attention_add(struct writer *w, uint32_t q, uint32_t k, uint32_t v)
{
    const uint32_t ones = NODE(w, "fill", "[],[1],[1,%d]", HEADS * MASK_COLS);
    uint32_t mask = NODE(w, "reshape", "[%u],[],[[0,%d],1]", w->scores, T);
    mask = NODE(w, "matmul", "[%u,%u],[0,0,0]", mask, ones);
    mask = NODE(w, "reshape", "[%u],[],[[0,%d],%d]", mask, T * HEADS, MASK_COLS);
    q = heads_widen(w, q, mask_columns_fill(w, 1));
    k = heads_widen(w, k, mask);
    v = heads_widen(w, v, mask_columns_fill(w, 0));
    uint32_t o = NODE(w, "attention", "[%u,%u,%u],[%d,%d,0,0.18]", q, k, v, HEADS, HEADS);
    o = NODE(w, "reshape", "[%u],[],[[0,%d],%d]", o, T * HEADS, HEAD + MASK_COLS);
    o = NODE(w, "slice_cols", "[%u],[0,%d]", o, HEAD);
    return NODE(w, "reshape", "[%u],[],[[0,1],%d,%d]", o, T, WIDTH);
}

static uint32_t heads_first_permute(struct writer *w, uint32_t x)
{
    return NODE(w, "permute", "[%u],[%d,%d,%d],[[0,1],%d,%d,%d]", x, T, HEADS, HEAD, HEADS, T,
                HEAD);
}

static uint32_t unfused_attention_add(struct writer *w, uint32_t q, uint32_t k, uint32_t v)
{
    const uint32_t row = NODE(w, "reshape", "[%u],[],[[0,%d]]", w->scores, T);
    uint32_t mask = NODE(w, "fill", "[],[0],[%d,[0,%d]]", HEADS * T, T);
    mask = NODE(w, "add_row", "[%u,%u]", mask, row);
    mask =
        NODE(w, "permute", "[%u],[%d,[0,1],%d],[[0,1],%d,%d,%d]", mask, HEADS * T, T, HEADS, T, T);
    q = heads_first_permute(w, q);
    k = heads_first_permute(w, k);
    v = heads_first_permute(w, v);
    uint32_t x = NODE(w, "matmul", "[%u,%u],[0,1,1]", q, k);
    x = NODE(w, "scale", "[%u],[0.18]", x);
    x = NODE(w, "add", "[%u,%u]", x, mask);
    x = NODE(w, "softmax", "[%u],[0]", x);
    x = NODE(w, "matmul", "[%u,%u],[0,0,1]", x, v);
    return NODE(w, "permute", "[%u],[%d,%d,%d],[[0,1],%d,%d]", x, HEADS, T, HEAD, T, WIDTH);
}

static uint32_t encoder_layer_add(struct writer *w, uint32_t x)
{
    const uint32_t q = lora_linear_add(w, x);
    const uint32_t k = linear_layer_add(w, x, 'w', WIDTH, WIDTH);
    const uint32_t v = lora_linear_add(w, x);
    uint32_t y = (w->graph->body == GRAPH_HANDWRITTEN ? unfused_attention_add
                                                      : masked_attention_add)(w, q, k, v);
    x = norm_of_sum(w, x, linear_layer_add(w, y, 'w', WIDTH, WIDTH));
    y = NODE(w, "gelu", "[%u]", linear_layer_add(w, x, 'w', WIDTH, 4 * WIDTH));
    return norm_of_sum(w, x, linear_layer_add(w, y, 'w', 4 * WIDTH, WIDTH));
}

static uint32_t pooling_add(struct writer *w, uint32_t x)
{
    if (!w->graph->mean) {
        x = NODE(w, "reshape", "[%u],[],[[0,1],%d]", x, T * WIDTH);
        return NODE(w, "slice_cols", "[%u],[0,%d]", x, WIDTH);
    }
    x = NODE(w, "matmul", "[%u,%u],[0,0,1]", w->shares, x);
    return NODE(w, "reshape", "[%u],[],[[0,1],%d]", x, WIDTH);
}

static uint32_t classifier_loss_add(struct writer *w, uint32_t features, int width)
{
    const enum list weights = w->weights;
    w->weights = PARAMETERS;
    const uint32_t x =
        linear_layer_add(w, features, w->graph->zero_head ? 'z' : 'w', width, GRAPH_CLASSES);
    w->weights = weights;
    if (w->graph->loss != GRAPH_LOGISTIC)
        return NODE(w, "cross_entropy", "[%u,%u]", x, w->label);
    const uint32_t all = NODE(w, "softplus", "[%u]", x);
    const uint32_t right = NODE(w, "mul", "[%u,%u]", x, w->targets);
    return NODE(w, "sum", "[%u]", NODE(w, "sub", "[%u,%u]", all, right));
}

static uint32_t encoder_add(struct writer *w)
{
    const enum graph_loss kind = w->graph->loss;
    const uint32_t tokens = add(w, w->weights, "\"wtokens\",[%d,%d]", GRAPH_VOCAB, WIDTH);
    const uint32_t places = weight_matrix_add(w, w->weights, 'w', T, WIDTH);
    uint32_t first = 0;
    if (kind == GRAPH_PENALTY)
        first = NODE(w, "mse", "[%u,%u]", places, NODE(w, "fill", "[],[0],[%d,%d]", T, WIDTH));
    const uint32_t words = NODE(w, "embedding", "[%u,%u]", tokens, w->ids);
    uint32_t x = NODE(w, "iota", "[],[%d],[[0,1],%d]", T, T);
    x = norm_of_sum(w, words, NODE(w, "embedding", "[%u,%u]", places, x));
    for (int i = 0; i < LAYERS; i++) {
        x = encoder_layer_add(w, x);
        if (i == 0 && kind == GRAPH_AUXILIARY)
            first = classifier_loss_add(w, pooling_add(w, x), WIDTH);
    }
    const uint32_t loss = classifier_loss_add(w, pooling_add(w, x), WIDTH);
    return kind >= GRAPH_AUXILIARY ? NODE(w, "add", "[%u,%u]", first, loss) : loss;
}

/* Adds a convolutional network and returns its loss. As in a ResNet, each bias is a separate node
   and not part of the convolution. */
static uint32_t convnet_add(struct writer *w)
{
    const int features = CHANNELS * GRAPH_SIDE * GRAPH_SIDE / 4;
    uint32_t x = w->image;
    for (int i = 0; i < LAYERS; i++) {
        const uint32_t weight =
            add(w, PARAMETERS, "\"w%d\",[%d,%d,3,3]", 100 + i, CHANNELS, i == 0 ? 1 : CHANNELS);
        x = NODE(w, "conv2d", "[%u,%u],[1,1,1,1]", x, weight);
        x = NODE(w, "add_channel", "[%u,%u]", x, weight_vector_add(w, 'b', CHANNELS));
        x = NODE(w, "relu", "[%u]", x);
    }
    x = NODE(w, "max_pool2d", "[%u],[2,2,2,2]", x);
    return classifier_loss_add(w, NODE(w, "reshape", "[%u],[],[[0,1],%d]", x, features), features);
}

/* Writes the graph's fields and nodes, and returns the value number of its loss. */
static uint32_t graph_write(struct writer *w)
{
    const bool images = w->graph->body == GRAPH_CONVNET;
    w->weights = w->graph->lora ? FROZEN : PARAMETERS;
    if (images) {
        w->image = add(w, FIELDS, "\"image\",\"x\",[1,%d,%d]", GRAPH_SIDE, GRAPH_SIDE);
    } else {
        w->scores = add(w, FIELDS, "\"scores\",\"x\",[%d]", T);
        w->shares = add(w, FIELDS, "\"shares\",\"x\",[1,%d]", T);
    }
    w->targets = add(w, FIELDS, "\"targets\",\"x\",[%d]", GRAPH_CLASSES);
    w->ids = add(w, FIELDS, "\"ids\",\"y\",[%d]", T);
    w->label = add(w, FIELDS, "\"label\",\"y\",[]");
    return images ? convnet_add(w) : encoder_add(w);
}

struct gm_program *graph_program(const struct graph *graph, uint64_t samples)
{
    static struct writer counter, w;
    static char text[sizeof w.texts + 256];
    counter = w = (struct writer){.graph = graph};
    (void)graph_write(&counter);
    for (int i = 1; i < LISTS; i++)
        w.firsts[i] = w.firsts[i - 1] + counter.counts[i - 1];
    const uint32_t loss = graph_write(&w);
    (void)snprintf(text, sizeof text,
                   "{\"model_type\":\"gradmill-graph\",\"version\":1,\"x\":\"f32\",\"y\":\"u32\","
                   "\"parameters\":[%s],\"frozen\":[%s],\"fields\":[%s],\"nodes\":[%s],"
                   "\"loss\":%u}",
                   w.texts[PARAMETERS], w.texts[FROZEN], w.texts[FIELDS], w.texts[NODES], loss);

    struct gm_error err = {.text = ""};
    struct gm_json *doc;
    struct gm_model *model;
    struct gm_program *program;
    const struct gm_bytes bytes = {(const uint8_t *)text, strlen(text)};
    if (gm_json_parse("graph", bytes, &doc, &err) != GM_OK ||
        gm_model_new(doc, false, &model, &err) != GM_OK ||
        gm_train_grad_program(model, samples, 1, &program, &err) != GM_OK) {
        (void)fprintf(stderr, "%s\n", err.text);
        abort();
    }
    gm_model_free(model);
    gm_json_free(doc);
    return program;
}
