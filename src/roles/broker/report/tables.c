#include "roles/broker/report/tables.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/json/json_write.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "kernels/dialect.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/devices/attendance.h"
#include "roles/broker/devices/failures.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/report/listing.h"
#include "roles/broker/state/devices.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/proven.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/assurance.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"

enum { TROUBLE_MS = 12000, DEVICES_TEXT_SIZE = GM_SLOTS_MAX * (GM_BROKER_DEVICE_NAME_SIZE + 8) };

struct source {
    const struct gm_broker *broker;
    uint64_t mono_ms;
    /* Only the table of buyers uses this field and the next. */
    const struct gm_broker_job **by_owner;
    double usage_flops;
};

const char *gm_broker_key_name(const struct gm_broker *broker, const struct gm_key_public *key)
{
    const struct gm_broker_member *member = gm_broker_member_find(broker, key);
    return member != NULL ? member->name : "";
}

/* ---- jobs ---- */

static uint64_t seconds_left(const struct gm_broker_job *job)
{
    const struct gm_recipe *recipe = &job->recipe;
    if (!job->loaded || gm_broker_job_over(job) || job->timing.tokens_per_s == 0)
        return 0;
    const uint64_t tokens = (uint64_t)recipe->samples_per_step * recipe->tokens_per_sample;
    return tokens *
           (recipe->step_count - gm_broker_job_progress(job) + gm_broker_recheck_steps(job)) /
           job->timing.tokens_per_s;
}

/* The time runs from the submission, so it includes any wait for workers. */
void gm_broker_job_times_write(const struct gm_broker_job *job, uint64_t unix_ms,
                               struct gm_buf *out)
{
    const bool runs = gm_broker_job_shown_state(job) == GM_JOB_RUNNING;
    const uint64_t end_ms = runs ? unix_ms : job->ended_unix_ms;
    if (job->submitted_unix_ms == 0 || end_ms <= job->submitted_unix_ms)
        return;
    const double seconds = (double)(end_ms - job->submitted_unix_ms) / 1000;
    const uint64_t progress = gm_broker_job_progress(job);
    const double steps = (double)(progress - gm_u64_min(job->segments.moved_steps, progress));
    gm_json_write_u64(out, "submitted_unix_ms", job->submitted_unix_ms);
    gm_json_write_real(out, "seconds", seconds);
    gm_json_write_real(out, "mean_tokens_per_s",
                       steps * job->recipe.samples_per_step * job->recipe.tokens_per_sample /
                           seconds);
}

void gm_broker_job_row(const struct gm_broker *broker, const struct gm_broker_job *job,
                       struct gm_row *row)
{
    static const char *const states[] = {"", "running", "done", "cancelled", "diverged", "failed"};
    const enum gm_job_state state = gm_broker_job_shown_state(job);
    const uint32_t step =
        gm_broker_job_progress(job) - gm_broker_loss_curve_empty_rounds(job, &(uint32_t){0});
    const uint32_t steps = job->loaded ? job->recipe.step_count : 0;
    const bool unfunded = gm_broker_job_is_unfunded(broker, job);
    /* Running jobs come first, then the newest. */
    gm_row_begin(row, states[state],
                 (state == GM_JOB_RUNNING ? INT64_MAX : UINT64_MAX) - job->number);
    gm_row_id(row, "id", job->id.bytes, GM_ID_BYTES);
    gm_row_count(row, "number", job->number);
    gm_row_text(row, "name", job->loaded ? job->recipe.name : "?");
    gm_row_id(row, "owner", job->owner.bytes, GM_KEY_SIZE);
    gm_row_text(row, "owner_name", gm_broker_key_name(broker, &job->owner));
    gm_row_text(row, "profile", job->loaded ? gm_profile_name(job->recipe.profile) : "?");
    gm_row_text(row, "base", job->base_name);
    gm_row_count(row, "step", step);
    gm_row_count(row, "steps", steps);
    gm_row_text(row, "setback", gm_broker_setback_why(job));
    gm_row_count(row, "replicas", job->recipe.diloco.replicas);
    gm_row_count(row, "inner_steps", job->recipe.diloco.inner_steps);
    gm_row_real(row, "progress", steps > 0 ? (double)step / steps : 0);
    gm_row_real(row, "loss", gm_bits_f32(gm_broker_loss_newest(job)));
    gm_row_real(row, "loss_validation", gm_bits_f32(gm_broker_loss_curve_validation(job)));
    gm_row_count(row, "tokens_per_s",
                 gm_broker_job_over(job) || unfunded ? 0 : job->timing.tokens_per_s);
    gm_row_real(row, "real_token_share", job->real_ppm == 0 ? NAN : (double)job->real_ppm / GM_PPM);
    gm_row_count(row, "seconds_left", unfunded ? 0 : seconds_left(job));
    gm_row_count(row, "reissued", job->reissued);
    gm_row_count(row, "rejected", job->rejected);
    gm_row_count(row, "rewinds", job->rewinds);
    const struct gm_assurance known = gm_broker_assurance(broker, job);
    gm_row_count(row, "doubtful_steps", known.doubtful);

