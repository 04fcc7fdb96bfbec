/* Every family, small, with sizes that are no multiples of a tile. */
#include "foundations/tensors/op.h"

#include "training/conformance/training.h"

#define ADAMW                                                                                      \
    .optimizer = {.kind = GM_OPTIMIZER_ADAMW,                                                      \
                  .lr = 3e-3,                                                                      \
                  .beta1 = 0.9,                                                                    \
                  .beta2 = 0.95,                                                                   \
                  .eps = 1e-8,                                                                     \
                  .weight_decay = 0.1}
#define SGD .optimizer = {.kind = GM_OPTIMIZER_SGD, .lr = 0.02, .momentum = 0.9, .nesterov = true}

#define SGD_CONSTANT                                                                               \
    {                                                                                              \
        .optimizer = {.kind = GM_OPTIMIZER_SGD, .lr = 0.1},                                        \
        .schedule = {.kind = GM_SCHEDULE_CONSTANT, .total_steps = 12},                             \
    }

const struct gm_training_setup gm_training_setups[] = {
    {.name = "gpt2",
     .config = "{\"model_type\":\"gpt2\",\"vocab_size\":131,\"n_positions\":40,\"n_embd\":60,"
               "\"n_layer\":2,\"n_head\":3,\"activation_function\":\"gelu_new\","
               "\"resid_pdrop\":0,\"embd_pdrop\":0,\"attn_pdrop\":0}",
     .batch = 2,
     .seq = 37,
     .update = {ADAMW,
                .schedule = {.kind = GM_SCHEDULE_COSINE, .warmup_steps = 2, .total_steps = 12},
                .clip_norm = 1.0}},
    {.name = "llama",
     .config = "{\"model_type\":\"llama\",\"vocab_size\":97,\"hidden_size\":48,"
               "\"intermediate_size\":88,\"num_hidden_layers\":2,\"num_attention_heads\":4,"
               "\"num_key_value_heads\":2,\"max_position_embeddings\":64,"
               "\"tie_word_embeddings\":false}",
     .batch = 1,
     .seq = 50,
     .update = {ADAMW,
                .schedule = {.kind = GM_SCHEDULE_LINEAR, .warmup_steps = 1, .total_steps = 12},
                .clip_norm = 0.5}},
    {.name = "mlp",
     .config = "{\"model_type\":\"gradmill-mlp\",\"inputs\":33,\"hidden\":[65,130],\"outputs\":7,"
               "\"activation\":\"relu\",\"loss\":\"mse\"}",
     .batch = 70,
     .seq = 1,
     .update = {SGD, .schedule = {.kind = GM_SCHEDULE_CONSTANT, .total_steps = 12}}},
    {.name = "convnet",
     .config = "{\"model_type\":\"gradmill-convnet\",\"input\":[2,13,15],\"channels\":[6,17],"
               "\"kernel\":3,\"pool\":2,\"hidden\":[20],\"outputs\":10,\"activation\":\"relu\"}",
     .batch = 9,
     .seq = 1,
     .update = {SGD, .schedule = {.kind = GM_SCHEDULE_CONSTANT, .total_steps = 12}}},
    /* A sliding layer and a full one, each with its rope; norms of heads, with 1 + w. */
    {.name = "gemma3",
     .config = "{\"model_type\":\"gemma3_text\",\"vocab_size\":43,\"hidden_size\":20,"
               "\"intermediate_size\":28,\"num_hidden_layers\":2,\"num_attention_heads\":2,"
               "\"num_key_value_heads\":1,\"head_dim\":6,\"query_pre_attn_scalar\":7,"
               "\"sliding_window\":9,\"sliding_window_pattern\":2,"
               "\"rope_scaling\":{\"rope_type\":\"yarn\",\"factor\":8}}",
     .batch = 2,
     .seq = 21,
     .update = {ADAMW, .schedule = {.kind = GM_SCHEDULE_CONSTANT, .total_steps = 12}}},
    {.name = "qwen3_5",
     .config = "{\"model_type\":\"qwen3_5_text\",\"vocab_size\":61,\"hidden_size\":24,"
               "\"intermediate_size\":40,\"num_hidden_layers\":2,\"full_attention_interval\":2,"
               "\"num_attention_heads\":2,\"num_key_value_heads\":1,\"head_dim\":16,"
               "\"linear_num_key_heads\":2,\"linear_num_value_heads\":4,"
               "\"linear_key_head_dim\":12,\"linear_value_head_dim\":10,\"initializer_range\":0.1}",
     .batch = 1,
     .seq = 70,
     .update = {ADAMW, .schedule = {.kind = GM_SCHEDULE_CONSTANT, .total_steps = 12}}},
};

const uint32_t gm_training_setup_count = sizeof gm_training_setups / sizeof *gm_training_setups;

#define WIDE_GPT2(activation, rate)                                                                \
    {                                                                                              \
        .name = "gpt2",                                                                            \
        .config = "{\"model_type\":\"gpt2\",\"vocab_size\":53,\"n_positions\":16,\"n_embd\":128,"  \
                  "\"n_layer\":1,\"n_head\":2,\"activation_function\":\"" activation "\","         \
                  "\"resid_pdrop\":0,\"embd_pdrop\":0,\"attn_pdrop\":0}",                          \
        .batch = 2, .seq = 12, .update = {                                                         \
            .optimizer = {.kind = GM_OPTIMIZER_SGD, .lr = (rate)},                                 \
            .schedule = {.kind = GM_SCHEDULE_CONSTANT, .total_steps = 12}                          \
        }                                                                                          \
    }

const struct gm_training_setup gm_training_setups_fast[GM_TRAINING_SETUPS_FAST] = {
    WIDE_GPT2("gelu_new", 0.1),
    WIDE_GPT2("gelu", 0.01),
    WIDE_GPT2("relu", 0.01),
    {.name = "llama",
     .config = "{\"model_type\":\"llama\",\"vocab_size\":53,\"hidden_size\":128,"
               "\"intermediate_size\":88,\"num_hidden_layers\":1,\"num_attention_heads\":2,"
               "\"num_key_value_heads\":1,\"max_position_embeddings\":16,"
               "\"tie_word_embeddings\":false}",
     .batch = 2,
     .seq = 12,
     .update = SGD_CONSTANT},
};

const struct gm_training_setup gm_training_setup_bands = {
    .name = "bands",
    .config = "{\"model_type\":\"llama\",\"vocab_size\":160,\"hidden_size\":8,"
              "\"intermediate_size\":8,\"num_hidden_layers\":1,\"num_attention_heads\":1,"
              "\"max_position_embeddings\":16,\"tie_word_embeddings\":false}",
    .batch = 130,
    .seq = 16,
    .update = SGD_CONSTANT};
