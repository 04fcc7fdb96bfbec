/* A runner's beginning and end. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/socket.h"
#include "networking/wire/address.h"
#include "roles/broker/server/backup/backup.h"
#include "roles/broker/server/backup/link_tree.h"
#include "roles/broker/server/state.h"
#include "roles/broker/server/store/requests.h"

/* The database, the ports, nng's own, and what threads open for a moment. */
enum { FILES_LEAST = 32, ARRIVAL_FILES = 2, STANDBY_LOOK_MS = 500, PULL_LOOKS = 10 };

/* A blob file that was written so recently at a start may be in the middle of being copied. */
enum { COPYING_S = 30 };

/* Most of the descriptors are for connections, but files are never short of them: a blob that
   cannot be opened helps nobody who is connected. Returns how many each port may have. */
static size_t files_share(struct gm_broker_runner *runner)
{
    const size_t files_max = runner->config.files_max;
    uint32_t *parked_max = &runner->config.rules.parked_max;
    runner->arrivals_max = GM_BROKER_ARRIVALS_MAX;
    if (files_max == 0)
        return 0;
    const size_t left = files_max > 2 * FILES_LEAST ? files_max - FILES_LEAST : files_max / 2;
    if (left / 4 < GM_BROKER_ARRIVALS_MAX * ARRIVAL_FILES)
        runner->arrivals_max = left / 4 / ARRIVAL_FILES + 1;
    const size_t each = (left - runner->arrivals_max * ARRIVAL_FILES) / GM_PORT_COUNT;
    /* Who waits for a task keeps a connection; others have to get through, too. */
    if (*parked_max > each * 3 / 4)
        *parked_max = (uint32_t)(each * 3 / 4);
    return each;
}

/* An empty store would become the state of a new broker, to which all blobs are strangers. */
static enum gm_status state_expect(const char *state, bool there, const char *blobs,
                                   struct gm_error *err)
{
    if (there || gm_link_tree_is_empty(blobs))
        return GM_OK;
    return gm_error_set(err, GM_INVALID, "%s: gone or empty, but %s is not", state, blobs);
}

static enum gm_status file_open(struct gm_broker_runner *runner, const char *blobs,
                                struct gm_error *err)
{
    char *file = gm_path_join(runner->config.folder, "state.db");
    if (file == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const bool there = gm_path_size_bytes(file) > 0;
    enum gm_status status = state_expect(file, there, blobs, err);
    if (status == GM_OK)
        status = gm_store_sqlite_open(file, &runner->store, err);
    gm_mem_free(file);
    return status;
}

static enum gm_status anything_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    (void)entry;
    (void)err;
    *(bool *)ctx = true;
    return GM_CANCELLED; /* one is enough */
}

/* The first partition has the paths of a broker without partitions. */
static char *partition_path(const char *path, uint32_t partition)
{
    char name[16];
    (void)snprintf(name, sizeof name, "desk-%u", (unsigned)partition);
    return partition <= 1 ? gm_mem_copy_text(path) : gm_path_join(path, name);
}

/* Who stands by has the newest blobs of whomever it may follow. */
static enum gm_status partitions_pull(const struct gm_broker_runner_config *config,
                                      struct gm_error *err)
{
    enum gm_status status = GM_OK;
    for (uint32_t partition = 1; partition <= config->rules.partition_count && status == GM_OK;
         partition++) {
        struct gm_s3_mirror *mirror = NULL;
        char *folder = partition_path(config->folder, partition);
        char *blobs = folder == NULL ? NULL : gm_path_join(folder, "blobs");
        char *url = partition_path(config->blobs_url, partition);
        status = blobs == NULL || url == NULL ? GM_NO_MEMORY : gm_dir_make(folder, 0700, err);
        const struct gm_s3_mirror_config both = {.url = url, .blobs = blobs};
        if (status == GM_OK)
            status = gm_s3_mirror_open(&both, &mirror, err);
        if (status == GM_OK)
            status = gm_s3_mirror_pull(mirror, err);
        gm_s3_mirror_close(mirror);
        gm_mem_free(folder);
        gm_mem_free(blobs);
        gm_mem_free(url);
    }
    return status;
}