    gm_row_count(row, "single_steps", known.single);
    gm_row_real(row, "unaudited",
                known.unreached.known ? (double)known.unreached.ppm / GM_PPM : NAN);
    gm_row_count(row, "disputes", known.disputes);
    gm_row_count(row, "disputed_steps", known.disputed);
    gm_row_count(row, "even_draw", job->segments.second.choice == GM_SECOND_EVEN);
    gm_row_credits(row, "cost", gm_broker_job_cost_nano(job));
    gm_row_count(row, "waits_for_budget", unfunded);
}

static bool job_get(const void *ctx, size_t at, struct gm_row *row)
{
    const struct source *source = ctx;
    gm_broker_job_row(source->broker, source->broker->jobs[at], row);
    return true;
}

/* ---- workers ---- */

bool gm_broker_device_online(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                             uint32_t slot, uint64_t mono_ms, struct gm_broker_description *out)
{
    return gm_broker_device_state(broker, peer, slot, mono_ms).online &&
           gm_broker_device_describe(broker, peer, slot, out);
}

static uint32_t devices_online(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint64_t mono_ms)
{
    struct gm_broker_description said;
    uint32_t count = 0;
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++)
        count += gm_broker_device_online(broker, peer, i, mono_ms, &said);
    return count;
}

const char *gm_broker_worker_recent_error(const struct gm_broker_peer *peer, uint64_t mono_ms)
{
    return peer != NULL && mono_ms < peer->trouble_mono_ms + TROUBLE_MS ? peer->trouble : "";
}

void gm_broker_worker_errors_text(const struct gm_broker_peer *peer, uint64_t mono_ms,
                                  char out[static GM_WIRE_TEXT_MAX])
{
    (void)snprintf(out, GM_WIRE_TEXT_MAX, "%s", gm_broker_worker_recent_error(peer, mono_ms));
    for (uint32_t i = 0; peer != NULL && i < GM_SLOTS_MAX; i++) {
        if (!gm_broker_slot_keeps_failing(&peer->slots[i]))
            continue;
        gm_text_append(out, GM_WIRE_TEXT_MAX, "%sslot %u ", out[0] != '\0' ? "; " : "", i);
        gm_broker_failures_append(&peer->slots[i], out);
    }
}

void gm_broker_worker_versions(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint64_t mono_ms, char out[static GM_BROKER_VERSIONS_SIZE])
{
    out[0] = '\0';
    for (uint32_t i = 0; peer != NULL && i < GM_SLOTS_MAX; i++) {
        const struct gm_broker_slot *slot = &peer->slots[i];
        const char *version = slot->version;
        const size_t length = strlen(out);
        if (slot->there &&
            gm_broker_device_state(broker, peer, i, mono_ms).activity != GM_ACTIVITY_GONE &&
            strstr(out, version) == NULL)
            (void)snprintf(out + length, GM_BROKER_VERSIONS_SIZE - length, "%s%s",
                           length > 0 ? ", " : "", version);
    }
}

