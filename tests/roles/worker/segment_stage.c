#include "segment_stage.h"

#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "foundations/trust/blake3/blake3.h"
#include "gm_test.h"

enum { TASKS = 3 }; /* Each step has two gradient tasks and the update. */

static struct gm_hash fake_hash(uint32_t index, uint32_t what)
{
    const uint32_t words[] = {index, what};
    return gm_blake3(words, sizeof words);
}

static void nonce_of(const struct run *run, uint32_t count, uint8_t out[GM_TOKEN_NONCE_BYTES])
{
    memset(out, 9, GM_TOKEN_NONCE_BYTES);
    gm_segment_nonce_back(out, run->segment.count - count);
}

/* ---- recording the worker's actions ---- */

static void commit_check_and_record(struct run *run, const struct gm_msg_commit *commit)
{
    struct gm_attestation head;
    cr_assert_eq(run->commit_number, 0, "two commits at once");
    cr_assert_leq(commit->first, FIRST_STEP + run->stored, "a step is left out");
    run->commit_number = run->stage.did.number;
    run->has_results = commit->results.size_bytes > 0;
    run->sent =
        (uint32_t)(commit->first - FIRST_STEP +
                   commit->steps.size_bytes / (GM_STEP_COMMIT_HEAD_BYTES + TASKS * GM_HASH_SIZE));
    if (commit->steps.size_bytes == 0)
        return;
    cr_assert_eq(gm_attestation_open(&head, commit->token, NULL), GM_OK);
    cr_assert_eq(head.work.record_count, run->sent);
    cr_assert(gm_hash_equal(&head.work.trace_root, &run->chains[run->sent]));
}

static void actions_check_and_record(struct run *run)
{
    const struct gm_worker_actions *did = &run->stage.did;
    const struct gm_worker_segment_actions *segment = &did->segment;
    if (!segment->active)
        return;
    cr_assert(segment->keep_step >= run->keep_step && segment->keep_query >= run->keep_query);
    run->keep_step = segment->keep_step;
    run->keep_query = segment->keep_query;
    if (segment->step || segment->query != NULL)
        cr_assert(!run->stepping && !run->proving, "the device is busy");
    if (segment->tell != NULL || segment->upload)
        cr_assert(!run->telling && !run->uploading, "evidence is under way");
    run->stepping |= segment->step;
    run->telling |= segment->tell != NULL;
    run->uploading |= segment->upload;
    if (segment->upload)
        cr_assert_geq(segment->upload_query, run->keep_query, "that evidence was freed");
    if (segment->query != NULL) {
        run->proving = true;
        run->query = *segment->query;
    }
    if (run->proving)
        cr_assert_geq(run->query.step, run->keep_step, "the input of that step was freed");
    if (did->ask != NULL && did->ask->type == GM_MESSAGE_COMMIT)
        commit_check_and_record(run, &did->ask->commit);
}

void segment_event_send(struct run *run, struct gm_worker_event event)
{
    if (event.number == 0)
        event.number = run->number;
    step(&run->stage, event);
    actions_check_and_record(run);
}

void wait_ms(struct run *run, uint64_t ms)
{
    tick_after(&run->stage, ms);
    actions_check_and_record(run);
}

/* ---- setup and teardown ---- */