static enum gm_status standby_pull(const struct gm_broker_runner *runner, struct gm_error *err)
{
    if (runner->mirror != NULL)
        return gm_s3_mirror_pull(runner->mirror, err);
    return runner->config.blobs_url == NULL ? GM_OK : partitions_pull(&runner->config, err);
}

/* Any partition that is free. */
static enum gm_status partition_take(struct gm_broker_runner *runner, struct gm_error *err)
{
    const struct gm_broker_runner_config *config = &runner->config;
    const uint32_t partition_count = config->rules.partition_count;
    enum gm_status status = GM_BUSY;
    for (uint32_t partition = partition_count > 0;
         partition <= partition_count && status == GM_BUSY; partition++) {
        runner->config.rules.partition = partition;
        status = gm_store_postgres_open(config->store_url, partition, config->standby,
                                        &runner->store, err);
    }
    return status;
}

/* Another broker's turn may last for months; that of one that died, for some seconds. */
static enum gm_status turn_await(struct gm_broker_runner *runner, struct gm_error *err)
{
    const struct gm_broker_runner_config *config = &runner->config;
    char told[GM_ERROR_TEXT_SIZE] = "";
    unsigned looks = 0;
    for (;;) {
        const enum gm_status status = partition_take(runner, err);
        const bool away = status == GM_UNAVAILABLE || status == GM_IO;
        const bool waits = status == GM_BUSY || (away && told[0] != '\0');
        if (status == GM_OK && told[0] != '\0')
            gm_log(config->log, GM_LOG_WARN,
                   "failover: this standby takes over as the active broker");
        if (!config->standby || !waits)
            return status;
        if (config->stop != NULL && atomic_load(config->stop))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        if (strcmp(told, err->text) != 0)
            gm_log(config->log, GM_LOG_INFO, "standby: %s", err->text);
        (void)snprintf(told, sizeof told, "%s", err->text);
        if (looks++ % PULL_LOOKS == 0 && standby_pull(runner, err) != GM_OK)
            gm_broker_outage_tell(runner, "the standby lacks the newest blobs", err);
        gm_clock_wait_ms(STANDBY_LOOK_MS);
    }
}

static enum gm_status database_open(struct gm_broker_runner *runner, const char *blobs,
                                    struct gm_error *err)
{
    bool there = false;
    if (runner->store == NULL)
        GM_TRY(turn_await(runner, err));
    const enum gm_status status = gm_store_scan(runner->store, anything_visit, &there, err);
    return status == GM_OK || status == GM_CANCELLED
               ? state_expect("the state in the database", there, blobs, err)
               : status;
}

/* From here on, a partitioned broker's paths are those of its partition. */
static enum gm_status partition_open(struct gm_broker_runner *runner, struct gm_error *err)
{
    struct gm_broker_runner_config *config = &runner->config;
    if (config->rules.partition_count == 0)
        return GM_OK;
    GM_TRY(turn_await(runner, err));
    const uint32_t partition = config->rules.partition;
    gm_log(config->log, GM_LOG_INFO, "serving partition %u of %u", (unsigned)partition,
           (unsigned)config->rules.partition_count);
    config->folder = runner->folder = partition_path(config->folder, partition);
    if (config->blobs_url != NULL)
        config->blobs_url = runner->blobs_url = partition_path(config->blobs_url, partition);
    if (config->log_folder != NULL)
        config->log_folder = runner->given_log = partition_path(config->log_folder, partition);
    if (runner->folder == NULL || (runner->blobs_url == NULL) != (config->blobs_url == NULL) ||
        (runner->given_log == NULL) != (config->log_folder == NULL))
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    return gm_partition_mail_open(config->store_url, partition, &runner->mailbox, err);
}

/* Refuses a start without an option that the folder has been used with. The option's value is not
   kept, since each machine may have its own, and a copy of the folder must not write there. */