bool gm_broker_worker_is_listed(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                                uint64_t mono_ms)
{
    return gm_broker_machines_of(broker, &peer->key, mono_ms).whole.activity != GM_ACTIVITY_GONE ||
           gm_broker_worker_recent_error(peer, mono_ms)[0] != '\0';
}

void gm_broker_activity_write(const struct gm_machine_state *state, struct gm_buf *out)
{
    gm_json_write_text(out, "activity", gm_activity_name(state->activity));
    gm_json_write_text(out, "activity_why", state->why);
}

void gm_broker_machines_write(const struct gm_broker_machines *all, struct gm_buf *out)
{
    gm_json_write_open(out, "machines", '[');
    for (size_t i = 0; i < all->count; i++) {
        gm_json_write_open(out, NULL, '{');
        gm_json_write_text(out, "label", all->at[i].label);
        gm_broker_activity_write(&all->at[i], out);
        gm_json_write_close(out, '}');
    }
    gm_json_write_close(out, ']');
}

size_t gm_broker_worker_index_end(const struct gm_broker *broker)
{
    return broker->worker_count + broker->peer_count;
}

const struct gm_key_public *gm_broker_worker_at(const struct gm_broker *broker, size_t at,
                                                uint64_t mono_ms)
{
    if (at < broker->worker_count)
        return &broker->workers[at]->key;
    const struct gm_broker_peer *peer = broker->peers[at - broker->worker_count];
    const bool listed = gm_broker_worker_find(broker, &peer->key) == NULL &&
                        gm_broker_worker_is_listed(broker, peer, mono_ms);
    return listed ? &peer->key : NULL;
}

/* Writes a list of device names, such as "2 x NVIDIA A100, CPU". */
static void names_join(const struct gm_broker_description *devices, uint32_t count,
                       char out[static DEVICES_TEXT_SIZE])
{
    int length = 0;
    out[0] = '\0';
    for (uint32_t i = 0, same = 1; i < count; i++, same++) {
        if (i + 1 < count && strcmp(devices[i].name, devices[i + 1].name) == 0)
            continue;
        char times[16] = "";
        if (same > 1)
            (void)snprintf(times, sizeof times, "%u \u00d7 ", same);
        length += snprintf(out + length, DEVICES_TEXT_SIZE - (size_t)length, "%s%s%s",
                           length > 0 ? ", " : "", times,
                           devices[i].name[0] != '\0' ? devices[i].name : "unnamed device");
        same = 0;
    }
}

static void device_cells_add(const struct gm_broker *broker, const struct gm_key_public *key,
                             uint64_t mono_ms, struct gm_row *row)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    struct gm_broker_description devices[GM_SLOTS_MAX];
    uint64_t memory_bytes = 0, flops_per_s = 0, job_flops_per_s = 0, price_min = 0;
    uint32_t count = 0;
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++) {
        if (!gm_broker_device_online(broker, peer, i, mono_ms, &devices[count]))
            continue;
        const struct gm_broker_device_metrics *said = &devices[count++].figures;
        /* This speed was measured on the slot's last shards or segment. */
        const double pace = peer->slots[i].pace.flops_per_s;
        const uint64_t measured = pace >= 1 && pace < 1e17 ? (uint64_t)pace : 0;
        job_flops_per_s += measured;
        const uint64_t rate =
            measured != 0 ? measured : gm_broker_rate(broker, key, i, GM_PROFILE_EXACT);
        if (price_min == 0 || said->price_min < price_min)
            price_min = said->price_min;
        memory_bytes += said->memory_bytes;
        flops_per_s += rate != 0 ? rate : said->flops_claimed;
    }
    char *names = gm_row_text_alloc(row, DEVICES_TEXT_SIZE);
    names_join(devices, count, names);
    gm_row_text(row, "hardware", names);
    gm_row_count(row, "devices", count);
    gm_row_count(row, "memory_bytes", memory_bytes);
    gm_row_count(row, "flops_per_s", flops_per_s);
    gm_row_count(row, "job_flops_per_s", job_flops_per_s);
    gm_row_credits(row, "price_min", price_min);
    char *versions = gm_row_text_alloc(row, GM_BROKER_VERSIONS_SIZE);
    gm_broker_worker_versions(broker, peer, mono_ms, versions);
    gm_row_text(row, "version", versions);
    char *troubles = gm_row_text_alloc(row, GM_WIRE_TEXT_MAX);
    gm_broker_worker_errors_text(peer, mono_ms, troubles);
    gm_row_text(row, "trouble", troubles);
}

