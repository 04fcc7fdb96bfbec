/* A tiny config for every family of language models, sized so that options such as sliding windows
   take effect within ten tokens. */
#ifndef GM_TESTS_MODEL_FAMILIES_H
#define GM_TESTS_MODEL_FAMILIES_H

#define FAMILY_SHAPE                                                                               \
    "\"hidden_size\":12,\"intermediate_size\":20,\"num_hidden_layers\":2,\"vocab_size\":17,"       \
    "\"num_attention_heads\":3,\"num_key_value_heads\":1,\"initializer_range\":0.4,"               \
    "\"max_position_embeddings\":2048"
#define FAMILY(type, rest) ("{\"model_type\":\"" type "\"," FAMILY_SHAPE rest "}")
#define FAMILY_WINDOW      ",\"sliding_window\":4"
#define FAMILY_DELTA                                                                               \
    ",\"head_dim\":8,\"full_attention_interval\":2,\"linear_num_key_heads\":2,"                    \
    "\"linear_num_value_heads\":4,\"linear_key_head_dim\":6,\"linear_value_head_dim\":5"
#define FAMILY_EXPERTS ",\"num_experts\":5,\"num_experts_per_tok\":2,\"moe_intermediate_size\":6"
#define FAMILY_GEMMA4                                                                              \
    FAMILY_WINDOW ",\"head_dim\":6,\"global_head_dim\":16,\"final_logit_softcapping\":3"
#define FAMILY_MINISTRAL                                                                           \
    ",\"head_dim\":6,\"rope_parameters\":{\"rope_type\":\"yarn\",\"factor\":16,"                   \
    "\"original_max_position_embeddings\":5,\"llama_4_scaling_beta\":0.4}"

static const char *const family_configs[] = {
    ("{\"model_type\":\"gpt2\",\"n_layer\":2,\"n_head\":2,\"n_embd\":12,\"n_positions\":64,"
     "\"vocab_size\":17,\"initializer_range\":0.4}"),
    FAMILY("llama",
           ",\"rope_scaling\":{\"rope_type\":\"llama3\",\"factor\":8,\"low_freq_factor\":1,"
           "\"high_freq_factor\":4,\"original_max_position_embeddings\":32}"),
    FAMILY("mistral", FAMILY_WINDOW),
    FAMILY("qwen2", FAMILY_WINDOW ",\"use_sliding_window\":true,\"max_window_layers\":1"),
    FAMILY("qwen3", ",\"head_dim\":6"),
    FAMILY("smollm3", FAMILY_WINDOW ",\"use_sliding_window\":true,\"no_rope_layer_interval\":2"),
    FAMILY("gemma3_text",
           FAMILY_WINDOW ",\"head_dim\":6,\"sliding_window_pattern\":2,\"query_pre_attn_scalar\":5,"
                         "\"rope_scaling\":{\"rope_type\":\"linear\",\"factor\":8}"),
    ("{\"model_type\":\"gemma3\",\"text_config\":{" FAMILY_SHAPE FAMILY_WINDOW ",\"head_dim\":6}}"),
    FAMILY("phi3",
           FAMILY_WINDOW ",\"head_dim\":8,\"partial_rotary_factor\":0.75,"
                         "\"original_max_position_embeddings\":20,\"rope_scaling\":{\"type\":"
                         "\"longrope\",\"short_factor\":[1,1.5,2],\"long_factor\":[2,3,9]}"),
    FAMILY("olmo2", ""),
    FAMILY("olmo3", FAMILY_WINDOW ",\"layer_types\":[\"sliding_attention\",\"full_attention\"],"
                                  "\"rope_scaling\":{\"rope_type\":\"yarn\",\"factor\":8}"),
    FAMILY("granite", ",\"embedding_multiplier\":3,\"attention_multiplier\":0.3,"
                      "\"residual_multiplier\":0.22,\"logits_scaling\":5"),
    FAMILY("qwen3_5_text", FAMILY_DELTA),
    ("{\"model_type\":\"qwen3_5\",\"text_config\":{" FAMILY_SHAPE FAMILY_DELTA "}}"),
    FAMILY("granitemoe", ",\"num_local_experts\":5,\"num_experts_per_tok\":3"),
    FAMILY("qwen3_moe", FAMILY_EXPERTS ",\"mlp_only_layers\":[0]"),
    FAMILY("qwen3_5_moe_text",
           FAMILY_DELTA FAMILY_EXPERTS ",\"shared_expert_intermediate_size\":7"),
    FAMILY("gemma4_text",
           FAMILY_GEMMA4 ",\"hidden_size_per_layer_input\":0,\"attention_k_eq_v\":true,"
                         "\"enable_moe_block\":true,\"num_experts\":5,\"top_k_experts\":2,"
                         "\"moe_intermediate_size\":6"),
    FAMILY("gemma4_text",
           FAMILY_GEMMA4 ",\"hidden_size_per_layer_input\":4,\"vocab_size_per_layer_input\":17,"
                         "\"layer_types\":[\"full_attention\",\"full_attention\"],"
                         "\"num_kv_shared_layers\":1,\"use_double_wide_mlp\":true"),
    FAMILY("ministral3", FAMILY_MINISTRAL),
    ("{\"model_type\":\"mistral3\",\"text_config\":{" FAMILY_SHAPE FAMILY_WINDOW "}}"),
    FAMILY("lfm2", ",\"full_attn_idxs\":[1],\"block_multiple_of\":4"),
    FAMILY("lfm2", ",\"layer_types\":[\"full_attention\",\"conv\"],\"conv_L_cache\":5,"
                   "\"conv_bias\":true,\"block_auto_adjust_ff_dim\":false"),
    FAMILY("granitemoehybrid",
           ",\"num_local_experts\":0,\"shared_intermediate_size\":10,"
           "\"layer_types\":[\"attention\",\"attention\"],\"position_embedding_type\":\"rope\""),
};
enum { FAMILY_CONFIGS = sizeof family_configs / sizeof *family_configs };

#endif
