#include "desk.h"

#include "gm_test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../market/step.h"
#include "roles/broker/server/store/requests.h"
#include "roles/broker/verify/audit.h"

static bool blob_has(void *ctx, const struct gm_hash *root)
{
    const struct gm_desk *desk = ctx;
    return gm_blob_set_has(&desk->blobs, root);
}

static enum gm_status part_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, size_t size_bytes)
{
    const struct gm_desk *desk = ctx;
    const uint32_t word = offset_bytes == 0 ? gm_load_u32(root->bytes) : desk->filling;
    for (size_t i = 0; i + sizeof word <= size_bytes; i += sizeof word)
        memcpy((uint8_t *)out + i, &word, sizeof word);
    return GM_OK;
}

static void usage(void *ctx, uint64_t *used_bytes, uint64_t *max_bytes)
{
    const struct gm_desk *desk = ctx;
    *used_bytes = 7;
    *max_bytes = desk->roomy ? UINT64_C(1) << 40 : 9;
}

static enum gm_status lookup(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                             struct gm_error *err)
{
    struct gm_desk *desk = ctx;
    if (desk->unreadable > 0) {
        desk->unreadable--;
        return gm_error_set(err, GM_IO, "no descriptor is left");
    }
    for (size_t i = 0; i < desk->lab_count; i++) {
        for (size_t j = 0; j < desk->labs[i]->file_count; j++) {
            const struct gm_lab_file *file = &desk->labs[i]->files[j];
            if (!gm_hash_equal(&file->root, name))
                continue;
            *out = (struct gm_bytes){file->data, file->size_bytes};
            return GM_OK;
        }
    }
    return gm_error_set(err, GM_NOT_FOUND, "no such blob");
}

static enum gm_status load_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_broker_load(ctx, entry, err);
}

void gm_desk_restart(struct gm_desk *desk)
{
    struct gm_error err = {.text = ""};
    struct gm_broker_time now = {desk->now_ms, desk->unix_ms, desk->suspended_ms};
    enum gm_status status;
    do {
        gm_broker_free(desk->broker);
        cr_assert_eq(gm_broker_new(&desk->config, &desk->broker, &err), GM_OK);
        cr_assert_eq(gm_store_scan(desk->store, load_visit, desk->broker, &err), GM_OK, "%s",
                     err.text);
        status = gm_broker_load_finish(desk->broker, now, &err);
    } while (gm_broker_passes(status));
    cr_assert_eq(status, GM_OK, "%s", err.text);
}

static enum gm_status entry_copy(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_store_apply(ctx, entry, 1, err);
}

struct gm_store *gm_desk_store_copy(const struct gm_desk *desk)
{
    const struct gm_entry_key first = {.kind = GM_ENTRY_JOB}, end = {.kind = GM_ENTRY_REVISION + 1};
    struct gm_store *copy;
    cr_assert_eq(gm_store_mem_open(&copy), GM_OK);
    cr_assert_eq(gm_store_range(desk->store, &first, &end, entry_copy, copy, NULL), GM_OK);
    return copy;
}

bool gm_desk_twins;

void gm_desk_init(struct gm_desk *desk)
{
    memset(desk, 0, sizeof *desk);
    for (uint8_t i = 1; i < 8; i++) {
        uint8_t seed[GM_KEY_SIZE] = {i};
        gm_key_from_seed(&desk->keys[i], seed);
    }
    gm_broker_config_init(&desk->config);
    desk->config.access = GM_ACCESS_OPEN;
    desk->config.key = &desk->keys[1];
    desk->config.house = &desk->keys[GM_DESK_HOUSE].public_key;
    desk->config.house_count = 1;
    desk->config.blobs =
        (struct gm_broker_blobs){desk, blob_has, part_read, usage, {desk, lookup}, NULL};
    desk->config.requests = gm_store_requests(&desk->store);
    desk->now_ms = 1000000;
    desk->unix_ms = 1700000000000;
    gm_broker_out_init(&desk->out);
    cr_assert_eq(gm_store_mem_open(&desk->store), GM_OK);
    gm_desk_restart(desk);
}

void gm_desk_fini(struct gm_desk *desk)
{
    gm_broker_free(desk->broker);
    gm_broker_out_fini(&desk->out);
    gm_store_close(desk->store);
    gm_blob_set_fini(&desk->blobs);
}

/* A story that names no operation means a worker that has all of them. */
static void operations_default(struct gm_msg_lease_ask *ask)
{
    struct gm_op_set set = {{0}};
    if (memcmp(ask->operations, set.bytes, sizeof set.bytes) != 0)
        return;
    gm_op_set_add_known(&set);
    memcpy(ask->operations, set.bytes, sizeof set.bytes);
}

