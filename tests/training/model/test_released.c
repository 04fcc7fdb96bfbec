/* Pins the programs of released model families, which must never change, since jobs are identified
   by their hashes. Their FLOP counts are pinned too, since version 2 of the job file chooses its
   packing by them. Each hash covers both the full model and an adapter. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "families.h"
#include "run.h"
#include "training/model/adapter.h"
#include "training/model/programs/train_programs.h"

#define SHAPE                                                                                      \
    "\"hidden_size\":12,\"intermediate_size\":20,\"num_hidden_layers\":2,\"vocab_size\":17,"       \
    "\"num_attention_heads\":3,\"num_key_value_heads\":1,\"max_position_embeddings\":64"

static const struct {
    const char *config, *hash;
} released[] = {
    {"{\"model_type\":\"gpt2\",\"n_layer\":2,\"n_head\":2,\"n_embd\":12,\"n_positions\":64,"
     "\"vocab_size\":17}",
     "22d5424a5d0af54a"},
    {"{\"model_type\":\"llama\"," SHAPE "}", "05cf038fc9aace0f"},
    {"{\"model_type\":\"llama\"," SHAPE ",\"attention_bias\":true,\"mlp_bias\":true,"
     "\"pad_token_id\":3,\"tie_word_embeddings\":true,\"hidden_act\":\"relu\",\"rope_scaling\":"
     "{\"rope_type\":\"llama3\",\"factor\":8,\"low_freq_factor\":1,\"high_freq_factor\":4,"
     "\"original_max_position_embeddings\":32}}",
     "e2b3c885b94a382e"},
    {"{\"model_type\":\"mistral\"," SHAPE ",\"sliding_window\":16}", "05cf038fc9aace0f"},
    {"{\"model_type\":\"qwen2\"," SHAPE ",\"use_sliding_window\":true,\"sliding_window\":16,"
     "\"max_window_layers\":1}",
     "df37c2cff95b1968"},
    {"{\"model_type\":\"qwen3\"," SHAPE ",\"head_dim\":6}", "5118841b02c9c52b"},
    {"{\"model_type\":\"smollm3\"," SHAPE ",\"no_rope_layer_interval\":2}", "8aef8be09ec4328a"},
};

typedef void describer(const struct gm_model *model, struct gm_buf *all);

static void programs_append(const struct gm_model *model, struct gm_buf *all)
{
    struct gm_error err = {0};
    struct gm_program *programs[6];
    run_check(gm_train_grad_program(model, 2, 16, &programs[0], &err), &err);
    run_check(gm_train_eval_program(model, 3, 7, &programs[1], &err), &err);
    run_check(gm_train_logits_program(model, 9, &programs[2], &err), &err);
    run_check(gm_train_next_program(model, 5, 0, false, &programs[3], &err), &err);
    run_check(gm_train_next_program(model, 1, 15, true, &programs[4], &err), &err);
    run_check(gm_train_init_program(model, GM_OPTIMIZER_ADAMW, false, &programs[5], &err), &err);
    for (int i = 0; i < 6; i++) {
        cr_assert_eq(gm_program_encode(programs[i], all), GM_OK);
        gm_program_free(programs[i]);
    }
}

static void program_append_and_free(struct gm_program *program, struct gm_buf *all)
{
    cr_assert_eq(gm_program_encode(program, all), GM_OK);
    gm_program_free(program);
}

static void objectives_append(const struct gm_model *model, struct gm_buf *all)
{
    const struct gm_dpo dpo = {.beta = 0.1, .reference_copy = true};
    const struct gm_rollout_sampling sampling = {.seed = 1, .temperature = 0.5f, .tokens = 4};
    struct gm_error err = {0};
    struct gm_program *p;
    programs_append(model, all);
    run_check(gm_train_loss_program(model, &dpo, GM_LOSS_WITH_GRADIENTS, 2, 16, &p, &err), &err);
    program_append_and_free(p, all);
    run_check(gm_train_weighted_program(model, 0.5, 2, 16, &p, &err), &err);
    program_append_and_free(p, all);
    if (gm_train_rollout_program(model, &sampling, 2, 16, &p, &err) == GM_OK)
        program_append_and_free(p, all);
}

/* Appends the packed programs, in the shapes from which trainer/compose/compose_batches.c reads its
   costs. */
static void packed_programs_append(const struct gm_model *model, struct gm_buf *all)
{
    const struct gm_dpo dpo = {.beta = 0.1, .reference_copy = true};
    struct gm_error err = {0};
    struct gm_program *program;
    for (uint32_t pairs = 0; pairs < 2; pairs++) {
        const struct gm_packed_shape shapes[] = {{4, 128, GM_PACKED_BLOCK, pairs, 1, 0},
                                                 {2, 256, GM_PACKED_BLOCK, pairs, 1, 0},
                                                 {4, 128, 2 * GM_PACKED_BLOCK, pairs, 1, 0}};
        for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++) {
            run_check(gm_train_packed_program(model, pairs > 0 ? &dpo : NULL,
                                              GM_LOSS_WITH_GRADIENTS, &shapes[i], &program, &err),
                      &err);
            const uint64_t flops = gm_program_operations(program);
            gm_buf_append(all, &flops, sizeof flops);
            program_append_and_free(program, all);
        }
    }
}

static void array_programs_append(const struct gm_model *model, struct gm_buf *all)
{
    struct gm_error err = {0};
    struct gm_program *program;
    if (model->base != NULL) /* Models that train on arrays take no adapter. */
        return;
    run_check(gm_train_grad_program(model, 2, 0, &program, &err), &err);
    program_append_and_free(program, all);
    run_check(gm_train_init_program(model, GM_OPTIMIZER_SGD, false, &program, &err), &err);
    program_append_and_free(program, all);
}

