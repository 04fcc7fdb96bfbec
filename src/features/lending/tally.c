#include "features/lending/tally.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/buying/job_json.h"
#include "features/lending/day.h"
#include "foundations/base/file.h"
#include "foundations/base/json/json_get.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "foundations/trust/cbor/cbor.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_verdict.h"
#include "training/job/cost.h"

enum {
    VERSION = 1,
    LOOK_MS = 1000,
    /* A backlog of receipts is read in pieces, with this pause so that other threads can take the
       lock. */
    BEHIND_MS = 20,
    SAVE_MS = 60000,
    PIECE_BYTES = 256 << 10,
    STATE_BYTES = 16 << 20,
    OPEN_MAX = 1024,
    /* This many pieces of receipts are read before the worker starts, which is enough after a
       crash. */
    FIRST_PIECES = 16,
    /* A lease that has no result after this long was returned or lost. */
    RESULT_WAIT_S = 2 * 86400,
    VERDICT_WAIT_S = 31 * 86400, /* A worker asks for a verdict this long. */
    ROW_SIZE = 512,
};

static const char *const count_names[GM_TALLY_COUNTS] = {
    "paid", "unpaid", "void", "returned", "pay_nano", "pay_rest", "metered_pay_nano", "expired"};

static void count_set(json_t *object, const char *name, uint64_t count)
{
    (void)json_object_set_new(object, name, json_integer((json_int_t)gm_u64_min(count, INT64_MAX)));
}

/* Returns the JSON object of this name in the tally's state, and creates it if need be. */
static json_t *state_object(const struct gm_tally *tally, const char *name)
{
    if (!json_is_object(json_object_get(tally->state, name)))
        (void)json_object_set_new(tally->state, name, json_object());
    return json_object_get(tally->state, name);
}

/* ---- counting the signed tokens: leases, attestations and verdicts ---- */

#define LEASE_NAME_SIZE (2 * GM_TOKEN_ID_BYTES + 1)

static const char *lease_name(char out[static LEASE_NAME_SIZE], const uint8_t *lease)
{
    gm_hex_encode(out, lease, GM_TOKEN_ID_BYTES);
    return out;
}

static void lease_token_record(struct gm_tally *tally, struct gm_bytes token)
{
    /* A lease without a job is a benchmark (a proof of capacity), and does not count as work. */
    static const uint8_t no_job[GM_TOKEN_ID_BYTES];
    char name[LEASE_NAME_SIZE];
    struct gm_lease_token lease;
    const struct gm_hash worker = gm_key_thumbprint(tally->key);
    if (gm_lease_token_open(&lease, token, NULL) != GM_OK ||
        !gm_key_public_equal(&lease.broker, tally->broker) ||
        !gm_hash_equal(&lease.worker, &worker) || memcmp(lease.job, no_job, sizeof no_job) == 0)
        return;
    json_t *open = json_object();
    count_set(open, "time", lease.issued_s);
    count_set(open, "price", lease.price);
    (void)json_object_set_new(state_object(tally, "open"), lease_name(name, lease.lease), open);
}

/* Tells a token of this run from one that an earlier process left uncounted. */
static bool is_of_this_run(const struct gm_tally *tally, uint64_t issued_s)
{
    return tally->caught_up || issued_s > tally->start_s;
}

static struct gm_energy *energy_meter(const struct gm_tally *tally)
{
    return tally->lending != NULL ? tally->lending->energy : NULL;
}

/* Records a result from the worker's attestation. A result that an earlier process left uncounted
   is not marked as metered, since that process has not saved its energy. */
static void result_token_record(struct gm_tally *tally, struct gm_bytes token)
{
    char name[LEASE_NAME_SIZE];
    struct gm_attestation said;
    if (gm_attestation_open(&said, token, NULL) != GM_OK)
        return;
    json_t *open = json_object_get(state_object(tally, "open"), lease_name(name, said.work.lease));
    count_set(open, "flops", said.work.flops);
    count_set(open, "busy_ns", said.time.device_busy_ns);
    count_set(open, "metered", energy_meter(tally) != NULL && is_of_this_run(tally, said.issued_s));
}

