/* Workers who do not answer what they were asked: with other chunks, other roots, another's answer,
   or nothing. None of it passes, none of it is taken for a proof of anything, and no byte of an
   answer is free. And brokers who ask what they had not committed to. */
#include <string.h>

#include "../../backends/common/devices.h"
#include "../proof/scene.h"
#include "foundations/base/mem.h"
#include "gm_test.h"
#include "verification/proof/audit/audit_group.h"

struct stage {
    struct gm_device *device;
    struct scene_training t;
    struct scene *scene;
    struct gm_buf answer;
};

static void stage_open(struct stage *s)
{
    *s = (struct stage){.device = test_cpu_open(NULL, 1)};
    scene_training_init(&s->t, s->device, "mlp", GM_TRAINING_GRAD_A, 31);
    s->scene = &s->t.scene;
    scene_attest(s->scene);
    scene_challenge(s->scene, GM_CHALLENGE_TILES, 4, 1);
    scene_answer(s->scene, &s->answer);
}

static void stage_close(struct stage *s)
{
    gm_buf_fini(&s->answer);
    scene_training_fini(&s->t);
    s->device->ops->close(s->device);
}

static enum gm_audit_outcome outcome(const struct stage *s)
{
    return scene_check(s->scene, gm_buf_view(&s->answer)).outcome;
}

Test(paper, an_honest_answer_is_right)
{
    struct stage s;
    stage_open(&s);
    cr_assert_eq(outcome(&s), GM_AUDIT_RIGHT);
    stage_close(&s);
}

Test(paper, opened_data_unlike_the_root)
{
    struct stage s;
    stage_open(&s);
    size_t step = s.answer.size_bytes / 1500 + 1;
    for (size_t i = 0; i < s.answer.size_bytes; i += i < 64 ? 1 : step) {
        s.answer.data[i] ^= (uint8_t)(1 << i % 8);
        cr_assert_eq(outcome(&s), GM_AUDIT_UNANSWERED, "byte %zu", i);
        s.answer.data[i] ^= (uint8_t)(1 << i % 8);
    }
    stage_close(&s);
}

Test(paper, selective_silence)
{
    struct stage s;
    stage_open(&s);
    size_t whole = s.answer.size_bytes;
    for (s.answer.size_bytes = 0; s.answer.size_bytes < whole;
         s.answer.size_bytes += whole / 200 + 1)
        cr_assert_eq(outcome(&s), GM_AUDIT_UNANSWERED, "%zu bytes", s.answer.size_bytes);
    s.answer.size_bytes = whole;
    cr_assert_eq(outcome(&s), GM_AUDIT_RIGHT);
    stage_close(&s);
}

/* An answer serves one challenge. */
Test(paper, replayed_answer)
{
    struct stage s;
    stage_open(&s);
    int right = 0;
    for (uint64_t draw = 2; draw < 40; draw++) {
        scene_challenge(s.scene, GM_CHALLENGE_TILES, 4, draw);
        right += outcome(&s) == GM_AUDIT_RIGHT;
    }
    cr_assert_eq(right, 0);
    stage_close(&s);
}

/* A challenge is about one attestation. */
Test(paper, replayed_challenge)
{
    struct stage s;
    struct gm_error err = {.text = ""};
    stage_open(&s);
    scene_attest(s.scene); /* the next lease; the challenge is the last one's */
    struct gm_audit_case audit = scene_case(s.scene);
    cr_assert_eq(gm_audit_case_check(&audit, &err), GM_UNTRUSTED);
    stage_close(&s);
}

/* Roots of nothing: what is asked for is computed after the challenge, and stands under no root. */
Test(paper, lazy_opening_of_a_garbage_root)
{
    struct stage s;
    stage_open(&s);
    struct gm_work work = scene_work(s.scene);
    struct gm_error err = {.text = ""};
    for (uint64_t i = 0; i < s.scene->record_count; i++)
        s.scene->trace[i].root.bytes[0] ^= 1;
    cr_assert_eq(gm_trace_root(s.scene->trace, work.record_count, &work.trace_root, &err), GM_OK);
    scene_attest_as(s.scene, &work);
    scene_challenge(s.scene, GM_CHALLENGE_TILES, 4, 1);
    gm_buf_fini(&s.answer);
    scene_answer(s.scene, &s.answer);
    cr_assert_eq(outcome(&s), GM_AUDIT_UNANSWERED);
    stage_close(&s);
}

/* Trace of another task, under this one's name: of other weights, it is caught as wrong work
   (test_work.c); of another program, it has no place here. */
Test(paper, another_tasks_trace)
{
    struct stage s, other;
    stage_open(&s);
    other = (struct stage){.device = s.device};
    scene_training_init(&other.t, s.device, "convnet", GM_TRAINING_GRAD_A, 31);
    struct gm_work work = scene_work(s.scene);
    struct gm_work theirs = scene_work(&other.t.scene);
    work.trace_root = theirs.trace_root;
    work.record_count = theirs.record_count;
    scene_attest_as(s.scene, &work);
    scene_challenge(s.scene, GM_CHALLENGE_TILES, 4, 1);
    gm_buf_fini(&s.answer);
    scene_answer(s.scene, &s.answer);
    cr_assert_eq(outcome(&s), GM_AUDIT_UNANSWERED);
    scene_training_fini(&other.t);
    stage_close(&s);
}

