/* Migrates the stores that earlier releases wrote, which migrate.sh has unpacked. Each test works
   on a copy of a database, with a clock of its own. */
#include "gm_test.h"

#include <dirent.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "foundations/base/file.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "networking/message/protocol.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/server/state.h"
#include "roles/broker/server/store/requests.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/trust.h"

enum { HOUR_MS = 3600000, WORKERS_MAX = 8 };

/* A broker with an open segment and an open dispute, as the last release of protocol 1 left it. */
static const char disputed[] = "store17-twins";

static struct gm_broker_runner reader; /* Only its blobs are used. */
static struct gm_broker_config config;
static struct gm_key key;
static struct gm_key_public house;
static struct gm_store *store;
static struct gm_broker *broker;
static struct gm_broker_time now;
static struct gm_error err;
static char state[GM_PATH_MAX];

#define MUST(call) cr_assert_eq(call, GM_OK, "%s", err.text)

static const char *path_of(const char *sample, const char *name)
{
    static char path[GM_PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s/%s", getenv("GM_SAMPLES"), sample, name);
    return path;
}

static void state_reset(const char *sample)
{
    static const char *const names[] = {"copy.db-wal", "copy.db-shm"};
    struct gm_store *look;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        gm_path_discard(path_of(sample, names[i]));
    MUST(gm_store_sqlite_look(path_of(sample, "broker/state.db"), &look, &err));
    MUST(gm_store_sqlite_copy(look, state, NULL, &err));
    gm_store_close(look);
}

static void sample_open(const char *sample)
{
    (void)snprintf(state, sizeof state, "%s", path_of(sample, "copy.db"));
    state_reset(sample);
    MUST(gm_key_load(&key, path_of(sample, "keys/broker.key"), &err));
    MUST(gm_key_public_load(&house, path_of(sample, "keys/house.key.pub"), &err));
    gm_blob_store_close(reader.blobs);
    MUST(gm_blob_store_open(path_of(sample, "broker/blobs"), 0, &reader.blobs, &err));
    gm_broker_config_init(&config);
    config.access = GM_ACCESS_OPEN;
    config.key = &key;
    config.house = &house;
    config.house_count = 1;
    config.price = 1000000 * GM_CREDIT_NANO;
    config.fee_ppm = 50000;
    config.requests = gm_store_requests(&store);
    gm_broker_runner_blobs(&reader, &config.blobs);
    now = (struct gm_broker_time){.mono_ms = 1, .unix_ms = gm_clock_unix_s() * 1000};
}

static void broker_stop(void)
{
    gm_broker_free(broker);
    gm_store_close(store);
    broker = NULL;
    store = NULL;
}

TestSuite(migrate_stored, .fini = broker_stop);

/* These two assert nothing, since a forked process runs them too. */
static enum gm_status broker_start(void)
{
    broker_stop();
    GM_TRY(gm_store_sqlite_open(state, &store, &err));
    config.books = (struct gm_broker_books){store, gm_broker_ledger_query};
    GM_TRY(gm_broker_new(&config, &broker, &err));
    GM_TRY(gm_broker_store_load(store, broker, &err));
    return gm_broker_load_finish(broker, now, &err);
}

static enum gm_status tick(uint64_t after_ms)
{
    struct gm_broker_out out;
    now.mono_ms += after_ms;
    now.unix_ms += after_ms;
    const struct gm_broker_event event = {.kind = GM_BROKER_TICK, .now = now};
    gm_broker_out_init(&out);
    enum gm_status status = gm_broker_step(broker, &event, &out);
    err = out.err;
    if (status == GM_OK)
        status = gm_store_apply(store, out.entries, out.entry_count, &err);
    gm_broker_out_fini(&out);
    return status;
}

static enum gm_status entry_hash(void *ctx, const struct gm_entry *entry, struct gm_error *error)
{
    (void)error;
    gm_blake3_update(ctx, &entry->key.kind, sizeof entry->key.kind);
    gm_blake3_update(ctx, entry->key.bytes, entry->key.size_bytes);
    gm_blake3_update(ctx, entry->value.data, entry->value.size_bytes);
    return GM_OK;
}

struct content {
    int version;
    struct gm_hash entries;
};

static struct content content_of(const char *path)
{
    const struct gm_entry_key first = {.size_bytes = 0}, end = {.kind = GM_ENTRY_PROTOCOL + 1};
    struct content content;
    struct gm_blake3 hasher;
    struct gm_store *look;
    sqlite3 *database;
    sqlite3_stmt *query;
    gm_blake3_init(&hasher);
    MUST(gm_store_sqlite_look(path, &look, &err));
    MUST(gm_store_range(look, &first, &end, entry_hash, &hasher, &err));
    gm_store_close(look);
    content.entries = gm_blake3_final(&hasher);
    cr_assert_eq(sqlite3_open(path, &database), SQLITE_OK);
    cr_assert_eq(sqlite3_prepare_v2(database, "PRAGMA user_version", -1, &query, NULL), SQLITE_OK);
    cr_assert_eq(sqlite3_step(query), SQLITE_ROW);
    content.version = sqlite3_column_int(query, 0);
    sqlite3_finalize(query);
    sqlite3_close(database);
    return content;
}

static bool content_equal(struct content a, struct content b)
{
    return a.version == b.version && gm_hash_equal(&a.entries, &b.entries);
}

/* ---- every sample ---- */

static enum gm_status entry_load(void *ctx, const struct gm_entry *entry, struct gm_error *error)
{
    return gm_broker_load(ctx, entry, error);
}

static uint32_t unverified_steps(const struct gm_broker *of)
{
    uint32_t count = 0;
    for (size_t i = 0; i < of->job_count; i++)
        count += gm_broker_provenance_step_count(of->jobs[i], GM_BROKER_STEPS_UNVERIFIED, 0,
                                                 of->jobs[i]->step);
    return count;
}

static void sample_check(const char *sample)
{
    struct gm_broker *plain;
    sample_open(sample);
    const struct content before = content_of(state);
    MUST(broker_start());
    cr_assert(content_equal(content_of(state), before), "%s: loading has changed it", sample);
    cr_assert_eq(tick(0), GM_OK, "%s: %s", sample, err.text);
    cr_assert_eq(content_of(state).version, GM_STORE_VERSION, "%s", sample);
    MUST(gm_broker_new(&config, &plain, &err));
    cr_assert_eq(gm_store_scan(store, entry_load, plain, &err), GM_OK, "%s: %s", sample, err.text);
    cr_assert_eq(unverified_steps(plain), unverified_steps(broker), "%s", sample);
    gm_broker_free(plain);
    MUST(broker_start());
    cr_assert_null(broker->migration, "%s is migrated again", sample);
    broker_stop();
}

Test(migrate_stored, after_its_first_step_every_store_loads_without_the_migration)
{
    DIR *samples = opendir(getenv("GM_SAMPLES"));
    size_t count = 0;
    cr_assert_not_null(samples);
    for (const struct dirent *sample; (sample = readdir(samples)) != NULL;) {
        if (sample->d_name[0] != '.')
            sample_check(sample->d_name);
        count += sample->d_name[0] != '.';
    }
    (void)closedir(samples);
    cr_assert_geq(count, 19);
}

/* ---- kills ---- */

static unsigned writes_left;

/* The fatal write is torn. */
static ssize_t write_or_die(int file, const void *data, size_t size_bytes, off_t offset_bytes)
{
    const bool dies = --writes_left == 0;
    const ssize_t written = pwrite(file, data, dies ? size_bytes / 2 : size_bytes, offset_bytes);
    if (dies)
        (void)raise(SIGKILL);
    return written;
}

static enum gm_status migration_run(void)
{
    GM_TRY(broker_start());
    GM_TRY(tick(0));
    broker_stop();
    return GM_OK;
}

/* Migrates in a process that is killed at this write of SQLite's. Returns false if it ended
   before. */
static bool migration_kill(unsigned write)
{
    int result;
    const pid_t child = fork();
    if (child == 0) {
        sqlite3_vfs *files = sqlite3_vfs_find(NULL);
        writes_left = write;
        (void)files->xSetSystemCall(files, "pwrite", (sqlite3_syscall_ptr)write_or_die);
        (void)files->xSetSystemCall(files, "pwrite64", (sqlite3_syscall_ptr)write_or_die);
        _exit(migration_run() != GM_OK);
    }
    cr_assert_eq(waitpid(child, &result, 0), child);
    cr_assert(WIFSIGNALED(result) ? WTERMSIG(result) == SIGKILL : WEXITSTATUS(result) == 0);
    return WIFSIGNALED(result);
}

static void kills_check(const char *sample)
{
    unsigned stayed = 0, rose = 0;
    sample_open(sample);
    const struct content before = content_of(state);
    MUST(migration_run());
    const struct content after = content_of(state);
    cr_assert_lt(before.version, after.version);
    for (unsigned write = 1; state_reset(sample), migration_kill(write); write++) {
        const bool old = content_equal(content_of(state), before);
        if (old)
            MUST(migration_run());
        cr_assert(content_equal(content_of(state), after), "%s, write %u", sample, write);
        *(old ? &stayed : &rose) += 1;
    }
    cr_log_info("%s: %u kills before the commit, %u after it", sample, stayed, rose);
    cr_assert(stayed > 0 && rose > 0, "%u kills before the commit, %u after it", stayed, rose);
}

Test(migrate_stored, a_kill_at_any_write_leaves_the_store_wholly_old_or_wholly_new)
{
    kills_check("store3");
    kills_check(disputed);
}

/* ---- another protocol ---- */

static const struct gm_broker_segment *dispute_find(void)
{
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_segment *run = broker->leases[i]->segment;
        if (run != NULL && gm_broker_is_challenger(run))
            return run;
    }
    return NULL;
}

