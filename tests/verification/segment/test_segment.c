/* Tests the parts of a segment on which broker and worker must agree: its tasks, encodings, hash
   chain, nonces, and the random choice of audits. */
#include <math.h>
#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "gm_test.h"
#include "verification/segment/manifest.h"

static struct gm_recipe recipe_of(uint32_t shards, uint32_t fanin, uint32_t update_fanin,
                                  uint32_t every)
{
    return (struct gm_recipe){.step_count = 1000,
                              .shard_count = shards,
                              .fanin = fanin,
                              .update_fanin = update_fanin,
                              .evaluate_every = every,
                              .param_count = 3,
                              .state_count = 9};
}

/* Checks that every gradient and reduction of the step is read exactly once, by a later task. */
static void order_check(const struct gm_recipe *recipe, uint32_t step)
{
    const uint32_t count = gm_segment_task_count(recipe, step);
    uint32_t reads[256] = {0}, kinds[GM_TASK_EVALUATE + 1] = {0};
    size_t at = recipe->state_count;
    for (uint32_t i = 0; i < count; i++) {
        const struct gm_task_id id = gm_segment_task(recipe, step, i);
        cr_assert_eq(gm_segment_task_index(recipe, step, id), i);
        cr_assert_eq(gm_manifest_task_root_index(recipe, step, i), at);
        at += 3 + (id.kind == GM_TASK_EVALUATE ? 0
                   : id.kind == GM_TASK_UPDATE ? recipe->state_count
                                               : recipe->param_count);
        kinds[id.kind]++;
        if (id.kind != GM_TASK_REDUCE && id.kind != GM_TASK_UPDATE)
            continue;
        const struct gm_graph_span span = gm_graph_operands(recipe, id);
        for (uint32_t k = 0; k < span.count; k++) {
            const uint32_t operand = gm_segment_task_index(
                recipe, step, gm_graph_result(recipe, step, span.level, span.first + k));
            cr_assert_lt(operand, i);
            reads[operand]++;
        }
    }
    cr_assert_eq(gm_manifest_task_root_index(recipe, step, count), at);
    for (uint32_t i = 0; i < count; i++) {
        const enum gm_task_kind kind = gm_segment_task(recipe, step, i).kind;
        cr_assert_eq(reads[i], kind == GM_TASK_GRADIENT || kind == GM_TASK_REDUCE);
    }
    cr_assert(kinds[GM_TASK_GRADIENT] == recipe->shard_count && kinds[GM_TASK_UPDATE] == 1);
    cr_assert_eq(
        kinds[GM_TASK_EVALUATE],
        recipe->evaluate_every == 0 ? 0 : (1u + (step == 0)) * gm_evaluation_task_count(recipe));
}

static struct gm_segment_draw audit_draw_of(const struct gm_segment *segment,
                                            const struct gm_recipe *recipe,
                                            struct gm_segment_cost cost, uint32_t step,
                                            const uint8_t *nonce)
{
    const struct gm_segment_head head = {.count = step + 1 - segment->first,
                                         .chain = segment->recipe};
    return gm_segment_audited_tasks_draw(segment, recipe, cost, &recipe->feed, &head, nonce);
}

Test(segment, tasks_read_only_earlier_ones)
{
    for (uint32_t shards = 1; shards <= 100; shards++) {
        for (uint32_t fanin = 2; fanin <= 8; fanin *= 2) {
            struct gm_recipe a = recipe_of(shards, fanin, 1, 1),
                             b = recipe_of(shards, fanin, fanin, 0);
            a.evaluate_tasks = shards % 5;
            order_check(&a, shards % 2);
            order_check(&b, shards % 2);
        }
    }
}

Test(segment, operations_are_those_of_the_tasks)
{
    const struct gm_segment_cost cost = {.step_flops = 1000, .evaluate_flops = 1};
    for (uint32_t every = 0; every < 9; every++) {
        const struct gm_recipe recipe = recipe_of(1, 8, 8, every);
        uint64_t flops = 0;
        for (uint32_t step = 0; step < recipe.step_count; step++) {
            flops += 1000 + gm_segment_task_count(&recipe, step) - 2;
            cr_assert_eq(gm_segment_flops(&recipe, cost, 0, step + 1), flops);
        }
    }
}

