/* Jobs are known by the hashes of their programs, so the programs of released families never
   change. Each hash covers the gradient, evaluation, logits and next-token programs, of the whole
   model and of an adapter, as the release before the shared decoder built them. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "model/adapter.h"
#include "model/programs/train_programs.h"
#include "run.h"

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

static void hash_find(const char *config, char hex[17])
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
    programs_append(base, &all);
    gm_model_leave_padding_out(base);
    programs_append(base, &all);
    run_check(gm_adapter_init(&adapter, base, &err), &err);
    adapter.rank = 2;
    adapter.alpha = 3;
    for (uint32_t i = 0; i < base->param_count; i++)
        adapter.beside[i] =
            gm_adapter_fits(base, &base->params[i]) || gm_adapter_is_end(base, &base->params[i]);
    run_check(gm_model_adapt(base, &adapter, NULL, &adapted, &err), &err);
    programs_append(adapted, &all);
    uint64_t hash = 0xcbf29ce484222325; /* FNV-1a */
    for (size_t i = 0; i < all.size_bytes; i++)
        hash = (hash ^ all.data[i]) * 0x100000001b3;
    (void)snprintf(hex, 17, "%016llx", (unsigned long long)hash);
    gm_buf_fini(&all);
    gm_adapter_fini(&adapter);
    gm_model_free(adapted);
}

Test(released, families_keep_their_programs_to_the_byte)
{
    for (size_t i = 0; i < sizeof released / sizeof *released; i++) {
        char hex[17];
        hash_find(released[i].config, hex);
        cr_expect_str_eq(hex, released[i].hash, "%zu has %s", i, hex);
    }
}