static void run_work_add(struct gm_tally *tally, const json_t *lease)
{
    tally->work.accepted++;
    tally->work.operations += gm_json_count_get(lease, "flops");
    tally->work.busy_ns += gm_json_count_get(lease, "busy_ns");
    if (tally->watcher != NULL)
        tally->watcher(tally->watcher_ctx, &tally->work);
}

/* Counts a verdict and removes its lease from the open ones, so that a repeated verdict does not
   count twice. */
static void verdict_token_record(struct gm_tally *tally, struct gm_bytes token)
{
    char name[LEASE_NAME_SIZE];
    struct gm_verdict_token verdict;
    if (gm_verdict_token_open(&verdict, token, NULL) != GM_OK)
        return;
    const json_t *open =
        json_object_get(state_object(tally, "open"), lease_name(name, verdict.lease));
    if (open == NULL)
        return;
    const bool accepted = verdict.finding == GM_FINDING_ACCEPTED ||
                          verdict.finding == GM_FINDING_REPLAYED ||
                          verdict.finding == GM_FINDING_AUDITED;
    const uint64_t price = gm_json_count_get(open, "price"),
                   flops = accepted ? gm_json_count_get(open, "flops") : 0;
    const uint64_t nano = gm_cost_nano(flops, price, &tally->counts[GM_TALLY_REST]);
    tally->counts[!accepted ? GM_TALLY_VOID : price != 0 ? GM_TALLY_PAID : GM_TALLY_UNPAID]++;
    tally->counts[GM_TALLY_PAY] += nano;
    if (gm_json_count_get(open, "metered") != 0) {
        tally->counts[GM_TALLY_METERED] += nano;
        if (price != 0 && energy_meter(tally) != NULL)
            gm_energy_paid_lease_record(tally->lending->energy, flops,
                                        gm_json_count_get(open, "busy_ns"));
    }
    if (accepted && is_of_this_run(tally, verdict.issued_s))
        run_work_add(tally, open);
    (void)json_object_del(state_object(tally, "open"), name);
}

static bool lease_is_listed(const struct gm_buf *leases,
                            const uint8_t lease[static GM_TOKEN_ID_BYTES])
{
    for (size_t i = 0; i + GM_TOKEN_ID_BYTES <= leases->size_bytes; i += GM_TOKEN_ID_BYTES) {
        if (memcmp(leases->data + i, lease, GM_TOKEN_ID_BYTES) == 0)
            return true;
    }
    return false;
}

/* Marks the results whose verdict the worker has stopped asking for, such as those that a broker
   restored from a backup has forgotten. New receipts must be read after this, because they may have
   the verdict. */
static void abandoned_results_mark(struct gm_tally *tally)
{
    uint8_t lease[GM_TOKEN_ID_BYTES];
    struct gm_buf awaited;
    const char *name;
    json_t *open;
    gm_buf_init(&awaited, STATE_BYTES);
    if (gm_lending_open_leases_list(tally->lending, &awaited) && awaited.status == GM_OK) {
        json_object_foreach(state_object(tally, "open"), name, open)
        {
            if (json_object_get(open, "flops") != NULL && gm_hex_decode(lease, sizeof lease, name))
                count_set(open, "dropped", !lease_is_listed(&awaited, lease));
        }
    }
    gm_buf_fini(&awaited);
}

/* Forgets the leases that can no longer get a verdict, and counts the results that await one. */
static void open_leases_expire(struct gm_tally *tally, bool behind)
{
    const uint64_t now_s = gm_clock_unix_s();
    json_t *leases = state_object(tally, "open"), *open;
    const char *name;
    void *next;
    tally->pending_count = tally->dropped_count = 0;
    json_object_foreach_safe(leases, next, name, open)
    {
        const bool done = json_object_get(open, "flops") != NULL;
        const uint64_t end_s =
            gm_json_count_get(open, "time") + (done ? VERDICT_WAIT_S : RESULT_WAIT_S);
        if ((!behind && end_s < now_s) || (!done && json_object_size(leases) > OPEN_MAX)) {
            tally->counts[GM_TALLY_EXPIRED] += done;
            (void)json_object_del(leases, name);
        } else if (gm_json_count_get(open, "dropped") != 0) {
            tally->dropped_count++;
        } else {
            tally->pending_count += done;
        }
    }
}