static enum gm_status place_expect(const char *folder, const char *option, const char *value,
                                   struct gm_error *err)
{
    char path[GM_PATH_MAX];
    if (snprintf(path, sizeof path, "%s/needs-%s", folder, option) >= GM_PATH_MAX)
        return gm_error_set(err, GM_LIMIT, "%s: the path is too long", folder);
    if (gm_path_exists(path) == (value != NULL))
        return GM_OK;
    if (value != NULL)
        return gm_file_write(path, 0600, (struct gm_bytes){NULL, 0}, err);
    return gm_error_set(err, GM_USAGE,
                        "this broker ran with --%s, and would no longer keep its copy there: give "
                        "the option again, or delete %s to do without it",
                        option, path);
}

/* The marks are written last, so that an option with a mistake leaves none. */
static enum gm_status places_expect(const struct gm_broker_runner_config *config, bool given,
                                    struct gm_error *err)
{
    if ((config->log_folder != NULL) == given)
        GM_TRY(place_expect(config->folder, "log", config->log_folder, err));
    if ((config->blobs_url != NULL) == given)
        GM_TRY(place_expect(config->folder, "blobs", config->blobs_url, err));
    return GM_OK;
}

static enum gm_status folder_open(struct gm_broker_runner *runner, struct gm_error *err)
{
    GM_TRY(gm_dir_make(runner->config.folder, 0700, err));
    GM_TRY(partition_open(runner, err));
    GM_TRY(places_expect(&runner->config, false, err));
    const char *folder = runner->config.folder;
    char *blobs = gm_path_join(folder, "blobs");
    char *fraud = gm_path_join(folder, GM_BROKER_FRAUD_FOLDER);
    enum gm_status status = GM_NO_MEMORY;
    if (blobs != NULL && fraud != NULL)
        status = gm_dir_make(folder, 0700, err);
    if (status == GM_OK)
        status = gm_dir_make(fraud, 0700, err);
    const struct gm_s3_mirror_config mirror = {.url = runner->config.blobs_url,
                                               .origin = runner->config.blobs_at,
                                               .blobs = blobs,
                                               .proofs = fraud};
    if (status == GM_OK && mirror.url != NULL)
        status = gm_s3_mirror_open(&mirror, &runner->mirror, err);
    if (status == GM_OK && runner->config.store_url != NULL)
        status = database_open(runner, blobs, err);
    else if (status == GM_OK)
        status = gm_broker_way_back(folder, file_open(runner, blobs, err), err);
    if (status == GM_OK && runner->mirror != NULL)
        status = gm_s3_mirror_pull(runner->mirror, err);
    if (status == GM_OK)
        status = gm_blob_store_open_spared(blobs, runner->config.disk_bytes_max,
                                           gm_clock_unix_s() - COPYING_S, &runner->blobs, err);
    if (status == GM_OK && runner->mirror != NULL)
        gm_s3_mirror_follow(runner->mirror, runner->blobs);
    gm_mem_free(blobs);
    gm_mem_free(fraud);
    return status;
}

/* Reports rest on what the surviving store knows (SECURITY.md). */
static void loss_warn(const struct gm_broker_runner *runner)
{
    const struct gm_broker_runner_config *config = &runner->config;
    struct gm_file_info state, ledger;
    if (gm_broker_config_of(runner->broker)->price == 0)
        return;
    if (config->store_url != NULL)
        gm_log(config->log, GM_LOG_WARN,
               "unless PostgreSQL replicates synchronously, a failover can lose pay, bans and "
               "disputes, and reports then omit them");
    else if (config->log_folder == NULL ||
             (gm_path_info(config->folder, &state, NULL) == GM_OK &&
              gm_path_info(config->log_folder, &ledger, NULL) == GM_OK &&
              state.id.disk == ledger.id.disk))
        gm_log(config->log, GM_LOG_WARN,
               "ledger.db is on the disk of --dir: if both are lost, a restore forgets later pay, "
               "bans and disputes; put --log on another disk");
}

