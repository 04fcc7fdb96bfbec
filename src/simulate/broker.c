/* The broker, what it has stored, and the blobs that it believes to have. */
#include <string.h>

#include "base/mem.h"
#include "broker/server/store/ledger_replica.h"
#include "broker/state/table.h"
#include "simulate/state.h"
#include "trust/blake3.h"

enum { WAY_MS = 40, CHECK_MS = 300, WRONG_TILES_PPM = 500000 };
static const uint64_t START_UNIX_MS = 1800000000000;

/* ---- blobs ---- */

static const struct gm_simulate_job *job_with(const struct gm_market_sim *sim,
                                              const struct gm_hash *root)
{
    for (size_t i = 0; i < sim->job_count; i += sim->options.copy_count) {
        if (gm_blob_store_has(sim->jobs[i].given->store, root, NULL))
            return sim->jobs[i].given;
    }
    return NULL;
}

static bool blob_has(void *ctx, const struct gm_hash *root)
{
    const struct gm_market_sim *sim = ctx;
    return gm_blob_table_find(&sim->results, root) != NULL ||
           gm_blob_table_find(&sim->weights, root) != NULL || job_with(sim, root) != NULL;
}

/* Nobody computes: every loss is 1, and all padding is zero. */
static enum gm_status part_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, size_t size_bytes)
{
    const float one = offset_bytes == 0 ? 1 : 0;
    const struct gm_simulate_job *job = job_with(ctx, root);
    if (job != NULL)
        return gm_blob_store_read(job->store, root, offset_bytes, out, size_bytes, NULL);
    memset(out, 0, size_bytes);
    if (offset_bytes == 0 && size_bytes >= sizeof one)
        memcpy(out, &one, sizeof one);
    return GM_OK;
}

static void usage(void *ctx, uint64_t *used_bytes, uint64_t *max_bytes)
{
    (void)ctx;
    *used_bytes = *max_bytes = 0;
}

static enum gm_status lookup(void *ctx, const struct gm_hash *name, struct gm_bytes *out,
                             struct gm_error *err)
{
    struct gm_market_sim *sim = ctx;
    const struct gm_simulate_job *job = job_with(sim, name);
    uint64_t size_bytes = 0;
    if (job == NULL || !gm_blob_store_has(job->store, name, &size_bytes))
        return gm_error_set(err, GM_NOT_FOUND, "no such blob");
    gm_buf_fini(&sim->looked_up);
    gm_buf_init(&sim->looked_up, GM_PROGRAM_ENCODED_MAX);
    uint8_t *room = gm_buf_extend(&sim->looked_up, size_bytes);
    if (room == NULL)
        return gm_error_set(err, sim->looked_up.status, "no room for a program");
    GM_TRY(gm_blob_store_read(job->store, name, 0, room, size_bytes, err));
    *out = gm_buf_view(&sim->looked_up);
    return GM_OK;
}

static void live_mark(void *ctx, const struct gm_hash *root)
{
    struct gm_market_sim *sim = ctx;
    struct gm_blob_entry *entry = gm_blob_table_find(&sim->results, root);
    if (entry != NULL)
        entry->holds = sim->sweep;
}

static void sweep(struct gm_market_sim *sim)
{
    sim->sweep++;
    gm_broker_live_roots(sim->broker, live_mark, sim);
    for (size_t i = 0; i < sim->results.bucket_count; i++) {
        for (const struct gm_blob_entry *at = sim->results.buckets[i], *next; at != NULL;
             at = next) {
            const struct gm_hash root = at->root;
            next = at->next;
            if (at->holds != sim->sweep)
                gm_blob_table_remove(&sim->results, &root);
        }
    }
}

enum gm_status gm_simulate_broker_take(struct gm_market_sim *sim, const struct gm_machine *machine,
                                       const struct gm_simulate_worker *hand,
                                       const struct gm_hash *root, uint64_t size_bytes)
{
    const enum gm_status status =
        gm_broker_may_write(sim->broker, &machine->key.public_key, root, size_bytes, hand->lease);
    (void)gm_broker_brought(sim->broker, &machine->key.public_key, root);
    if (status != GM_OK || gm_blob_table_find(&sim->results, root) != NULL)
        return status == GM_EXISTS ? GM_OK : status;
    return gm_blob_table_add(&sim->results, root) != NULL ? GM_OK : GM_NO_MEMORY;
}

/* ---- life ---- */

static enum gm_status entry_load(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_broker_load(ctx, entry, err);
}

struct gm_broker_time gm_simulate_broker_now(const struct gm_market_sim *sim)
{
    return (struct gm_broker_time){sim->now_ms, START_UNIX_MS + sim->now_ms};
}

