/* A simulated broker. It runs the real decision logic, stores the decisions, sends the replies, and
   crashes at random. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/token/token_lease.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/server/store/requests.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/audit.h"
#include "roles/simulate/fake_results.h"
#include "roles/simulate/state.h"

enum { WAY_MS = 40, CHECK_JITTER_MS = 300, HALF_PPM = GM_PPM / 2, REBOOT_PPM = GM_PPM / 5 };
enum { FIRST_HANDLE = GM_SIM_CLIENT_HANDLE + 1 };

/* ---- starting and stopping ---- */

struct gm_broker_time gm_simulate_broker_now(const struct gm_sim_broker *at)
{
    const struct gm_market_sim *sim = at->sim;
    return (struct gm_broker_time){
        .mono_ms = sim->now_ms + at->mono_shift_ms - at->clock.suspended_ms,
        .unix_ms = sim->start_unix_ms + sim->now_ms + (uint64_t)sim->unix_shift_ms,
        .suspended_ms = at->clock.suspended_ms};
}

void gm_simulate_broker_init(struct gm_sim_broker *at, struct gm_market_sim *sim)
{
    struct gm_broker_config *config = &at->config;
    at->sim = sim;
    gm_broker_out_init(&at->decided);
    gm_broker_config_init(config);
    config->key = &sim->key;
    config->access = GM_ACCESS_OPEN;
    config->house = sim->trusted;
    config->house_count = sim->options.house_count;
    config->price = sim->options.price;
    config->segments = sim->options.segments;
    config->segment_ms = sim->options.segment_ms;
    config->draws_evenly = sim->options.draws_evenly;
    config->quotas.jobs = config->jobs_max; /* One key submits all jobs in the same instant. */
    config->quotas.requests_per_s = 0;
    /* No proofs of capacity are needed, since every claimed speed is true. */
    config->prove_every_ms = 0;
    config->blobs = gm_simulate_blob_callbacks(at);
    config->requests = gm_store_requests(&at->store);
    config->partition_count = sim->options.partition_count;
    config->partition = config->partition_count == 0 ? 0 : (uint32_t)(at - sim->brokers) + 1;
}

void gm_simulate_broker_fini(struct gm_sim_broker *at)
{
    gm_broker_free(at->broker);
    gm_broker_out_fini(&at->decided);
    gm_store_close(at->store);
    gm_blob_table_clear(&at->blobs);
}

static enum gm_status entry_load(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_broker_load(ctx, entry, err);
}

enum gm_status gm_simulate_broker_load(struct gm_sim_broker *at, struct gm_broker **out,
                                       struct gm_error *err)
{
    if (at->store == NULL)
        GM_TRY(gm_store_mem_open(&at->store));
    at->config.books = (struct gm_broker_books){at->store, gm_broker_ledger_query};
    GM_TRY(gm_broker_new(&at->config, out, err));
    GM_TRY(gm_store_scan(at->store, entry_load, *out, err));
    return gm_broker_load_finish(*out, gm_simulate_broker_now(at), err);
}

enum gm_status gm_simulate_broker_start(struct gm_sim_broker *at, struct gm_error *err)
{
    struct gm_market_sim *sim = at->sim;
    sim->out->crashes += at->life > 0;
    if (at->life++ > 0 && sim->options.tell != NULL)
        sim->options.tell(sim->now_ms, 0, "crashed, and starts again");
    /* The restart drops the connection of every peer that was waiting for a reply. */
    for (size_t i = 0; i < sim->waiter_count; i++)
        sim->waiters[i].at = sim->waiters[i].at == at ? NULL : sim->waiters[i].at;
    sim->waiter_next = 0;
    if (sim->hooks.start != NULL) {
        sim->hooks.start(sim->hooks.ctx, at);
        return GM_OK;
    }
    gm_broker_free(at->broker);
    at->broker = NULL;
    return gm_simulate_broker_load(at, &at->broker, err);
}

/* ---- replies and audit checks ---- */

static struct gm_sim_job *lease_reply_job_find(const struct gm_sim_broker *at,
                                               const struct gm_message *reply)
{
    struct gm_lease_token token;
    if (reply->type != GM_MESSAGE_LEASE ||
        gm_lease_token_open(&token, reply->lease.token, NULL) != GM_OK)
        return NULL;
    const struct gm_broker_id id = gm_broker_id_of(token.job);
    const struct gm_broker_job *job = gm_broker_job_find(at->broker, &id);
    /* The job may be gone: a task outlives its job while an audit challenge is unanswered. */
    return job != NULL ? gm_simulate_job_named(at->sim, &job->recipe_root) : NULL;
}