/* ---- receipts ---- */

/* Counts the complete signed tokens at the start of `bytes`, and returns how many bytes they
   take. */
static size_t tokens_count(struct gm_tally *tally, struct gm_bytes bytes)
{
    for (size_t used = 0;;) {
        struct gm_cbor_reader reader;
        struct gm_bytes token;
        gm_cbor_reader_init(&reader, (struct gm_bytes){bytes.data + used, bytes.size_bytes - used},
                            NULL);
        if (gm_cbor_skip(&reader, "token", &token) != GM_OK)
            return used;
        used += token.size_bytes;
        const enum gm_token_kind kind = gm_token_kind_of(token);
        if (kind == GM_TOKEN_LEASE)
            lease_token_record(tally, token);
        else if (kind == GM_TOKEN_ATTESTATION)
            result_token_record(tally, token);
        else if (kind == GM_TOKEN_VERDICT)
            verdict_token_record(tally, token);
    }
}

/* Counts the next piece of a file of receipts, and returns whether there is more to read. */
static bool receipts_piece_read(struct gm_tally *tally, const char *name)
{
    char path[GM_PATH_MAX];
    struct gm_file_info info;
    struct gm_file *file;
    size_t got_bytes = 0, used_bytes = 0;
    const uint64_t read_bytes = gm_json_count_get(state_object(tally, "receipts"), name);
    (void)snprintf(path, sizeof path, "%s/receipts/%s", tally->folder, name);
    if (!gm_pattern_matches("*.cborseq", name) || gm_path_info(path, &info, NULL) != GM_OK ||
        info.size_bytes <= read_bytes || gm_file_open(path, GM_FILE_READ, &file, NULL) != GM_OK)
        return false;
    const size_t size_bytes = (size_t)gm_u64_min(info.size_bytes - read_bytes, PIECE_BYTES);
    uint8_t *piece = gm_mem_new(size_bytes, 1);
    if (piece != NULL &&
        gm_file_read_at(file, read_bytes, piece, size_bytes, &got_bytes, NULL) == GM_OK)
        used_bytes = tokens_count(tally, (struct gm_bytes){piece, got_bytes});
    gm_mem_free(piece);
    gm_file_close(&file);
    count_set(state_object(tally, "receipts"), name, read_bytes + used_bytes);
    return got_bytes == PIECE_BYTES && used_bytes > 0;
}

/* Counts new receipts, up to the first file that has more than a piece of them. Returns whether
   more remain. */
static bool receipts_read(struct gm_tally *tally)
{
    char folder[GM_PATH_MAX];
    struct gm_names names;
    bool behind = false;
    (void)snprintf(folder, sizeof folder, "%s/receipts", tally->folder);
    (void)gm_dir_list(folder, &names, NULL);
    for (size_t i = 0; i < names.count && !behind; i++)
        behind = receipts_piece_read(tally, names.names[i]);
    gm_names_fini(&names);
    return behind;
}

struct gm_tally_work gm_tally_receipts_sum(const char *folder, const struct gm_key_public *key,
                                           const struct gm_key_public *broker)
{
    struct gm_tally tally = {
        .folder = folder, .key = key, .broker = broker, .caught_up = true, .state = json_object()};
    for (bool behind = tally.state != NULL; behind;)
        behind = receipts_read(&tally);
    json_decref(tally.state);
    return tally.work;
}

/* Brings the counts up to date, under the lock. Returns whether more receipts remain. */
static bool counts_update(struct gm_tally *tally)
{
    struct gm_runner_look look;
    if (gm_lending_runner_snapshot(tally->lending, &look)) {
        tally->counts[GM_TALLY_RETURNED] += look.returned_count - tally->returned_count;
        tally->returned_count = look.returned_count;
    }
    abandoned_results_mark(tally);
    const bool behind = receipts_read(tally);
    open_leases_expire(tally, behind);
    tally->caught_up = tally->caught_up || !behind;
    return behind;
}

/* ---- the file tally.json ---- */

