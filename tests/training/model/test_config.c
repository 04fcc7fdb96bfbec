/* Model configs: good ones give the parameters that Hugging Face's library would have; a field that
   would change the maths is refused by name, value and what was expected. */
#include "gm_test.h"

#include "gm_folder.h"
#include "training/model/weights.h"

#define GPT2                                                                                       \
    "\"model_type\":\"gpt2\",\"n_layer\":2,\"n_head\":4,\"n_embd\":8,\"n_positions\":16,"          \
    "\"vocab_size\":11"
#define NO_DROPOUT ",\"resid_pdrop\":0,\"embd_pdrop\":0,\"attn_pdrop\":0"
#define LLAMA_SHAPE                                                                                \
    ",\"hidden_size\":12,\"intermediate_size\":20,\"num_hidden_layers\":1,"                        \
    "\"num_attention_heads\":2,\"vocab_size\":11,\"max_position_embeddings\":32"
#define LLAMA          "\"model_type\":\"llama\"" LLAMA_SHAPE
#define PHI3           "\"model_type\":\"phi3\"" LLAMA_SHAPE
#define LFM2           "\"model_type\":\"lfm2\",\"num_key_value_heads\":1" LLAMA_SHAPE
#define GRANITE4       "\"model_type\":\"granitemoehybrid\"" LLAMA_SHAPE
#define GRANITE4_DENSE "Granite 4.0 without \"-h-\" in its name"
#define TYPES                                                                                      \
    "gpt2, llama, mistral, qwen2, qwen3, smollm3, gemma3, gemma3_text, phi3, olmo2, olmo3, "       \
    "granite, qwen3_5, qwen3_5_text, gemma4, gemma4_text, gemma4_unified, gemma4_unified_text, "   \
    "granitemoe, qwen3_moe, qwen3_5_moe, qwen3_5_moe_text, ministral3, mistral3, lfm2, "           \
    "granitemoehybrid, gradmill-mlp or gradmill-convnet"
#define NEAREST " is not supported; the nearest model that works is "
#define CONVNET                                                                                    \
    "\"model_type\":\"gradmill-convnet\",\"input\":[1,9,9],\"channels\":[3,4],"                    \
    "\"outputs\":5"

static enum gm_status load(const char *text, bool dropout_off, struct gm_model **out,
                           struct gm_error *err)
{
    *out = NULL;
    struct gm_json *doc;
    GM_TRY(gm_json_parse("config.json", (struct gm_bytes){(const uint8_t *)text, strlen(text)},
                         &doc, err));
    enum gm_status status = gm_model_new(doc, dropout_off, out, err);
    gm_json_free(doc);
    return status;
}

static const struct gm_param *param(const struct gm_model *model, const char *name)
{
    uint32_t index = gm_model_param_find(model, name);
    cr_assert_neq(index, UINT32_MAX, "no parameter %s", name);
    return &model->params[index];
}

static void shape_check(const struct gm_model *model, const char *name, uint64_t a, uint64_t b)
{
    const struct gm_param *p = param(model, name);
    cr_assert(p->desc.rank == (b == 0 ? 1u : 2u) && p->desc.dims[0] == a && p->desc.dims[1] == b,
              "%s", name);
}