static enum gm_status ledger_open(struct gm_broker_runner *runner, struct gm_error *err)
{
    bool changed;
    gm_broker_store_tell(runner);
    GM_TRY(gm_broker_ledger_open(runner, &changed, err));
    loss_warn(runner);
    GM_TRY(places_expect(&runner->config, true, err));
    return changed ? gm_broker_runner_load(runner, err) : GM_OK;
}

static enum gm_status threads_start(struct gm_broker_runner *runner, struct gm_error *err)
{
    while (runner->thread_count < GM_BROKER_THREADS) {
        void *(*body)(void *) = runner->thread_count == 0   ? gm_broker_sync_thread
                                : runner->thread_count == 1 ? gm_broker_status_thread
                                : runner->thread_count == 2 ? gm_broker_rescan_thread
                                : runner->thread_count == 3 ? gm_broker_base_thread
                                : runner->thread_count == 4 ? gm_broker_clock_thread
                                                            : gm_broker_blob_thread;
        if (pthread_create(&runner->threads[runner->thread_count], NULL, body, runner) != 0)
            return gm_error_set(err, GM_NO_MEMORY, "cannot start a broker thread");
        runner->thread_count++;
    }
    return GM_OK;
}

/* From a thread of the checker. A broker that is closing asks for the check again next time. */
static void finding_take(void *ctx, struct gm_broker_finding *finding)
{
    struct gm_broker_runner *runner = ctx;
    struct gm_broker_call *call = gm_mem_new(1, sizeof *call);
    if (call != NULL) {
        call->finding = finding;
        if (gm_broker_queue_put(&runner->control, call))
            return;
    }
    gm_mem_free(call);
    gm_broker_finding_free(finding);
}

static enum gm_status checker_start(struct gm_broker_runner *runner, struct gm_error *err)
{
    runner->checker.blobs = runner->blobs;
    runner->checker.ctx = runner;
    runner->checker.found = finding_take;
    return gm_broker_checker_start(&runner->checker, runner->config.rules.checks_max, err);
}

static void locks_init(struct gm_broker_runner *runner)
{
    gm_broker_checker_init(&runner->checker);
    (void)pthread_mutex_init(&runner->core, NULL);
    (void)pthread_mutex_init(&runner->arriving, NULL);
    (void)pthread_mutex_init(&runner->bases.lock, NULL);
    (void)pthread_cond_init(&runner->arrived, NULL);
    gm_broker_queue_init(&runner->control);
    gm_broker_queue_init(&runner->vouched);
    gm_broker_queue_init(&runner->looks);
    gm_broker_queue_init(&runner->blob_queue);
    gm_broker_queue_init(&runner->rescans);
    gm_broker_out_init(&runner->out);
    gm_buf_init(&runner->looked_up, 0);
    atomic_init(&runner->stopped, false);
}

static bool is_loopback(const char *address)
{
    char any_port[GM_ADDRESS_CHARS], host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS];
    struct gm_ip ip;
    if (gm_address_with_port(address, 1, any_port, NULL) != GM_OK || /* 0 cannot be split */
        gm_address_split(any_port, host, port, NULL) != GM_OK)
        return false;
    return strcmp(host, "localhost") == 0 || strcmp(host, "::1") == 0 ||
           (gm_ip_parse(host, &ip) && ip.version == 4 && gm_ip_is_loopback(&ip));
}

static void access_tell(const struct gm_broker_runner *runner)
{
    if (gm_broker_is_closed(runner->broker))
        gm_log(runner->config.log, GM_LOG_INFO,
               "this broker is closed: let workers and buyers in with gradmill invite or gradmill "
               "members add, or start it with --open to serve anybody");
    else if (!is_loopback(runner->config.address))
        gm_log(runner->config.log, GM_LOG_WARN,
               "this broker is open: anyone who can reach %s and knows its public key may submit "
               "jobs and, as a worker, read their data; --closed admits only members",
               runner->config.address);
}