static const char *state_path(const struct gm_tally *tally, char out[static GM_PATH_MAX])
{
    (void)snprintf(out, GM_PATH_MAX, "%s/tally.json", tally->folder);
    return out;
}

static bool state_field_equals(const json_t *state, const char *name, const char *hex)
{
    const char *stored = json_string_value(json_object_get(state, name));
    return stored != NULL && strcmp(stored, hex) == 0;
}

static void state_load(struct gm_tally *tally)
{
    char path[GM_PATH_MAX], broker[GM_KEY_HEX_SIZE], worker[GM_KEY_HEX_SIZE];
    struct gm_buf text;
    gm_buf_init(&text, STATE_BYTES);
    const enum gm_status status = gm_file_read(state_path(tally, path), &text, NULL);
    if (status == GM_OK)
        tally->state = json_loadb((const char *)text.data, text.size_bytes, 0, NULL);
    gm_buf_fini(&text);
    tally->foreign = gm_json_count_get(tally->state, "version") > VERSION;
    const bool readable = gm_json_count_get(tally->state, "version") == VERSION;
    (void)gm_key_public_hex(broker, tally->broker);
    (void)gm_key_public_hex(worker, tally->key);
    if (!readable || !state_field_equals(tally->state, "broker", broker) ||
        !state_field_equals(tally->state, "worker", worker)) {
        if (status != GM_NOT_FOUND)
            gm_log(tally->log, GM_LOG_WARN,
                   "%s %s, so this machine's work is counted anew from its receipts, and its "
                   "energy from now on",
                   path,
                   tally->foreign ? "is from a later version"
                   : readable     ? "is about another broker or key"
                                  : "cannot be read");
        json_decref(tally->state);
        tally->state =
            json_pack("{s:i, s:s, s:s}", "version", VERSION, "broker", broker, "worker", worker);
    }
    for (size_t i = 0; i < GM_TALLY_COUNTS; i++)
        tally->counts[i] = gm_json_count_get(tally->state, count_names[i]);
    tally->counts[GM_TALLY_REST] %= GM_COST_UNIT;
    if (tally->lending->energy != NULL)
        gm_energy_restore(tally->lending->energy, state_object(tally, "energy"));
}

/* Returns the new text of tally.json, which the caller frees, or NULL if memory runs out. */
static char *state_text(struct gm_tally *tally)
{
    for (size_t i = 0; i < GM_TALLY_COUNTS; i++)
        count_set(tally->state, count_names[i], tally->counts[i]);
    if (tally->lending->energy != NULL)
        gm_energy_store(tally->lending->energy, state_object(tally, "energy"));
    return json_dumps(tally->state, JSON_COMPACT);
}

/* Writes `text` to tally.json and takes ownership of it. */
static void state_save(const struct gm_tally *tally, char *text)
{
    char path[GM_PATH_MAX];
    struct gm_error err;
    if (text != NULL && !tally->foreign &&
        gm_file_write(state_path(tally, path), 0644,
                      (struct gm_bytes){(const uint8_t *)text, strlen(text)}, &err) != GM_OK)
        gm_log(tally->log, GM_LOG_WARN, "this machine's counts cannot be saved: %s", err.text);
    free(text);
}

/* The runner asks for the verdicts of the leases listed in receipts/unsettled, but writes that file
   only when it exits. This adds the results that a killed worker had submitted, and those whose
   verdict a worker has stopped asking for. */
static void unsettled_leases_restore(struct gm_tally *tally)
{
    char path[GM_PATH_MAX];
    uint8_t lease[GM_TOKEN_ID_BYTES];
    struct gm_buf leases;
    struct gm_error err;
    const char *name;
    json_t *open;
    (void)snprintf(path, sizeof path, "%s/receipts/unsettled", tally->folder);
    for (int i = 0; counts_update(tally); i++) {
        if (i == FIRST_PIECES)
            return;
    }
    gm_buf_init(&leases, OPEN_MAX * sizeof lease);
    const enum gm_status status = gm_file_read(path, &leases, NULL);
    const size_t kept_bytes = leases.size_bytes;
    json_object_foreach(state_object(tally, "open"), name, open)
    {
        if (json_object_get(open, "flops") != NULL && gm_hex_decode(lease, sizeof lease, name) &&
            !lease_is_listed(&leases, lease))
            gm_buf_append(&leases, lease, sizeof lease);
    }
    if ((status == GM_OK || status == GM_NOT_FOUND) && leases.size_bytes > kept_bytes &&
        gm_file_write(path, 0644, gm_buf_view(&leases), &err) != GM_OK)
        gm_log(tally->log, GM_LOG_WARN, "some verdicts will not be fetched: %s", err.text);
    gm_buf_fini(&leases);
}

