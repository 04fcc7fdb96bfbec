#include "roles/broker/broker.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/broker/billing/credits.h"
#include "roles/broker/billing/income.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/billing/payout.h"
#include "roles/broker/billing/request.h"
#include "roles/broker/billing/settle.h"
#include "roles/broker/billing/stake.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/defaults.h"
#include "roles/broker/devices/attendance.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/devices/sites.h"
#include "roles/broker/flush.h"
#include "roles/broker/heartbeat.h"
#include "roles/broker/hello.h"
#include "roles/broker/jobs/access.h"
#include "roles/broker/jobs/ban.h"
#include "roles/broker/jobs/checkpoints.h"
#include "roles/broker/jobs/job_open.h"
#include "roles/broker/jobs/kept_results.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/jobs/lost_disputes.h"
#include "roles/broker/jobs/recheck.h"
#include "roles/broker/members/admitted.h"
#include "roles/broker/members/expel.h"
#include "roles/broker/members/records.h"
#include "roles/broker/members/requests.h"
#include "roles/broker/migrate.h"
#include "roles/broker/options.h"
#include "roles/broker/partitions.h"
#include "roles/broker/report/balances.h"
#include "roles/broker/report/explain.h"
#include "roles/broker/report/info.h"
#include "roles/broker/report/offers.h"
#include "roles/broker/report/operator.h"
#include "roles/broker/report/overview.h"
#include "roles/broker/report/standing.h"
#include "roles/broker/report/supply.h"
#include "roles/broker/restore.h"
#include "roles/broker/schedule/ask.h"
#include "roles/broker/schedule/expiry.h"
#include "roles/broker/schedule/missing.h"
#include "roles/broker/schedule/progress.h"
#include "roles/broker/schedule/quota.h"
#include "roles/broker/schedule/requester.h"
#include "roles/broker/schedule/retention.h"
#include "roles/broker/schedule/share_requests.h"
#include "roles/broker/segment/commit.h"
#include "roles/broker/segment/feed.h"
#include "roles/broker/segment/settle.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/checks/alarm.h"
#include "roles/broker/state/devices.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/audit.h"
#include "roles/broker/verify/prove.h"
#include "roles/broker/verify/result.h"

enum { PEERS_MAX = 4096 };

void gm_broker_config_init(struct gm_broker_config *config)
{
    *config = (struct gm_broker_config){
        .currency = "credits",
        .notice_ms = (uint64_t)GM_DEFAULT_NOTICE_DAYS * GM_DAY_MS,
        .keep_checkpoints = GM_DEFAULT_KEEP_CHECKPOINTS,
        .recheck_checkpoints = GM_DEFAULT_RECHECK_CHECKPOINTS,
        .replay_first = GM_DEFAULT_REPLAY_FIRST,
        .audit_samples = GM_DEFAULT_AUDIT_SAMPLES,
        .audit_full_every = 20,
        .audit_whole_every = 100,
        .replica_ppm_min = 10000,
        .prove_every_ms = (uint64_t)GM_DEFAULT_PROVE_EVERY_DAYS * GM_DAY_MS,
        .segment_ms = (uint64_t)GM_DEFAULT_SEGMENT_MINUTES * 60000,
        .dispute_ms = (uint64_t)7 * GM_DAY_MS,
        .checks_max = 64,
        .past_max = 64,
        .leases_per_slot = 4,
        .parked_max = 2048,
        .leases_kept = 1024,
        .jobs_max = GM_DEFAULT_MAX_JOBS,
        .quotas = {.jobs = GM_DEFAULT_KEY_JOBS,
                   .requests_per_s = GM_DEFAULT_KEY_REQUESTS_PER_S,
                   .deposit_nano = GM_DEFAULT_DEPOSIT_CREDITS * GM_CREDIT_NANO,
                   .unfunded_jobs = GM_DEFAULT_UNFUNDED_JOBS,
                   .unfunded_bytes = (uint64_t)GM_DEFAULT_UNFUNDED_STAGED_GIB << 30,
                   .base_bytes_per_day = (uint64_t)256 << 30,
                   .half_life_ms = (uint64_t)GM_DEFAULT_HALF_LIFE_DAYS * GM_DAY_MS},
        .heartbeat_ms = (uint64_t)GM_DEFAULT_HEARTBEAT_S * 1000,
        .lease_ms_min = GM_MODE_LEASE_MS_DEFAULT,
        .lease_ms_unknown = 3600000,
        .upload_ms = 600000,
        .stage_ms = 3600000,
        .stage_bytes_max = (uint64_t)GM_DEFAULT_KEY_STAGED_GIB << 30,
        .stage_bytes_total_max = (uint64_t)GM_DEFAULT_MAX_STAGED_GIB << 30,
        .job_kept_ms = (uint64_t)GM_DEFAULT_KEEP_JOBS_DAYS * GM_DAY_MS,
    };
}

