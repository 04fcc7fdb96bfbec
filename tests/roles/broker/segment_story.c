#include "segment_story.h"

#include "gm_test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/tensors/tensor.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "roles/broker/verify/audit.h"

enum { GROUP_STEPS = 50, EVIDENCE_BYTES = 1000, TASKS_MAX = 16 };

enum gm_segments_policy market_segments = GM_SEGMENTS_ALWAYS;
uint64_t market_price = PRICE;
bool market_restricts;
int market_second, market_waiting;

struct gm_lab_options market_options(uint32_t step_count)
{
    struct gm_lab_options options = story_usual;
    options.step_count = step_count;
    options.checkpoint_every = 10;
    options.evaluate_every = 25;
    return options;
}

void market_open(struct market *market, const struct gm_lab_options *options, uint64_t budget_nano)
{
    struct gm_desk *desk = &market->story.desk;
    struct gm_message credit = {.type = GM_MESSAGE_CREDIT,
                                .credit = {.request = {1}, .nano = UINT64_C(1) << 50}};
    static char hex[GM_KEY_HEX_SIZE];
    memset(market, 0, sizeof *market);
    market->memory_bytes = 1 << 30;
    for (size_t i = 0; i < 8; i++)
        market->forged[i] = NO_STEP;
    gm_lab_init(&market->story.lab, options);
    cr_assert_leq(market->story.lab.recipe.state_count, STATE_MAX);
    gm_desk_init(desk);
    desk->config.price = market_price;
    desk->config.segments = market_segments;
    gm_desk_restart(desk);
    memcpy(credit.credit.key, desk->keys[BUYER].public_key.bytes, GM_KEY_BYTES);
    cr_assert_eq(gm_desk_ask(desk, OPERATOR, &credit)->type, GM_MESSAGE_OK);
    desk->budget_nano = budget_nano != 0 ? budget_nano : UINT64_C(1) << 48;
    if (market_restricts)
        desk->workers = gm_message_text(gm_key_public_hex(hex, &desk->keys[FIRST].public_key));
    if (market_second != 0)
        desk->second = (struct gm_bytes){desk->keys[market_second].public_key.bytes, GM_KEY_BYTES};
    struct run none;
    cr_assert(market_waiting == 0 || !run_begin(market, market_waiting, &none));
    story_submit(&market->story);
    const struct gm_broker_kept *kept = market_job(market)->kept[0];
    memcpy(market->initial, kept->roots, kept->root_count * sizeof *kept->roots);
}

const struct gm_broker_job *market_job(const struct market *market)
{
    const struct gm_broker_id id = gm_broker_id_of(market->story.job);
    return gm_broker_job_find(market->story.desk.broker, &id);
}

static void pending_checks_record(struct market *market)
{
    const struct gm_broker_out *out = &market->story.desk.out;
    for (size_t i = 0; i < out->check_count; i++) {
        struct gm_bytes bytes = out->checks[i].sides[0].query;
        struct gm_query query;
        cr_assert_eq(gm_query_decode_next(&bytes, &query, NULL), GM_OK);
        cr_assert_lt(market->check_count, CHECKS_MAX);
        struct gm_broker_checked *check = &market->checks[market->check_count++];
        *check = (struct gm_broker_checked){.query = query.number};
        memcpy(check->lease, out->checks[i].lease, GM_ID_BYTES);
    }
}

const struct gm_message *market_ask(struct market *market, int who,
                                    const struct gm_message *message)
{
    if (market->restarts) {
        gm_desk_restart(&market->story.desk);
        market->check_count = 0;
    }
    const struct gm_message *reply = gm_desk_ask(&market->story.desk, who, message);
    pending_checks_record(market);
    return reply;
}