Test(segment, encodings_come_back_and_cut_ones_do_not)
{
    const struct gm_hash state[2] = {{{1}}, {{2}}};
    const struct gm_segment segment = {
        {{3}}, GM_SEGMENT_REPLAY, 70000, 300, 20000, 2, state, 0, NULL, false};
    const struct gm_query query = {
        4, 5, GM_QUERY_TILE, {6, 7, 1, 1ull << 33}, 1, {{6, {(const uint8_t *)"token", 5}}}};
    struct gm_segment segment_read;
    struct gm_query query_read;
    struct gm_buf first, second;
    gm_buf_init(&first, 1000);
    gm_buf_init(&second, 1000);
    gm_segment_encode(&segment, &first);
    const size_t segment_bytes = first.size_bytes;
    gm_query_encode(&query, &first);
    struct gm_bytes rest = {first.data + segment_bytes, first.size_bytes - segment_bytes};
    for (size_t size = 0; size < rest.size_bytes; size++)
        cr_assert_eq(gm_query_decode_next(&(struct gm_bytes){rest.data, size}, &query_read, NULL),
                     GM_INVALID);
    for (size_t size = 0; size <= first.size_bytes; size++)
        cr_assert_eq(gm_segment_decode((struct gm_bytes){first.data, size}, &segment_read, NULL),
                     size == segment_bytes ? GM_OK : GM_INVALID);
    cr_assert_eq(gm_query_decode_next(&rest, &query_read, NULL), GM_OK);
    gm_segment_encode(&segment_read, &second);
    gm_query_encode(&query_read, &second);
    cr_assert(rest.size_bytes == 0 && gm_bytes_equal(gm_buf_view(&first), gm_buf_view(&second)));
    gm_buf_fini(&first);
    gm_buf_fini(&second);
}

Test(segment, version_3_is_untraced_and_never_audited)
{
    uint8_t stored[4 + 32 + 7 + 32 + 1] = {0x88, 3, 0x58, 32};
    struct gm_segment read;
    struct gm_buf again;
    memcpy(stored + 36, (uint8_t[]){2, 0x18, 40, 9, 0, 0x58, 32}, 7);
    const struct gm_bytes bytes = {stored, sizeof stored};
    stored[bytes.size_bytes - 1] = 0x40;
    cr_assert_eq(gm_segment_decode(bytes, &read, NULL), GM_OK);
    cr_assert(read.untraced && read.purpose == GM_SEGMENT_REPLAY && read.first == 40 &&
              read.count == 9 && read.update_count == 0);
    gm_buf_init(&again, 1000);
    gm_segment_encode(&read, &again);
    cr_assert(gm_bytes_equal(gm_buf_view(&again), bytes));
    gm_buf_fini(&again);
    stored[40] = 1; /* This sets a nonzero audit probability, which version 3 does not allow. */
    cr_assert_eq(gm_segment_decode(bytes, &read, NULL), GM_INVALID);
}

Test(segment, the_chain_has_all_of_a_commit_but_its_attestations)
{
    const struct gm_recipe recipe = recipe_of(1, 8, 8, 0);
    const struct gm_hash begin = {{1}};
    struct gm_hash same = {{0}};
    uint8_t bytes[GM_STEP_COMMIT_HEAD_BYTES + 2 * GM_HASH_SIZE] = {0};
    for (size_t i = sizeof bytes; i-- > 0;) {
        struct gm_step_commit commit;
        bytes[i] = 1;
        cr_assert_eq(gm_step_commit_decode_next(&recipe, 5, &(struct gm_bytes){bytes, sizeof bytes},
                                                &commit, NULL),
                     GM_OK);
        const struct gm_hash chain = gm_segment_chain_add(&begin, &commit);
        same = i + 1 == sizeof bytes ? chain : same;
        cr_assert_eq(gm_hash_equal(&chain, &same), i >= GM_STEP_COMMIT_HEAD_BYTES);
        bytes[i] = 0;
    }
}

Test(segment, a_nonce_is_the_commitment_to_the_next)
{
    const uint8_t secret[GM_TOKEN_NONCE_BYTES] = {9};
    uint8_t later[GM_TOKEN_NONCE_BYTES] = {9}, nonce[GM_TOKEN_NONCE_BYTES];
    for (uint32_t back = 1; back < 20; back++) {
        const struct gm_hash commitment = gm_audit_commitment(later);
        memcpy(nonce, secret, sizeof nonce);
        gm_segment_nonce_back(nonce, back);
        cr_assert_eq(memcmp(nonce, commitment.bytes, sizeof nonce), 0);
        memcpy(later, nonce, sizeof later);
    }
}

static void frequency_expect(uint32_t count, uint32_t trials, double chance)
{
    cr_assert_le(fabs(count - trials * chance), 4 * sqrt(trials * chance * (1 - chance)) + 1e-6,
                 "%u of %u, expected %f", count, trials, chance);
}

