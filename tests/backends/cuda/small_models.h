/* Configs for ../common/shapes.h that the fake driver runs in a second. */
#ifndef GM_TESTS_CUDA_SMALL_MODELS_H
#define GM_TESTS_CUDA_SMALL_MODELS_H

enum { SMALL_CLASSES = 83 };

#define SMALL_GPT2                                                                                 \
    "{\"model_type\":\"gpt2\",\"vocab_size\":83,\"n_positions\":64,\"n_embd\":32,\"n_head\":1,"    \
    "\"n_layer\":1}"
#define SMALL_LLAMA                                                                                \
    "{\"model_type\":\"llama\",\"vocab_size\":83,\"max_position_embeddings\":64,"                  \
    "\"hidden_size\":64,\"intermediate_size\":128,\"num_hidden_layers\":1,"                        \
    "\"num_attention_heads\":2,\"num_key_value_heads\":1}"
/* This model's rows are whole quantization blocks of int8/1, and its matmul results are as wide as
   a large tile. */
#define SMALL_WIDE_LLAMA                                                                           \
    "{\"model_type\":\"llama\",\"vocab_size\":83,\"max_position_embeddings\":64,"                  \
    "\"hidden_size\":128,\"intermediate_size\":256,\"num_hidden_layers\":1,"                       \
    "\"num_attention_heads\":2,\"num_key_value_heads\":1}"

#endif