enum gm_status gm_broker_new(const struct gm_broker_config *config, struct gm_broker **out,
                             struct gm_error *err)
{
    struct gm_broker *broker = gm_mem_new(1, sizeof *broker);
    if (broker == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for the broker");
    broker->config = *config;
    broker->wanted = *config;
    gm_broker_config_init(&broker->stored);
    broker->roster.closed = config->access != GM_ACCESS_OPEN;
    broker->audience = gm_key_thumbprint(&config->key->public_key);
    *out = broker;
    return GM_OK;
}

const struct gm_broker_config *gm_broker_config_of(const struct gm_broker *broker)
{
    return &broker->config;
}

void gm_broker_free(struct gm_broker *broker)
{
    if (broker == NULL)
        return;
    for (size_t i = 0; i < broker->job_count; i++)
        gm_broker_job_free(broker->jobs[i]);
    for (size_t i = 0; i < broker->lease_count; i++)
        gm_broker_lease_free(broker->leases[i]);
    for (size_t i = 0; i < broker->worker_count; i++)
        gm_mem_free(broker->workers[i]);
    for (size_t i = 0; i < broker->staged_count; i++)
        gm_mem_free(broker->staged[i]);
    for (size_t i = 0; i < broker->peer_count; i++)
        gm_broker_peer_free(broker->peers[i]);
    gm_mem_free(broker->jobs);
    gm_broker_index_fini(&broker->index);
    gm_broker_buyers_fini(&broker->buyers);
    gm_mem_free(broker->leases);
    gm_mem_free(broker->by_key);
    gm_mem_free(broker->workers);
    gm_mem_free(broker->staged);
    gm_mem_free(broker->peers);
    gm_broker_devices_fini(broker);
    for (size_t i = 0; i < broker->ledger.account_count; i++)
        gm_mem_free(broker->ledger.accounts[i]);
    for (size_t i = 0; i < broker->ledger.lot_count; i++)
        gm_mem_free(broker->ledger.lots[i]);
    for (size_t i = 0; i < broker->ledger.order_count; i++)
        gm_mem_free(broker->ledger.orders[i]);
    gm_broker_text_fini(&broker->draft);
    gm_broker_text_fini(&broker->ledger.book.terms);
    gm_broker_text_fini(&broker->ledger.book.terms_next);
    for (size_t i = 0; i < broker->ledger.book.assent_count; i++)
        gm_broker_text_fini(&broker->ledger.book.assents[i]);
    gm_mem_free(broker->ledger.accounts);
    gm_mem_free(broker->ledger.lots);
    for (size_t i = 0; i < broker->ledger.debt_count; i++)
        gm_mem_free(broker->ledger.debts[i]);
    gm_mem_free(broker->ledger.debts);
    gm_mem_free(broker->ledger.orders);
    for (size_t i = 0; i < broker->ledger.model_count; i++)
        gm_mem_free(broker->ledger.models[i]);
    gm_mem_free(broker->ledger.models);
    gm_mem_free(broker->parked);
    gm_mem_free(broker->disputes);
    gm_broker_members_free(broker);
    gm_broker_migration_free(broker);
    gm_mem_free(broker);
}

/* The part of the lease's time that has passed, by the only clock that outlives a process; bounded,
   as that one may have been set meanwhile. */
static void lease_resume(const struct gm_broker_config *config, struct gm_broker_lease *lease,
                         struct gm_broker_time now)
{
    uint64_t passed =
        now.unix_ms > lease->granted_unix_ms ? now.unix_ms - lease->granted_unix_ms : 0;
    if (passed > lease->length_ms)
        passed = lease->length_ms;
    lease->granted_mono_ms = (int64_t)now.mono_ms - (int64_t)passed;
    lease->granted_here = false;
    lease->heard_mono_ms = now.mono_ms;
    lease->over_mono_ms = now.mono_ms;
    if (lease->segment == NULL)
        return;
    /* Its worker could not commit while the broker was away. */
    lease->segment->waits_mono_ms = now.mono_ms;
    if (lease->length_ms - passed < config->upload_ms)
        lease->length_ms = passed + config->upload_ms;
}

enum gm_status gm_broker_load_finish(struct gm_broker *broker, struct gm_broker_time now,
                                     struct gm_error *err)
{
    GM_TRY(gm_broker_options_restore(broker, err));
    GM_TRY(gm_broker_terms_restore(broker, err));
    for (size_t i = 0; i < broker->job_count; i++) {
        broker->jobs[i]->begun_mono_ms = now.mono_ms;
        broker->jobs[i]->ended_mono_ms = broker->jobs[i]->step_mono_ms = now.mono_ms;
        GM_TRY(gm_broker_missing_load(broker, broker->jobs[i], now.mono_ms, err));
        gm_broker_job_trim(broker, broker->jobs[i]);
        gm_broker_counts_add(&broker->counts, broker->jobs[i], -1);
    }
    for (size_t i = 0; i < broker->lease_count; i++)
        lease_resume(&broker->config, broker->leases[i], now);
    for (size_t i = 0; i < broker->staged_count; i++)
        broker->staged[i]->since_mono_ms = now.mono_ms;
    broker->house_mono_ms = broker->loaded_mono_ms = broker->attendance_mono_ms = now.mono_ms;
    broker->absence.suspended_ms = now.suspended_ms;
    broker->checks_wanted = true;
    broker->partitions.resumed = broker->ledger.book.next > 0;
    return gm_broker_buyers_refresh(broker, now.unix_ms);
}

/* ---- requests ---- */

static enum gm_status worker_request(struct gm_broker *broker, const struct gm_message *message,
                                     struct gm_broker_peer *peer)
{
    switch (message->type) {
    case GM_MESSAGE_HELLO:
        return gm_broker_hello(broker, &message->hello, peer);
    case GM_MESSAGE_LEASE_ASK:
        return gm_broker_slot_ask(broker, &message->lease_ask, peer);
    case GM_MESSAGE_TROUBLE:
        return gm_broker_trouble(broker, &message->trouble, peer);
    case GM_MESSAGE_PRESENCE:
        gm_broker_machine_note(broker, peer, &message->presence);
        return gm_broker_ok(broker);
    case GM_MESSAGE_UNNEEDED_ASK:
        return gm_broker_unneeded_ask(broker, &message->unneeded_ask);
    case GM_MESSAGE_PROVE_ASK:
        return gm_broker_prove_ask(broker, &message->prove_ask);
    case GM_MESSAGE_HEARTBEAT:
        return gm_broker_heartbeat(broker, &message->heartbeat, peer);
    case GM_MESSAGE_ATTEST:
        return gm_broker_attest(broker, &message->attest);
    case GM_MESSAGE_RECALL:
        return gm_broker_prove_recall(broker, &message->recall);
    case GM_MESSAGE_ANSWER:
        return gm_broker_answer(broker, &message->answer);
    case GM_MESSAGE_COMMIT:
        return gm_broker_commit(broker, &message->commit);
    case GM_MESSAGE_EVIDENCE:
        return gm_broker_evidence(broker, &message->evidence);
    case GM_MESSAGE_EARLY:
        return gm_broker_early(broker, &message->early);
    case GM_MESSAGE_UPLOADED:
        return gm_broker_uploaded(broker, &message->uploaded);
    case GM_MESSAGE_VERDICT_ASK:
        return gm_broker_verdict_ask(broker, &message->verdict_ask);
    case GM_MESSAGE_RELEASE:
        return gm_broker_release(broker, &message->release, peer);
    default:
        return gm_broker_out_error(broker->out, broker->event->handle, GM_PEER, 0,
                                   "%s is not a request for the control port",
                                   gm_message_name(message->type));
    }
}

static enum gm_status refuse(struct gm_broker *broker, const struct gm_error *err)
{
    return gm_broker_refuse(broker, err->status, err->text);
}

static enum gm_status money_request(struct gm_broker *broker, const struct gm_message *message,
                                    struct gm_broker_peer *peer)
{
    switch (message->type) {
    case GM_MESSAGE_TERMS_ASK:
        return gm_broker_terms_ask(broker);
    case GM_MESSAGE_CREDIT:
        return gm_broker_credit(broker, &message->credit);
    case GM_MESSAGE_BUDGET:
        return message->budget.recheck != 0 ? gm_broker_recheck_ask(broker, &message->budget)
                                            : gm_broker_budget(broker, &message->budget);
    case GM_MESSAGE_ACCOUNT_ASK:
        return gm_broker_account_ask(broker, &message->account_ask);
    case GM_MESSAGE_BALANCES_ASK:
        return gm_broker_balances_ask(broker, &message->balances_ask);
    case GM_MESSAGE_EARNINGS_ASK:
        return gm_broker_earnings_ask(broker, &message->earnings_ask);
    case GM_MESSAGE_LOAD_ASK:
        return gm_broker_load_ask(broker);
    case GM_MESSAGE_PAYOUT:
        return gm_broker_payout_ask(broker, &message->payout);
    case GM_MESSAGE_SETTLE:
        return gm_broker_settle(broker, &message->settle);
    case GM_MESSAGE_REQUEST_ASK:
        return gm_broker_request_ask(broker, &message->request_ask);
    case GM_MESSAGE_FETCHED:
        return gm_broker_fetched(broker, &message->fetched);
    case GM_MESSAGE_BOND:
        return gm_broker_stake_ask(broker, &message->bond);
    default:
        return worker_request(broker, message, peer);
    }
}

/* `peer` is NULL on the read-only path, and for keys that are not served. */
static enum gm_status request(struct gm_broker *broker, struct gm_broker_peer *peer)
{
    const struct gm_message *message = broker->event->message;
    struct gm_error err;
    if (gm_broker_may_send(broker, &broker->event->peer, message->type, &err) != GM_OK)
        return refuse(broker, &err);
    if (gm_broker_is_members_request(message->type))
        return gm_broker_members_request(broker);
    switch (message->type) {
    case GM_MESSAGE_SUBMIT:
        return gm_broker_submit(broker, &message->submit);
    case GM_MESSAGE_JOB_ASK:
        return peer == NULL ? gm_broker_job_ask(broker, &message->job_ask)
                            : gm_broker_restore_job_ask(broker, &message->job_ask);
    case GM_MESSAGE_JOB_LIST:
        return gm_broker_job_list(broker);
    case GM_MESSAGE_CANCEL:
        return gm_broker_cancel(broker, &message->cancel);
    case GM_MESSAGE_PRIORITY:
        return gm_broker_priority_ask(broker, &message->priority);
    case GM_MESSAGE_SHARE_ASK:
        return gm_broker_share_ask(broker, &message->share_ask);
    case GM_MESSAGE_STATE_ASK:
        return gm_broker_state_ask(broker, &message->state_ask);
    case GM_MESSAGE_FEED:
        return gm_broker_feed(broker, &message->feed);
    case GM_MESSAGE_FEED_HALT:
        return gm_broker_feed_halt(broker, &message->feed_halt);
    case GM_MESSAGE_FEEDS_ASK:
        return gm_broker_feeds_ask(broker, &message->feeds_ask);
    case GM_MESSAGE_JOB_AUDIT_ASK:
        return gm_broker_job_audit_ask(broker, &message->job_audit_ask);
    case GM_MESSAGE_KEPT_ASK:
        return gm_broker_kept_ask(broker, &message->kept_ask);
    case GM_MESSAGE_RESULT_ASK:
        return gm_broker_result_ask(broker, &message->result_ask);
    case GM_MESSAGE_BROKER_ASK:
        return gm_broker_info_ask(broker);
    case GM_MESSAGE_WORKER_ASK:
        return gm_broker_worker_ask(broker, &message->worker_ask);
    case GM_MESSAGE_CURVE_ASK:
        return gm_broker_loss_curve_ask(broker, &message->curve_ask);
    case GM_MESSAGE_PAGE_ASK:
        return gm_broker_page_ask(broker, &message->page_ask);
    case GM_MESSAGE_PROPOSED_ASK:
        return gm_broker_proposed_ask(broker);
    case GM_MESSAGE_ASSENT:
        return gm_broker_assent(broker, &message->assent);
    case GM_MESSAGE_OFFER_ASK:
        return gm_broker_offer_ask(broker, &message->offer_ask);
    case GM_MESSAGE_EXPLAIN_ASK:
        return gm_broker_explain_ask(broker, &message->explain_ask);
    case GM_MESSAGE_SUPPLY_ASK:
        return gm_broker_supply_ask(broker, &message->supply_ask);
    case GM_MESSAGE_ADMITTED_ASK:
        return gm_broker_admitted_ask(broker, &message->admitted_ask);
    default:
        return money_request(broker, message, peer);
    }
}

static enum gm_status request_within_quota(struct gm_broker *broker, struct gm_broker_peer *peer)
{
    const struct gm_key_public *key = &broker->event->peer;
    bool refused = false;
    if (gm_broker_serves(broker, key) || gm_broker_member_record(broker, key) != NULL)
        GM_TRY(gm_broker_throttle(broker, &refused)); /* it would keep a record of a stranger */
    return refused ? GM_OK : request(broker, peer);
}

bool gm_broker_is_look(enum gm_message_type type)
{
    return type == GM_MESSAGE_JOB_ASK || type == GM_MESSAGE_JOB_LIST ||
           type == GM_MESSAGE_BROKER_ASK || type == GM_MESSAGE_WORKER_ASK ||
           type == GM_MESSAGE_CURVE_ASK || type == GM_MESSAGE_TERMS_ASK ||
           type == GM_MESSAGE_EXPLAIN_ASK || type == GM_MESSAGE_PAGE_ASK;
}

enum gm_status gm_broker_look(struct gm_broker *broker, const struct gm_broker_event *event,
                              struct gm_broker_out *out)
{
    broker->event = event;
    broker->out = out;
    enum gm_status status = request_within_quota(broker, NULL); /* of no worker */
    broker->event = NULL;
    broker->out = NULL;
    return status;
}

/* ---- a step ---- */

/* Forgets peers that were not heard for long: they are known by their key alone. */
static void peers_trim(struct gm_broker *broker)
{
    uint64_t now = broker->event->now.mono_ms;
    uint64_t long_ms = GM_BROKER_FORGOTTEN_HEARTBEATS * broker->config.heartbeat_ms;
    size_t kept = 0;
    for (size_t i = 0; i < broker->peer_count; i++) {
        struct gm_broker_peer *peer = broker->peers[i];
        if (now > peer->alive_mono_ms && now - peer->alive_mono_ms > long_ms)
            gm_broker_peer_free(peer);
        else
            broker->peers[kept++] = peer;
    }
    broker->peer_count = kept;
    broker->peers_trim_at = kept < PEERS_MAX / 2 ? PEERS_MAX : 2 * kept;
}

static enum gm_status peer_note(struct gm_broker *broker, struct gm_broker_peer **out)
{
    if (broker->peer_count >= broker->peers_trim_at)
        peers_trim(broker);
    GM_TRY(gm_broker_peer_get(broker, &broker->event->peer, out));
    (*out)->alive_mono_ms = broker->event->now.mono_ms;
    if (broker->event->message->type == GM_MESSAGE_PRESENCE ||
        broker->event->message->type == GM_MESSAGE_UNNEEDED_ASK)
        return GM_OK; /* no job may wait for a worker that is only alive */
    (*out)->heard_mono_ms = broker->event->now.mono_ms;
    (*out)->sent = false;
    if ((*out)->house)
        broker->house_mono_ms = broker->event->now.mono_ms;
    return GM_OK;
}

static enum gm_status tick(struct gm_broker *broker)
{
    GM_TRY(gm_broker_missing_tick(broker));
    GM_TRY(gm_broker_leases_tick(broker));
    gm_broker_supplies_update(broker);
    gm_broker_sites_tick(broker);
    GM_TRY(gm_broker_segments_tick(broker));
    GM_TRY(gm_broker_stages_tick(broker));
    GM_TRY(gm_broker_jobs_tick(broker));
    GM_TRY(gm_broker_checkpoints_tick(broker));
    GM_TRY(gm_alarm_tick(broker, gm_broker_job_text));
    GM_TRY(gm_broker_devices_tick(broker));
    GM_TRY(gm_broker_attendance_tick(broker));
    gm_broker_escrows_tick(broker);
    GM_TRY(gm_broker_ledger_tick(broker));
    GM_TRY(gm_broker_terms_tick(broker));
    gm_broker_price_tick(broker);
    GM_TRY(gm_broker_pay_tick(broker));
    GM_TRY(gm_broker_stakes_tick(broker));
    GM_TRY(gm_broker_restore_refund(broker));
    GM_TRY(gm_broker_lost_disputes_tick(broker));
    GM_TRY(gm_broker_budgets_tick(broker));
    peers_trim(broker);
    return GM_OK;
}

static enum gm_status event_take(struct gm_broker *broker)
{
    const struct gm_broker_event *event = broker->event;
    struct gm_broker_peer *peer = NULL;
    struct gm_error err;
    switch (event->kind) {
    case GM_BROKER_REQUEST:
        if (gm_broker_serves(broker, &event->peer)) /* nothing is kept of strangers */
            GM_TRY(peer_note(broker, &peer));
        return request_within_quota(broker, peer);
    case GM_BROKER_STAGE:
        if (gm_broker_may_send(broker, &event->peer, GM_MESSAGE_SUBMIT, &err) != GM_OK)
            return refuse(broker, &err);
        return gm_broker_stage(broker);
    case GM_BROKER_GONE:
        gm_broker_parked_gone(broker, event->handle);
        return GM_OK;
    case GM_BROKER_PAUSE:
        snprintf(broker->paused, sizeof broker->paused, "%s",
                 event->reason == NULL ? "" : event->reason);
        return GM_OK;
    case GM_BROKER_CHECKED:
        return gm_broker_checked(broker, event->checked);
    case GM_BROKER_TICK:
        return tick(broker);
    case GM_BROKER_NOTICES:
        return gm_broker_notices_take(broker);
    case GM_BROKER_MAIL:
        return gm_broker_mail_take(broker);
    }
    return GM_OK;
}

/* After a restore the ledger and the bans are newer than jobs and leases. */
static enum gm_status reconcile(struct gm_broker *broker)
{
    if (broker->reconciled)
        return GM_OK;
    broker->reconciled = true;
    GM_TRY(gm_broker_migration_begin(broker));
    GM_TRY(gm_broker_missing_begin(broker));
    GM_TRY(gm_broker_bans_enforce(broker));
    GM_TRY(gm_broker_disputes_reconcile(broker));
    GM_TRY(gm_broker_restore_reconcile(broker));
    GM_TRY(gm_broker_migration_finish(broker));
    GM_TRY(gm_broker_options_store(broker));
    GM_TRY(gm_broker_members_begin(broker));
    return gm_broker_expel(broker);
}

enum gm_status gm_broker_step(struct gm_broker *broker, const struct gm_broker_event *event,
                              struct gm_broker_out *out)
{
    broker->event = event;
    broker->out = out;
    broker->drawn = 0;
    GM_TRY(gm_broker_absence_note(broker));
    GM_TRY(reconcile(broker));
    if (broker->config.price != 0 && broker->ledger.book.terms.size_bytes == 0)
        GM_TRY(gm_broker_terms_tick(broker)); /* every lease names them */
    GM_TRY(event_take(broker));
    for (size_t i = 0; i < broker->index.active_count; i++) {
        if (broker->index.active[i]->touched)
            GM_TRY(gm_broker_job_settle(broker, broker->index.active[i]));
    }
    GM_TRY(gm_broker_checks_issue(broker));
    gm_broker_supplies_update(broker);
    GM_TRY(gm_broker_parked_serve(broker));
    GM_TRY(gm_broker_flush(broker));
    broker->event = NULL;
    broker->out = NULL;
    return GM_OK;
}
