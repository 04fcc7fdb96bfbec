/* What the trace commits to: nothing is out of an audit's reach, and what is cheap to follow is
   left out. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/autodiff.h"
#include "foundations/tensors/commit.h"
#include "gm_test.h"
#include "training/conformance/program_gen.h"
#include "training/model/programs/train_programs.h"

static bool committed(const struct gm_program *program, gm_value value)
{
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        uint32_t outputs = gm_op_find(node->op)->output_count;
        if (value >= node->output_first && value < node->output_first + outputs)
            return (node->commit >> (value - node->output_first) & 1) != 0;
    }
    return false;
}

static bool is_output(const struct gm_program *program, gm_value value)
{
    for (uint32_t i = 0; i < program->output_count; i++) {
        if (program->outputs[i].value == value)
            return true;
    }
    return false;
}

/* Heavy work and outputs are committed; every operation leads to something that is. */
static void expect_reachable(const struct gm_program *program)
{
    bool *reached = gm_mem_new(program->value_count, sizeof *reached);
    cr_assert_not_null(reached);
    for (uint32_t n = program->node_count; n-- > 0;) {
        const struct gm_node *node = &program->nodes[n];
        const struct gm_op_desc *desc = gm_op_find(node->op);
        bool leads = false;
        for (uint32_t j = 0; j < desc->output_count; j++) {
            bool commit = (node->commit >> j & 1) != 0;
            gm_value value = node->output_first + j;
            cr_assert(commit || !(desc->heavy || is_output(program, value)),
                      "operation %u (%s): output %u is not committed", n, desc->name, j);
            leads = leads || commit || reached[value];
        }
        cr_assert(leads, "operation %u (%s) leads to no commitment", n, desc->name);
        for (uint32_t i = 0; i < node->input_count; i++)
            reached[node->inputs[i]] = true;
    }
    gm_mem_free(reached);
}

Test(commit, every_operation_of_any_program_is_within_reach_of_an_audit)
{
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct gm_program *program = NULL;
        struct gm_program_gen_options options = {
            .seed = 500 + seed, .op_count = 40, .elements_max = 20000};
        cr_assert_eq(gm_program_gen(&options, &program, NULL), GM_OK);
        expect_reachable(program);
        gm_program_free(program);
    }
}

/* ---- models ---- */

static struct gm_model *model_of(const char *text)
{
    struct gm_json *doc = NULL;
    struct gm_model *model = NULL;
    struct gm_error err = {.text = ""};
    struct gm_bytes bytes = {(const uint8_t *)text, strlen(text)};
    cr_assert_eq(gm_json_parse("config", bytes, &doc, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_model_new(doc, true, &model, &err), GM_OK, "%s", err.text);
    gm_json_free(doc);
    return model;
}

static struct gm_program *grad_of(const char *config, uint64_t batch, uint64_t seq)
{
    struct gm_model *model = model_of(config);
    struct gm_program *program = NULL;
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_train_grad_program(model, batch, seq, &program, &err), GM_OK, "%s", err.text);
    gm_model_free(model);
    return program;
}

static const char GPT2[] =
    "{\"model_type\":\"gpt2\",\"vocab_size\":50257,\"n_positions\":1024,\"n_embd\":768,"
    "\"n_layer\":12,\"n_head\":12,\"activation_function\":\"gelu_new\"}";
static const char LLAMA[] =
    "{\"model_type\":\"llama\",\"vocab_size\":256,\"hidden_size\":128,\"intermediate_size\":344,"
    "\"num_hidden_layers\":4,\"num_attention_heads\":4,\"num_key_value_heads\":2,"
    "\"max_position_embeddings\":128,\"rms_norm_eps\":1e-5,\"rope_theta\":10000.0,"
    "\"hidden_act\":\"silu\"}";
static const char MLP[] =
    "{\"model_type\":\"gradmill-mlp\",\"inputs\":20,\"hidden\":[64,64],\"outputs\":3,"
    "\"activation\":\"relu\",\"loss\":\"cross_entropy\"}";
static const char CONVNET[] = "{\"model_type\":\"gradmill-convnet\","
                              "\"input\":[1,16,16],"
                              "\"channels\":[8,16],"
                              "\"kernel\":3,"
                              "\"pool\":2,"
                              "\"hidden\":[32],"
                              "\"outputs\":4,"
                              "\"activation\":\"relu\"}";