static void activity_cells_add(const struct gm_broker *broker, const struct gm_key_public *key,
                               const struct gm_machine_state *state, struct gm_row *row)
{
    const bool gone = state->activity == GM_ACTIVITY_GONE;
    const struct gm_broker_attendance *attendance = gm_broker_attendance_of(broker, key);
    gm_row_text(row, "label", attendance->label);
    gm_row_real(row, "computing_share",
                attendance->connected_ms == 0
                    ? NAN
                    : (double)attendance->computing_ms / (double)attendance->connected_ms);
    gm_row_count(row, "left_unix_ms", gone ? attendance->seen_unix_ms : 0);
    gm_row_text(row, "left_why", gone ? state->why : "");
    gm_row_text(row, "activity", gm_activity_name(state->activity));
    gm_row_text(row, "activity_why", state->why);
}

static void track_record_cells_add(const struct gm_broker *broker,
                                   const struct gm_broker_worker *worker, struct gm_row *row)
{
    const struct gm_broker_escrow *pay = &worker->pay.escrow;
    gm_row_count(row, "proven_flops_per_s", gm_broker_proven_total(broker, worker).flops_per_s);
    gm_row_count(row, "verified_flops", worker->verified_flops);
    gm_row_count(row, "tasks_done", worker->accepted + worker->as_trusted.tasks);
    gm_row_count(row, "tasks_dropped", worker->dropped);
    gm_row_count(row, "accepted_flops",
                 gm_broker_escrow_held(&worker->escrow) + worker->escrow.released +
                     worker->as_trusted.flops);
    gm_row_credits(row, "earned",
                   gm_broker_escrow_held(pay) + pay->released + worker->as_trusted.nano);
}

bool gm_broker_key_has_lease(const struct gm_broker *broker, const struct gm_key_public *key,
                             const struct gm_broker_id *job)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, key);
    for (size_t i = 0; i < own.count; i++) {
        if (gm_broker_lease_open(own.at[i]) &&
            (job == NULL || gm_broker_id_equal(&own.at[i]->job, job)))
            return true;
    }
    return false;
}

