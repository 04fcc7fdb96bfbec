/* The storage of a simulated broker. SQLite, ledger.db, the transparency log, loading, backup,
   restore and the repair of a forked ledger all use the real server's code. Blobs are only a set of
   hashes, since simulated results have no bytes, and a copy of state.db plays PostgreSQL's
   replica. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "faults.h"
#include "foundations/base/file.h"
#include "foundations/base/scratch.h"
#include "roles/broker/server/backup/backup.h"
#include "roles/broker/server/backup/dry_run.h"
#include "roles/broker/server/state.h"
#include "roles/broker/server/store/requests.h"

#define MUST(faults, call)                                                                         \
    do {                                                                                           \
        struct gm_error err = {.text = ""};                                                        \
        const enum gm_status status = (call);                                                      \
        GM_FAULTS_CHECK(faults, status == GM_OK, "storage: %s: %s", gm_status_sentence(status),    \
                        err.text);                                                                 \
    } while (0)

static const struct gm_sim *timekeeper;

struct gm_broker_time simulated_now(void) __asm__("__wrap_gm_broker_time_now");
struct gm_broker_time simulated_now(void)
{
    return gm_simulate_broker_now(timekeeper->at);
}

char *gm_faults_path(const struct gm_faults *faults, const char *name,
                     char out[static GM_FAULTS_PATH_SIZE])
{
    cr_assert_lt(snprintf(out, GM_FAULTS_PATH_SIZE, "%s/%s", faults->disk.folder, name),
                 GM_FAULTS_PATH_SIZE);
    return out;
}

/* ---- start and stop ---- */

static void kill_broker(struct gm_faults *faults)
{
    struct gm_broker_runner *runner = faults->disk.runner;
    gm_journal_clear(&faults->disk.unwritten);
    gm_journal_clear(&faults->disk.journal);
    if (runner == NULL)
        return;
    gm_broker_ledger_mirror_close(&runner->second);
    gm_broker_checker_fini(&runner->checker);
    gm_broker_free(runner->broker);
    gm_broker_out_fini(&runner->out);
    gm_broker_archive_fini(&runner->archive);
    gm_blob_store_close(runner->blobs);
    gm_store_close(runner->store);
    (void)pthread_mutex_destroy(&runner->core);
    free(runner->log_folder);
    free(runner);
    faults->disk.runner = NULL;
    faults->sim->at->broker = NULL;
    faults->sim->at->store = NULL;
}

void gm_faults_broker_stop(struct gm_faults *faults)
{
    gm_faults_ledger_write(faults);
    kill_broker(faults);
}

/* Workers notice at once that their connections have closed, and the old broker's audits end. */
static void connections_break(struct gm_sim *sim)
{
    for (size_t i = 0; i < sim->market.machine_count; i++) {
        if (sim->market.machines[i].at == sim->at)
            cr_assert_eq(gm_simulate_workers_disconnect(&sim->market, i), GM_OK);
    }
}

void gm_faults_broker_start(struct gm_faults *faults)
{
    faults->disk.planned = true;
    MUST(faults, gm_simulate_broker_start(faults->at, &err));
}