void run_lease(struct run *run, enum gm_segment_purpose purpose, uint32_t count, uint32_t audit_ppm,
               uint64_t segment_bytes)
{
    struct stage *stage = &run->stage;
    struct gm_buf bytes;
    *run = (struct run){
        .recipe = {.step_count = 1000, .shard_count = 2, .fanin = 2, .update_fanin = 2},
        .cost = {.step_flops = 5000},
        .state = gm_blake3("state", 5)};
    run->recipe.profile = GM_PROFILE_EXACT;
    run->segment = (struct gm_segment){gm_blake3("program", 7),
                                       purpose,
                                       FIRST_STEP,
                                       count,
                                       audit_ppm,
                                       1,
                                       &run->state,
                                       0,
                                       NULL,
                                       false};
    run->chains[0] = gm_segment_chain_begin(&run->segment);
    gm_buf_init(&run->queries, SIZE_MAX);
    stage_open(stage);
    stage->segment_bytes = segment_bytes;
    stage_restart(stage);
    greeted(stage);
    cr_assert_eq(stage->did.ask->lease_ask.segment_bytes, segment_bytes);
    gm_buf_init(&bytes, sizeof stage->task);
    gm_segment_encode(&run->segment, &bytes);
    memcpy(stage->task, bytes.data, bytes.size_bytes);
    stage->task_bytes = bytes.size_bytes;
    gm_buf_fini(&bytes);
    lease_make(stage, 1);
    stage->lease.iterations = count;
    nonce_of(run, 0, stage->lease.audit.bytes);
    struct gm_message lease = lease_message(stage, &stage->broker);
    lease.lease.segment = 1;
    answer(stage, lease);
    run->number = stage->did.segment.number;
}

void run_open(struct run *run, enum gm_segment_purpose purpose, uint32_t count, uint32_t audit_ppm,
              uint64_t segment_bytes)
{
    run_lease(run, purpose, count, audit_ppm, segment_bytes);
    cr_assert(run->stage.did.run && run->stage.did.segment.active);
    const struct gm_worker_opened opened = {&run->recipe, run->cost};
    segment_event_send(
        run, (struct gm_worker_event){.kind = GM_WORKER_SEGMENT_OPENED, .opened = &opened});
    cr_assert(run->stepping);
}

void run_close(struct run *run)
{
    gm_buf_fini(&run->queries);
    stage_close(&run->stage);
}

/* ---- events from the device and the network ---- */

void step_done(struct run *run, uint64_t after_ms)
{
    const uint32_t index = run->computed++;
    const struct gm_hash attestations[TASKS] = {fake_hash(index, 0), fake_hash(index, 1),
                                                fake_hash(index, 2)};
    const struct gm_hash state = fake_hash(index, 3);
    const struct gm_worker_stepped stepped = {.commit = {.trace = fake_hash(index, 4),
                                                         .state = gm_state_root(&state, 1),
                                                         .task_count = TASKS,
                                                         .attestations = attestations},
                                              .roots = {state.bytes, GM_HASH_SIZE},
                                              .results = gm_message_text("results"),
                                              .held_bytes = STATE_BYTES};
    cr_assert(run->stepping, "step %u was not begun", index);
    run->stepping = false;
    run->chains[index + 1] = gm_segment_chain_add(&run->chains[index], &stepped.commit);
    run->stage.now_ms += after_ms;
    segment_event_send(run,
                       (struct gm_worker_event){.kind = GM_WORKER_STEP_DONE, .stepped = &stepped});
}

void device_fails(struct run *run, enum gm_status status)
{
    run->stepping = run->proving = false;
    segment_event_send(run, (struct gm_worker_event){.kind = GM_WORKER_TASK_FAILED,
                                                     .status = status,
                                                     .text = "it failed"});
}

void evidence_made(struct run *run)
{
    const struct gm_worker_answer blob = {fake_hash(run->query.number, 5), EVIDENCE_BYTES};
    cr_assert(run->proving);
    run->proving = false;
    segment_event_send(run,
                       (struct gm_worker_event){.kind = GM_WORKER_EVIDENCE_MADE, .answer = &blob});
}

void evidence_transfer_complete(struct run *run)
{
    const struct gm_message ok = {.type = GM_MESSAGE_OK};
    const bool told = run->telling;
    cr_assert(run->telling || run->uploading);
    run->delivered += run->uploading;
    run->telling = run->uploading = false;
    segment_event_send(
        run, told ? (struct gm_worker_event){.kind = GM_WORKER_EVIDENCE_REPLY, .message = &ok}
                  : (struct gm_worker_event){.kind = GM_WORKER_EVIDENCE_SENT});
}

