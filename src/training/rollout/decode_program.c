#include "training/rollout/decode_program.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "kernels/num/span.h"
#include "training/model/programs/train_programs.h"

const uint32_t gm_decode_input_words[GM_DECODE_INPUTS] = {1, 1, GM_SPAN_WORDS, 2};

bool gm_decode_is_recurrent(const struct gm_model *model)
{
    return memchr(model->stateful, true, model->kept_count) != NULL;
}

static gm_value state_input(const struct gm_model *model, struct gm_builder *builder, uint32_t rows,
                            uint32_t layer, int part)
{
    char name[32];
    struct gm_tensor_desc desc = model->state[part];
    desc.dims[0] = rows;
    (void)snprintf(name, sizeof name, "past.%u.%d", layer, part);
    return gm_builder_input(builder, GM_SOURCE_TENSOR, name, desc);
}

static void cache_output_add(struct gm_builder *builder, uint32_t layer, int part, gm_value value)
{
    char name[32];
    (void)snprintf(name, sizeof name, "%u.%d", layer, part);
    gm_builder_output(builder, name, value);
}

static void sampling_outputs_build(const struct gm_decode_shape *shape, struct gm_builder *builder,
                                   gm_value logits, gm_value draws)
{
    const uint64_t attrs[] = {shape->seed, gm_attr_from_f32(shape->temperature)};
    const gm_value tokens =
        gm_builder_node(builder, GM_OP_SAMPLE, 2, (gm_value[]){logits, draws}, attrs, 0, NULL);
    gm_builder_output(builder, "tokens", tokens);
    gm_builder_output(builder, "losses",
                      gm_builder_node(builder, GM_OP_TOKEN_LOSSES, 2, (gm_value[]){logits, tokens},
                                      NULL, 0, NULL));
}

static void program_build(const struct gm_model *model, const struct gm_decode_shape *shape,
                          struct gm_builder *builder, gm_value *params)
{
    static const char *const names[GM_DECODE_INPUTS] = {"x", "positions", "spans", "draws"};
    struct gm_kept past[GM_MODEL_LAYERS_MAX], now[GM_MODEL_LAYERS_MAX];
    gm_value in[GM_DECODE_INPUTS];
    gm_train_params_input(model, builder, params);
    /* Only recurrent states need a batch dimension. Otherwise all tokens form one long sequence,
       which saves the copies around RoPE. */
    const uint32_t sequences = shape->samples && gm_decode_is_recurrent(model) ? shape->rows : 1;
    for (int i = 0; i < GM_DECODE_INPUTS; i++) {
        const uint64_t batch = i == GM_DECODE_DRAWS ? shape->rows : sequences;
        const uint64_t dims[] = {batch, shape->rows / batch * gm_decode_input_words[i]};
        in[i] = gm_builder_input(builder, GM_SOURCE_DATA, names[i],
                                 gm_tensor_desc_make(GM_DTYPE_U32, 2, dims));
    }
    for (uint32_t layer = 0; layer < model->kept_count; layer++) {
        past[layer] = now[layer] = (struct gm_kept){GM_VALUE_NONE, GM_VALUE_NONE};
        if (!model->stateful[layer])
            continue;
        past[layer].k = state_input(model, builder, sequences, layer, 0);
        past[layer].v = state_input(model, builder, sequences, layer, 1);
    }
    const struct gm_cache cache = {.positions = in[GM_DECODE_POSITIONS],
                                   .spans = in[GM_DECODE_SPANS],
                                   .rows = shape->cache_rows,
                                   .keys = shape->keys,
                                   .halves = gm_profile_tc(shape->profile) != 0};
    const gm_value logits =
        gm_model_forward_cached(model, builder, params, in[GM_DECODE_IDS], &cache, past, now);
    for (uint32_t layer = 0; layer < model->kept_count; layer++) {
        cache_output_add(builder, layer, 0, now[layer].k);
        if (model->stateful[layer])
            cache_output_add(builder, layer, 1, now[layer].v);
    }
    if (shape->samples)
        sampling_outputs_build(shape, builder, logits, in[GM_DECODE_DRAWS]);
}

enum gm_status gm_decode_program(const struct gm_model *model, const struct gm_decode_shape *shape,
                                 struct gm_program **out, struct gm_error *err)
{
    struct gm_builder *builder = gm_builder_new();
    gm_value *params = gm_mem_new(gm_model_value_count(model), sizeof *params);
    if (builder == NULL || params == NULL) {
        gm_builder_free(builder);
        gm_mem_free(params);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory to build a program");
    }
    program_build(model, shape, builder, params);
    gm_mem_free(params);
    GM_TRY(gm_builder_finish(builder, out, err));
    gm_program_profile_set(*out, shape->profile);
    return GM_OK;
}