static enum gm_status reply_send(struct gm_sim_broker *at, const struct gm_broker_reply *reply)
{
    struct gm_market_sim *sim = at->sim;
    struct gm_buf bytes;
    if (reply->handle < FIRST_HANDLE)
        return GM_OK;
    const size_t place = reply->handle - FIRST_HANDLE;
    struct gm_waiter *waiter = &sim->waiters[place];
    waiter->at = NULL;
    sim->waiter_next = place < sim->waiter_next ? place : sim->waiter_next;
    if (sim->now_ms < at->online_ms || gm_simulate_random_chance(sim, sim->options.loss_ppm))
        return GM_OK;
    gm_buf_init(&bytes, GM_WIRE_BYTES_MAX);
    const enum gm_status status = gm_message_encode(&reply->message, &bytes);
    if (status != GM_OK) {
        gm_buf_fini(&bytes);
        return status;
    }
    const struct gm_simulate_event moment = {.kind = GM_SIMULATE_EVENT_TO_WORKER,
                                             .hand = waiter->hand,
                                             .life = waiter->life,
                                             .number = waiter->number,
                                             .channel = waiter->channel,
                                             .job = lease_reply_job_find(at, &reply->message),
                                             .bytes = bytes.data,
                                             .size_bytes = bytes.size_bytes};
    return gm_simulate_event_put(sim, 1 + gm_simulate_random_draw(sim) % WAY_MS, &moment);
}

static enum gm_broker_outcome fake_answer_outcome(const struct gm_broker_check *check)
{
    enum gm_broker_outcome found = GM_BROKER_OUTCOME_RIGHT;
    for (; found < GM_BROKER_OUTCOME_UNANSWERED; found++) {
        const struct gm_hash root = gm_fake_audit_answer_hash(check->lease, found);
        if (gm_hash_equal(&root, &check->answer_root))
            break;
    }
    return found;
}

static uint64_t answer_bytes(const struct gm_sim_broker *at, const struct gm_broker_check *check)
{
    const struct gm_broker_lease *lease = gm_simulate_lease_find(at, check->lease);
    uint64_t bytes = lease->answer_bytes;
    for (size_t i = 0; lease->segment != NULL && i < lease->segment->query_count; i++) {
        const struct gm_broker_query *query = &lease->segment->queries[i];
        if (gm_hash_equal(&query->evidence, &check->sides[0].evidence))
            bytes = check->side_count * query->size_bytes;
    }
    return bytes;
}

/* Queues an audit check on the thread that is free first. Returns the ms until it is done. */
static uint64_t audit_check_enqueue(struct gm_sim_broker *at, uint64_t cost_ms)
{
    struct gm_market_sim *sim = at->sim;
    uint64_t *free_ms = at->checkers_free_ms;
    for (uint32_t i = 1; i < GM_SIM_CHECKERS; i++)
        free_ms = at->checkers_free_ms[i] < *free_ms ? &at->checkers_free_ms[i] : free_ms;
    *free_ms = gm_u64_max(*free_ms, sim->now_ms) + cost_ms;
    sim->checking_ms += cost_ms;
    return *free_ms - sim->now_ms;
}

static enum gm_status check_begin(struct gm_sim_broker *at, const struct gm_broker_check *check,
                                  struct gm_error *err)
{
    struct gm_market_sim *sim = at->sim;
    struct gm_simulate_event moment = {
        .kind = GM_SIMULATE_EVENT_CHECKED, .at = at, .life = at->life};
    memcpy(moment.lease, check->lease, GM_ID_BYTES);
    if (check->side_count > 0)
        GM_TRY(gm_simulate_evidence_check(sim, check, &moment, err));
    else
        moment.outcome = fake_answer_outcome(check);
    const uint64_t done_ms =
        audit_check_enqueue(at, (uint64_t)gm_speed_check_ms(answer_bytes(at, check)));
    return gm_simulate_event_put(sim, 1 + done_ms + gm_simulate_random_draw(sim) % CHECK_JITTER_MS,
                                 &moment);
}

/* Delivers the result of an audit check. A crash loses the checks in progress, but after a mere
   store failure the process lives on, and gets the result of a check that it has requested again. A
   result from before a restart is therefore dropped half of the time. */
