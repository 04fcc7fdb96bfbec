#include "stage.h"

#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/token/token_receipt.h"
#include "gm_test.h"

/* ---- the stage ---- */

void step(struct stage *stage, struct gm_worker_event event)
{
    event.now_ns = stage->now_ms * 1000000;
    event.unix_s = 1700000000 + stage->now_ms / 1000;
    event.other_bytes = stage->other_bytes;
    stage->draws++;
    for (int i = 0; i < GM_WORKER_RANDOM_BYTES; i++)
        event.random[i] = (uint8_t)(stage->draws * 31 + (uint64_t)i);
    if (event.text == NULL)
        event.text = "";
    gm_worker_step(stage->worker, &event, &stage->did);
}

void plain(struct stage *stage, enum gm_worker_event_kind kind)
{
    step(stage, (struct gm_worker_event){.kind = kind});
}

void tick_after(struct stage *stage, uint64_t ms)
{
    stage->now_ms += ms;
    plain(stage, GM_WORKER_TICK);
}

struct gm_worker_offer offer_make(const struct stage *stage)
{
    return (struct gm_worker_offer){.thread_count = 2,
                                    .memory_bytes = 1 << 30,
                                    .segment_bytes = stage->segment_bytes,
                                    .flops_per_s = 1000,
                                    .profiles = GM_PROFILES_ALL};
}

static void worker_make(struct stage *stage, bool second, const struct gm_worker_proof *proof,
                        struct gm_bytes unsettled)
{
    struct gm_worker_config config = {.key = &stage->key,
                                      .broker = stage->broker.public_key,
                                      .software = "gradmill",
                                      .version = "0.1.0",
                                      .slot = 3,
                                      .offer = offer_make(stage),
                                      .unopened = stage->unopened,
                                      .wait_ms = WAIT_MS,
                                      .second = second,
                                      .policy = stage->policy,
                                      .proof = proof,
                                      .unsettled = unsettled};
    stage->worker = gm_worker_new(&config);
    cr_assert_not_null(stage->worker);
}

static void worker_bring(struct stage *stage, bool second, const struct gm_worker_proof *proof)
{
    *stage = (struct stage){.now_ms = 1000};
    gm_key_from_seed(&stage->broker, (const uint8_t[GM_KEY_SIZE]){1});
    gm_key_from_seed(&stage->key, (const uint8_t[GM_KEY_SIZE]){2});
    task_set(stage, GM_PROFILE_EXACT);
    worker_make(stage, second, proof, (struct gm_bytes){.size_bytes = 0});
    gm_buf_init(&stage->lease_token, GM_TOKEN_BYTES_MAX);
}

void stage_restart(struct stage *stage)
{
    struct gm_buf unsettled;
    gm_buf_init(&unsettled, GM_WORKER_PENDING_MAX * GM_ID_BYTES);
    gm_worker_unsettled(stage->worker, &unsettled);
    gm_worker_free(stage->worker);
    worker_make(stage, false, NULL, gm_buf_view(&unsettled));
    gm_buf_fini(&unsettled);
}

void stage_open(struct stage *stage)
{
    worker_bring(stage, false, NULL);
}

void stage_open_second(struct stage *stage)
{
    worker_bring(stage, true, NULL);
}

void stage_open_proving(struct stage *stage, const struct gm_worker_proof *proof, bool second)
{
    worker_bring(stage, second, proof);
}

void stage_open_choosy(struct stage *stage, const struct gm_policy *policy)
{
    stage_open(stage);
    stage->policy = policy;
    stage_restart(stage);
}

void stage_close(struct stage *stage)
{
    gm_buf_fini(&stage->lease_token);
    gm_worker_free(stage->worker);
}

void reply(struct stage *stage, uint64_t number, const struct gm_message *message)
{
    step(stage,
         (struct gm_worker_event){.kind = GM_WORKER_REPLY, .number = number, .message = message});
}

void answer(struct stage *stage, struct gm_message message)
{
    cr_assert_not_null(stage->did.ask, "nothing was asked");
    reply(stage, stage->did.number, &message);
}