static enum gm_status broker_load(struct gm_market_sim *sim, struct gm_error *err)
{
    sim->config.books = (struct gm_broker_books){sim->store, gm_broker_ledger_query};
    GM_TRY(gm_broker_new(&sim->config, &sim->broker, err));
    GM_TRY(gm_store_scan(sim->store, entry_load, sim->broker, err));
    return gm_broker_load_finish(sim->broker, gm_simulate_broker_now(sim), err);
}

/* Buyers sign nothing, so any bytes will do. */
static struct gm_key_public buyer_key(const struct gm_market_sim *sim, const struct gm_sim_job *job)
{
    struct gm_key_public key = sim->requester.public_key;
    key.bytes[0] ^= job->given->buyer;
    return key;
}

static uint64_t budget_nano(const struct gm_market_sim *sim)
{
    return sim->options.price == 0 ? 0 : INT64_MAX / 8 / (sim->job_count + 1);
}

static enum gm_status credit(struct gm_market_sim *sim, size_t job, struct gm_error *err)
{
    struct gm_message message = {.type = GM_MESSAGE_CREDIT, .credit = {.nano = budget_nano(sim)}};
    struct gm_broker_event event = {.kind = GM_BROKER_REQUEST,
                                    .handle = 1,
                                    .peer = sim->key.public_key,
                                    .features = GM_FEATURES_ALL,
                                    .message = &message};
    const struct gm_key_public key = buyer_key(sim, &sim->jobs[job]);
    memcpy(message.credit.key, key.bytes, GM_KEY_BYTES);
    gm_store_u64(message.credit.request, job + 1);
    return gm_simulate_broker_event(sim, &event, err);
}

enum gm_status gm_simulate_broker_open(struct gm_market_sim *sim, struct gm_error *err)
{
    gm_broker_config_init(&sim->config);
    sim->config.key = &sim->key;
    sim->config.house = sim->house;
    sim->config.house_count = sim->options.house_count;
    sim->config.price = sim->options.price;
    sim->config.segments = sim->options.segments;
    sim->config.segment_ms = sim->options.segment_ms;
    sim->config.quotas.jobs = sim->config.jobs_max;
    sim->config.heartbeat_ms = 10000;
    sim->config.prove_every_ms = 0; /* nobody claims what he has not */
    sim->config.blobs = (struct gm_broker_blobs){
        .ctx = sim, .has = blob_has, .read = part_read, .usage = usage, .lookup = {sim, lookup}};
    GM_TRY(gm_store_mem_open(&sim->store));
    return broker_load(sim, err);
}

enum gm_status gm_simulate_broker_restart(struct gm_market_sim *sim, struct gm_error *err)
{
    gm_broker_free(sim->broker);
    sim->broker = NULL;
    sim->out->crashes++;
    if (sim->options.tell != NULL)
        sim->options.tell(sim->now_ms, 0, "crashed, and starts again");
    /* Whoever waited for an answer has lost the connection. */
    for (size_t i = 0; i < sim->waiter_count; i++)
        sim->waiters[i].taken = false;
    sim->waiter_next = 0;
    return broker_load(sim, err);
}

/* ---- requests and answers ---- */

/* Handle 1 is the requester's, whom nobody sees. */
static enum gm_status waiter_add(struct gm_market_sim *sim, const struct gm_simulate_event *moment,
                                 uint64_t *handle)
{
    while (sim->waiter_next < sim->waiter_count && sim->waiters[sim->waiter_next].taken)
        sim->waiter_next++;
    if (sim->waiter_next == sim->waiter_capacity) {
        const size_t capacity = sim->waiter_capacity * 2 + 1024;
        struct gm_waiter *more = gm_mem_resize(sim->waiters, capacity, sizeof *more);
        if (more == NULL)
            return GM_NO_MEMORY;
        sim->waiters = more;
        sim->waiter_capacity = capacity;
    }
    if (sim->waiter_next == sim->waiter_count)
        sim->waiter_count++;
    sim->waiters[sim->waiter_next] =
        (struct gm_waiter){moment->hand, moment->life, moment->number, moment->channel, true};
    *handle = sim->waiter_next++ + 2;
    return GM_OK;
}

static enum gm_status reply_send(struct gm_market_sim *sim, const struct gm_broker_reply *reply)
{
    struct gm_buf bytes;
    if (reply->handle < 2)
        return GM_OK;
    struct gm_waiter *waiter = &sim->waiters[reply->handle - 2];
    waiter->taken = false;
    if (reply->handle - 2 < sim->waiter_next)
        sim->waiter_next = reply->handle - 2;
    if (gm_simulate_random_chance(sim, sim->options.loss_ppm))
        return GM_OK;
    gm_buf_init(&bytes, GM_WIRE_BYTES_MAX);
    const enum gm_status status =
        gm_message_encode(&reply->message, sim->machines[waiter->hand / 2].features, &bytes);
    if (status != GM_OK) {
        gm_buf_fini(&bytes);
        return status;
    }
    const struct gm_simulate_event moment = {.kind = GM_SIMULATE_EVENT_TO_WORKER,
                                             .hand = waiter->hand,
                                             .life = waiter->life,
                                             .number = waiter->number,
                                             .channel = waiter->channel,
                                             .bytes = bytes.data,
                                             .size_bytes = bytes.size_bytes};
    return gm_simulate_event_put(sim, 1 + gm_simulate_random_draw(sim) % WAY_MS, &moment);
}