enum gm_status gm_simulate_broker_check_end(const struct gm_simulate_event *moment,
                                            struct gm_error *err)
{
    static const uint8_t proof[] = "simulated";
    struct gm_sim_broker *at = moment->at;
    const struct gm_broker_lease *lease = gm_simulate_lease_find(at, moment->lease);
    struct gm_broker_checked checked = {
        .outcome = moment->outcome,
        .limited = moment->outcome == GM_BROKER_OUTCOME_FAILED,
        .tile_count = lease != NULL && lease->role == GM_BROKER_PROOF ? 128 : 8,
        .text = "simulated",
        .query = (uint32_t)moment->number,
        .difference = moment->difference};
    checked.idle = at->sim->forges_zeros && lease != NULL && lease->segment != NULL &&
                   gm_fake_root_taint_read(lease->segment->plan.state) != 0;
    struct gm_broker_event event = {.kind = GM_BROKER_CHECKED, .checked = &checked};
    if (moment->life != at->life && gm_simulate_random_chance(at->sim, HALF_PPM))
        return GM_OK;
    memcpy(checked.lease, moment->lease, GM_ID_BYTES);
    if (gm_simulate_random_fault(at->sim, at->sim->options.faults.check_failure_ppm))
        checked.outcome = GM_BROKER_OUTCOME_FAILED;
    if (checked.outcome == GM_BROKER_OUTCOME_WRONG)
        checked.proof = (struct gm_bytes){proof, sizeof proof};
    return gm_simulate_broker_event_handle(at, &event, err);
}

/* ---- events ---- */

static enum gm_status decision_store(struct gm_sim_broker *at, const struct gm_broker_event *event,
                                     struct gm_error *err)
{
    const struct gm_market_sim *sim = at->sim;
    GM_TRY(gm_store_apply(at->store, at->decided.entries, at->decided.entry_count, err));
    for (size_t i = 0; i < at->decided.line_count && sim->options.tell != NULL; i++)
        sim->options.tell(sim->now_ms, 0, at->decided.lines[i].text);
    if (sim->hooks.stored != NULL)
        sim->hooks.stored(sim->hooks.ctx, at, event);
    return GM_OK;
}

static enum gm_status decision_outputs_dispatch(struct gm_sim_broker *at, struct gm_error *err)
{
    const struct gm_broker_out *decided = &at->decided;
    const struct gm_sim_hooks *hooks = &at->sim->hooks;
    enum gm_status status = GM_OK;
    if (decided->sweep)
        gm_simulate_blobs_sweep(at);
    if (hooks->decided != NULL)
        hooks->decided(hooks->ctx, at);
    for (size_t i = 0; i < decided->reply_count && status == GM_OK; i++)
        status = reply_send(at, &decided->replies[i]);
    if (status != GM_OK)
        return gm_error_set(err, status, "a reply cannot be sent");
    for (size_t i = 0; i < decided->check_count; i++)
        GM_TRY(check_begin(at, &decided->checks[i], err));
    return GM_OK;
}

enum gm_status gm_simulate_broker_event_handle(struct gm_sim_broker *at,
                                               struct gm_broker_event *event, struct gm_error *err)
{
    struct gm_market_sim *sim = at->sim;
    gm_broker_clock_read(&at->clock, sim->now_ms);
    event->now = gm_simulate_broker_now(at);
    gm_simulate_random_bytes(sim, event->random, sizeof event->random);
    gm_broker_out_reset(&at->decided);
    sim->out->decisions++;
    const enum gm_status status = (sim->hooks.step != NULL ? sim->hooks.step : gm_broker_step)(
        at->broker, event, &at->decided);
    if (status != GM_OK)
        return gm_error_set(err, status, "the broker stopped: %s", at->decided.err.text);
    /* Never crash during a network outage, since the restarted process could not know about the
       outage. */
    const bool dies = sim->now_ms >= at->online_ms &&
                      gm_simulate_random_fault(sim, sim->options.faults.crash_ppm);
    if (!dies || gm_simulate_random_chance(sim, HALF_PPM))
        GM_TRY(decision_store(at, event, err));
    if (!dies)
        return decision_outputs_dispatch(at, err);
    if (gm_simulate_random_chance(sim, REBOOT_PPM))
        at->mono_shift_ms = gm_simulate_random_draw(sim) % 100000000;
    return gm_simulate_broker_start(at, err);
}