void refuse(struct stage *stage, enum gm_status status, uint64_t retry_ms)
{
    struct gm_message message = {.type = GM_MESSAGE_ERROR};
    message.error.status = (uint64_t)status;
    message.error.retry_ms = retry_ms;
    message.error.text = gm_message_text("because");
    answer(stage, message);
}

void unreached(struct stage *stage)
{
    step(stage, (struct gm_worker_event){.kind = GM_WORKER_UNREACHED,
                                         .number = stage->did.number,
                                         .status = GM_TIMEOUT,
                                         .text = "no answer"});
}

uint64_t asked_again_after(struct stage *stage)
{
    uint64_t start_ms = stage->now_ms;
    while (stage->did.ask == NULL) {
        cr_assert_lt(stage->now_ms - start_ms, 100000, "it gave up without a word");
        tick_after(stage, 10);
    }
    return stage->now_ms - start_ms;
}

void asks(const struct stage *stage, enum gm_message_type type)
{
    cr_assert_not_null(stage->did.ask, "expected %s, nothing was asked", gm_message_name(type));
    cr_assert_eq(stage->did.ask->type, type, "%s instead of %s",
                 gm_message_name(stage->did.ask->type), gm_message_name(type));
}

void ended(const struct stage *stage, enum gm_status status)
{
    cr_assert(stage->did.end);
    cr_assert_eq(stage->did.status, status, "%s", stage->did.text);
    cr_assert_neq(stage->did.text[0], '\0');
    cr_assert_eq(gm_worker_phase(stage->worker), GM_WORKER_ENDED);
}

/* ---- scenes ---- */

void greeted(struct stage *stage)
{
    plain(stage, GM_WORKER_START);
    asks(stage, GM_MESSAGE_HELLO);
    answer(stage, (struct gm_message){.type = GM_MESSAGE_HELLO_OK,
                                      .hello_ok = {.heartbeat_ms = HEARTBEAT_MS}});
    asks(stage, GM_MESSAGE_LEASE_ASK);
}

void reopened(struct stage *stage)
{
    const struct gm_worker_offer offer = offer_make(stage);
    cr_assert(stage->did.reopen && !stage->did.lost && stage->did.ask == NULL);
    step(stage, (struct gm_worker_event){
                    .kind = GM_WORKER_DEVICE_OPENED, .number = stage->did.number, .offer = &offer});
}

void task_set(struct stage *stage, enum gm_profile profile)
{
    seeded_task_set(stage, profile, 0);
}

void seeded_task_set(struct stage *stage, enum gm_profile profile, uint64_t seed)
{
    struct gm_task task;
    struct gm_buf bytes;
    gm_buf_init(&bytes, sizeof stage->task);
    cr_assert_eq(gm_task_init(&task, 0), GM_OK);
    task.profile = profile;
    task.seed = seed;
    cr_assert_eq(gm_task_encode(&task, &bytes), GM_OK);
    memcpy(stage->task, bytes.data, bytes.size_bytes);
    stage->task_bytes = bytes.size_bytes;
    gm_buf_fini(&bytes);
    gm_task_fini(&task);
}

void lease_make(struct stage *stage, uint8_t name)
{
    stage->lease = (struct gm_lease_token){
        .worker = gm_key_thumbprint(&stage->key.public_key),
        .issued_s = 1700000000,
        .task = gm_blake3(stage->task, stage->task_bytes),
        .program = gm_blake3("program", 7),
        .iterations = 1,
        .deadline_unix_ms = 1800000000000,
        .profile = "exact-f32/1",
    };
    memset(stage->lease.nonce, name, sizeof stage->lease.nonce);
    memset(stage->lease.lease, name, sizeof stage->lease.lease);
    uint8_t nonce[GM_TOKEN_NONCE_BYTES];
    gm_audit_nonce(nonce, &stage->broker, stage->lease.lease, stage->lease.nonce);
    stage->lease.audit = gm_audit_commitment(nonce);
}