Test(paper, false_divergence_at_a_place_that_does_not_exist)
{
    struct stage s;
    stage_open(&s);
    struct gm_work work = scene_work(s.scene);
    work.status = GM_WORK_DIVERGED;
    work.has_place = true;
    work.bad_op = 1 << 20;
    scene_attest_as(s.scene, &work);
    scene_challenge(s.scene, GM_CHALLENGE_TILES, 4, 1);
    gm_buf_fini(&s.answer);
    scene_answer(s.scene, &s.answer);
    cr_assert_eq(outcome(&s), GM_AUDIT_UNANSWERED);
    stage_close(&s);
}

/* Nobody chooses the draw: the broker's nonce is committed in the lease, and the root in the
   attestation, before either is known to the other. */
Test(paper, a_broker_that_biases_its_challenge)
{
    struct stage s;
    struct gm_error err = {.text = ""};
    stage_open(&s);
    struct gm_buf lease = s.scene->lease_token;
    gm_buf_init(&s.scene->lease_token, GM_TOKEN_BYTES_MAX);
    scene_challenge(s.scene, GM_CHALLENGE_TILES, 4, 99);
    gm_buf_fini(&s.scene->lease_token);
    s.scene->lease_token = lease;
    struct gm_audit_case audit = scene_case(s.scene);
    cr_assert_eq(gm_audit_case_check(&audit, &err), GM_UNTRUSTED);
    stage_close(&s);
}

/* ---- the draw itself ---- */

Test(draw, is_a_function_of_the_seed_and_reaches_every_record)
{
    struct stage s;
    struct gm_audit_tiles a, b;
    struct gm_hash seed = {{1, 2, 3}};
    struct gm_error err = {.text = ""};
    uint64_t reached = 0;
    stage_open(&s);
    const struct gm_program *p = s.scene->program;
    cr_assert_eq(
        gm_audit_draw(p, 3, &seed, GM_CHALLENGE_FULL_SET, 8, GM_CHALLENGE_BY_COST, &a, &err),
        GM_OK);
    cr_assert_eq(
        gm_audit_draw(p, 3, &seed, GM_CHALLENGE_FULL_SET, 8, GM_CHALLENGE_BY_COST, &b, &err),
        GM_OK);
    cr_assert_eq(a.count, b.count);
    for (uint32_t i = 0; i < a.count; i++) {
        cr_assert_eq(gm_audit_tiles_order(&a.tiles[i], &b.tiles[i]), 0);
        cr_assert(i == 0 || gm_audit_tiles_order(&a.tiles[i - 1], &a.tiles[i]) < 0);
        reached += i == 0 || a.tiles[i].iteration != a.tiles[i - 1].iteration ||
                   a.tiles[i].node != a.tiles[i - 1].node ||
                   a.tiles[i].output != a.tiles[i - 1].output;
    }
    cr_assert_eq(a.left_out, 0);
    cr_assert_eq(reached, 3 * s.scene->record_count);
    gm_audit_tiles_fini(&a);
    gm_audit_tiles_fini(&b);
    cr_assert_eq(gm_audit_draw(p, UINT32_MAX, &seed, GM_CHALLENGE_FULL_SET, 8, GM_CHALLENGE_BY_COST,
                               &a, &err),
                 GM_LIMIT);
    cr_assert_eq(
        gm_audit_draw(p, UINT32_MAX, &seed, GM_CHALLENGE_TILES, 8, GM_CHALLENGE_BY_COST, &a, &err),
        GM_OK);
    gm_audit_tiles_fini(&a);
    stage_close(&s);
}

Test(draw, is_by_cost_and_uniform_within)
{
    struct stage s;
    struct gm_audit_view view;
    struct gm_audit_groups groups;
    struct gm_error err = {.text = ""};
    enum { ROUNDS = 400, EACH = 64 };
    stage_open(&s);
    const struct gm_program *p = s.scene->program;
    cr_assert_eq(gm_audit_view_init(&view, p, &err), GM_OK);
    cr_assert_eq(gm_audit_groups_init(&groups, &view, &err), GM_OK);
    uint64_t *hits = gm_mem_new(groups.count, sizeof *hits);
    uint64_t all = 0;
    for (uint64_t round = 0; round < ROUNDS; round++) {
        struct gm_hash seed = {{0}};
        struct gm_audit_tiles tiles;
        gm_store_u64(seed.bytes, round);
        /* So many iterations that no tile is drawn twice, which would be listed once. */
        cr_assert_eq(gm_audit_draw(p, 1000000, &seed, GM_CHALLENGE_TILES, EACH,
                                   GM_CHALLENGE_BY_COST, &tiles, &err),
                     GM_OK);
        all += tiles.count;
        for (uint32_t i = 0; i < tiles.count; i++) {
            uint32_t g = 0;
            while (groups.groups[g].node != tiles.tiles[i].node)
                g++;
            hits[g]++;
        }
        gm_audit_tiles_fini(&tiles);
    }
    double total = (double)groups.groups[groups.count - 1].weight_end;
    for (uint32_t g = 0; g < groups.count; g++) {
        double expected = (double)all * (double)groups.groups[g].weight / total;
        double difference = (double)hits[g] - expected;
        cr_assert(difference * difference < 25 * expected + 25, "group %u: %f, expected %f", g,
                  (double)hits[g], expected);
    }
    gm_mem_free(hits);
    gm_audit_groups_fini(&groups);
    gm_audit_view_fini(&view);
    stage_close(&s);
}