void market_wait(struct market *market, uint64_t seconds, const struct run *const *alive)
{
    for (uint64_t passed = 0; passed < seconds; passed += 5) {
        gm_desk_tick(&market->story.desk, seconds - passed < 5 ? (seconds - passed) * 1000 : 5000);
        pending_checks_record(market);
        for (const struct run *const *run = alive; run != NULL && *run != NULL; run++) {
            struct gm_message beat = {.type = GM_MESSAGE_HEARTBEAT};
            memcpy(beat.heartbeat.lease, (*run)->lease.lease, GM_ID_BYTES);
            (void)gm_desk_ask(&market->story.desk, (*run)->who, &beat);
        }
    }
}

void market_checked(struct market *market, size_t at, struct gm_broker_checked checked)
{
    static const uint8_t proof[] = "a proof";
    struct gm_broker_event event = {.kind = GM_BROKER_CHECKED, .checked = &checked};
    cr_assert_lt(at, market->check_count);
    memcpy(checked.lease, market->checks[at].lease, GM_ID_BYTES);
    checked.query = market->checks[at].query;
    checked.text = "as the desk has it";
    if (checked.outcome == GM_BROKER_OUTCOME_WRONG)
        checked.proof = (struct gm_bytes){proof, sizeof proof};
    market->checks[at] = market->checks[--market->check_count];
    gm_desk_event(&market->story.desk, &event);
    pending_checks_record(market);
}

void market_check(struct market *market, enum gm_broker_outcome outcome)
{
    while (market->check_count > 0)
        market_checked(market, 0,
                       (struct gm_broker_checked){
                           .outcome = outcome, .difference = {{true, true}, true, {1, 0, 0, 0}}});
}

uint64_t market_earned(struct market *market, int who)
{
    const struct gm_message ask = {.type = GM_MESSAGE_ACCOUNT_ASK};
    const struct gm_msg_account *account = &market_ask(market, who, &ask)->account;
    return account->free_nano + account->held_nano;
}

struct gm_msg_job_audit market_report(struct market *market)
{
    struct gm_message ask = {.type = GM_MESSAGE_JOB_AUDIT_ASK};
    memcpy(ask.job_audit_ask.job, market->story.job, GM_ID_BYTES);
    return market_ask(market, BUYER, &ask)->job_audit;
}

static bool explanation_contains(struct market *market, int who, struct gm_bytes what,
                                 const char *words)
{
    const struct gm_message ask = {.type = GM_MESSAGE_EXPLAIN_ASK, .explain_ask = {what}};
    const struct gm_bytes text = gm_desk_ask(&market->story.desk, who, &ask)->explain.text;
    char copy[8192];
    (void)snprintf(copy, sizeof copy, "%.*s", (int)text.size_bytes, (const char *)text.data);
    return strstr(copy, words) != NULL;
}

bool market_explains(struct market *market, const char *words)
{
    return explanation_contains(market, BUYER, (struct gm_bytes){market->story.job, GM_ID_BYTES},
                                words);
}

bool market_explains_key(struct market *market, int who, const char *words)
{
    const struct gm_bytes key = {market->story.desk.keys[who].public_key.bytes, GM_KEY_BYTES};
    return explanation_contains(market, who, key, words);
}

void market_establish(struct market *market, int who, double weight)
{
    struct gm_desk *desk = &market->story.desk;
    struct gm_broker_worker *worker;
    cr_assert_eq(gm_broker_worker_get(desk->broker, &desk->keys[who].public_key, &worker), GM_OK);
    gm_broker_trust_add(worker, market_flops(market, 0, 100));
    gm_broker_weight_set(worker, weight, desk->unix_ms);
    gm_desk_tick(desk, 0);
}

void market_sleep(struct market *market, uint64_t days)
{
    for (uint64_t hour = 0; hour < 24 * days; hour++)
        gm_desk_tick(&market->story.desk, 3600 * 1000);
}

enum gm_message_type market_recheck(struct market *market)
{
    struct gm_message ask = {
        .type = GM_MESSAGE_BUDGET,
        .budget = {.price_max = GM_AS_IT_IS, .redo_ppm = GM_AS_IT_IS, .recheck = GM_RECHECK_PAY}};
    memcpy(ask.budget.job, market->story.job, GM_ID_BYTES);
    gm_store_u32(ask.budget.request + 1, ++market->requests);
    return market_ask(market, BUYER, &ask)->type;
}