static size_t open_segment_count(void)
{
    size_t count = 0;
    for (size_t i = 0; i < broker->lease_count; i++)
        count += broker->leases[i]->segment != NULL && gm_broker_lease_open(broker->leases[i]);
    return count;
}

/* What the workers have to lose. Pay may leave the escrow for its owner, so both are added up. */
struct standing {
    uint64_t marks, verified_flops, earned_flops, nano;
    double weight;
};

static void standings_read(struct standing out[static WORKERS_MAX])
{
    cr_assert_leq(broker->worker_count, WORKERS_MAX);
    for (size_t i = 0; i < broker->worker_count; i++) {
        const struct gm_broker_worker *worker = broker->workers[i];
        out[i] = (struct standing){
            .marks = (uint64_t)worker->dropped + worker->faults + worker->banned,
            .verified_flops = worker->verified_flops,
            .earned_flops = gm_broker_escrow_held(&worker->escrow) + worker->escrow.released,
            .nano = gm_broker_balance(broker, gm_account_make(GM_ACCOUNT_HELD, worker->key.bytes)) +
                    gm_broker_balance(broker, gm_broker_account_free(broker, &worker->key)) +
                    worker->pay.income.fee_nano,
            .weight = gm_broker_weight(worker, now.unix_ms)};
    }
}