Test(commit, every_operation_of_every_step_of_training_is_within_reach)
{
    const struct gm_update_config update = {
        .optimizer =
            {.kind = GM_OPTIMIZER_ADAMW, .lr = 1e-3, .beta1 = 0.9, .beta2 = 0.99, .eps = 1e-8},
        .schedule = {.kind = GM_SCHEDULE_COSINE, .warmup_steps = 1, .total_steps = 10},
        .clip_norm = 1};
    const char *const configs[] = {GPT2, LLAMA, MLP, CONVNET};
    for (int i = 0; i < 4; i++) {
        struct gm_model *model = model_of(configs[i]);
        struct gm_program *programs[5];
        cr_assert_eq(gm_train_grad_program(model, 2, 64, &programs[0], NULL), GM_OK);
        cr_assert_eq(gm_train_eval_program(model, 2, 64, &programs[1], NULL), GM_OK);
        cr_assert_eq(gm_train_reduce_program(model, 5, &programs[2], NULL), GM_OK);
        cr_assert_eq(gm_train_update_program(model, &update, 1, &programs[3], NULL), GM_OK);
        cr_assert_eq(gm_train_init_program(model, GM_OPTIMIZER_ADAMW, false, &programs[4], NULL),
                     GM_OK);
        for (int p = 0; p < 5; p++) {
            expect_reachable(programs[p]);
            gm_program_free(programs[p]);
        }
        gm_model_free(model);
    }
}

/* Committed outputs of an operation, of those that have output `output`. */
static void count(const struct gm_program *program, enum gm_op op, uint32_t output, uint32_t *yes,
                  uint32_t *all)
{
    *yes = *all = 0;
    for (uint32_t n = 0; n < program->node_count; n++) {
        if (program->nodes[n].op != op)
            continue;
        *all += 1;
        *yes += program->nodes[n].commit >> output & 1;
    }
}

static void expect_count(const struct gm_program *program, enum gm_op op, uint32_t output,
                         uint32_t expected)
{
    uint32_t yes;
    uint32_t all;
    count(program, op, output, &yes, &all);
    cr_assert_eq(yes, expected, "%s: output %u of %u of %u is committed, expected %u",
                 gm_op_find(op)->name, output, yes, all, expected);
}

Test(commit, what_follows_cheaply_is_left_out_of_gpt2)
{
    struct gm_program *program = grad_of(GPT2, 2, 1024);
    expect_count(program, GM_OP_LAYERNORM, 0, 0);
    expect_count(program, GM_OP_GELU_TANH, 0, 0);
    expect_count(program, GM_OP_GELU_TANH_GRAD, 0, 0);
    expect_count(program, GM_OP_SLICE_COLS, 0, 0);
    expect_count(program, GM_OP_CONCAT_COLS, 0, 0);
    expect_count(program, GM_OP_CROSS_ENTROPY_GRAD, 0, 0); /* 412 MB */
    gm_program_free(program);
}

Test(commit, sums_of_rows_are_committed_where_columns_are_read_through_them)
{
    struct gm_program *program = grad_of(GPT2, 2, 1024);
    for (uint32_t output = 1; output <= 2; output++) /* mean and rstd */
        expect_count(program, GM_OP_LAYERNORM, output, 25);
    for (uint32_t output = 2; output <= 3; output++) /* maximum and sum of the softmax */
        expect_count(program, GM_OP_CROSS_ENTROPY, output, 1);
    gm_program_free(program);
}

Test(commit, a_forward_pass_alone_reads_whole_rows_and_needs_no_sums_of_them)
{
    struct gm_model *model = model_of(GPT2);
    struct gm_program *program = NULL;
    cr_assert_eq(gm_train_eval_program(model, 2, 1024, &program, NULL), GM_OK);
    expect_count(program, GM_OP_LAYERNORM, 0, 0);
    expect_count(program, GM_OP_LAYERNORM, 1, 0);
    gm_program_free(program);
    gm_model_free(model);
}