void market_cancel(struct market *market)
{
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    memcpy(cancel.cancel.job, market->story.job, GM_ID_BYTES);
    cr_assert_eq(market_ask(market, BUYER, &cancel)->type, GM_MESSAGE_OK);
    market_wait(market, 1, NULL);
}

void market_ban(struct market *market, int who)
{
    struct gm_message ban = {.type = GM_MESSAGE_MEMBER_SET,
                             .member_set = {.action = GM_MEMBER_BAN,
                                            .roles = GM_AS_IT_IS,
                                            .weight = GM_AS_IT_IS,
                                            .jobs_max = GM_AS_IT_IS,
                                            .stage_bytes_max = GM_AS_IT_IS,
                                            .requests_per_s = GM_AS_IT_IS}};
    char hex[GM_KEY_HEX_SIZE];
    ban.member_set.who =
        gm_message_text(gm_key_public_hex(hex, &market->story.desk.keys[who].public_key));
    cr_assert_neq(market_ask(market, OPERATOR, &ban)->type, GM_MESSAGE_ERROR);
}

void market_convict(struct market *market, int who)
{
    static const uint8_t why[] = {0xa1, 0, 0x43, 'l', 'i', 'e'};
    struct gm_desk *desk = &market->story.desk;
    struct gm_entry ban = {.key = {.kind = GM_ENTRY_BAN_DUE, .size_bytes = GM_KEY_SIZE},
                           .value = {why, sizeof why}};
    memcpy(ban.key.bytes, desk->keys[who].public_key.bytes, GM_KEY_SIZE);
    cr_assert_eq(gm_store_apply(desk->store, &ban, 1, NULL), GM_OK);
    gm_desk_restart(desk);
    market_wait(market, 1, NULL);
    cr_assert(story_standing(&market->story, who).banned);
}

void market_restore(struct market *market)
{
    cr_assert_eq(gm_broker_restore_marker_write(market->story.desk.store, NULL), GM_OK);
    gm_desk_restart(&market->story.desk);
    market_wait(market, 5, NULL);
}

uint64_t market_flops(const struct market *market, uint32_t first, uint32_t count)
{
    const struct gm_lab *lab = &market->story.lab;
    uint64_t flops = 0;
    for (uint32_t step = first; step < first + count; step++) {
        for (uint32_t i = 0; i < gm_segment_task_count(&lab->recipe, step); i++)
            flops += gm_graph_flops(&lab->recipe, &lab->programs,
                                    gm_segment_task(&lab->recipe, step, i));
    }
    return flops;
}

static void state_advance(struct gm_hash *state, uint32_t count, uint32_t liar)
{
    const struct gm_hash root = gm_state_root(state, count);
    for (uint32_t i = 0; i < count; i++)
        state[i] = gm_fake_output(&root, i, liar);
}

bool market_is_right(const struct market *market)
{
    const struct gm_broker_job *job = market_job(market);
    const struct gm_broker_kept *newest = job->kept[job->kept_count - 1];
    struct gm_hash state[STATE_MAX];
    memcpy(state, market->initial, sizeof state);
    for (uint32_t step = 0; step < newest->step; step++)
        state_advance(state, newest->root_count, 0);
    return memcmp(state, newest->roots, newest->root_count * sizeof *state) == 0;
}

/* ---- one worker's run of a segment ---- */