void gm_broker_worker_row(const struct gm_broker *broker, const struct gm_key_public *key,
                          uint64_t mono_ms, struct gm_row *row)
{
    /* This empty record stands in for a worker that has done nothing yet. */
    static const struct gm_broker_worker unknown;
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const struct gm_broker_member *member = gm_broker_member_find(broker, key);
    const char *banned = member != NULL && member->banned ? "banned by the operator" : NULL;
    if (worker != NULL && worker->banned)
        banned = worker->why;
    const bool online = devices_online(broker, gm_broker_peer_find(broker, key), mono_ms) > 0;
    const struct gm_machine_state state = gm_broker_machines_of(broker, key, mono_ms).whole;
    /* Busy and idle workers rank alike, so that rows do not change places with every task. */
    if (banned != NULL)
        gm_row_begin(row, "banned", 1);
    else if (!online)
        gm_row_begin(row, "offline", state.activity == GM_ACTIVITY_GONE ? 2 : 0);
    else
        gm_row_begin(row, gm_broker_key_has_lease(broker, key, NULL) ? "busy" : "idle", 0);
    if (banned == NULL)
        row->activity = gm_activity_name(state.activity);
    gm_row_id(row, "key", key->bytes, GM_KEY_SIZE);
    gm_row_text(row, "name", member != NULL ? member->name : "");
    gm_row_text(row, "groups", member != NULL ? member->groups : "");
    gm_row_flag(row, "house", gm_broker_is_house(broker, key));
    gm_row_text(row, "banned", banned != NULL ? banned : "");
    device_cells_add(broker, key, mono_ms, row);
    activity_cells_add(broker, key, &state, row);
    track_record_cells_add(broker, worker != NULL ? worker : &unknown, row);
}

static bool worker_get(const void *ctx, size_t at, struct gm_row *row)
{
    const struct source *source = ctx;
    const struct gm_key_public *key = gm_broker_worker_at(source->broker, at, source->mono_ms);
    if (key != NULL)
        gm_broker_worker_row(source->broker, key, source->mono_ms, row);
    return key != NULL;
}

static void worker_machines_write(const void *ctx, size_t at, struct gm_buf *out)
{
    const struct source *source = ctx;
    const struct gm_broker_machines all = gm_broker_machines_of(
        source->broker, gm_broker_worker_at(source->broker, at, source->mono_ms), source->mono_ms);
    gm_broker_machines_write(&all, out);
}

/* ---- buyers and members ---- */

static int owner_compare(const void *left, const void *right)
{
    const struct gm_broker_job *const *a = left, *const *b = right;
    return memcmp((*a)->owner.bytes, (*b)->owner.bytes, GM_KEY_SIZE);
}

static int job_owner_compare(const void *key, const void *element)
{
    return memcmp(key, (*(const struct gm_broker_job *const *)element)->owner.bytes, GM_KEY_SIZE);
}

/* Finds the buyer of row `at`, and returns false if there is none. The first rows stand for the
   jobs in `by_owner`, and the others for the accounts of buyers whose jobs are all removed. */
static bool row_buyer_find(const struct source *source, size_t at, struct gm_key_public *key)
{
    const struct gm_broker *broker = source->broker;
    if (at < broker->job_count) {
        *key = source->by_owner[at]->owner;
        return at == 0 || job_owner_compare(key->bytes, &source->by_owner[at - 1]) != 0;
    }
    const struct gm_broker_account *account = broker->ledger.accounts[at - broker->job_count];
    *key = broker->config.key->public_key;
    if (account->row.account.bytes[0] == GM_ACCOUNT_FREE)
        memcpy(key->bytes, gm_account_owner_id(&account->row.account).data, GM_KEY_SIZE);
    return account->budgeted_nano != 0 && bsearch(key->bytes, source->by_owner, broker->job_count,
                                                  sizeof(void *), job_owner_compare) == NULL;
}

