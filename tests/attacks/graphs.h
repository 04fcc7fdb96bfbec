/* Small exported graphs (docs/internals/format-graph.md) with the structure that the translator
   gives to published models. */
#ifndef GM_TESTS_ATTACKS_GRAPHS_H
#define GM_TESTS_ATTACKS_GRAPHS_H

#include "core/program.h"

enum { GRAPH_TOKENS = 48, GRAPH_VOCAB = 100, GRAPH_CLASSES = 77, GRAPH_SIDE = 48 };

enum graph_body {
    GRAPH_ENCODER,     /* It has six layers like MiniLM's, and hides padding from attention. */
    GRAPH_HANDWRITTEN, /* It is the same with attention of permute, matmul and softmax. */
    GRAPH_CONVNET      /* It has convolutions and ReLUs. */
};

enum graph_loss {
    GRAPH_CROSS_ENTROPY,
    GRAPH_LOGISTIC,  /* It is made of softplus, mul and sum, and has no operation of a loss. */
    GRAPH_AUXILIARY, /* The first layer has a head and a cross-entropy of its own. */
    GRAPH_PENALTY    /* An mse on a parameter stands before the whole model. */
};

struct graph {
    enum graph_body body;
    enum graph_loss loss;
    bool mean;      /* The head reads the mean of the real tokens, and not the first token. */
    bool lora;      /* The encoder is frozen, and its queries and values have a new adapter. */
    bool zero_head; /* The head starts as zeros. */
};

/* A row of x holds the f32 fields: for an encoder what is added to the scores of each key and each
   token's weight in the mean, or else an image; then a target for each class. A row of y holds the
   token ids and then the label.

   The first letter of a tensor's name says how it starts: "w" is a random weight, "b" a bias, "g"
   the gain of a norm, and "z" zeros. "wtokens" is the embedding. */
struct gm_program *graph_program(const struct graph *graph, uint64_t samples);

#endif