struct gm_message lease_message(struct stage *stage, const struct gm_key *signer)
{
    struct gm_message message = {.type = GM_MESSAGE_LEASE};
    stage->lease_token.size_bytes = 0;
    cr_assert_eq(gm_lease_token_sign(&stage->lease, signer, &stage->lease_token, NULL), GM_OK);
    message.lease.token = gm_buf_view(&stage->lease_token);
    message.lease.task = (struct gm_bytes){stage->task, stage->task_bytes};
    message.lease.deadline_ms = 60000;
    return message;
}

void leased(struct stage *stage, uint8_t name)
{
    lease_make(stage, name);
    answer(stage, lease_message(stage, &stage->broker));
    cr_assert(stage->did.run);
    cr_assert_eq(stage->did.task.size_bytes, stage->task_bytes);
    cr_assert_arr_eq(stage->did.task.data, stage->task, stage->task_bytes);
    cr_assert_arr_eq(stage->did.lease, stage->lease.lease, GM_ID_BYTES);
    cr_assert_eq(stage->did.keep[0].size_bytes, stage->lease_token.size_bytes, "the lease is kept");
}

const struct gm_worker_done *done_make(bool diverged)
{
    static uint8_t roots[2 * GM_HASH_SIZE];
    static struct gm_worker_done done;
    memset(roots, 7, sizeof roots);
    done = (struct gm_worker_done){.diverged = diverged,
                                   .inputs_root = gm_blake3("in", 2),
                                   .outputs_root = gm_blake3("out", 3),
                                   .roots = {roots, sizeof roots},
                                   .flops = 12345,
                                   .first_kernel_ns = 2000000000,
                                   .root_ns = 3000000000,
                                   .busy_ns = 900000000};
    return &done;
}

struct gm_attestation computed(struct stage *stage, bool diverged)
{
    struct gm_attestation attestation;
    struct gm_error err;
    step(stage, (struct gm_worker_event){.kind = GM_WORKER_TASK_DONE,
                                         .number = stage->did.number,
                                         .done = done_make(diverged)});
    asks(stage, GM_MESSAGE_ATTEST);
    const struct gm_msg_attest *attest = &stage->did.ask->attest;
    cr_assert_arr_eq(attest->lease, stage->lease.lease, GM_ID_BYTES);
    cr_assert(gm_bytes_equal(attest->roots, done_make(diverged)->roots));
    cr_assert_eq(gm_attestation_open(&attestation, attest->token, &err), GM_OK, "%s", err.text);
    return attestation;
}

void receipt_sign(const struct stage *stage, const struct gm_key *signer, struct gm_hash statement,
                  struct gm_buf *out)
{
    struct gm_receipt_token receipt = {.worker = gm_key_thumbprint(&stage->key.public_key),
                                       .issued_s = 1700000001,
                                       .attestation = statement,
                                       .t1_ns = 5};
    memcpy(receipt.lease, stage->lease.lease, sizeof receipt.lease);
    gm_buf_init(out, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_receipt_token_sign(&receipt, signer, out, NULL), GM_OK);
}

static void receipt_give(struct stage *stage, const struct gm_key *signer, struct gm_hash statement,
                         struct gm_bytes challenge)
{
    struct gm_buf token;
    struct gm_message message = {.type = GM_MESSAGE_RECEIPT};
    receipt_sign(stage, signer, statement, &token);
    message.receipt.token = gm_buf_view(&token);
    message.receipt.challenge = challenge;
    answer(stage, message);
    gm_buf_fini(&token);
}

void receipted_by(struct stage *stage, const struct gm_key *signer, struct gm_hash statement)
{
    receipt_give(stage, signer, statement, (struct gm_bytes){NULL, 0});
}

void receipted(struct stage *stage)
{
    receipted_by(stage, &stage->broker, gm_token_hash(stage->did.ask->attest.token));
    cr_assert(stage->did.upload);
    cr_assert_gt(stage->did.keep[0].size_bytes, 0, "the receipt is kept");
}