/* Starts the sample a day before its dispute's deadline, and lets nobody reach it for six days and
   23 hours, with a restart every day. Returns how many workers are worse off afterwards. */
static unsigned lockout_run(void)
{
    struct standing before[WORKERS_MAX], after[WORKERS_MAX];
    unsigned harmed = 0;
    MUST(broker_start());
    cr_assert(dispute_find() != NULL && open_segment_count() > 0);
    now.unix_ms = dispute_find()->dispute.asked_unix_ms + config.dispute_ms - GM_DAY_MS;
    MUST(broker_start());
    standings_read(before);
    MUST(tick(0));
    for (unsigned hour = 1; hour < 7 * 24; hour++) {
        MUST(tick(HOUR_MS));
        if (hour % 24 == 0)
            MUST(broker_start());
    }
    cr_assert_eq(open_segment_count(), 0);
    standings_read(after);
    for (size_t i = 0; i < broker->worker_count; i++)
        harmed += after[i].marks > before[i].marks ||
                  after[i].verified_flops < before[i].verified_flops ||
                  after[i].earned_flops < before[i].earned_flops ||
                  after[i].nano < before[i].nano || after[i].weight < before[i].weight;
    return harmed;
}

Test(migrate_stored, workers_that_a_new_protocol_locks_out_lose_nothing)
{
    sample_open(disputed);
    cr_assert_eq(lockout_run(), 0);
    cr_assert_not_null(dispute_find(), "the gap has decided the dispute");
    cr_assert_eq(dispute_find()->lease->verdict, GM_VERDICT_PENDING);
    cr_assert_eq(broker->jobs[0]->tally.silent, 0);
    MUST(tick(2 * HOUR_MS));
    cr_assert_null(dispute_find(), "the restarts have extended the dispute");
}

/* This is the control for the test above. */
Test(migrate_stored, under_the_same_protocol_that_silence_costs_them)
{
    const uint8_t number[] = {0xa1, 0, (uint8_t)gm_protocol};
    const struct gm_entry entry = {.key.kind = GM_ENTRY_PROTOCOL, .value = {number, sizeof number}};
    sample_open(disputed);
    MUST(broker_start());
    MUST(gm_store_apply(store, &entry, 1, &err));
    cr_assert_gt(lockout_run(), 0);
    cr_assert_null(dispute_find());
    cr_assert_gt(broker->jobs[0]->tally.silent, 0);
}

/* The broker is started with --open, and then once more from what it has stored. */
static bool stays_with_members(const char *sample)
{
    sample_open(sample);
    MUST(broker_start());
    MUST(tick(1));
    MUST(broker_start());
    return broker->jobs[0]->members_only;
}

Test(migrate_stored, only_the_jobs_of_a_closed_broker_stay_with_its_members)
{
    cr_assert(stays_with_members("store9-members"));
    cr_assert(stays_with_members("store19-members"));
    cr_assert_not(stays_with_members("store7-best"));
}