Test(config, gpt2_has_the_parameters_of_its_files)
{
    struct gm_error err = {0};
    struct gm_model *model;
    cr_assert_eq(load("{" GPT2 NO_DROPOUT ",\"architectures\":[\"GPT2LMHeadModel\"],\"n_ctx\":16,"
                      "\"use_cache\":true,\"n_inner\":null}",
                      false, &model, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(model->param_count, 2 + 2 * 12 + 2);
    shape_check(model, "transformer.h.1.attn.c_attn.weight", 8, 24); /* (in, out) */
    shape_check(model, "transformer.h.0.mlp.c_fc.bias", 32, 0);
    shape_check(model, "transformer.wpe.weight", 16, 8);
    cr_assert_eq(gm_model_param_find(model, "lm_head.weight"), UINT32_MAX);
    for (uint32_t i = 0; i + 1 < model->param_count; i++)
        cr_assert_lt(strcmp(model->params[i].name, model->params[i + 1].name), 0);
    for (uint32_t i = 0; i < model->param_count; i++)
        cr_assert_eq(model->params[i].decay, model->params[i].desc.rank == 2);
    cr_assert_float_eq(param(model, "transformer.h.0.mlp.c_proj.weight")->scale, 0.01, 1e-12);
    gm_model_free(model);
}

Test(config, llama_has_the_parameters_of_its_files)
{
    struct gm_error err = {0};
    struct gm_model *model;
    cr_assert_eq(load("{" LLAMA ",\"num_key_value_heads\":1,\"attention_bias\":true,"
                      "\"rope_scaling\":null,\"rope_parameters\":{\"rope_type\":\"default\","
                      "\"rope_theta\":5000.0},\"is_llama_config\":true,"
                      "\"rope_interleaved\":false,\"transformers.js_config\":{\"dtype\":{}}}",
                      false, &model, &err),
                 GM_OK, "%s", err.text);
    shape_check(model, "model.layers.0.self_attn.k_proj.weight", 6, 12); /* (out, in) */
    shape_check(model, "model.layers.0.self_attn.q_proj.bias", 12, 0);
    shape_check(model, "model.layers.0.mlp.down_proj.weight", 12, 20);
    shape_check(model, "lm_head.weight", 11, 12);
    cr_assert_eq(gm_model_param_find(model, "model.layers.0.mlp.up_proj.bias"), UINT32_MAX);
    cr_assert(!param(model, "model.norm.weight")->decay);
    gm_model_free(model);
}

/* And what a fine-tuning tool has added changes nothing. */
Test(config, relatives_of_llama_differ_as_their_library_says)
{
    static const struct {
        const char *type, *rest, *there, *absent;
        uint32_t seq_default_max;
    } cases[] = {
        {"mistral", "\"sliding_window\":16", "lm_head.weight", "self_attn.q_proj.bias", 16},
        {"mistral", "\"sliding_window\":null", "lm_head.weight", "self_attn.q_norm.weight", 0},
        {"qwen2", "\"sliding_window\":16,\"use_sliding_window\":false,\"unsloth_fixed\":true",
         "model.layers.0.self_attn.v_proj.bias", "model.layers.0.self_attn.o_proj.bias", 0},
        {"qwen2", "\"sliding_window\":16,\"use_sliding_window\":true",
         "model.layers.0.self_attn.q_proj.bias", "model.layers.0.self_attn.q_norm.weight", 16},
        {"qwen3", "\"unsloth_version\":\"2026.1\"", "model.layers.0.self_attn.k_norm.weight",
         "model.layers.0.self_attn.q_proj.bias", 0},
        {"smollm3", "\"no_rope_layers\":[0]", "model.norm.weight", "lm_head.weight", 0},
        {"gemma3_text", "\"sliding_window\":16,\"cache_implementation\":\"hybrid\"",
         "model.layers.0.pre_feedforward_layernorm.weight", "lm_head.weight", 0},
        {"phi3", "\"auto_map\":{\"AutoConfig\":\"a.B\"}", "model.layers.0.mlp.gate_up_proj.weight",
         "model.layers.0.self_attn.q_proj.weight", 0},
        {"olmo2", "\"rope_scaling\":null", "model.layers.0.post_feedforward_layernorm.weight",
         "model.layers.0.input_layernorm.weight", 0},
        {"olmo3", "\"rope_parameters\":{\"rope_type\":\"yarn\",\"factor\":8}",
         "model.layers.0.self_attn.k_norm.weight", "model.layers.0.input_layernorm.weight", 0},
        {"granite", "\"mlp_bias\":true", "model.layers.0.mlp.up_proj.bias",
         "model.layers.0.self_attn.q_proj.bias", 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char text[512];
        struct gm_error err = {0};
        struct gm_model *model;
        (void)snprintf(text, sizeof text, "{\"model_type\":\"%s\",\"num_key_value_heads\":1,%s%s}",
                       cases[i].type, cases[i].rest, LLAMA_SHAPE);
        cr_assert_eq(load(text, false, &model, &err), GM_OK, "%s", err.text);
        cr_assert_neq(gm_model_param_find(model, cases[i].there), UINT32_MAX, "%s", text);
        cr_assert_eq(gm_model_param_find(model, cases[i].absent), UINT32_MAX, "%s", text);
        cr_assert_eq(model->seq_default_max, cases[i].seq_default_max, "%s", text);
        cr_assert_eq(model->positions, 32);
        gm_model_free(model);
    }
}

/* clang-format off */
static const struct {
    const char *text, *last_param;
    uint64_t elements; /* of the text model */
} published[] = {
    {"{\"architectures\":[\"Lfm2ForCausalLM\"],\"block_auto_adjust_ff_dim\":true,"
     "\"block_dim\":2048,\"block_ff_dim\":12288,\"block_ffn_dim_multiplier\":1.0,"
     "\"block_mlp_init_scale\":1.0,\"block_multiple_of\":256,\"block_norm_eps\":1e-05,"
     "\"block_out_init_scale\":1.0,\"block_use_swiglu\":true,\"block_use_xavier_init\":true,"
     "\"bos_token_id\":1,\"conv_L_cache\":3,\"conv_bias\":false,\"conv_dim\":2048,"
     "\"conv_dim_out\":2048,\"conv_use_xavier_init\":true,\"eos_token_id\":7,"
     "\"full_attn_idxs\":[2,5,8,10,12,14],\"hidden_size\":2048,\"initializer_range\":0.02,"
     "\"max_position_embeddings\":128000,\"model_type\":\"lfm2\",\"norm_eps\":1e-05,"
     "\"num_attention_heads\":32,\"num_heads\":32,\"num_hidden_layers\":16,"
     "\"num_key_value_heads\":8,\"pad_token_id\":0,\"rope_theta\":1000000.0,"
     "\"torch_dtype\":\"bfloat16\",\"use_cache\":true,\"use_pos_enc\":true,\"vocab_size\":65536}",
     "model.layers.15.conv.conv.weight", 1170340608}, /* LFM2-1.2B */
    {"{\"image_token_index\":10,\"model_type\":\"mistral3\",\"multimodal_projector_bias\":false,"
     "\"projector_hidden_act\":\"gelu\",\"spatial_merge_size\":2,\"text_config\":{"
     "\"attention_dropout\":0.0,\"head_dim\":128,\"hidden_act\":\"silu\",\"hidden_size\":3072,"
     "\"initializer_range\":0.02,\"intermediate_size\":9216,\"max_position_embeddings\":262144,"
     "\"model_type\":\"ministral3\",\"num_attention_heads\":32,\"num_hidden_layers\":26,"
     "\"num_key_value_heads\":8,\"rms_norm_eps\":1e-05,\"rope_parameters\":{\"beta_fast\":32.0,"
     "\"beta_slow\":1.0,\"factor\":16.0,\"llama_4_scaling_beta\":0.1,\"mscale\":1.0,"
     "\"mscale_all_dim\":1.0,\"original_max_position_embeddings\":16384,\"rope_theta\":1000000.0,"
     "\"rope_type\":\"yarn\",\"type\":\"yarn\"},\"sliding_window\":null,"
     "\"tie_word_embeddings\":true,\"use_cache\":true,\"vocab_size\":131072},"
     "\"vision_config\":{\"model_type\":\"pixtral\"},\"vision_feature_layer\":-1}",
     "model.language_model.layers.25.mlp.up_proj.weight", 3429006336}, /* Ministral 3 3B */
};
/* clang-format on */

Test(config, published_configs_give_their_sizes_without_a_warning)
{
    for (size_t i = 0; i < sizeof published / sizeof *published; i++) {
        const char *text = published[i].text;
        struct gm_warnings warnings = {""};
        struct gm_error err = {0};
        struct gm_model *model;
        struct gm_json *doc;
        cr_assert_eq(gm_json_parse("config.json",
                                   (struct gm_bytes){(const uint8_t *)text, strlen(text)}, &doc,
                                   &err),
                     GM_OK);
        doc->warnings = &warnings;
        cr_assert_eq(gm_model_new(doc, false, &model, &err), GM_OK, "%s", err.text);
        cr_assert_str_eq(warnings.text, "");
        cr_assert_eq(gm_model_element_count(model), published[i].elements);
        (void)param(model, published[i].last_param);
        gm_model_free(model);
        gm_json_free(doc);
    }
}

Test(config, a_convnet_keeps_its_sides_until_it_pools)
{
    struct gm_error err = {0};
    struct gm_model *model;
    cr_assert_eq(load("{" CONVNET ",\"hidden\":[6]}", false, &model, &err), GM_OK, "%s", err.text);
    shape_check(model, "fc.0.weight", 6, 4 * 2 * 2); /* 9 -> 4 -> 2 */
    struct gm_tensor_desc x = gm_model_x_desc(model, 7, 0);
    cr_assert(x.dtype == GM_DTYPE_F32 && x.rank == 4 && x.dims[0] == 7 && x.dims[3] == 9);
    gm_model_free(model);
}

/* clang-format off */
static const struct {
    const char *text, *message;
} refusals[] = {
    {"{}", "config.json:1: model_type: is missing (expected " TYPES ")"},
    {"{\"model_type\":\"mixtral\",\"num_local_experts\":8}",
     "config.json:1: model_type: \"mixtral\"" NEAREST "Qwen3-30B-A3B"},
    {"{\"model_type\":\"gemma2\"}", "config.json:1: model_type: \"gemma2\"" NEAREST "Gemma 3"},
    {"{\"model_type\":\"gemma3n\"}",
     "config.json:1: model_type: \"gemma3n\"" NEAREST "Gemma 4 E2B or E4B"},
    {"{\"model_type\":\"qwen3_vl_moe\",\"text_config\":{\"num_experts\":128}}",
     "config.json:1: model_type: \"qwen3_vl_moe\"" NEAREST "Qwen3.5-35B-A3B"},
    {"{\"model_type\":\"granitemoeshared\",\"num_local_experts\":0}",
     "config.json:1: model_type: \"granitemoeshared\"" NEAREST "Granite 3"},
    {"{" GRANITE4 ",\"num_local_experts\":0}",
     "config.json:1: layer_types: layer 0 has no attention, and Mamba" NEAREST GRANITE4_DENSE},
    {"{" GRANITE4 ",\"num_local_experts\":0,\"layer_types\":[\"mamba\"]}",
     "config.json:1: layer_types: layer 0 has no attention, and Mamba" NEAREST GRANITE4_DENSE},
    {"{" GRANITE4 ",\"layer_types\":[\"attention\"]}",
     "config.json:1: num_local_experts: a Granite 4.0 with experts" NEAREST GRANITE4_DENSE},
    {"{\"model_type\":\"glm4\",\"architectures\":[\"Glm4ForCausalLM\"]}",
     "config.json:1: model_type: \"glm4\"" NEAREST "Qwen3"},
    {"{\"model_type\":\"mistral3\",\"text_config\":{\"model_type\":\"mistral4\","
     "\"n_routed_experts\":128}}",
     "config.json:1: text_config.model_type: \"mistral4\"" NEAREST "Qwen3-30B-A3B"},
    {"{\"model_type\":\"mistral3\",\"text_config\":{\"model_type\":\"mistral4\","
     "\"n_routed_experts\":128},\"quantization_config\":{\"quant_method\":\"fp8\"}}",
     "config.json:1: text_config.model_type: \"mistral4\"" NEAREST "Qwen3-30B-A3B"},
    {"{\"model_type\":\"mistral3\",\"text_config\":{\"num_key_value_heads\":1" LLAMA_SHAPE "},"
     "\"quantization_config\":{\"quant_method\":\"fp8\"}}",
     "config.json:1: quantization_config.quant_method: \"fp8\" is not supported: use a "
     "bitsandbytes NF4 checkpoint, or the unquantized model with \"quantize\" in the job's "
     "\"model\"; that one's name often ends in -BF16, or lacks -FP8"},
    {"{\"model_type\":\"ministral3\",\"num_key_value_heads\":1" LLAMA_SHAPE "}",
     "config.json:1: rope_parameters: is missing"},
    {"{\"model_type\":\"ministral3\",\"num_key_value_heads\":1" LLAMA_SHAPE
     ",\"rope_parameters\":{\"llama_4_scaling_beta\":0.1}}",
     "config.json:1: rope_parameters.original_max_position_embeddings: is missing"},
    {"{" LFM2 ",\"layer_types\":[\"sliding_attention\"]}",
     "config.json:1: layer_types: the type of layer 0 is not supported (expected "
     "full_attention|conv)"},
    {"{" LFM2 ",\"block_ff_dim\":1}",
     "config.json:1: block_auto_adjust_ff_dim: makes the MLP 0 wide (expected 1 to 1048576)"},
    {"{\"model_type\":\"qwen3_5_text\",\"linear_num_key_heads\":5}",
     "config.json:1: linear_num_key_heads: 5 does not divide linear_num_value_heads, 32"},
    {"{\"model_type\":\"bert\"}",
     "config.json:1: model_type: \"bert\" is not supported (expected " TYPES ")"},
    {"{\"model_type\":\"olmo2\",\"hidden_size\":12}",
     "config.json:1: intermediate_size: is missing"},
    {"{\"model_type\":\"gemma3\"}", "config.json:1: text_config: expected an object: { ... }"},
    {"{\"model_type\":\"gemma3\",\"text_config\":{\"final_logit_softcapping\":30}}",
     "config.json:1: text_config.final_logit_softcapping: 30 is not supported (expected null)"},
    {"{\"model_type\":\"gemma3_text\",\"use_bidirectional_attention\":true}",
     "config.json:1: use_bidirectional_attention: true is not supported (expected false)"},
    {"{\"model_type\":\"gemma3_text\",\"layer_types\":[\"full_attention\"]}",
     "config.json:1: layer_types: expected an array with a type for each of the 26 layers"},
    {"{\"model_type\":\"olmo3\"" LLAMA_SHAPE ",\"layer_types\":[\"linear_attention\"]}",
     "config.json:1: layer_types: the type of layer 0 is not supported (expected "
     "full_attention|sliding_attention)"},
    {"{" PHI3 ",\"rope_scaling\":{\"type\":\"su\",\"short_factor\":[1,1]}}",
     "config.json:1: rope_scaling.short_factor: expected an array of 3 numbers from 1e-06 to "
     "1e+06"},
    {"{" PHI3 ",\"partial_rotary_factor\":0.5}",
     "config.json:1: partial_rotary_factor: 0.5 of a head are 3 elements, and rotary positions "
     "turn pairs"},
    {"{" PHI3 ",\"resid_pdrop\":0.2}",
     "config.json:1: resid_pdrop: 0.2: dropout is not supported (expected 0, or "
     "\"dropout\": 0 in the job's \"train\")"},
    {"{" LLAMA ",\"rope_parameters\":{\"partial_rotary_factor\":0.7}}",
     "config.json:1: rope_parameters.partial_rotary_factor: 0.7 is not supported (expected 1)"},
    {"{" LLAMA ",\"is_causal\":false}",
     "config.json:1: is_causal: false is not supported (expected true)"},
    {"{" GPT2 "}",
     "config.json:1: resid_pdrop: 0.1: dropout is not supported (expected 0, or "
     "\"dropout\": 0 in the job's \"train\")"},
    {"{" CONVNET ",\n\"kernal\":3}",
     "config.json:2: kernal: unknown field, did you mean \"kernel\"?"},
    {"{" GPT2 NO_DROPOUT ",\n\n\"activation_function\":\"tanh\"}",
     "config.json:3: activation_function: \"tanh\" is not supported (expected "
     "relu|gelu|gelu_new|gelu_pytorch_tanh|silu)"},
    {"{" GPT2 NO_DROPOUT ",\"add_cross_attention\":true}",
     "config.json:1: add_cross_attention: true is not supported (expected false)"},
    {"{" GPT2 NO_DROPOUT ",\"layer_norm_epsilon\":-1}",
     "config.json:1: layer_norm_epsilon: -1 is out of range (expected 1e-12 to 1)"},
    {"{\"model_type\":\"gpt2\",\n\"n_layer\":2,\n\"n_head\":3,\n\"n_embd\":8,\n"
     "\"n_positions\":16,\"vocab_size\":11" NO_DROPOUT "}",
     "config.json:4: n_embd: 8 is not a multiple of n_head, 3"},
    {"{\"model_type\":\"gpt2\",\"n_layer\":0,\"n_head\":3,\"n_embd\":8,"
     "\"n_positions\":16,\"vocab_size\":11}",
     "config.json:1: n_layer: 0 is out of range (expected 1 to 128)"},
    {"{\"model_type\":\"gpt2\",\"n_layer\":1e9,\"n_head\":3,\"n_embd\":8,"
     "\"n_positions\":16,\"vocab_size\":11}",
     "config.json:1: n_layer: 1e9 is not an integer"},
    {"{\"model_type\":\"gpt2\",\"n_layer\":1,\"n_head\":3,\"n_embd\":6,\"n_positions\":16}",
     "config.json:1: vocab_size: is missing"},
    {"{" LLAMA ",\"num_key_value_heads\":3}",
     "config.json:1: num_key_value_heads: 3 does not divide num_attention_heads, 2"},
    {"{" LLAMA ",\"head_dim\":5}",
     "config.json:1: head_dim: 5 is odd, and rotary positions turn pairs"},
    {"{" LLAMA ",\"rope_scaling\":{\"rope_type\":\"dynamic\"}}",
     "config.json:1: rope_scaling.rope_type: \"dynamic\" is not supported (expected "
     "default|llama3|linear|proportional|yarn|longrope|su)"},
    {"{" LLAMA ",\"rope_scaling\":{\"type\":\"llama3\",\"factor\":8}}",
     "config.json:1: rope_scaling.low_freq_factor: is missing"},
    {"{" LLAMA ",\"rope_parameters\":{\"rope_type\":\"default\",\"factor\":8}}",
     "config.json:1: rope_parameters.factor: 8 is not supported (expected 1)"},
    {"{" LLAMA ",\"attention_dropout\":0.2}",
     "config.json:1: attention_dropout: 0.2: dropout is not supported (expected 0, or "
     "\"dropout\": 0 in the job's \"train\")"},
    {"{\"model_type\":\"gradmill-mlp\",\"inputs\":4,\"outputs\":2,\"hidden\":[3,0]}",
     "config.json:1: hidden[1]: 0 is out of range (expected 1 to 1048576)"},
    {"{" CONVNET ",\"kernel\":4}",
     "config.json:1: kernel: 4 is even (expected an odd size, which keeps height and "
     "width)"},
    {"{" CONVNET ",\"pool\":4}",
     "config.json:1: channels: 2 poolings by 4 leave nothing of an image of 9 by 9"},
    {"{\"model_type\":\"gpt2\" \"n_layer\":1}",
     "config.json:1: not valid JSON: '}' expected near '\"n_layer\"'"},
    {"[]", "config.json:1: expected a JSON object: { ... }"},
};
/* clang-format on */

Test(config, what_cannot_be_computed_is_refused_by_name)
{
    for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++) {
        struct gm_error err = {0};
        struct gm_model *model;
        cr_assert_neq(load(refusals[i].text, false, &model, &err), GM_OK, "%s", refusals[i].text);
        cr_assert_null(model);
        cr_assert_str_eq(err.text, refusals[i].message);
    }
}

Test(config, what_transformers_ignores_is_warned_of_by_name)
{
    static const char text[] =
        "{" LLAMA ",\"auto_map\":{},\"rope_interleaved\":true,\"head_dims\":8}";
    struct gm_warnings warnings = {""};
    struct gm_json *doc;
    struct gm_model *model;
    cr_assert_eq(gm_json_parse("a/config.json",
                               (struct gm_bytes){(const uint8_t *)text, strlen(text)}, &doc, NULL),
                 GM_OK);
    doc->warnings = &warnings;
    cr_assert_eq(gm_model_new(doc, false, &model, NULL), GM_OK);
    cr_assert_str_eq(
        warnings.text,
        "warning: config.json: head_dims is ignored, as it is by transformers; did you mean "
        "\"head_dim\"?\n"
        "warning: config.json: auto_map is ignored, as it is by transformers; the code that it "
        "names is never run\n"
        "warning: config.json: rope_interleaved is ignored, as it is by transformers\n");
    gm_model_free(model);
    gm_json_free(doc);
}

Test(config, dropout_may_be_switched_off_by_the_job)
{
    struct gm_error err = {0};
    struct gm_model *model;
    cr_assert_eq(load("{" GPT2 "}", true, &model, &err), GM_OK, "the job may switch dropout off");
    gm_model_free(model);
}

/* ---- weights files of others ---- */

static const char tiny[] = "{\"model_type\":\"gpt2\",\"n_layer\":1,\"n_head\":1,\"n_embd\":2,"
                           "\"n_positions\":2,\"vocab_size\":3" NO_DROPOUT "}";

static int item_compare(const void *a, const void *b)
{
    return strcmp(((const struct gm_safetensors_item *)a)->name,
                  ((const struct gm_safetensors_item *)b)->name);
}

/* A file of the tiny model whose names lack `strip` characters, with an extra tensor. */
static void weights_write(const struct gm_folder *folder, const struct gm_model *model,
                          size_t strip, const struct gm_safetensors_item *extra, float extra_value)
{
    struct gm_safetensors_item items[64];
    const void *data[64];
    static float zeros[64], values[64];
    uint32_t count = 0;
    for (uint32_t i = 0; i < model->param_count; i++)
        items[count++] =
            (struct gm_safetensors_item){model->params[i].name + strip, model->params[i].desc};
    if (extra != NULL)
        items[count++] = *extra;
    qsort(items, count, sizeof *items, item_compare);
    for (size_t i = 0; i < 64; i++)
        values[i] = extra_value;
    for (uint32_t i = 0; i < count; i++)
        data[i] = extra != NULL && items[i].name == extra->name ? values : zeros;
    struct gm_error err = {0};
    cr_assert_eq(gm_safetensors_write(gm_folder_path(folder, "w"), count, items, data, &err), GM_OK,
                 "%s", err.text);
}

static enum gm_status weights_open(const struct gm_folder *folder, const struct gm_model *model,
                                   struct gm_error *err)
{
    struct gm_weights *weights;
    enum gm_status status = gm_weights_open(model, gm_folder_path(folder, "w"), &weights, err);
    gm_weights_close(weights);
    return status;
}

Test(config, layers_that_bitsandbytes_skipped_are_known_in_any_spelling)
{
    static const char *const spellings[] = {"model.language_model", "language_model.model"};
    for (size_t i = 0; i < sizeof spellings / sizeof *spellings; i++) {
        char text[1024];
        struct gm_error err = {0};
        struct gm_model *model;
        (void)snprintf(
            text, sizeof text,
            "{\"model_type\":\"mistral3\",\"text_config\":{\"hidden_size\":64,\"head_dim\":32,"
            "\"intermediate_size\":64,\"num_hidden_layers\":2,\"num_attention_heads\":2,"
            "\"num_key_value_heads\":2,\"vocab_size\":11,\"max_position_embeddings\":32},"
            "\"quantization_config\":{"
            "\"quant_method\":\"bitsandbytes\",\"load_in_4bit\":true,"
            "\"bnb_4bit_quant_type\":\"nf4\",\"llm_int8_skip_modules\":[\"%s.layers.1.mlp\"]}}",
            spellings[i]);
        cr_assert_eq(load(text, false, &model, &err), GM_OK, "%s", err.text);
        gm_weights_expect_types(model, false);
        cr_expect(gm_dtype_is_quant(
            param(model, "model.language_model.layers.0.mlp.up_proj.weight")->desc.dtype));
        cr_expect_eq(param(model, "model.language_model.layers.1.mlp.up_proj.weight")->desc.dtype,
                     GM_DTYPE_F32, "%s", spellings[i]);
        gm_model_free(model);
    }
}

Test(config, weights_are_found_under_the_names_that_others_write)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_error err = {0};
    struct gm_model *model;
    cr_assert_eq(load(tiny, false, &model, &err), GM_OK, "%s", err.text);
    const struct gm_tensor_desc table = {GM_DTYPE_F32, 2, {3, 2}};
    const struct gm_safetensors_item head = {"lm_head.weight", table};
    const struct gm_safetensors_item buffer = {"h.0.attn.bias", {GM_DTYPE_U8, 4, {1, 1, 2, 2}}};
    const struct gm_safetensors_item stranger = {"transformer.h.9.ln_1.weight", table};

    weights_write(&folder, model, 0, NULL, 0);
    cr_assert_eq(weights_open(&folder, model, &err), GM_OK, "%s", err.text);
    weights_write(&folder, model, strlen("transformer."), &buffer, 1);
    cr_assert_eq(weights_open(&folder, model, &err), GM_OK, "%s", err.text);
    weights_write(&folder, model, 0, &head, 0);
    cr_assert_eq(weights_open(&folder, model, &err), GM_OK, "%s", err.text);

    weights_write(&folder, model, 0, &head, 1);
    cr_assert_eq(weights_open(&folder, model, &err), GM_INVALID);
    cr_assert_str_eq(strrchr(err.text, '/'),
                     "/w: \"lm_head.weight\" differs from \"transformer.wte.weight\", but the "
                     "config's tie_word_embeddings says that they are tied");
    weights_write(&folder, model, 0, &stranger, 0);
    cr_assert_eq(weights_open(&folder, model, &err), GM_INVALID);
    cr_assert_str_eq(strrchr(err.text, '/'), "/w: tensor \"transformer.h.9.ln_1.weight\" is not a "
                                             "parameter of this model");
    model->params[0].desc.dims[0]++;
    weights_write(&folder, model, 0, NULL, 0);
    model->params[0].desc.dims[0]--;
    cr_assert_eq(weights_open(&folder, model, &err), GM_INVALID);
    cr_assert_str_eq(strrchr(err.text, '/'),
                     "/w: tensor \"transformer.h.0.attn.c_attn.bias\" has shape (7), the config "
                     "needs (6)");
    model->param_count--;
    weights_write(&folder, model, 0, NULL, 0);
    model->param_count++;
    cr_assert_eq(weights_open(&folder, model, &err), GM_INVALID);
    cr_assert_str_eq(strrchr(err.text, '/'), "/w: tensor \"transformer.wte.weight\" is missing");
    gm_model_free(model);
    gm_folder_free(&folder);
}