/* ---- the thread ---- */

static void *tally_main(void *arg)
{
    struct gm_tally *tally = arg;
    uint64_t due_ms = 0, ticked_ms = gm_clock_monotonic_ms();
    for (bool closing = false, behind = true; !closing;) {
        struct timespec until;
        uint64_t price, fee_ppm;
        if (tally->lending->energy != NULL &&
            gm_earnings_feed_price_and_fee(tally->feed, &price, &fee_ppm))
            gm_energy_price_and_fee_set(tally->lending->energy, price, fee_ppm);
        const char *reason = tally->tick(tally->tick_ctx);
        gm_clock_deadline(&until, behind ? BEHIND_MS : LOOK_MS);
        (void)pthread_mutex_lock(&tally->lock);
        if (!tally->closing)
            (void)pthread_cond_timedwait(&tally->wake, &tally->lock, &until);
        closing = tally->closing;
        behind = counts_update(tally);
        const uint64_t now_ms = gm_clock_monotonic_ns() / 1000000;
        gm_day_time_add(state_object(tally, "day"), reason, now_ms - ticked_ms, gm_clock_unix_s());
        ticked_ms = now_ms;
        char *text = closing || now_ms >= due_ms ? state_text(tally) : NULL;
        (void)pthread_mutex_unlock(&tally->lock);
        due_ms = text != NULL ? now_ms + SAVE_MS : due_ms;
        state_save(tally, text);
    }
    return NULL;
}

void gm_tally_start(struct gm_tally *tally)
{
    tally->start_s = gm_clock_unix_s();
    state_load(tally);
    unsettled_leases_restore(tally);
    tally->started = gm_clock_locks_init(&tally->lock, &tally->wake) &&
                     pthread_create(&tally->thread, NULL, tally_main, tally) == 0;
    if (tally->started)
        return;
    gm_log(tally->log, GM_LOG_WARN, "there is no thread to count this machine's work");
    json_decref(tally->state);
    tally->state = NULL;
}

void gm_tally_watch(struct gm_tally *tally, gm_tally_watcher *watcher, void *ctx)
{
    if (!tally->started)
        return;
    (void)pthread_mutex_lock(&tally->lock);
    tally->watcher = watcher;
    tally->watcher_ctx = ctx;
    (void)pthread_mutex_unlock(&tally->lock);
}

void gm_tally_stop(struct gm_tally *tally)
{
    if (tally->state == NULL)
        return;
    (void)pthread_mutex_lock(&tally->lock);
    tally->closing = true;
    (void)pthread_cond_signal(&tally->wake);
    (void)pthread_mutex_unlock(&tally->lock);
    (void)pthread_join(tally->thread, NULL);
    (void)pthread_cond_destroy(&tally->wake);
    (void)pthread_mutex_lock(&tally->lock);
    json_decref(tally->state);
    tally->state = NULL;
    (void)pthread_mutex_unlock(&tally->lock);
}

/* ---- status reports ---- */

json_t *gm_tally_day_json(struct gm_tally *tally)
{
    if (!tally->started)
        return json_array();
    (void)pthread_mutex_lock(&tally->lock);
    json_t *day = gm_day_json(json_object_get(tally->state, "day"), gm_clock_unix_s());
    (void)pthread_mutex_unlock(&tally->lock);
    return day;
}