static void hash_expect(const char *config, describer *describe, const char *expected)
{
    struct gm_error err = {0};
    struct gm_json *doc;
    struct gm_model *base, *adapted;
    struct gm_adapter adapter;
    struct gm_buf all;
    gm_buf_init(&all, 1 << 24);
    run_check(
        gm_json_parse("c", (struct gm_bytes){(const uint8_t *)config, strlen(config)}, &doc, &err),
        &err);
    run_check(gm_model_new(doc, true, &base, &err), &err);
    gm_json_free(doc);
    /* Experts have no gradient, so such models only have programs with an adapter. */
    const bool only_adapts = strstr(config, "_experts") != NULL;
    if (!only_adapts)
        describe(base, &all);
    gm_model_leave_padding_out(base);
    if (!only_adapts)
        describe(base, &all);
    run_check(gm_adapter_init(&adapter, base, &err), &err);
    adapter.rank = 2;
    adapter.alpha = 3;
    for (uint32_t i = 0; i < base->param_count; i++)
        adapter.beside[i] = gm_adapter_fits(base, &base->params[i]) ||
                            gm_adapter_is_embeddings_or_head(base, &base->params[i]);
    run_check(gm_model_adapt(base, &adapter, NULL, &adapted, &err), &err);
    describe(adapted, &all);
    uint64_t hash = 0xcbf29ce484222325; /* FNV-1a */
    for (size_t i = 0; i < all.size_bytes; i++)
        hash = (hash ^ all.data[i]) * 0x100000001b3;
    char hex[17];
    (void)snprintf(hex, sizeof hex, "%016llx", (unsigned long long)hash);
    cr_expect_str_eq(hex, expected, "%s, and not %s: %s", hex, expected, config);
    gm_buf_fini(&all);
    gm_adapter_fini(&adapter);
    gm_model_free(adapted);
}

Test(released, families_keep_their_programs_to_the_byte)
{
    for (size_t i = 0; i < sizeof released / sizeof *released; i++)
        hash_expect(released[i].config, programs_append, released[i].hash);
}

/* The expected hashes, in the order of the configs in families.h. */
static const struct {
    const char *objectives, *packed;
} pinned[] = {
    {"9d37b90721abd06a", "dd24a5aed3593ea8"}, /* gpt2 */
    {"1cc33a6f34403707", "77ebf6540aeb836c"}, /* llama */
    {"af58d9613f2835d3", "44ff605e9855d183"}, /* mistral */
    {"53ff6cb12cde23b5", "ebdbec3f64a61de4"}, /* qwen2 */
    {"f3cc966156d70e28", "9ecceac539f65e8c"}, /* qwen3 */
    {"4fc3efd959335bfc", "12ae88d73fe4be72"}, /* smollm3 */
    {"b6518573dd8c3407", "ff9dbb0fac38277f"}, /* gemma3_text */
    {"335025ebb637818a", "259ade4723e22091"}, /* gemma3 */
    {"79a40928ca184f34", "fb318d56702ec0f6"}, /* phi3 */
    {"31011c17cb45d25c", "33f3c7966ea98b50"}, /* olmo2 */
    {"7a50dd68b06aa781", "09f1a3ac1ee00808"}, /* olmo3 */
    {"9ba13dbd9df63406", "f1f3a0f2464bc41c"}, /* granite */
    {"4d6a4cbcd6ed5799", "3517bedc9a3015df"}, /* qwen3_5_text */
    {"283d34e45b26b02d", "27fef9b746106dd1"}, /* qwen3_5 */
    {"7445dd10c7be1258", "a71d78ceb55f2cd0"}, /* granitemoe */
    {"6a5abb845cb85099", "9a7be7eb9c8a58b5"}, /* qwen3_moe */
    {"34be2d4908ea1dfe", "247b86fe7e6dc9c2"}, /* qwen3_5_moe_text */
    {"2a3a0d521ba84d67", "804b96770368b35e"}, /* gemma4_text with experts */
    {"921c05b8cda7af04", "43518fb7ad0be7bf"}, /* gemma4_text with shared layers */
    {"2768110ee04e0d34", "41c08e735218ae71"}, /* ministral3 */
    {"3767c83239b9f325", "1b0f6903d4bd5ed3"}, /* mistral3 */
    {"16d71820f6547ea9", "8f5e3fca745b150d"}, /* lfm2 */
    {"1896c4e824f5a3bd", "5a9e0b01e3135300"}, /* lfm2 with biases */
    {"cf06c3deb09fa8bd", "4864ad96ff0c557c"}, /* granitemoehybrid */
};
static_assert(sizeof pinned / sizeof *pinned == FAMILY_CONFIGS, "every family is pinned");

Test(released, every_family_keeps_the_programs_of_its_objectives)
{
    for (size_t i = 0; i < FAMILY_CONFIGS; i++)
        hash_expect(family_configs[i], objectives_append, pinned[i].objectives);
}

Test(released, every_family_keeps_its_packed_programs_and_their_costs)
{
    for (size_t i = 0; i < FAMILY_CONFIGS; i++)
        hash_expect(family_configs[i], packed_programs_append, pinned[i].packed);
}

Test(released, models_of_arrays_keep_their_programs)
{
    hash_expect("{\"model_type\":\"gradmill-mlp\",\"inputs\":2,\"hidden\":[5,4],\"outputs\":3}",
                array_programs_append, "f27ea5a6973dc24f");
    hash_expect("{\"model_type\":\"gradmill-convnet\",\"input\":[1,8,8],\"channels\":[2,3],"
                "\"kernel\":3,\"pool\":2,\"hidden\":[5],\"outputs\":4}",
                array_programs_append, "72ed4b43f1be180b");
}