/* Repeats those steps of gm_broker_runner_new() that need no port and no thread. */
void gm_faults_open(struct gm_faults *faults)
{
    char path[GM_FAULTS_PATH_SIZE];
    struct gm_sim *sim = faults->sim;
    struct gm_broker_runner *runner = calloc(1, sizeof *runner);
    bool changed = false;
    cr_assert_not_null(runner);
    kill_broker(faults);
    timekeeper = sim;
    faults->counts[GM_FAULTS_CRASH] += faults->at->life > 1 && !faults->disk.planned;
    faults->disk.planned = false;
    faults->disk.runner = runner;
    (void)pthread_mutex_init(&runner->core, NULL);
    gm_broker_checker_init(&runner->checker);
    gm_broker_out_init(&runner->out);
    MUST(faults,
         gm_dir_make(gm_faults_path(faults, "broker", faults->disk.broker_folder), 0700, &err));
    MUST(faults, gm_store_sqlite_open(gm_faults_path(faults, "broker/state.db", path),
                                      &runner->store, &err));
    MUST(faults,
         gm_blob_store_open(gm_faults_path(faults, "broker/blobs", path), 0, &runner->blobs, &err));
    sim->at->store = runner->store;
    sim->at->config.books = (struct gm_broker_books){runner->store, gm_broker_ledger_query};
    runner->config = (struct gm_broker_runner_config){
        .rules = sim->at->config,
        .folder = faults->disk.broker_folder,
        .log_folder = gm_faults_path(faults, faults->disk.standby ? "standby" : "log",
                                     faults->disk.log_folder),
        /* Nothing connects to this URL. It only tells the broker that its store is replicated, so
           that it looks for a forked ledger. */
        .store_url = faults->disk.replica.moment != 0 ? "postgres:///simulated" : NULL,
        .log = &faults->log};
    MUST(faults, gm_broker_runner_load(runner, &err));
    MUST(faults, gm_broker_ledger_open(runner, &changed, &err));
    if (changed)
        MUST(faults, gm_broker_runner_load(runner, &err));
    sim->at->broker = runner->broker;
    connections_break(sim);
}

/* ---- ledger.db ---- */

void gm_faults_commit_record(struct gm_faults *faults)
{
    struct gm_faults_disk *disk = &faults->disk;
    const struct gm_broker_out *out = &faults->sim->at->decided;
    if (out->entry_count == 0)
        return;
    gm_journal_add(&disk->unwritten, out->entries, out->entry_count);
    if (disk->replica.moment == 0)
        return;
    gm_journal_add(&disk->journal, out->entries, out->entry_count);
    disk->lag_count++;
}

/* The thread that writes ledger.db runs on the real clock, and flushes everything when it is
   closed. Withholding transactions from it until this call lets the seed decide which ones a crash
   loses. */
void gm_faults_ledger_write(struct gm_faults *faults)
{
    struct gm_faults_disk *disk = &faults->disk;
    for (const struct gm_journal_transaction *at = disk->unwritten.oldest; at != NULL;
         at = at->next)
        gm_broker_ledger_mirror_put(&disk->runner->second, at->entries, at->count);
    gm_journal_clear(&disk->unwritten);
}

static void database_remove(const struct gm_faults *faults, const char *name)
{
    static const char *const ends[] = {"", "-wal", "-shm"};
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        char file[64], path[GM_FAULTS_PATH_SIZE];
        (void)snprintf(file, sizeof file, "%s%s", name, ends[i]);
        (void)unlink(gm_faults_path(faults, file, path));
    }
}

void gm_faults_ledger_lose(struct gm_faults *faults)
{
    gm_log(&faults->log, GM_LOG_INFO, "== ledger.db is lost");
    kill_broker(faults);
    database_remove(faults, "log/ledger.db");
    gm_faults_broker_start(faults);
    faults->counts[GM_FAULTS_LEDGER_LOST]++;
}

/* ---- backup and restore ---- */

static struct gm_backup backup_name(const struct gm_faults *faults, size_t number,
                                    char path[static GM_FAULTS_PATH_SIZE])
{
    char name[32];
    (void)snprintf(name, sizeof name, "backup-%zu", number);
    return (struct gm_backup){.folder = faults->disk.broker_folder,
                              .log_folder = faults->disk.log_folder,
                              .backup = gm_faults_path(faults, name, path)};
}

void gm_faults_backup(struct gm_faults *faults)
{
    char path[GM_FAULTS_PATH_SIZE];
    struct gm_faults_disk *disk = &faults->disk;
    struct gm_backup names = backup_name(faults, disk->backup_count, path);
    cr_assert_lt(disk->backup_count, GM_FAULTS_BACKUPS_MAX);
    gm_log(&faults->log, GM_LOG_INFO, "== backup %zu", disk->backup_count);
    struct gm_faults_backup *backup = &disk->backups[disk->backup_count++];
    MUST(faults, gm_broker_backup(&names, &err));
    gm_sim_blobs_add(&backup->blobs, &faults->sim->at->blobs);
    backup->moment = faults->sim->figures.decisions;
    faults->counts[GM_FAULTS_BACKUP]++;
}