/* ---- the broker ---- */

struct gm_segment_draw audit_draw_of(const struct run *run, uint32_t index)
{
    uint8_t nonce[GM_TOKEN_NONCE_BYTES];
    nonce_of(run, index + 1, nonce);
    return gm_segment_audited_tasks_draw(
        &run->segment, &run->recipe, run->cost, &run->recipe.feed,
        &(struct gm_segment_head){.count = index + 1, .chain = run->chains[index + 1]}, nonce);
}

void query_add(struct run *run, enum gm_query_kind kind, uint32_t index,
               const struct gm_segment_draw *draw)
{
    struct gm_query query = {.number = run->query_count++,
                             .step = FIRST_STEP + index,
                             .kind = kind,
                             .challenge_count = draw->count};
    struct gm_buf tokens[GM_SEGMENT_CHALLENGES_MAX];
    for (uint32_t i = 0; i < draw->count; i++) {
        struct gm_challenge_token challenge = {.worker =
                                                   gm_key_thumbprint(&run->stage.key.public_key),
                                               .attestation = fake_hash(index, draw->tasks[i]),
                                               .samples = 8,
                                               .kind = GM_CHALLENGE_TILES};
        memcpy(challenge.lease, run->stage.lease.lease, sizeof challenge.lease);
        nonce_of(run, index + 1, challenge.nonce);
        gm_buf_init(&tokens[i], GM_TOKEN_BYTES_MAX);
        cr_assert_eq(gm_challenge_token_sign(&challenge, &run->stage.broker, &tokens[i], NULL),
                     GM_OK);
        query.challenges[i] = (struct gm_query_challenge){draw->tasks[i], gm_buf_view(&tokens[i])};
    }
    gm_query_encode(&query, &run->queries);
    for (uint32_t i = 0; i < draw->count; i++)
        gm_buf_fini(&tokens[i]);
}

struct gm_message commit_reply_make(struct run *run)
{
    for (; run->stored < run->sent; run->stored++) {
        const struct gm_segment_draw draw = audit_draw_of(run, run->stored);
        if (draw.count > 0)
            query_add(run, GM_QUERY_AUDIT, run->stored, &draw);
    }
    struct gm_message message = {.type = GM_MESSAGE_COMMITTED, .committed = {.count = run->stored}};
    nonce_of(run, run->stored, message.committed.nonce);
    return message;
}

void commit_answer(struct run *run, struct gm_message message)
{
    const uint64_t number = run->commit_number;
    cr_assert_neq(number, 0, "no commit is out");
    run->commit_number = 0;
    if (message.type == GM_MESSAGE_COMMITTED)
        message.committed.queries = gm_buf_view(&run->queries);
    segment_event_send(run, (struct gm_worker_event){
                                .kind = GM_WORKER_REPLY, .number = number, .message = &message});
}

void commit_accept(struct run *run)
{
    commit_answer(run, commit_reply_make(run));
}

struct gm_attestation attestation_await(struct run *run)
{
    struct gm_attestation attestation;
    while (run->proving || run->commit_number != 0) {
        if (run->proving)
            evidence_made(run);
        else
            commit_accept(run);
    }
    asks(&run->stage, GM_MESSAGE_ATTEST);
    cr_assert_eq(gm_attestation_open(&attestation, run->stage.did.ask->attest.token, NULL), GM_OK);
    cr_assert_eq(attestation.work.record_count, run->computed);
    cr_assert_eq(attestation.work.flops, run->computed * run->cost.step_flops);
    cr_assert(gm_hash_equal(&attestation.work.trace_root, &run->chains[run->computed]));
    const struct gm_hash state =
        gm_state_root((const struct gm_hash *)run->stage.did.ask->attest.roots.data, 1);
    cr_assert(gm_hash_equal(&attestation.work.outputs_root, &state));
    return attestation;
}