static enum gm_status waiter_add(struct gm_market_sim *sim, const struct gm_simulate_event *moment,
                                 uint64_t *handle)
{
    while (sim->waiter_next < sim->waiter_count && sim->waiters[sim->waiter_next].at != NULL)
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
        (struct gm_waiter){moment->at, moment->hand, moment->life, moment->number, moment->channel};
    *handle = FIRST_HANDLE + sim->waiter_next++;
    return GM_OK;
}

enum gm_status gm_simulate_broker_receive(const struct gm_simulate_event *moment,
                                          struct gm_error *err)
{
    struct gm_message message;
    const struct gm_machine *machine = &moment->at->sim->machines[moment->hand / 2];
    struct gm_broker_event event = {
        .kind = GM_BROKER_REQUEST, .peer = machine->key.public_key, .message = &message};
    GM_TRY(gm_message_decode((struct gm_bytes){moment->bytes, moment->size_bytes}, &message, err));
    GM_TRY(waiter_add(moment->at->sim, moment, &event.handle));
    return gm_simulate_broker_event_handle(moment->at, &event, err);
}

enum gm_status gm_simulate_connections_close(struct gm_market_sim *sim, size_t machine,
                                             struct gm_error *err)
{
    struct gm_sim_broker *at = sim->machines[machine].at;
    for (size_t i = 0; i < sim->waiter_count; i++) {
        struct gm_broker_event gone = {.kind = GM_BROKER_GONE, .handle = FIRST_HANDLE + i};
        if (sim->waiters[i].at != at || sim->waiters[i].hand / 2 != machine)
            continue;
        sim->waiters[i].at = NULL;
        GM_TRY(gm_simulate_broker_event_handle(at, &gone, err));
    }
    return GM_OK;
}

/* ---- other partitions ---- */

struct delivery {
    struct gm_sim_broker *to;
    uint32_t from;
};

static enum gm_status message_deliver(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    const struct delivery *delivery = ctx;
    struct gm_broker_event event = {.kind = GM_BROKER_MAIL,
                                    .partition = delivery->from,
                                    .number = gm_broker_mail_number(&entry->key),
                                    .mail = entry->value};
    return gm_simulate_broker_event_handle(delivery->to, &event, err);
}

enum gm_status gm_simulate_broker_peers_sync(struct gm_sim_broker *at, struct gm_error *err)
{
    struct gm_market_sim *sim = at->sim;
    const uint32_t own = at->config.partition;
    struct gm_broker_event event = {.kind = GM_BROKER_NOTICES, .notices = sim->notices};
    gm_broker_notice_make(at->broker, gm_simulate_broker_now(at).mono_ms, &sim->notices[own - 1]);
    GM_TRY(gm_simulate_broker_event_handle(at, &event, err));
    for (uint32_t from = 1; from <= sim->broker_count; from++) {
        const struct gm_entry_key first = gm_broker_mail_key(
                                      own, sim->notices[own - 1].seen[from - 1] + 1),
                                  end = gm_broker_mail_key(own + 1, 0);
        if (from != own)
            GM_TRY(gm_store_range(sim->brokers[from - 1].store, &first, &end, message_deliver,
                                  &(struct delivery){at, from}, err));
    }
    return GM_OK;
}

/* ---- the final check of the ledger ---- */

/* Checks that no credit was created or lost, that the escrow accounts match the individual escrowed
   payments (lots), and that ended jobs have refunded their whole budgets. */
enum gm_status gm_simulate_broker_ledger_check(const struct gm_sim_broker *at, struct gm_error *err)
{
    const struct gm_broker *broker = at->broker;
    int64_t all_nano = 0, held_nano = 0, budgets_nano = 0;
    for (size_t i = 0; i < broker->ledger.account_count; i++) {
        const struct gm_broker_account *account = broker->ledger.accounts[i];
        all_nano += account->nano;
        held_nano += account->row.account.bytes[0] == GM_ACCOUNT_HELD ? account->nano : 0;
        budgets_nano += account->row.account.bytes[0] == GM_ACCOUNT_JOB ? account->nano : 0;
    }
    for (size_t i = 0; i < broker->ledger.lot_count; i++)
        held_nano -= (int64_t)broker->ledger.lots[i]->nano;
    if (all_nano == 0 && held_nano == 0 &&
        (budgets_nano == 0 || gm_broker_jobs_running(broker) > 0))
        return GM_OK;
    return gm_error_set(err, GM_INTERNAL,
                        "the broker's books are off by %lld nano-credits in all, %lld in escrow "
                        "and %lld in budgets",
                        (long long)all_nano, (long long)held_nano, (long long)budgets_nano);
}