void receipted_with(struct stage *stage, struct gm_bytes challenge)
{
    receipt_give(stage, &stage->broker, gm_token_hash(stage->did.ask->attest.token), challenge);
}

struct gm_challenge_token challenge_make(const struct stage *stage)
{
    struct gm_challenge_token challenge = {
        .worker = gm_key_thumbprint(&stage->key.public_key),
        .issued_s = 1700000001,
        .attestation = gm_token_hash(stage->did.ask->attest.token),
        .samples = 8,
        .kind = GM_CHALLENGE_TILES,
        .deadline_unix_ms = 1800000000000,
    };
    memcpy(challenge.lease, stage->lease.lease, sizeof challenge.lease);
    gm_audit_nonce(challenge.nonce, &stage->broker, stage->lease.lease, stage->lease.nonce);
    return challenge;
}

void challenged_by(struct stage *stage, const struct gm_key *signer,
                   const struct gm_challenge_token *challenge)
{
    struct gm_buf token;
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_challenge_token_sign(challenge, signer, &token, NULL), GM_OK);
    receipt_give(stage, &stage->broker, gm_token_hash(stage->did.ask->attest.token),
                 gm_buf_view(&token));
    gm_buf_fini(&token);
}

void challenged(struct stage *stage)
{
    struct gm_challenge_token challenge = challenge_make(stage);
    struct gm_hash statement = gm_token_hash(stage->did.ask->attest.token);
    challenged_by(stage, &stage->broker, &challenge);
    cr_assert(stage->did.answer && !stage->did.upload);
    cr_assert_gt(stage->did.keep[0].size_bytes, 0, "the receipt is kept");
    cr_assert_gt(stage->did.keep[1].size_bytes, 0, "and the challenge");
    cr_assert(gm_bytes_equal(stage->did.keep[1], stage->did.challenge));
    struct gm_hash about = gm_token_hash(stage->did.attestation);
    cr_assert(gm_hash_equal(&about, &statement));
    cr_assert(gm_bytes_equal(stage->did.lease_token, gm_buf_view(&stage->lease_token)));
}

struct gm_answer_token answered(struct stage *stage)
{
    struct gm_answer_token token;
    struct gm_worker_answer made = {gm_blake3("pieces", 6), 6};
    struct gm_hash challenge = gm_token_hash(stage->did.challenge);
    step(stage, (struct gm_worker_event){
                    .kind = GM_WORKER_ANSWER_READY, .number = stage->did.number, .answer = &made});
    asks(stage, GM_MESSAGE_ANSWER);
    cr_assert_arr_eq(stage->did.ask->answer.lease, stage->lease.lease, GM_ID_BYTES);
    cr_assert(gm_bytes_equal(stage->did.keep[0], stage->did.ask->answer.token), "it is kept");
    cr_assert_eq(gm_answer_token_open(&token, stage->did.ask->answer.token, NULL), GM_OK);
    cr_assert(gm_hash_equal(&token.challenge, &challenge));
    cr_assert(gm_hash_equal(&token.root, &made.root));
    cr_assert_eq(token.size_bytes, made.size_bytes);
    cr_assert_arr_eq(token.lease, stage->lease.lease, GM_ID_BYTES);
    return token;
}

void uploaded(struct stage *stage)
{
    step(stage,
         (struct gm_worker_event){.kind = GM_WORKER_UPLOAD_DONE, .number = stage->did.number});
    asks(stage, GM_MESSAGE_UPLOADED);
    cr_assert_arr_eq(stage->did.ask->uploaded.lease, stage->lease.lease, GM_ID_BYTES);
}

void judged(struct stage *stage, enum gm_verdict_state state)
{
    struct gm_message message = {.type = GM_MESSAGE_VERDICT};
    message.verdict.state = state;
    answer(stage, message);
    asks(stage, GM_MESSAGE_LEASE_ASK);
}

void one_lease(struct stage *stage, uint8_t name)
{
    leased(stage, name);
    (void)computed(stage, false);
    receipted(stage);
    uploaded(stage);
    judged(stage, GM_VERDICT_ACCEPTED);
}