/* Runs the trial start of `gradmill broker check`, which must not report damage in a folder from
   which a broker can start. */
static void trial_start_check(struct gm_faults *faults)
{
    char path[GM_FAULTS_PATH_SIZE];
    struct gm_store *look = NULL;
    struct gm_broker_config rules = faults->sim->at->config;
    rules.requests = gm_store_requests(&look);
    MUST(faults,
         gm_store_sqlite_look(gm_faults_path(faults, "broker/state.db", path), &look, &err));
    MUST(faults, gm_broker_dry_run(look, faults->disk.log_folder, &rules, &err));
    gm_store_close(look);
}

void gm_faults_restore(struct gm_faults *faults, size_t number)
{
    char path[GM_FAULTS_PATH_SIZE];
    const struct gm_faults_backup *backup = &faults->disk.backups[number];
    struct gm_backup names = backup_name(faults, number, path);
    gm_log(&faults->log, GM_LOG_INFO, "== restore of backup %zu", number);
    faults->counts[GM_FAULTS_RESTORE]++;
    faults->counts[GM_FAULTS_RESTORE_OLDER] += number + 1 < faults->disk.backup_count;
    faults->counts[GM_FAULTS_RESTORE_BRANCH] += !gm_faults_moment_survives(faults, backup->moment);
    gm_faults_broker_stop(faults);
    gm_tree_remove(faults->disk.broker_folder);
    MUST(faults, gm_broker_restore(&names, &err));
    gm_blob_table_clear(&faults->sim->at->blobs);
    gm_sim_blobs_add(&faults->sim->at->blobs, &backup->blobs);
    gm_faults_history_branch_add(faults, backup->moment, false);
    if (gm_faults_random_below(faults, 4) == 0)
        trial_start_check(faults);
    gm_faults_broker_start(faults);
}

/* ---- failover ---- */

void gm_faults_replica_lag_begin(struct gm_faults *faults)
{
    char path[GM_FAULTS_PATH_SIZE];
    struct gm_faults_disk *disk = &faults->disk;
    struct gm_store *look = NULL;
    gm_log(&faults->log, GM_LOG_INFO, "== the replica lags");
    MUST(faults,
         gm_store_sqlite_look(gm_faults_path(faults, "broker/state.db", path), &look, &err));
    MUST(faults,
         gm_store_sqlite_copy(look, gm_faults_path(faults, "replica.db", path), NULL, &err));
    gm_store_close(look);
    gm_sim_blobs_add(&disk->replica.blobs, &faults->sim->at->blobs);
    disk->replica.moment = faults->sim->figures.decisions;
    disk->lag_count = 0;
    gm_journal_clear(&disk->journal);
}

static void replica_promote(struct gm_faults *faults)
{
    char from[GM_FAULTS_PATH_SIZE], to[GM_FAULTS_PATH_SIZE];
    database_remove(faults, "broker/state.db");
    cr_assert_eq(rename(gm_faults_path(faults, "replica.db", from),
                        gm_faults_path(faults, "broker/state.db", to)),
                 0);
}

/* Reconnects the running broker to the promoted replica. */
static void store_switch(struct gm_faults *faults)
{
    char path[GM_FAULTS_PATH_SIZE];
    struct gm_broker_runner *runner = faults->disk.runner;
    struct gm_sim *sim = faults->sim;
    gm_store_close(runner->store);
    replica_promote(faults);
    MUST(faults, gm_store_sqlite_open(gm_faults_path(faults, "broker/state.db", path),
                                      &runner->store, &err));
    sim->at->store = runner->store;
    sim->at->config.books.ctx = runner->store;
    runner->config.rules.books.ctx = runner->store;
    runner->config.store_url = "postgres:///simulated";
    sim->at->broker->config.books.ctx = runner->store;
    sim->at->broker->wanted.books.ctx = runner->store;
}