/* What a check would find; a lie is found as often as its tiles are drawn. */
static enum gm_status check_send(struct gm_market_sim *sim, const struct gm_broker_check *check,
                                 struct gm_error *err)
{
    struct gm_simulate_event moment = {.kind = GM_SIMULATE_EVENT_CHECKED};
    const struct gm_hash wrong = gm_blake3(check->lease, GM_ID_BYTES);
    memcpy(moment.lease, check->lease, GM_ID_BYTES);
    if (check->side_count > 0)
        GM_TRY(gm_simulate_evidence_check(sim, check, &moment, err));
    else
        moment.wrong = gm_hash_equal(&check->answer_root, &wrong) &&
                       gm_simulate_random_chance(sim, WRONG_TILES_PPM);
    return gm_simulate_event_put(sim, 1 + gm_simulate_random_draw(sim) % CHECK_MS, &moment);
}

enum gm_status gm_simulate_broker_event(struct gm_market_sim *sim, struct gm_broker_event *event,
                                        struct gm_error *err)
{
    struct gm_broker_out *decided = &sim->decided;
    enum gm_status status = GM_OK;
    event->now = gm_simulate_broker_now(sim);
    gm_simulate_random_bytes(sim, event->random, sizeof event->random);
    gm_broker_out_reset(decided);
    sim->out->decisions++;
    status = gm_broker_step(sim->broker, event, decided);
    if (status != GM_OK)
        return gm_error_set(err, status, "the broker stopped: %s", decided->err.text);
    GM_TRY(gm_store_apply(sim->store, decided->entries, decided->entry_count, err));
    for (size_t i = 0; i < decided->line_count && sim->options.tell != NULL; i++)
        sim->options.tell(sim->now_ms, 0, decided->lines[i].text);
    for (size_t i = 0; i < decided->reply_count && status == GM_OK; i++)
        status = reply_send(sim, &decided->replies[i]);
    for (size_t i = 0; i < decided->check_count && status == GM_OK; i++)
        status = check_send(sim, &decided->checks[i], err);
    if (decided->sweep)
        sweep(sim);
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "no memory for a message");
}

enum gm_status gm_simulate_broker_receive(struct gm_market_sim *sim,
                                          const struct gm_simulate_event *moment,
                                          struct gm_error *err)
{
    struct gm_message message;
    struct gm_machine *machine = &sim->machines[moment->hand / 2];
    struct gm_broker_event event = {.kind = GM_BROKER_REQUEST,
                                    .peer = machine->key.public_key,
                                    .features = machine->features,
                                    .message = &message};
    GM_TRY(gm_message_decode((struct gm_bytes){moment->bytes, moment->size_bytes}, &message, err));
    GM_TRY(waiter_add(sim, moment, &event.handle));
    if (moment->channel == GM_CHANNEL_ASK)
        machine->hands[moment->hand % 2].waiter = event.handle;
    return gm_simulate_broker_event(sim, &event, err);
}

enum gm_status gm_simulate_broker_leave(struct gm_market_sim *sim, size_t machine,
                                        struct gm_error *err)
{
    for (uint32_t i = 0; i < 2; i++) {
        struct gm_simulate_worker *hand = &sim->machines[machine].hands[i];
        struct gm_broker_event gone = {.kind = GM_BROKER_GONE, .handle = hand->waiter};
        struct gm_waiter *waiter = hand->waiter == 0 ? NULL : &sim->waiters[hand->waiter - 2];
        if (waiter == NULL || !waiter->taken || waiter->hand != machine * 2 + i ||
            waiter->life != hand->life)
            continue;
        waiter->taken = false;
        GM_TRY(gm_simulate_broker_event(sim, &gone, err));
    }
    return GM_OK;
}

/* ---- jobs ---- */

static enum gm_status blobs_stage(struct gm_market_sim *sim, const struct gm_sim_job *job,
                                  const struct gm_hash *roots, size_t count, struct gm_error *err)
{
    for (size_t i = 0; i < count; i++) {
        struct gm_broker_event event = {.kind = GM_BROKER_STAGE,
                                        .handle = 1,
                                        .peer = buyer_key(sim, job),
                                        .root = roots[i],
                                        .held = true};
        if (!gm_blob_store_has(job->given->store, &roots[i], &event.size_bytes)) {
            event.size_bytes = 1;
            if (!blob_has(sim, &roots[i]) && gm_blob_table_add(&sim->weights, &roots[i]) == NULL)
                return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        }
        GM_TRY(gm_simulate_broker_event(sim, &event, err));
    }
    return GM_OK;
}