Test(segment, step_i_is_drawn_with_1_5_over_i_or_at_the_floor)
{
    enum { TRIALS = 20000 };
    static const uint32_t places[] = {1, 2, 3, 10, 100, 400};
    const struct gm_recipe recipe = recipe_of(4, 8, 8, 0);
    const struct gm_segment_cost cost = {.step_flops = 1000};
    struct gm_segment segment = {.first = 50, .count = 400, .audit_ppm = 20000};
    uint8_t nonce[GM_TOKEN_NONCE_BYTES] = {0};
    for (size_t p = 0; p < sizeof places / sizeof *places; p++) {
        uint32_t drawn = 0;
        for (uint32_t t = 0; t < TRIALS; t++) {
            gm_segment_nonce_back(nonce, 1);
            drawn += audit_draw_of(&segment, &recipe, cost, 49 + places[p], nonce).count > 0;
        }
        frequency_expect(drawn, TRIALS, fmin(1, fmax(1.5 / places[p], 0.02)));
    }
    segment.audit_ppm = 0;
    cr_assert_eq(audit_draw_of(&segment, &recipe, cost, 50, nonce).count, 0);
}

Test(segment, a_large_step_has_its_update_in_one_audit_of_four)
{
    enum { TRIALS = 20000 };
    struct gm_recipe recipe = recipe_of(4, 8, 8, 0);
    const struct gm_segment segment = {.count = 1, .audit_ppm = 1};
    uint8_t nonce[GM_TOKEN_NONCE_BYTES] = {0};
    uint32_t updates = 0;
    recipe.samples_per_step = 4;
    recipe.tokens_per_sample = 1024;
    for (uint32_t t = 0; t < TRIALS; t++) {
        gm_segment_nonce_back(nonce, 1);
        const struct gm_segment_draw draw = audit_draw_of(
            &segment, &recipe, (struct gm_segment_cost){.step_flops = 1000}, 0, nonce);
        cr_assert(draw.count > 0 && draw.tasks[0] < 4, "a gradient is always challenged");
        updates += draw.count == 2;
    }
    frequency_expect(updates, TRIALS, 0.25);
}

static void costs_check(uint32_t evaluate_tasks)
{
    enum { TRIALS = 20000, SHARDS = 10 };
    struct gm_recipe recipe = recipe_of(SHARDS, 8, 8, 1);
    recipe.evaluate_tasks = evaluate_tasks;
    const struct gm_segment segment = {.count = 1, .audit_ppm = 1};
    uint8_t nonce[GM_TOKEN_NONCE_BYTES] = {0};
    uint32_t drawn[32] = {0}, outputs = 0;
    for (uint32_t t = 0; t < TRIALS; t++) {
        gm_segment_nonce_back(nonce, 1);
        const struct gm_segment_draw draw = audit_draw_of(
            &segment, &recipe, (struct gm_segment_cost){.step_flops = 1000, .evaluate_flops = 500},
            0, nonce);
        cr_assert(draw.count == 3 && draw.tasks[0] < draw.tasks[1] &&
                  draw.tasks[1] < draw.tasks[2]);
        for (uint32_t i = 0; i < draw.count; i++)
            drawn[draw.tasks[i]]++;
        outputs += draw.outputs;
    }
    const double chances[] = {[GM_TASK_EVALUATE] = 0.25 / evaluate_tasks,
                              [GM_TASK_GRADIENT] = 0.05,
                              [GM_TASK_REDUCE] = 0.5,
                              [GM_TASK_UPDATE] = 1};
    for (uint32_t i = 0; i < gm_segment_task_count(&recipe, 0); i++)
        frequency_expect(drawn[i], TRIALS, chances[gm_segment_task(&recipe, 0, i).kind]);
    frequency_expect(outputs, TRIALS, 0.25);
}

Test(segment, tasks_are_drawn_by_cost)
{
    costs_check(1);
    costs_check(5);
}

Test(segment, the_tasks_of_an_evaluation_of_diloco_are_drawn_alike)
{
    enum { TRIALS = 5000, TASKS = 5 };
    struct gm_recipe recipe = recipe_of(1, 8, 8, 0);
    const struct gm_segment segment = {.first = 2, .count = 1, .audit_ppm = 1};
    uint8_t nonce[GM_TOKEN_NONCE_BYTES] = {0};
    uint32_t drawn[TASKS] = {0};
    recipe.evaluate_tasks = TASKS;
    recipe.diloco =
        (struct gm_diloco){.replicas = 2, .inner_steps = 1, .step_count = 1, .inner = true};
    for (uint32_t t = 0; t < TRIALS; t++) {
        gm_segment_nonce_back(nonce, 1);
        const struct gm_segment_draw draw = audit_draw_of(
            &segment, &recipe, (struct gm_segment_cost){.evaluate_flops = 500}, 2, nonce);
        cr_assert(draw.count == 1 && draw.tasks[0] < TASKS);
        drawn[draw.tasks[0]]++;
    }
    for (uint32_t i = 0; i < TASKS; i++)
        frequency_expect(drawn[i], TRIALS, 1.0 / TASKS);
}