static void missing_blob_flag(void *ctx, const struct gm_hash *root)
{
    struct gm_faults *faults = ctx;
    *gm_sim_blobs_missing(faults->sim) |=
        gm_blob_table_find(&faults->disk.replica.blobs, root) != NULL &&
        gm_blob_table_find(&faults->at->blobs, root) == NULL;
}

void gm_faults_failover(struct gm_faults *faults, enum gm_faults_failover how)
{
    struct gm_faults_disk *disk = &faults->disk;
    struct gm_sim *sim = faults->sim;
    const struct gm_journal_transaction *lost = gm_journal_tail(&disk->journal, disk->lag_count);
    gm_log(&faults->log, GM_LOG_INFO, "== failover of kind %d", (int)how);
    gm_faults_ledger_write(faults);
    if (how == GM_FAULTS_SURVIVES && lost != NULL) {
        store_switch(faults);
        for (; lost != NULL; lost = lost->next)
            MUST(faults, gm_store_apply(sim->at->store, lost->entries, lost->count, &err));
        faults->counts[GM_FAULTS_FAILOVER_JOURNAL]++;
        return;
    }
    gm_faults_history_branch_add(faults, disk->replica.moment, how == GM_FAULTS_STANDBY);
    faults->counts[GM_FAULTS_FAILOVER_LEDGER] += how != GM_FAULTS_STANDBY;
    if (how == GM_FAULTS_DIES || how == GM_FAULTS_STANDBY) {
        kill_broker(faults);
        replica_promote(faults);
        disk->standby = how == GM_FAULTS_STANDBY;
        gm_faults_broker_start(faults);
    } else {
        store_switch(faults);
        sim->at->store->diverged = true;
        MUST(faults, gm_broker_runner_load(disk->runner, &err));
        sim->at->broker = disk->runner->broker;
        sim->at->life++;
        connections_break(sim);
    }
    gm_broker_live_roots(sim->at->broker, missing_blob_flag, faults);
    faults->branches[faults->branch_count - 1].lacks_blobs = *gm_sim_blobs_missing(sim);
    faults->counts[GM_FAULTS_BLOBS_MISSING] += *gm_sim_blobs_missing(sim);
}

void gm_faults_blobs_restore(struct gm_faults *faults)
{
    gm_log(&faults->log, GM_LOG_INFO, "== the blobs are back");
    gm_sim_blobs_add(&faults->sim->at->blobs, &faults->disk.replica.blobs);
    *gm_sim_blobs_missing(faults->sim) = false;
    faults->sim->market.starved = 0;
}

void gm_faults_standby_end(struct gm_faults *faults)
{
    char path[GM_FAULTS_PATH_SIZE];
    if (faults->disk.standby) {
        gm_log(&faults->log, GM_LOG_INFO, "== the first broker is active again");
        gm_faults_broker_stop(faults);
        gm_tree_remove(gm_faults_path(faults, "standby", path));
        faults->disk.standby = false;
        /* The first broker's ledger is ahead of the store, so it repairs the store as after a
           restore, and voids the running segments. No history is lost. */
        gm_faults_history_branch_add(faults, faults->sim->figures.decisions, false);
        gm_faults_broker_start(faults);
    }
    gm_blob_table_clear(&faults->disk.replica.blobs);
    faults->disk.replica.moment = 0;
}

void gm_faults_disk_fini(struct gm_faults *faults)
{
    kill_broker(faults);
    for (size_t i = 0; i < faults->disk.backup_count; i++)
        gm_blob_table_clear(&faults->disk.backups[i].blobs);
    gm_blob_table_clear(&faults->disk.replica.blobs);
    gm_scratch_remove(faults->disk.folder);
}