static enum gm_status stage(struct gm_market_sim *sim, const struct gm_sim_job *job,
                            struct gm_error *err)
{
    GM_TRY(blobs_stage(sim, job, job->given->blobs, job->given->blob_count, err));
    GM_TRY(blobs_stage(sim, job, job->recipe.frozen, job->recipe.frozen_count, err));
    GM_TRY(blobs_stage(sim, job, job->recipe.given, job->recipe.given_count, err));
    return blobs_stage(sim, job, &job->name, 1, err);
}

static enum gm_status weight_set(struct gm_market_sim *sim, const struct gm_sim_job *job,
                                 struct gm_error *err)
{
    char hex[GM_KEY_HEX_SIZE];
    const struct gm_key_public key = buyer_key(sim, job);
    const struct gm_message message = {
        .type = GM_MESSAGE_MEMBER_SET,
        .member_set = {.action = GM_MEMBER_ADD,
                       .who = gm_message_text(gm_key_public_hex(hex, &key)),
                       .roles = GM_ROLE_BUYER,
                       .weight = job->given->weight}};
    struct gm_broker_event event = {.kind = GM_BROKER_REQUEST,
                                    .handle = 1,
                                    .peer = sim->key.public_key,
                                    .features = GM_FEATURES_ALL,
                                    .message = &message};
    return gm_simulate_broker_event(sim, &event, err);
}

enum gm_status gm_simulate_broker_submit(struct gm_market_sim *sim, size_t job,
                                         struct gm_error *err)
{
    struct gm_message message = {.type = GM_MESSAGE_SUBMIT, .submit = {.redo_ppm = GM_PPM}};
    struct gm_broker_event event = {.kind = GM_BROKER_REQUEST,
                                    .handle = 1,
                                    .peer = buyer_key(sim, &sim->jobs[job]),
                                    .features = GM_FEATURES_ALL,
                                    .message = &message};
    if (sim->options.price != 0)
        GM_TRY(credit(sim, job, err));
    if (sim->jobs[job].given->weight != 0)
        GM_TRY(weight_set(sim, &sim->jobs[job], err));
    GM_TRY(stage(sim, &sim->jobs[job], err));
    memcpy(message.submit.recipe, sim->jobs[job].name.bytes, GM_ROOT_BYTES);
    gm_store_u64(message.submit.request, job + 1);
    const uint64_t given_nano = sim->jobs[job].given->budget_nano;
    message.submit.budget_nano = given_nano != 0 ? given_nano : budget_nano(sim);
    GM_TRY(gm_simulate_broker_event(sim, &event, err));
    const struct gm_message *reply = &sim->decided.replies[0].message;
    if (reply->type != GM_MESSAGE_SUBMITTED)
        return gm_error_set(err, (enum gm_status)reply->error.status, "the broker says: %.*s",
                            (int)reply->error.text.size_bytes,
                            (const char *)reply->error.text.data);
    sim->jobs[job].id = gm_broker_id_of(reply->submitted.job);
    return GM_OK;
}

const struct gm_broker_job *gm_simulate_broker_job(const struct gm_market_sim *sim, size_t job)
{
    return gm_broker_job_find(sim->broker, &sim->jobs[job].id);
}

/* No credit is made or lost, escrow holds what the lots say, and ended jobs have refunded all. */
enum gm_status gm_simulate_broker_books_check(const struct gm_market_sim *sim, struct gm_error *err)
{
    const struct gm_broker *broker = sim->broker;
    int64_t all_nano = 0, held_nano = 0, budgets_nano = 0;
    for (size_t i = 0; i < broker->account_count; i++) {
        const struct gm_broker_account *account = broker->accounts[i];
        all_nano += account->nano;
        held_nano += account->row.account.bytes[0] == GM_ACCOUNT_HELD ? account->nano : 0;
        budgets_nano += account->row.account.bytes[0] == GM_ACCOUNT_JOB ? account->nano : 0;
    }
    for (size_t i = 0; i < broker->lot_count; i++)
        held_nano -= (int64_t)broker->lots[i]->nano;
    if (all_nano == 0 && held_nano == 0 &&
        (budgets_nano == 0 || gm_broker_jobs_running(broker) > 0))
        return GM_OK;
    return gm_error_set(err, GM_INTERNAL,
                        "the broker's books are off by %lld nano-credits in all, %lld in escrow "
                        "and %lld in budgets",
                        (long long)all_nano, (long long)held_nano, (long long)budgets_nano);
}