bool run_begin(struct market *market, int who, struct run *out)
{
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK,
                             .lease_ask = {.memory_bytes = market->memory_bytes,
                                           .profiles = GM_PROFILES_ALL,
                                           .segment_bytes = market->memory_bytes}};
    gm_store_u32(ask.lease_ask.request + 1, ++market->requests);
    memcpy(ask.lease_ask.continues, market->continues[who], GM_ID_BYTES);
    if (who == market->holder)
        ask.lease_ask.models =
            (struct gm_bytes){market_job(market)->recipe.frozen[0].bytes, GM_HASH_SIZE};
    const struct gm_message *reply = market_ask(market, who, &ask);
    if (reply->type != GM_MESSAGE_LEASE)
        return false;
    cr_assert_eq(reply->lease.segment, 1);
    *out = (struct run){.who = who};
    cr_assert_eq(gm_lease_token_open(&out->lease, reply->lease.token, NULL), GM_OK);
    cr_assert_eq(gm_segment_decode(reply->lease.task, &out->plan, NULL), GM_OK);
    memcpy(out->start, out->plan.state, out->plan.state_count * sizeof *out->start);
    memcpy(out->state, out->start, sizeof out->state);
    out->plan.state = out->start;
    out->head = (struct gm_segment_head){.chain = gm_segment_chain_begin(&out->plan),
                                         .state = gm_state_root(out->start, out->plan.state_count)};
    return true;
}

static void head_sign(const struct market *market, const struct run *run, bool diverged,
                      struct gm_buf *out)
{
    const struct gm_lab *lab = &market->story.lab;
    struct gm_attestation said = {
        .audience = market->story.desk.broker->audience,
        .work = gm_segment_attested_work(&run->plan, &lab->recipe,
                                         gm_segment_cost(&lab->recipe, &lab->programs), &run->head,
                                         &run->lease.task, run->lease.lease)};
    said.work.status = diverged ? GM_WORK_DIVERGED : GM_WORK_DONE;
    memcpy(said.nonce, run->lease.nonce, sizeof said.nonce);
    gm_buf_init(out, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_attestation_sign(&said, &market->story.desk.keys[run->who], out, NULL), GM_OK);
}

static uint32_t reported_validation_loss(const struct market *market, const struct run *run,
                                         uint32_t step)
{
    if (!gm_graph_evaluates(&market->story.lab.recipe, step))
        return GM_STEP_NO_LOSS;
    return 1000 + market->forged_loss[run->who] + (uint32_t)abs((int)step - (int)market->best_step);
}

/* Fakes the run's next step, and appends it to `steps`. The text "result" stands in for every
   task's signed attestation. */
static void step_add(const struct market *market, struct run *run, struct gm_buf *steps)
{
    const uint32_t step = run->plan.first + run->head.count;
    struct gm_hash names[TASKS_MAX];
    const uint32_t liar = market->collude ? SECOND : (uint32_t)run->who;
    state_advance(run->state, run->plan.state_count, market->forged[run->who] == step ? liar : 0);
    for (size_t i = 0; i < TASKS_MAX; i++)
        names[i] = gm_blake3("result", 6);
    const struct gm_step_commit commit = {
        .state = gm_state_root(run->state, run->plan.state_count),
        .loss = step,
        .validation = {step == 0 ? 1000 : GM_STEP_NO_LOSS,
                       reported_validation_loss(market, run, step + 1)},
        .task_count = gm_segment_task_count(&market->story.lab.recipe, step),
        .attestations = names};
    gm_step_commit_encode(&commit, steps);
    run->head = (struct gm_segment_head){.count = run->head.count + 1,
                                         .chain = gm_segment_chain_add(&run->head.chain, &commit),
                                         .state = commit.state};
}

static void commit_reply_record(struct run *run, const struct gm_msg_committed *said)
{
    struct gm_bytes queries = said->queries;
    uint8_t nonce[GM_NONCE_BYTES];
    memcpy(nonce, said->nonce, sizeof nonce);
    gm_segment_nonce_back(nonce, (uint32_t)said->count);
    cr_assert_arr_eq(nonce, run->lease.audit.bytes, sizeof nonce, "the lease commits to the nonce");
    run->said = *said;
    for (run->query_count = 0; queries.size_bytes > 0; run->query_count++) {
        cr_assert_lt(run->query_count, sizeof run->queries / sizeof *run->queries);
        cr_assert_eq(gm_query_decode_next(&queries, &run->queries[run->query_count], NULL), GM_OK);
    }
}

