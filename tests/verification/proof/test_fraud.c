/* Fraud proofs: whatever an audit finds wrong is proven by one file, offline; a file that was
   touched proves nothing; and no broker makes one against an honest worker. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../../backends/common/devices.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/audit_seed.h"
#include "foundations/trust/token/token_answer.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "long_program.h"
#include "scene.h"
#include "verification/proof/audit/audit_view.h"

enum { SMALL = 16 };

/* y = relu(x . w), tiny, so that a proof of it is. */
static struct gm_program *small_program(enum gm_source source, uint64_t terms)
{
    const uint64_t x_dims[2] = {SMALL, terms}, w_dims[2] = {terms, SMALL};
    const uint64_t attrs[3] = {0, 0, 0};
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    struct gm_builder *b = gm_builder_new();
    gm_value operands[2];
    operands[0] = gm_builder_input(b, source, "x", gm_tensor_desc_make(GM_DTYPE_F32, 2, x_dims));
    operands[1] =
        gm_builder_input(b, GM_SOURCE_TENSOR, "w", gm_tensor_desc_make(GM_DTYPE_F32, 2, w_dims));
    gm_value h = gm_builder_node(b, GM_OP_MATMUL, 2, operands, attrs, 0, NULL);
    gm_value y = gm_builder_node(b, GM_OP_RELU, 1, &h, NULL, 0, NULL);
    gm_builder_output(b, "y", y);
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

struct stage {
    struct gm_device *device;
    struct gm_program *program;
    struct gm_tensor inputs[LONG_INPUTS];
    uint32_t input_count;
    struct scene scene;
    struct gm_buf answer, proof;
    struct gm_fraud_report report;
};

static void stage_open_with(struct stage *s, struct gm_program *program, uint32_t iterations)
{
    struct gm_error err = {.text = ""};
    *s = (struct stage){.device = test_cpu_open(NULL, 1)};
    s->program = program;
    s->input_count = program->input_count;
    struct gm_draw draw = {.seed = 4};
    for (uint32_t i = 0; i < s->input_count; i++) {
        cr_assert_eq(gm_host_tensor_new(&s->program->inputs[i].desc, &s->inputs[i], &err), GM_OK);
        gm_draw_fill(&draw, &s->inputs[i], GM_FILL_NORMAL, 0);
    }
    scene_init(&s->scene, s->program, s->inputs, 0, iterations, 5);
    scene_run(&s->scene, s->device, s->program);
}

static void stage_open(struct stage *s, bool small, uint32_t iterations)
{
    stage_open_with(s, small ? small_program(GM_SOURCE_DATA, SMALL) : long_program(), iterations);
}

static void stage_close(struct stage *s)
{
    gm_buf_fini(&s->answer);
    gm_buf_fini(&s->proof);
    scene_fini(&s->scene);
    gm_host_tensors_fini(s->inputs, s->input_count);
    gm_program_free(s->program);
    s->device->ops->close(s->device);
}

/* Challenge, answer, check, and the proof of what is wrong. */
static void convict(struct stage *s, enum gm_fraud_kind kind)
{
    scene_challenge(&s->scene, GM_CHALLENGE_FULL_SET, 0, 1);
    scene_answer(&s->scene, &s->answer);
    struct gm_audit_result result = scene_check(&s->scene, gm_buf_view(&s->answer));
    cr_assert_eq(result.outcome, GM_AUDIT_WRONG, "%s", result.text);
    cr_assert_eq(result.kind, kind, "kind %d: %s", (int)result.kind, result.text);
    scene_prove(&s->scene, gm_buf_view(&s->answer), &result, &s->proof, &s->report);
    cr_assert_eq(s->report.kind, kind);
    cr_assert(gm_key_public_equal(&s->report.worker, &s->scene.worker.public_key));
    cr_assert_eq(gm_audit_tiles_order(&s->report.tile, &result.tile), 0);
    cr_assert_eq(s->report.expected_bits, result.expected_bits);
    cr_assert_eq(s->report.found_bits, result.found_bits);
    (void)fprintf(stderr, "%s%zu bytes\n", s->report.text, s->proof.size_bytes);
}

/* A touch too much everywhere. */
static void value_spoil(struct scene *scene, uint64_t iteration, gm_value value)
{
    float *data = scene_value(scene, iteration, value);
    uint64_t count = gm_tensor_count(&scene->program->values[value]);
    for (uint64_t i = 0; i < count; i++)
        data[i] = data[i] * 1.5f + 1.0f;
}

Test(fraud, of_a_wrong_tile_is_proven)
{
    struct stage s;
    stage_open(&s, true, 1);
    value_spoil(&s.scene, 0, s.program->nodes[0].output_first);
    scene_attest(&s.scene);
    convict(&s, GM_FRAUD_TILE);
    cr_assert_str_eq(s.report.operation, "matmul");
    stage_close(&s);
}

Test(fraud, of_products_as_tensor_cores_add_is_proven)
{
    struct stage s;
    struct gm_program *program = small_program(GM_SOURCE_DATA, SMALL);
    gm_program_profile_set(program, GM_PROFILE_TENSOR25);
    stage_open_with(&s, program, 1);
    scene_attest(&s.scene);
    struct gm_audit_result honest = scene_audit(&s.scene, GM_CHALLENGE_FULL_SET, 0, 1);
    cr_assert_eq(honest.outcome, GM_AUDIT_RIGHT, "%s", honest.text);
    /* What the dot rule gives is wrong here. */
    gm_program_profile_set(program, GM_PROFILE_EXACT);
    scene_run(&s.scene, s.device, program);
    gm_program_profile_set(program, GM_PROFILE_TENSOR25);
    scene_attest(&s.scene);
    convict(&s, GM_FRAUD_TILE);
    stage_close(&s);
}

Test(fraud, of_a_tile_that_its_sum_does_not_come_to_is_proven)
{
    struct stage s;
    stage_open(&s, false, 3);
    value_spoil(&s.scene, 1, s.program->nodes[long_product(s.program)].output_first);
    scene_attest(&s.scene);
    convict(&s, GM_FRAUD_SUM);
    cr_assert_eq(s.report.tile.iteration, 1);
    cr_assert_lt(s.proof.size_bytes, 256 << 10);
    stage_close(&s);
}

Test(fraud, of_a_wrong_stage_is_proven_from_that_stage_alone)
{
    struct stage s;
    stage_open(&s, false, 2);
    /* The worker computes with other weights throughout: all it states adds up. Term 1100 of the
       product is of stage 4. */
    uint8_t *w = scene_fake(&s.scene, 0)->bytes;
    const uint64_t tile_columns = (LONG_COLS + 15) / 16;
    for (uint64_t c = 0; c < tile_columns; c++) {
        uint8_t *tile = w + (1100 / 16 * tile_columns + c) * 1024;
        for (int k = 0; k < 16; k++)
            tile[(1100 % 16 * 16 + k) * 4 + 2] ^= c * 16 + (uint64_t)k < LONG_COLS ? 0x40 : 0;
    }
    scene_run(&s.scene, s.device, s.program);
    scene_attest(&s.scene);
    convict(&s, GM_FRAUD_STAGE);
    cr_assert_eq(s.report.stage, 4);
    cr_assert_lt(s.proof.size_bytes, 256 << 10);
    stage_close(&s);
}

/* The answer has the states of the tiles that are looked at, so the proof is as small as any. */
static void point_proven(struct stage *s, const struct gm_audit_result *result)
{
    cr_assert_eq(result->kind, GM_FRAUD_SUM);
    cr_assert_gt(result->point, 0);
    scene_prove(&s->scene, gm_buf_view(&s->answer), result, &s->proof, &s->report);
    cr_assert_eq(gm_audit_tiles_order(&s->report.tile, &result->tile), 0);
    cr_assert_lt(s->proof.size_bytes, 64 << 10);
}

/* A small error in one of 1320 elements of 2500 terms each. The tile that it is in is not among the
   samples, of which there are none. */
Test(fraud, of_one_element_of_a_whole_product_is_pointed_at)
{
    struct stage s;
    int met = 0;
    stage_open(&s, false, 2);
    const uint32_t node = long_product(s.program);
    float *h = scene_value(&s.scene, 1, s.program->nodes[node].output_first);
    h[LONG_COLS * 21 + 18] += 0.01f;
    scene_attest(&s.scene);
    for (uint64_t draw = 0; draw < 60; draw++) {
        struct gm_audit_tiles tiles;
        struct gm_error err = {.text = ""};
        scene_challenge(&s.scene, GM_CHALLENGE_OPERATION, 0, draw);
        struct gm_hash seed =
            gm_audit_seed(s.scene.challenge.nonce, &s.scene.challenge.attestation);
        cr_assert_eq(gm_audit_draw(s.program, 2, &seed, GM_CHALLENGE_OPERATION, 0,
                                   GM_CHALLENGE_BY_COST, &tiles, &err),
                     GM_OK);
        bool here = tiles.whole && tiles.whole_node == node && tiles.whole_iteration == 1;
        gm_audit_tiles_fini(&tiles);
        if (!here)
            continue;
        gm_buf_fini(&s.answer);
        scene_answer(&s.scene, &s.answer);
        struct gm_audit_result result = scene_check(&s.scene, gm_buf_view(&s.answer));
        cr_assert_eq(result.outcome, GM_AUDIT_WRONG, "draw %llu", (unsigned long long)draw);
        cr_assert_eq(result.tile.chunk, 1 * 3 + 1);
        if (met++ == 0)
            point_proven(&s, &result);
    }
    cr_assert_gt(met, 3);
    stage_close(&s);
}

Test(fraud, of_outputs_that_are_not_the_traces_is_proven)
{
    struct stage s;
    stage_open(&s, false, 2);
    struct gm_work work = scene_work(&s.scene);
    work.outputs_root.bytes[3] ^= 1;
    scene_attest_as(&s.scene, &work);
    convict(&s, GM_FRAUD_OUTPUTS);
    stage_close(&s);
}

Test(fraud, of_a_false_divergence_is_proven)
{
    struct stage s;
    stage_open(&s, true, 1);
    struct gm_work work = scene_work(&s.scene);
    work.status = GM_WORK_DIVERGED;
    work.has_place = true;
    scene_attest_as(&s.scene, &work);
    convict(&s, GM_FRAUD_PLACE);
    stage_close(&s);
}

/* ---- what proves nothing ---- */

static enum gm_status verify(struct gm_bytes proof)
{
    struct gm_fraud_report report;
    struct gm_error err = {.text = ""};
    enum gm_status status = gm_fraud_verify(proof, &report, &err);
    cr_assert(status == GM_OK || err.text[0] != '\0');
    return status;
}

/* With few trials, bytes all over the file. */
static void every_byte_matters(struct stage *s)
{
    const size_t stride = gm_trials_few() ? 7 : 1;
    for (size_t i = 0; i < s->proof.size_bytes; i += stride) {
        for (int bit = (int)(i % 8), n = 0; n < 2; n++, bit = (bit + 3) % 8) {
            s->proof.data[i] ^= (uint8_t)(1 << bit);
            enum gm_status status = verify(gm_buf_view(&s->proof));
            s->proof.data[i] ^= (uint8_t)(1 << bit);
            cr_assert_neq(status, GM_OK, "byte %zu, bit %d", i, bit);
            cr_assert_neq(status, GM_INTERNAL, "byte %zu, bit %d", i, bit);
        }
    }
    for (size_t size_bytes = 0; size_bytes < s->proof.size_bytes; size_bytes += 7)
        cr_assert_neq(verify((struct gm_bytes){s->proof.data, size_bytes}), GM_OK);
    cr_assert_eq(verify(gm_buf_view(&s->proof)), GM_OK);
}

Test(fraud, is_not_proven_by_a_file_in_which_one_bit_was_changed)
{
    struct stage s;
    stage_open(&s, true, 1);
    value_spoil(&s.scene, 0, s.program->nodes[0].output_first);
    scene_attest(&s.scene);
    convict(&s, GM_FRAUD_TILE);
    every_byte_matters(&s);
    stage_close(&s);
}

/* ---- a broker that would frame an honest worker ---- */

static enum gm_status frame(struct stage *s, const struct gm_audit_result *result,
                            struct gm_bytes answer, struct gm_bytes token)
{
    struct gm_audit_case audit = scene_case(&s->scene);
    struct gm_audit_known known = scene_known(&s->scene);
    struct gm_error err = {.text = ""};
    gm_buf_fini(&s->proof);
    gm_buf_init(&s->proof, GM_FRAUD_BYTES_MAX);
    return gm_fraud_make(&audit, token, answer, &known, result, &s->proof, &err);
}

/* The tokens are in order, the answer is the worker's, and the broker says that it is wrong. */
Test(framing, by_calling_right_wrong_proves_nothing)
{
    struct stage s;
    struct gm_buf token;
    stage_open(&s, false, 2);
    scene_attest(&s.scene);
    scene_challenge(&s.scene, GM_CHALLENGE_FULL_SET, 0, 1);
    scene_answer(&s.scene, &s.answer);
    scene_answer_token(&s.scene, gm_buf_view(&s.answer), &token);
    struct gm_audit_tiles tiles;
    struct gm_error err = {.text = ""};
    struct gm_hash seed = gm_audit_seed(s.scene.challenge.nonce, &s.scene.challenge.attestation);
    cr_assert_eq(gm_audit_draw(s.program, 2, &seed, GM_CHALLENGE_FULL_SET, 0, GM_CHALLENGE_BY_COST,
                               &tiles, &err),
                 GM_OK);
    for (uint32_t i = 0; i < tiles.count * GM_FRAUD_PLACE; i++) {
        enum gm_fraud_kind kind = (enum gm_fraud_kind)(1 + i % GM_FRAUD_PLACE);
        struct gm_audit_result result = {.outcome = GM_AUDIT_WRONG,
                                         .kind = kind,
                                         .tile = tiles.tiles[i / GM_FRAUD_PLACE],
                                         .stage = i % 2};
        enum gm_status status = frame(&s, &result, gm_buf_view(&s.answer), gm_buf_view(&token));
        cr_assert(status == GM_REFUSED || (status == GM_INVALID && kind != GM_FRAUD_TILE),
                  "kind %d: %d", (int)kind, (int)status);
        if (s.proof.size_bytes > 0)
            cr_assert_neq(verify(gm_buf_view(&s.proof)), GM_OK, "kind %d", (int)kind);
    }
    gm_audit_tiles_fini(&tiles);
    gm_buf_fini(&token);
    stage_close(&s);
}

/* Each forgery leaves the statement true in itself: the tile is wrong. Only who said what is not.
 */
static void forged(const char *what, void (*forge)(struct stage *s, struct gm_buf *token))
{
    struct stage s;
    struct gm_buf token;
    stage_open(&s, true, 1);
    value_spoil(&s.scene, 0, s.program->nodes[0].output_first);
    scene_attest(&s.scene);
    scene_challenge(&s.scene, GM_CHALLENGE_FULL_SET, 0, 1);
    scene_answer(&s.scene, &s.answer);
    struct gm_audit_result result = scene_check(&s.scene, gm_buf_view(&s.answer));
    cr_assert_eq(result.outcome, GM_AUDIT_WRONG);
    scene_answer_token(&s.scene, gm_buf_view(&s.answer), &token);
    cr_assert_eq(frame(&s, &result, gm_buf_view(&s.answer), gm_buf_view(&token)), GM_OK);
    forge(&s, &token);
    enum gm_status status = frame(&s, &result, gm_buf_view(&s.answer), gm_buf_view(&token));
    cr_assert(status == GM_UNTRUSTED || status == GM_INVALID, "%s: %d", what, (int)status);
    gm_buf_fini(&token);
    stage_close(&s);
}

static void challenge_by_another(struct stage *s, struct gm_buf *token)
{
    struct gm_key broker = s->scene.broker;
    (void)token;
    s->scene.broker = s->scene.worker;
    struct gm_buf lease = s->scene.lease_token;
    gm_buf_init(&s->scene.lease_token, GM_TOKEN_BYTES_MAX);
    scene_challenge(&s->scene, GM_CHALLENGE_FULL_SET, 0, 1);
    gm_buf_fini(&s->scene.lease_token);
    s->scene.lease_token = lease;
    s->scene.broker = broker;
}

static void nonce_of_choice(struct stage *s, struct gm_buf *token)
{
    struct gm_buf lease = s->scene.lease_token;
    gm_buf_init(&s->scene.lease_token, GM_TOKEN_BYTES_MAX);
    scene_challenge(&s->scene, GM_CHALLENGE_FULL_SET, 0, 2);
    gm_buf_fini(&s->scene.lease_token);
    s->scene.lease_token = lease;
    gm_buf_fini(token);
    scene_answer_token(&s->scene, gm_buf_view(&s->answer), token);
}

static void answer_by_another(struct stage *s, struct gm_buf *token)
{
    struct gm_key worker = s->scene.worker;
    gm_buf_fini(token);
    s->scene.worker = s->scene.broker;
    scene_answer_token(&s->scene, gm_buf_view(&s->answer), token);
    s->scene.worker = worker;
}

static void another_task(struct stage *s, struct gm_buf *token)
{
    (void)token;
    s->scene.task.seed++;
}

static void another_program(struct stage *s, struct gm_buf *token)
{
    (void)token;
    s->program->nodes[0].attrs[1] = 1; /* the second operand transposed */
}

static void roots_of_another_trace(struct stage *s, struct gm_buf *token)
{
    (void)token;
    /* After the version, no states and the head of the roots. */
    s->answer.data[s->answer.size_bytes / 2] ^= 1;
    s->answer.data[10] ^= 1;
}

Test(framing, by_forged_papers_proves_nothing)
{
    forged("challenge by another", challenge_by_another);
    forged("nonce of choice", nonce_of_choice);
    forged("answer by another", answer_by_another);
    forged("another task", another_task);
    forged("another program", another_program);
    forged("other roots", roots_of_another_trace);
}

/* Proofs are files that others keep: these must hold for ever. They are also what the program is
   tested with (tests/cli/fraud.sh). GM_WRITE_FRAUD names a folder to write them to. */
static void still_holds(const struct stage *s, const char *name)
{
    struct gm_buf text;
    struct gm_error err = {.text = ""};
    struct gm_fraud_report report;
    char path[1024];
    if (getenv("GM_WRITE_FRAUD") != NULL) {
        (void)snprintf(path, sizeof path, "%s/%s", getenv("GM_WRITE_FRAUD"), name);
        cr_assert_eq(gm_file_write(path, 0644, gm_buf_view(&s->proof), &err), GM_OK, "%s",
                     err.text);
    }
    (void)snprintf(path, sizeof path, "%s/%s", GM_GOLDEN, name);
    gm_buf_init(&text, 1 << 20);
    cr_assert_eq(gm_file_read(path, &text, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_fraud_verify(gm_buf_view(&text), &report, &err), GM_OK, "%s", err.text);
    cr_assert(gm_bytes_equal(gm_buf_view(&text), gm_buf_view(&s->proof)),
              "the same case gives another file");
    gm_buf_fini(&text);
}

Test(fraud, proofs_that_were_issued_still_hold)
{
    struct stage s;
    stage_open(&s, true, 1);
    value_spoil(&s.scene, 0, s.program->nodes[0].output_first);
    scene_attest(&s.scene);
    convict(&s, GM_FRAUD_TILE);
    still_holds(&s, "fraud_tile.proof");
    stage_close(&s);
}

/* 272 terms, of which the worker took the last 16 with other weights: a stage of their own. */
Test(fraud, proofs_of_a_stage_still_hold)
{
    struct stage s;
    stage_open_with(&s, small_program(GM_SOURCE_TENSOR, 272), 1);
    uint8_t *w = scene_fake(&s.scene, 1)->bytes;
    for (uint32_t i = 0; i < SMALL * SMALL; i++)
        w[256 * SMALL * 4 + 4 * i + 2] ^= 0x40;
    scene_run(&s.scene, s.device, s.program);
    scene_attest(&s.scene);
    convict(&s, GM_FRAUD_STAGE);
    cr_assert_eq(s.report.stage, 1);
    still_holds(&s, "fraud_stage.proof");
    stage_close(&s);
}

/* tests/golden/audit_draw.txt was drawn by another program (foreign/fraud.py). */
Test(draw, is_the_one_that_others_draw)
{
    static const struct {
        uint8_t number;
        uint64_t iterations, samples;
        enum gm_challenge_kind kind;
    } draws[] = {{1, 1000, 8, GM_CHALLENGE_TILES},
                 {2, 3ULL << 30, 20, GM_CHALLENGE_TILES},
                 {3, 4, 2, GM_CHALLENGE_FULL_SET}};
    struct gm_program *program = small_program(GM_SOURCE_DATA, SMALL);
    struct gm_error err = {.text = ""};
    struct gm_buf text, golden;
    gm_buf_init(&text, 1 << 16);
    gm_buf_init(&golden, 1 << 16);
    for (size_t d = 0; d < sizeof draws / sizeof *draws; d++) {
        struct gm_audit_tiles tiles;
        struct gm_hash seed;
        char line[128];
        memset(seed.bytes, draws[d].number, sizeof seed.bytes);
        cr_assert_eq(gm_audit_draw(program, draws[d].iterations, &seed, draws[d].kind,
                                   draws[d].samples, GM_CHALLENGE_BY_COST, &tiles, &err),
                     GM_OK, "%s", err.text);
        int n =
            snprintf(line, sizeof line, "draw %d %llu %llu %d\n", draws[d].number,
                     (unsigned long long)draws[d].iterations, (unsigned long long)draws[d].samples,
                     draws[d].kind == GM_CHALLENGE_FULL_SET);
        gm_buf_append(&text, line, (size_t)n);
        for (uint32_t i = 0; i < tiles.count; i++) {
            const struct gm_audit_tile *t = &tiles.tiles[i];
            n = snprintf(line, sizeof line, "%llu %u %u %llu %u\n",
                         (unsigned long long)t->iteration, t->node, t->output,
                         (unsigned long long)t->chunk, t->strip);
            gm_buf_append(&text, line, (size_t)n);
        }
        gm_audit_tiles_fini(&tiles);
    }
    cr_assert_eq(gm_file_read(GM_GOLDEN "/audit_draw.txt", &golden, &err), GM_OK, "%s", err.text);
    cr_assert(gm_bytes_equal(gm_buf_view(&text), gm_buf_view(&golden)), "drew\n%.*s",
              (int)text.size_bytes, (const char *)text.data);
    gm_buf_fini(&text);
    gm_buf_fini(&golden);
    gm_program_free(program);
}

/* ---- every operation ---- */

static void all_spoil(struct scene *scene)
{
    for (uint32_t r = 0; r < scene->record_count; r++) {
        if (scene->program->values[scene->records[r]].dtype == GM_DTYPE_F32)
            value_spoil(scene, 0, scene->records[r]);
    }
    scene_attest(scene);
}

/* Of each tile drawn a proof; a tile may be right all the same, as a copy of what was spoilt is. */
static void each_is_proven(struct scene *scene, uint64_t draw, uint64_t *proven, uint64_t *right)
{
    struct gm_audit_tiles tiles;
    struct gm_error err = {.text = ""};
    struct gm_buf answer, token;
    scene_challenge(scene, GM_CHALLENGE_TILES, 6, draw);
    scene_answer(scene, &answer);
    scene_answer_token(scene, gm_buf_view(&answer), &token);
    struct gm_audit_case audit = scene_case(scene);
    struct gm_audit_known known = scene_known(scene);
    struct gm_hash seed = gm_audit_seed(scene->challenge.nonce, &scene->challenge.attestation);
    cr_assert_eq(gm_audit_draw(scene->program, 1, &seed, GM_CHALLENGE_TILES, 6,
                               GM_CHALLENGE_BY_COST, &tiles, &err),
                 GM_OK);
    for (uint32_t i = 0; i < tiles.count; i++) {
        struct gm_audit_result result = {
            .outcome = GM_AUDIT_WRONG, .kind = GM_FRAUD_TILE, .tile = tiles.tiles[i]};
        struct gm_buf proof;
        gm_buf_init(&proof, GM_FRAUD_BYTES_MAX);
        enum gm_status status = gm_fraud_make(&audit, gm_buf_view(&token), gm_buf_view(&answer),
                                              &known, &result, &proof, &err);
        cr_assert(status == GM_OK || status == GM_REFUSED, "%s", err.text);
        *proven += status == GM_OK;
        *right += status == GM_REFUSED;
        gm_buf_fini(&proof);
    }
    gm_audit_tiles_fini(&tiles);
    gm_buf_fini(&answer);
    gm_buf_fini(&token);
}

Test(fraud, in_any_operation_of_any_family_is_proven)
{
    struct gm_device *device = test_cpu_open(NULL, 1);
    uint64_t proven = 0, right = 0;
    const uint64_t draws = gm_trials_few() ? 1 : 4;
    for (uint32_t family = 0; family < gm_training_setup_count; family++) {
        for (int p = 0; p < GM_TRAINING_PROGRAM_COUNT; p++) {
            struct scene_training t;
            scene_training_init(&t, device, gm_training_setups[family].name,
                                (enum gm_training_program)p, 3);
            all_spoil(&t.scene);
            for (uint64_t draw = 0; draw < draws; draw++)
                each_is_proven(&t.scene, draw, &proven, &right);
            scene_training_fini(&t);
        }
    }
    (void)fprintf(stderr, "%llu tiles proven wrong, %llu right\n", (unsigned long long)proven,
                  (unsigned long long)right);
    cr_assert_gt(proven, 20 * right);
    device->ops->close(device);
}