enum gm_status gm_broker_runner_new(const struct gm_broker_runner_config *config,
                                    struct gm_broker_runner **out, struct gm_error *err)
{
    struct gm_broker_runner *runner = gm_mem_new(1, sizeof *runner);
    if (runner == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for the broker");
    runner->config = *config;
    gm_broker_runner_blobs(runner, &runner->config.rules.blobs);
    runner->config.rules.requests = gm_store_requests(&runner->store);
    const size_t connections_max = files_share(runner);
    locks_init(runner);
    enum gm_status status = folder_open(runner, err);
    runner->config.rules.books = (struct gm_broker_books){runner->store, gm_broker_ledger_query};
    if (status == GM_OK)
        status = gm_broker_way_back(config->folder, gm_broker_runner_load(runner, err), err);
    if (status == GM_OK)
        status = ledger_open(runner, err);
    /* The ledger's copy may know of a choice that a restored backup lacks. */
    if (status == GM_OK)
        status = gm_broker_access_check(runner->broker, err);
    if (status == GM_OK) {
        access_tell(runner);
        if (!gm_broker_missing(runner->broker).unread)
            gm_blob_store_unspare(runner->blobs, NULL, NULL);
        gm_blob_store_sweep(runner->blobs);
        atomic_store(&runner->kept_ms, gm_broker_now_ms());
        /* A bucket that is new gets what there is. */
        status = runner->mirror == NULL ? GM_OK : gm_blob_store_sync(runner->blobs, err);
    }
    if (status == GM_OK)
        status = threads_start(runner, err);
    if (status == GM_OK)
        status = checker_start(runner, err);
    struct gm_server_config server = {
        .key = config->rules.key,
        .address = config->address,
        .brokers = config->brokers,
        .partition = runner->config.rules.partition,
        .partition_count = runner->config.rules.partition_count,
        .log = config->log,
        .handler = gm_broker_runner_receive,
        .ctx = runner,
        .open_bytes_max = GM_BROKER_OPEN_BYTES_MAX,
        .connections_max = connections_max,
    };
    if (status == GM_OK)
        status = gm_server_open(&server, &runner->server, err);
    atomic_store(&runner->alive_ms, gm_broker_now_ms());
    if (status == GM_OK)
        status = gm_broker_pages_open(runner, err);
    if (status != GM_OK) {
        gm_broker_runner_free(runner);
        return status;
    }
    *out = runner;
    return GM_OK;
}

void gm_broker_runner_free(struct gm_broker_runner *runner)
{
    if (runner == NULL)
        return;
    gm_broker_pages_close(runner);
    gm_broker_runner_stop(runner);
    for (size_t i = 0; i < runner->thread_count; i++)
        (void)pthread_join(runner->threads[i], NULL);
    gm_broker_checker_fini(&runner->checker);
    gm_server_close(runner->server);
    gm_broker_arrivals_close(runner, UINT64_MAX);
    for (size_t i = 0; i < runner->tree_count; i++)
        gm_mem_free(runner->trees[i].values);
    gm_uploaders_fini(&runner->bearers);
    gm_broker_free(runner->broker);
    gm_broker_out_fini(&runner->out);
    gm_buf_fini(&runner->looked_up);
    gm_mem_free(runner->holds.roots);
    gm_broker_archive_fini(&runner->archive);
    gm_mem_free(runner->gone.roots);
    gm_blob_store_close(runner->blobs);
    gm_s3_mirror_close(runner->mirror);
    gm_broker_ledger_mirror_close(&runner->second);
    gm_mem_free(runner->log_folder);
    gm_partition_mail_close(runner->mailbox);
    gm_store_close(runner->store);
    gm_mem_free(runner->folder);
    gm_mem_free(runner->blobs_url);
    gm_mem_free(runner->given_log);
    gm_broker_queue_fini(&runner->control);
    gm_broker_queue_fini(&runner->vouched);
    gm_broker_queue_fini(&runner->looks);
    gm_broker_queue_fini(&runner->blob_queue);
    gm_broker_queue_fini(&runner->rescans);
    (void)pthread_mutex_destroy(&runner->core);
    (void)pthread_mutex_destroy(&runner->arriving);
    (void)pthread_mutex_destroy(&runner->bases.lock);
    (void)pthread_cond_destroy(&runner->arrived);
    gm_mem_free(runner);
}