const struct gm_message *run_commit(struct market *market, struct run *run, uint32_t count)
{
    struct gm_message message = {.type = GM_MESSAGE_COMMIT,
                                 .commit = {.first = run->plan.first + run->head.count}};
    struct gm_buf steps, token, results;
    gm_buf_init(&steps, GM_WIRE_BYTES_MAX);
    gm_buf_init(&results, GM_WIRE_BYTES_MAX);
    for (uint32_t i = 0; i < market->story.lab.recipe.shard_count; i++)
        gm_cbor_put_bytes(&results, "result", 6);
    while (count-- > 0 && run->head.count < run->plan.count)
        step_add(market, run, &steps);
    head_sign(market, run, false, &token);
    memcpy(message.commit.lease, run->lease.lease, GM_ID_BYTES);
    message.commit.steps = gm_buf_view(&steps);
    message.commit.token = gm_buf_view(&token);
    message.commit.results = gm_buf_view(&results);
    const struct gm_message *reply = market_ask(market, run->who, &message);
    if (reply->type == GM_MESSAGE_COMMITTED)
        commit_reply_record(run, &reply->committed);
    gm_buf_fini(&steps);
    gm_buf_fini(&token);
    gm_buf_fini(&results);
    return reply;
}

static void blob_put(struct market *market, const struct run *run, const struct gm_hash *root,
                     uint64_t size_bytes)
{
    struct gm_desk *desk = &market->story.desk;
    cr_assert_eq(gm_broker_may_write(desk->broker, &desk->keys[run->who].public_key, root,
                                     size_bytes, run->lease.lease),
                 GM_OK);
    gm_desk_bring(desk, run->who, root);
}

void run_answer(struct market *market, struct run *run)
{
    for (size_t i = 0; i < run->query_count; i++) {
        const struct gm_hash lease = gm_blake3(run->lease.lease, GM_ID_BYTES);
        const struct gm_hash root = gm_fake_output(&lease, run->queries[i].number, 0);
        struct gm_message message = {
            .type = GM_MESSAGE_EVIDENCE,
            .evidence = {.query = run->queries[i].number, .size_bytes = EVIDENCE_BYTES}};
        memcpy(message.evidence.lease, run->lease.lease, GM_ID_BYTES);
        memcpy(message.evidence.root, root.bytes, GM_ROOT_BYTES);
        cr_assert_eq(market_ask(market, run->who, &message)->type, GM_MESSAGE_OK);
        blob_put(market, run, &root, EVIDENCE_BYTES);
        cr_assert_eq(market_ask(market, run->who, &message)->type, GM_MESSAGE_OK);
    }
    run->query_count = 0;
}

const struct gm_message *run_attest(struct market *market, struct run *run, bool diverged)
{
    struct gm_message message = {.type = GM_MESSAGE_ATTEST};
    struct gm_buf token;
    head_sign(market, run, diverged, &token);
    memcpy(message.attest.lease, run->lease.lease, GM_ID_BYTES);
    message.attest.token = gm_buf_view(&token);
    message.attest.roots =
        (struct gm_bytes){run->state[0].bytes, (size_t)run->plan.state_count * GM_ROOT_BYTES};
    const struct gm_message *reply = market_ask(market, run->who, &message);
    run->wants_state = reply->type == GM_MESSAGE_RECEIPT && reply->receipt.wants_state != 0;
    memcpy(market->continues[run->who], run->lease.lease, GM_ID_BYTES);
    gm_buf_fini(&token);
    return reply;
}

