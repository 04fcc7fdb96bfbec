/* Finds the MLPs of a pretrained model that make and remove its massive activations.

   In most decoders, a few neurons give a text's first token a hidden state that is hundreds of
   times as large as the others, which makes it an attention sink. Late neurons subtract that state
   again. What remains is a small difference of large numbers, so an error of 1 % in these MLPs
   changes the token's gradient by half, and that gradient times the massive activation dominates
   the gradient of a `down_proj`. int8/2 therefore computes their forward pass in f32. */
#ifndef GM_MODEL_SINK_MLPS_H
#define GM_MODEL_SINK_MLPS_H

#include "training/model/weights.h"

enum { GM_SINK_MLPS_MAX = 8 };

struct gm_sink_mlps {
    bool known;
    uint32_t count;
    /* The part of its parameters' names that tells each MLP apart, such as "layers.7.mlp.". */
    char names[GM_SINK_MLPS_MAX][GM_PARAM_NAME_MAX + 1];
};

/* Reads all `gate_proj` and `up_proj` matrices. The result depends on their values alone, and is
   the same on every machine. */
enum gm_status gm_sink_mlps_find(const struct gm_weights *weights, struct gm_sink_mlps *out,
                                 struct gm_error *err) GM_MUST_USE;
/* Returns whether a parameter, its copy or its adapter belongs to one of the MLPs. */
bool gm_sink_mlps_hold(const struct gm_sink_mlps *sinks, const char *param_name);

#endif