static bool buyer_get(const void *ctx, size_t at, struct gm_row *row)
{
    static const struct gm_broker_buyer gone = {.weight = 1};
    const struct source *source = ctx;
    const struct gm_broker *broker = source->broker;
    uint64_t count = 0, running = 0, unspent_nano = 0;
    struct gm_key_public key;
    if (!row_buyer_find(source, at, &key))
        return false;
    for (; at + count < broker->job_count &&
           job_owner_compare(key.bytes, &source->by_owner[at + count]) == 0;
         count++) {
        const struct gm_broker_job *job = source->by_owner[at + count];
        running += gm_broker_job_shown_state(job) == GM_JOB_RUNNING &&
                   !gm_broker_job_is_unfunded(broker, job);
        unspent_nano += gm_broker_balance(broker, gm_account_make(GM_ACCOUNT_JOB, job->id.bytes));
    }
    const size_t index = gm_broker_buyer_index(broker, &key);
    const struct gm_broker_buyer *buyer =
        index < broker->buyers.count && gm_key_public_equal(&broker->buyers.at[index]->key, &key)
            ? broker->buyers.at[index]
            : &gone;
    gm_row_begin(row, running > 0 ? "active" : "idle", running == 0);
    gm_row_id(row, "key", key.bytes, GM_KEY_SIZE);
    gm_row_text(row, "name", gm_broker_key_name(broker, &key));
    gm_row_count(row, "jobs", count);
    gm_row_count(row, "jobs_running", running);
    gm_row_credits(row, "cost",
                   gm_u64_saturating_sub(gm_broker_budgeted_nano(broker, &key), unspent_nano));
    gm_row_count(row, "weight", buyer->weight);
    gm_row_real(row, "usage_flops", buyer->usage.flops);
    gm_row_real(row, "usage_share",
                source->usage_flops > 0 ? buyer->usage.flops / source->usage_flops : 0);
    gm_row_count(row, "staged_bytes", buyer->staged_bytes);
    return true;
}

static bool member_get(const void *ctx, size_t at, struct gm_row *row)
{
    static const char *const roles[] = {"", "worker", "buyer", "worker, buyer"};
    const struct gm_broker *broker = ((const struct source *)ctx)->broker;
    const struct gm_broker_member *member = broker->roster.members[at];
    gm_row_begin(row, member->banned ? "banned" : "active", member->joined_unix_ms);
    gm_row_id(row, "key", member->key.bytes, GM_KEY_SIZE);
    gm_row_text(row, "name", member->name);
    gm_row_text(row, "label", gm_broker_attendance_of(broker, &member->key)->label);
    gm_row_text(row, "roles", roles[member->roles & GM_ROLES_ALL]);
    gm_row_text(row, "groups", member->groups);
    gm_row_flag(row, "vouched", member->vouched);
    gm_row_count(row, "joined_unix_ms", member->joined_unix_ms);
    return !member->removed;
}

static enum gm_status buyers_write(struct source *source, const struct gm_listing_query *query,
                                   struct gm_buf *out)
{
    const size_t count = source->broker->job_count;
    source->by_owner = gm_mem_new(count + 1, sizeof(void *));
    if (source->by_owner == NULL)
        return GM_NO_MEMORY;
    for (size_t i = 0; i < count; i++)
        source->by_owner[i] = source->broker->jobs[i];
    for (size_t i = 0; i < source->broker->buyers.count; i++)
        source->usage_flops += source->broker->buyers.at[i]->usage.flops;
    qsort(source->by_owner, count, sizeof(void *), owner_compare);
    const enum gm_status status = gm_listing_write(
        &(struct gm_listing){count + source->broker->ledger.account_count, buyer_get, source, NULL},
        query, out);
    gm_mem_free(source->by_owner);
    return status;
}

enum gm_status gm_broker_table_write(const struct gm_broker *broker, uint64_t mono_ms,
                                     const char *name, const struct gm_listing_query *query,
                                     struct gm_buf *out)
{
    struct source source = {.broker = broker, .mono_ms = mono_ms};
    struct gm_listing listing;
    if (strcmp(name, "buyers") == 0)
        return buyers_write(&source, query, out);
    if (strcmp(name, "jobs") == 0)
        listing = (struct gm_listing){broker->job_count, job_get, &source, NULL};
    else if (strcmp(name, "workers") == 0)
        listing = (struct gm_listing){gm_broker_worker_index_end(broker), worker_get, &source,
                                      worker_machines_write};
    else if (strcmp(name, "members") == 0)
        listing = (struct gm_listing){broker->roster.member_count, member_get, &source, NULL};
    else
        return GM_NOT_FOUND;
    return gm_listing_write(&listing, query, out);
}