const struct gm_message *run_upload(struct market *market, struct run *run)
{
    const struct gm_program *update = market->story.lab.programs.update;
    struct gm_message message = {.type = GM_MESSAGE_UPLOADED};
    const bool state =
        (run->plan.purpose == GM_SEGMENT_TRAIN || run->wants_state) && run->head.count > 0;
    for (uint32_t i = 0; state && i < run->plan.state_count; i++) {
        struct gm_tile_layout layout;
        cr_assert_eq(gm_tensor_layout(&update->values[update->outputs[i].value], &layout, NULL),
                     GM_OK);
        blob_put(market, run, &run->state[i], layout.blob_bytes);
    }
    memcpy(message.uploaded.lease, run->lease.lease, GM_ID_BYTES);
    return market_ask(market, run->who, &message);
}

uint64_t run_verdict(struct market *market, const struct run *run)
{
    struct gm_message message = {.type = GM_MESSAGE_VERDICT_ASK};
    memcpy(message.verdict_ask.lease, run->lease.lease, GM_ID_BYTES);
    const struct gm_message *reply = market_ask(market, run->who, &message);
    return reply->type == GM_MESSAGE_VERDICT ? reply->verdict.state : 0;
}

void run_deliver(struct market *market, struct run *run)
{
    do {
        cr_assert_eq(run_commit(market, run, run->said.finish ? 0 : GROUP_STEPS)->type,
                     GM_MESSAGE_COMMITTED);
        run_answer(market, run);
        market_check(market, GM_BROKER_OUTCOME_RIGHT);
    } while (run->head.count < run->plan.count && !run->said.finish);
    cr_assert_eq(run_attest(market, run, false)->type, GM_MESSAGE_RECEIPT);
    cr_assert_eq(run_upload(market, run)->type, GM_MESSAGE_VERDICT);
    market_check(market, GM_BROKER_OUTCOME_RIGHT);
}

uint32_t run_all(struct market *market, int who)
{
    uint32_t count = 0;
    for (struct run run; run_begin(market, who, &run); count++) {
        cr_assert_lt(count, 1000);
        run_deliver(market, &run);
    }
    return count;
}

bool run_await(struct market *market, int who, struct run *out)
{
    if (run_begin(market, who, out))
        return true;
    const bool restarts = market->restarts;
    market_wait(market, 200, NULL);
    market->restarts = false;
    const bool begun = run_begin(market, who, out);
    market->restarts = restarts;
    return begun;
}

/* ---- the sides of a dispute ---- */

void side_begin(struct market *market, int who, struct run *out)
{
    cr_assert(run_begin(market, who, out));
    cr_assert_eq(out->plan.purpose, GM_SEGMENT_DISPUTE);
    run_commit(market, out, out->plan.count);
    cr_assert(out->said.more);
}

void side_answer(struct market *market, struct run *side, enum gm_query_kind kind)
{
    run_commit(market, side, 0);
    cr_assert_eq(side->query_count, 1);
    cr_assert_eq(side->queries[0].kind, kind);
    cr_assert_eq(side->queries[0].challenge_count, kind == GM_QUERY_TILE);
    run_answer(market, side);
}

void side_end(struct market *market, struct run *side)
{
    run_commit(market, side, 0);
    cr_assert_not(side->said.more);
    run_answer(market, side);
    run_attest(market, side, false);
    run_upload(market, side);
}

void sides_decide(struct market *market, struct run *liar, struct run *other,
                  enum gm_query_kind round)
{
    for (enum gm_query_kind kind = round; kind <= GM_QUERY_TILE; kind++) {
        market_check(market, GM_BROKER_OUTCOME_RIGHT);
        side_answer(market, other, kind);
        side_answer(market, liar, kind);
    }
    cr_assert_eq(market->check_count, 2);
    const size_t at = memcmp(market->checks[0].lease, liar->lease.lease, GM_ID_BYTES) == 0 ? 0 : 1;
    market_checked(market, at, (struct gm_broker_checked){.outcome = GM_BROKER_OUTCOME_WRONG});
    market_check(market, GM_BROKER_OUTCOME_RIGHT);
    side_end(market, other);
}