void gm_desk_event(struct gm_desk *desk, struct gm_broker_event *event)
{
    static _Thread_local struct gm_message ask;
    if (event->message != NULL && event->message->type == GM_MESSAGE_LEASE_ASK) {
        ask = *event->message;
        operations_default(&ask.lease_ask);
        event->message = &ask;
    }
    gm_broker_out_reset(&desk->out);
    event->now = (struct gm_broker_time){desk->now_ms, desk->unix_ms, desk->suspended_ms};
    event->handle = ++desk->handle;
    event->random[0] = (uint8_t)desk->handle;
    event->random[1] = (uint8_t)(desk->handle >> 8);
    cr_assert_eq(gm_test_broker_step(desk->broker, event, &desk->out), GM_OK, "%s",
                 desk->out.err.text);
    cr_assert_eq(gm_store_apply(desk->store, desk->out.entries, desk->out.entry_count, NULL),
                 GM_OK);
    for (size_t i = 0; getenv("GM_MARKETS_LOG") != NULL && i < desk->out.line_count; i++)
        (void)fprintf(stderr, "%9.3f: %s\n", (double)desk->now_ms / 1000, desk->out.lines[i].text);
    desk->proof_count += desk->out.proof_count;
    if (desk->out.proof_count > 0)
        memcpy(desk->proof_lease, desk->out.proofs[0].lease, GM_ID_BYTES);
    desk->check_count += desk->out.check_count;
    if (desk->out.check_count > 0)
        memcpy(desk->check_lease, desk->out.checks[0].lease, GM_ID_BYTES);
}

void gm_desk_checked(struct gm_desk *desk, const uint8_t lease[GM_ID_BYTES],
                     enum gm_broker_outcome outcome)
{
    static const uint8_t proof[] = "a proof";
    struct gm_broker_checked checked = {
        .outcome = outcome, .tile_count = 8, .text = "as the desk has it", .proof = {proof, 7}};
    struct gm_broker_event event = {.kind = GM_BROKER_CHECKED, .checked = &checked};
    memcpy(checked.lease, lease, GM_ID_BYTES);
    gm_desk_event(desk, &event);
}

void gm_desk_tick(struct gm_desk *desk, uint64_t after_ms)
{
    struct gm_broker_event tick = {.kind = GM_BROKER_TICK};
    desk->now_ms += after_ms;
    desk->unix_ms += after_ms;
    gm_desk_event(desk, &tick);
}

const struct gm_message *gm_desk_ask(struct gm_desk *desk, int who,
                                     const struct gm_message *message)
{
    struct gm_broker_event event = {
        .kind = GM_BROKER_REQUEST, .peer = desk->keys[who].public_key, .message = message};
    gm_desk_event(desk, &event);
    for (size_t i = 0; i < desk->out.reply_count; i++) {
        if (desk->out.replies[i].handle == desk->handle)
            return &desk->out.replies[i].message;
    }
    return NULL;
}

void gm_desk_submit(struct gm_desk *desk, struct gm_lab *lab, uint8_t job[GM_ID_BYTES])
{
    struct gm_message submit = {.type = GM_MESSAGE_SUBMIT};
    desk->labs[desk->lab_count++] = lab;
    for (size_t i = 0; i < lab->file_count; i++) {
        struct gm_broker_event stage = {.kind = GM_BROKER_STAGE,
                                        .peer = desk->keys[GM_DESK_REQUESTER].public_key,
                                        .root = lab->files[i].root,
                                        .size_bytes = lab->files[i].size_bytes,
                                        .held = true};
        gm_desk_event(desk, &stage);
        cr_assert_eq(desk->out.replies[0].message.type, GM_MESSAGE_OK);
        gm_blob_set_add(&desk->blobs, &lab->files[i].root);
    }
    submit.submit.request[0] = (uint8_t)desk->lab_count;
    submit.submit.budget_nano = desk->budget_nano;
    submit.submit.price_max = desk->price_max;
    submit.submit.redo_ppm = GM_REDO_PPM;
    submit.submit.payees = desk->payees;
    submit.submit.workers = desk->workers;
    submit.submit.second = desk->second;
    submit.submit.twins = gm_desk_twins;
    memcpy(submit.submit.recipe, lab->recipe_root.bytes, GM_ROOT_BYTES);
    const struct gm_message *reply = gm_desk_ask(desk, GM_DESK_REQUESTER, &submit);
    cr_assert_eq(reply->type, GM_MESSAGE_SUBMITTED);
    memcpy(job, reply->submitted.job, GM_ID_BYTES);
}

struct gm_msg_job_info gm_desk_job(struct gm_desk *desk, const uint8_t job[GM_ID_BYTES])
{
    struct gm_message ask = {.type = GM_MESSAGE_JOB_ASK};
    memcpy(ask.job_ask.job, job, GM_ID_BYTES);
    const struct gm_message *reply = gm_desk_ask(desk, GM_DESK_REQUESTER, &ask);
    cr_assert_eq(reply->type, GM_MESSAGE_JOB_INFO);
    return reply->job_info;
}

const struct gm_message *gm_desk_lease(struct gm_desk *desk, int who, uint8_t request)
{
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK};
    ask.lease_ask.request[0] = request;
    ask.lease_ask.memory_bytes = 1 << 30;
    ask.lease_ask.profiles = GM_PROFILES_ALL;
    return gm_desk_ask(desk, who, &ask);
}

