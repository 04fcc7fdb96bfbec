/* These small test graphs (docs/internals/format-graph.md) have the structure that exporting
   published PyTorch models gives. */
#ifndef GM_TESTS_ATTACKS_GRAPHS_H
#define GM_TESTS_ATTACKS_GRAPHS_H

#include "foundations/tensors/program.h"

enum { GRAPH_TOKENS = 48, GRAPH_VOCAB = 100, GRAPH_CLASSES = 77, GRAPH_SIDE = 48 };

enum graph_body {
    GRAPH_ENCODER, /* Six layers like MiniLM's, whose attention masks the padding. */
    /* The same encoder, with attention built from permute, matmul and softmax. */
    GRAPH_HANDWRITTEN,
    GRAPH_CONVNET /* A stack of convolutions and ReLUs. */
};

enum graph_loss {
    GRAPH_CROSS_ENTROPY,
    GRAPH_LOGISTIC,  /* The loss is built from softplus, mul and sum, with no loss operation. */
    GRAPH_AUXILIARY, /* The first layer has a head and a cross-entropy of its own. */
    GRAPH_PENALTY    /* An MSE penalty on a parameter is computed before the whole model. */
};

struct graph {
    enum graph_body body;
    enum graph_loss loss;
    bool mean;      /* The classifier reads the mean of the unpadded tokens, not the first token. */
    bool lora;      /* The encoder is frozen, with a new LoRA adapter on its queries and values. */
    bool zero_head; /* The classifier head's weights start as zeros. */
};

/* Returns the graph's gradient program. A row of x holds the f32 fields. For an encoder, these are
   each key's mask score and each token's weight in the mean, and for a convnet an image; a target
   for each class follows. A row of y holds the token ids and then the label.

   The first letter of a tensor's name says how to initialize it: "w" is a random weight, "b" a
   bias, "g" the gain of a norm, and "z" zeros. "wtokens" is the embedding. */
struct gm_program *graph_program(const struct graph *graph, uint64_t samples);

#endif