/* The gradient of a norm needs whole rows, a weight gradient its columns: the sum after it is
   committed, and not the term besides, but for the first, which is added to nothing. Of 12 layers:
   24 sums each way. Besides, the sum of the embeddings, and that of the table's two gradients,
   which is an output. */
Test(commit, each_sum_of_the_gradient_stream_is_committed_and_the_other_stream_every_second_time)
{
    struct gm_program *program = grad_of(GPT2, 2, 1024);
    expect_count(program, GM_OP_LAYERNORM_GRAD_X, 0, 1);
    expect_count(program, GM_OP_ADD, 0, 1 + 12 + 24 + 1);
    gm_program_free(program);
}

Test(commit, a_number_that_took_all_gradients_to_compute_is_committed)
{
    const struct gm_update_config update = {.optimizer = {.kind = GM_OPTIMIZER_SGD, .lr = 1e-3},
                                            .schedule = {.kind = GM_SCHEDULE_CONSTANT},
                                            .clip_norm = 1};
    struct gm_model *model = model_of(GPT2);
    struct gm_program *program = NULL;
    cr_assert_eq(gm_train_update_program(model, &update, 1, &program, NULL), GM_OK);
    gm_value squares = program->outputs[gm_program_output_find(program, "grad_squares")].value;
    cr_assert(committed(program, squares));
    gm_program_free(program);
    gm_model_free(model);
}

/* The goals: an audit of eight tiles opens at most a hundredth of the 498 MB that a result of GPT-2
   124M takes, and what is hashed beyond heavy operations and outputs is a tenth. */
Test(commit, gpt2_is_hashed_little_more_than_it_must_be_and_audits_open_a_hundredth_of_its_gradient)
{
    const uint64_t result_bytes = 498000000;
    const uint64_t sequences[2][2] = {{2, 1024}, {1, 256}};
    const uint64_t hashed_bytes_max[2] = {2850000000, 930000000};
    for (int i = 0; i < 2; i++) {
        struct gm_program *program = grad_of(GPT2, sequences[i][0], sequences[i][1]);
        struct gm_commit_estimate estimate;
        cr_assert_eq(gm_commit_estimate(program, &estimate), GM_OK);
        cr_assert_le(8 * estimate.opened_bytes_mean, result_bytes / 100);
        cr_assert_le(estimate.hashed_bytes, hashed_bytes_max[i]);
        cr_assert_lt(estimate.opened_bytes_max, 4 << 20);
        gm_program_free(program);
    }
}

/* x + a1 + a2 + ...: terms that are dear, added up one by one, each sum read by a product. */
static struct gm_program *long_stream(uint32_t terms)
{
    struct gm_builder *b = gm_builder_new();
    struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){64, 64});
    gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x", desc);
    gm_value w = gm_builder_input(b, GM_SOURCE_TENSOR, "w", desc);
    for (uint32_t i = 0; i < terms; i++) {
        gm_value y =
            gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){x, w}, (uint64_t[]){0, 0, 0}, 0, NULL);
        x = gm_builder_node(b, GM_OP_ADD, 2, (gm_value[]){x, y}, NULL, 0, NULL);
    }
    gm_builder_output(b, "y", x);
    struct gm_program *program = NULL;
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    return program;
}

Test(commit, a_stream_is_cut_so_often_that_no_tile_depends_on_many_terms)
{
    struct gm_program *program = long_stream(20000);
    uint32_t since = 0;
    for (uint32_t n = 0; n < program->node_count; n++) {
        if (program->nodes[n].op != GM_OP_ADD)
            continue;
        since = program->nodes[n].commit != 0 ? 0 : since + 1;
        cr_assert_le(since, 4, "operation %u depends on %u terms", n, since + 1);
    }
    gm_program_free(program);
}

/* A worker is told the bits by the program; who builds the same program gets the same name. */
Test(commit, choosing_again_changes_nothing)
{
    struct gm_program *program = grad_of(LLAMA, 2, 64);
    struct gm_hash before;
    struct gm_hash after;
    cr_assert_eq(gm_program_hash(program, &before), GM_OK);
    cr_assert_eq(gm_commit_choose(program), GM_OK);
    cr_assert_eq(gm_program_hash(program, &after), GM_OK);
    cr_assert(gm_hash_equal(&before, &after));
    gm_program_free(program);
}