const struct gm_message *gm_desk_attest(struct gm_desk *desk, int who, struct gm_handwork *work)
{
    struct gm_message attest = {.type = GM_MESSAGE_ATTEST};
    memcpy(attest.attest.lease, work->lease, GM_ID_BYTES);
    attest.attest.token = gm_buf_view(&work->attestation);
    attest.attest.roots = (struct gm_bytes){work->roots[0].bytes, work->count * GM_ROOT_BYTES};
    const struct gm_message *reply = gm_desk_ask(desk, who, &attest);
    if (reply->type == GM_MESSAGE_RECEIPT && reply->receipt.challenge.size_bytes != 0)
        gm_handwork_answer(work, reply->receipt.challenge, &desk->keys[who]);
    return reply;
}

const struct gm_message *gm_desk_answer(struct gm_desk *desk, int who,
                                        const struct gm_handwork *work)
{
    struct gm_message answer = {.type = GM_MESSAGE_ANSWER};
    memcpy(answer.answer.lease, work->lease, GM_ID_BYTES);
    answer.answer.token = gm_buf_view(&work->answer);
    return gm_desk_ask(desk, who, &answer);
}

void gm_desk_bring(struct gm_desk *desk, int who, const struct gm_hash *root)
{
    gm_blob_set_add(&desk->blobs, root);
    (void)gm_broker_blob_uploaded(desk->broker, &desk->keys[who].public_key, root);
}

static void blob_put(struct gm_desk *desk, int who, const struct gm_handwork *work,
                     const struct gm_hash *root, uint64_t size_bytes)
{
    if (gm_broker_may_write(desk->broker, &desk->keys[who].public_key, root, size_bytes,
                            work->lease) == GM_OK)
        gm_desk_bring(desk, who, root);
}

const struct gm_message *gm_desk_verdict(struct gm_desk *desk, int who,
                                         const struct gm_handwork *work)
{
    struct gm_message ask = {.type = GM_MESSAGE_VERDICT_ASK};
    memcpy(ask.verdict_ask.lease, work->lease, GM_ID_BYTES);
    return gm_desk_ask(desk, who, &ask);
}

const struct gm_message *gm_desk_upload(struct gm_desk *desk, int who,
                                        const struct gm_handwork *work)
{
    struct gm_message uploaded = {.type = GM_MESSAGE_UPLOADED};
    if (work->answer.size_bytes != 0)
        (void)gm_desk_answer(desk, who, work);
    for (uint32_t i = 0; i < work->count; i++)
        blob_put(desk, who, work, &work->roots[i], work->names[i].size_bytes);
    if (work->answer.size_bytes != 0)
        blob_put(desk, who, work, &work->answer_root, sizeof work->answer_bytes);
    memcpy(uploaded.uploaded.lease, work->lease, GM_ID_BYTES);
    const struct gm_message *reply = gm_desk_ask(desk, who, &uploaded);
    if (desk->out.check_count == 0 || desk->checks_held)
        return reply;
    gm_desk_checked(desk, desk->check_lease, desk->outcome);
    return gm_desk_verdict(desk, who, work);
}

uint64_t gm_desk_work(struct gm_desk *desk, int who, const struct gm_lab *lab, uint8_t request)
{
    struct gm_handwork work;
    const struct gm_message *reply = gm_desk_lease(desk, who, request);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE, "request %u: no lease", request);
    gm_handwork_do(&work, lab, &reply->lease);
    gm_handwork_sign(&work, &desk->keys[who]);
    cr_assert_eq(gm_desk_attest(desk, who, &work)->type, GM_MESSAGE_RECEIPT);
    reply = gm_desk_upload(desk, who, &work);
    cr_assert_eq(reply->type, GM_MESSAGE_VERDICT);
    uint64_t state = reply->verdict.state;
    gm_handwork_fini(&work);
    return state;
}

void gm_desk_vouch(struct gm_desk *desk, int who, bool vouched)
{
    char hex[GM_KEY_HEX_SIZE];
    const struct gm_message set = {
        .type = GM_MESSAGE_MEMBER_SET,
        .member_set = {.action = GM_MEMBER_ADD,
                       .who = gm_message_text(gm_key_public_hex(hex, &desk->keys[who].public_key)),
                       .roles = GM_ROLE_WORKER,
                       .vouched = vouched}};
    cr_assert_neq(gm_desk_ask(desk, 1, &set)->type, GM_MESSAGE_ERROR);
}

int64_t gm_desk_state_step(struct gm_desk *desk, const uint8_t job[GM_ID_BYTES], uint64_t step)
{
    struct gm_message ask = {.type = GM_MESSAGE_STATE_ASK, .state_ask.step = step};
    memcpy(ask.state_ask.job, job, GM_ID_BYTES);
    const struct gm_message *reply = gm_desk_ask(desk, GM_DESK_REQUESTER, &ask);
    return reply->type == GM_MESSAGE_STATE_INFO ? (int64_t)reply->state_info.step : -1;
}