void gm_tally_totals_json_add(struct gm_tally *tally, json_t *view)
{
    if (!tally->started)
        return;
    json_t *machine = json_object();
    (void)pthread_mutex_lock(&tally->lock);
    if (tally->state != NULL)
        (void)counts_update(tally);
    count_set(view, "accepted", tally->work.accepted);
    count_set(view, "operations", tally->work.operations);
    for (size_t i = 0; i <= GM_TALLY_RETURNED; i++)
        count_set(machine, count_names[i], tally->counts[i]);
    count_set(machine, "pending", tally->pending_count);
    count_set(machine, "unknown", tally->dropped_count + tally->counts[GM_TALLY_EXPIRED]);
    (void)json_object_set_new(machine, "counting", json_boolean(!tally->caught_up));
    (void)json_object_set_new(machine, "pay", gm_credits_json(tally->counts[GM_TALLY_PAY]));
    const uint64_t metered_nano = tally->counts[GM_TALLY_METERED];
    (void)pthread_mutex_unlock(&tally->lock);
    (void)json_object_set_new(view, "machine", machine);
    (void)json_object_set_new(view, "day", gm_tally_day_json(tally));
    if (tally->lending->energy != NULL)
        (void)json_object_set_new(view, "energy",
                                  gm_energy_json(tally->lending->energy, metered_nano));
}

/* Formats the amount `name` of `object`, which may be negative, in the currency of the status
   `view`. */
static const char *money_text(char out[static GM_MONEY_CHARS + 1], const json_t *view,
                              const json_t *object, const char *name)
{
    const json_t *currency = json_object_get(json_object_get(view, "earnings"), "currency");
    const char *text = json_string_value(json_object_get(object, name));
    const bool negative = text != NULL && text[0] == '-';
    uint64_t nano;
    if (text == NULL || gm_text_credits(name, text + negative, &nano, NULL) != GM_OK)
        return "?";
    out[0] = '-';
    (void)gm_money_text(out + negative, nano, json_string_value(currency));
    return out;
}

void gm_tally_table_rows_emit(const json_t *view,
                              void (*row)(void *ctx, const char *name, const char *text), void *ctx)
{
    char text[ROW_SIZE], a[GM_MONEY_CHARS + 1], b[GM_MONEY_CHARS + 1];
    char when[GM_TEXT_TIME_CHARS], time[GM_TEXT_SIZE_CHARS];
    const json_t *machine = json_object_get(view, "machine");
    const json_t *energy = json_object_get(view, "energy");
    const uint64_t unmetered_s = gm_json_count_get(energy, "unmetered_seconds");
    if (machine == NULL)
        return;
    const uint64_t paid = gm_json_count_get(machine, "paid");
    const uint64_t unknown = gm_json_count_get(machine, "unknown");
    const bool counting = json_is_true(json_object_get(machine, "counting"));
    (void)snprintf(text, sizeof text, "%s%llu paid task%s",
                   counting ? "still counts its receipts; so far " : "", (unsigned long long)paid,
                   gm_text_s(paid));
    if (paid > 0)
        gm_text_append(text, sizeof text, " for %s before the fee",
                       money_text(a, view, machine, "pay"));
    for (size_t i = GM_TALLY_UNPAID; i <= GM_TALLY_RETURNED; i++)
        gm_text_append(text, sizeof text, ", %llu %s",
                       (unsigned long long)gm_json_count_get(machine, count_names[i]),
                       count_names[i]);
    gm_text_append(text, sizeof text, ", %llu pending",
                   (unsigned long long)gm_json_count_get(machine, "pending"));
    if (unknown > 0)
        gm_text_append(text, sizeof text, ", %llu with an unknown verdict",
                       (unsigned long long)unknown);
    row(ctx, "machine", text);
    if (energy == NULL)
        return;
    (void)snprintf(text, sizeof text, "%.3f kWh since %s, which cost %s",
                   (double)gm_json_count_get(energy, "joules") / 3.6e6,
                   gm_text_from_time(when, gm_json_count_get(energy, "since")),
                   money_text(a, view, energy, "cost"));
    if (unmetered_s > 0)
        gm_text_append(text, sizeof text, ", and %s of work at an unknown draw",
                       gm_text_from_seconds(time, (double)unmetered_s));
    row(ctx, "energy", text);
    (void)snprintf(text, sizeof text, "%s%s, of the %s that this work has earned after the fee",
                   unmetered_s > 0 ? "less than " : "", money_text(a, view, energy, "net"),
                   money_text(b, view, energy, "pay"));
    row(ctx, "net", text);
}
