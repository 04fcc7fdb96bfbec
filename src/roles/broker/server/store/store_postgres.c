/* The broker's store in PostgreSQL: a table of entries, and a leader row that names the active
   broker.

   A broker claims the leader row with a fencing token, a number that only grows. Each of its
   transactions first checks the token, so a broker that was frozen or cut off during a failover
   writes nothing. It also holds an advisory lock that ends with its connection, so a standby
   notices its death at once.

   On each new connection, the row's transaction count shows whether the last transaction was
   committed, and whether the server is a promoted replica that lacks some. Those are replayed from
   the journal.

   Only single statements and the start of the active broker's transactions change the row, so a
   standby that dies leaves no lock on it. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/machine.h"
#include "roles/broker/server/store/journal.h"
#include "roles/broker/server/store/partition_mail.h"
#include "roles/broker/server/store/pq.h"
#include "roles/broker/server/store/store.h"

enum {
    SILENT_MS = 8000, /* A standby may take over this long after the leader's last heartbeat. */
    RETURN_MS = 3000, /* A leader whose connection is gone has this long to reconnect. */
    /* The leader has this long to find a promoted replica, since only the leader has what that
       replica lacks. */
    FAILOVER_S = 20,
    DOUBT_MS = 60000, /* A commit with an unknown outcome is investigated for this long. */
    AGAIN_MS = 250,
    PAGE_ROWS = 1000,
    HOLDER_SIZE = 96,
};

struct store_postgres {
    struct gm_store store;
    struct gm_pq pq;
    char *url;
    uint32_t partition;
    int64_t fence;             /* This broker's fencing token. */
    int64_t written;           /* The count of transactions, including those of earlier leaders. */
    bool over;                 /* Another broker has taken over as the leader. */
    struct gm_journal journal; /* The latest transactions, up to number `written`. */
};

#define LOCK "(SELECT 'gradmill_broker'::regclass::oid::int4)"
/* SQL for the pid of the session that holds a fencing token's advisory lock. It filters by
   database, because pg_locks shows all of the server's. */
#define HOLDER(number)                                                                             \
    "(SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND granted AND objsubid = 2"           \
    " AND database = (SELECT oid FROM pg_database WHERE datname = current_database())"             \
    " AND classid = 'gradmill_broker'::regclass AND objid::int8 = " number                         \
    " & 4294967295 LIMIT 1)"
#define AWAITED ", awaited after a failover of the database"

static const char tables_sql[] =
    "SELECT pg_advisory_xact_lock(1196245579);"
    "CREATE TABLE IF NOT EXISTS gradmill_entry("
    " kind integer NOT NULL, key bytea NOT NULL, value bytea NOT NULL, PRIMARY KEY(kind, key));"
    "CREATE TABLE IF NOT EXISTS gradmill_broker("
    " one boolean PRIMARY KEY DEFAULT true CHECK (one), version integer NOT NULL,"
    " fence bigint NOT NULL, written bigint NOT NULL, seen timestamptz NOT NULL,"
    " holder text NOT NULL);"
    "INSERT INTO gradmill_broker(version, fence, written, seen, holder)"
    " SELECT 0, 0, 0, '-infinity', '' WHERE NOT EXISTS (SELECT FROM gradmill_broker)";

/* ---- connecting, and the leader row ---- */

static enum gm_status leadership_lost(struct store_postgres *postgres, struct gm_error *err)
{
    postgres->over = true;
    gm_pq_close(&postgres->pq);
    return gm_error_set(
        err, GM_STALE,
        "a standby has taken over, because this broker did not respond for too long");
}

static enum gm_status statements_prepare(struct gm_pq *pq, struct gm_error *err)
{
#define ROWS "SELECT kind, key, value FROM gradmill_entry WHERE (kind, key) "
#define MORE " ($1, $2) AND (kind, key) < ($3, $4) ORDER BY kind, key LIMIT 1000"
    static const char *const statements[][2] = {
        /* If the fencing token is no longer ours, this divides by zero, which aborts the
           transaction. */
        {"begin", "UPDATE gradmill_broker SET fence = fence / (fence = $1)::int,"
                  " written = written + $2, seen = clock_timestamp()"},
        {"put", "INSERT INTO gradmill_entry VALUES ($1, $2, $3)"
                " ON CONFLICT (kind, key) DO UPDATE SET value = excluded.value"},
        {"drop", "DELETE FROM gradmill_entry WHERE kind = $1 AND key = $2"},
        {"raise", "UPDATE gradmill_broker SET version = $1::int8"},
        {"rows", ROWS ">=" MORE},
        {"more", ROWS ">" MORE},
    };
#undef ROWS
#undef MORE
    for (size_t i = 0; i < sizeof statements / sizeof *statements; i++)
        GM_TRY(gm_pq_prepare(pq, statements[i][0], statements[i][1], err));
    return GM_OK;
}

/* Switches the connection to the partition's schema, so that it sees only that partition's
   tables. */
static enum gm_status partition_schema_select(struct store_postgres *postgres, struct gm_error *err)
{
    char schema[GM_PARTITION_SCHEMA_SIZE], sql[3 * GM_PARTITION_SCHEMA_SIZE];
    if (postgres->partition <= 1)
        return GM_OK;
    GM_TRY(gm_partition_schema(&postgres->pq, postgres->partition, schema, err));
    (void)snprintf(sql, sizeof sql,
                   "SELECT pg_advisory_xact_lock(1196245579);"
                   "CREATE SCHEMA IF NOT EXISTS %s; SET search_path TO %s",
                   schema, schema);
    return gm_pq_run(&postgres->pq, sql, NULL, 0, err);
}

/* Opens a connection with durable commits, and creates the tables if they are missing. */
static enum gm_status connection_open(struct store_postgres *postgres, struct gm_error *err)
{
    struct gm_pq *pq = &postgres->pq;
    int64_t missing;
    GM_TRY(gm_pq_open(pq, postgres->url, err));
    GM_TRY(partition_schema_select(postgres, err));
    GM_TRY(gm_pq_run(pq,
                     "SELECT set_config('synchronous_commit', 'on', false)"
                     " WHERE current_setting('synchronous_commit') = 'off';"
                     "SELECT (to_regclass('gradmill_broker') IS NULL OR"
                     " to_regclass('gradmill_entry') IS NULL)::int",
                     &missing, 1, err));
    return missing != 0 ? gm_pq_run(pq, tables_sql, NULL, 0, err) : GM_OK;
}

enum {
    ROW_VERSION,
    ROW_FENCE,
    ROW_WRITTEN,
    ROW_XMIN,     /* The row's xmin, which changes with every update. */
    ROW_NOW,      /* The server's clock, in ms. */
    ROW_SILENT,   /* The ms since the leader wrote, or began a statement in a long transaction. */
    ROW_HELD,     /* The leader is connected. */
    ROW_WRITING,  /* The leader is in a transaction that has locked the row. */
    ROW_PROMOTED, /* The leader has not written since this server was promoted from a replica. */
    ROW_AWAITED,  /* A standby has noticed the promotion, and given the leader more time. */
    ROW_COUNT,
};

/* Reads the leader row without locking it, and checks the database's version. */
static enum gm_status leader_row_read(struct store_postgres *postgres,
                                      int64_t row[static ROW_COUNT], struct gm_error *err)
{
    GM_TRY(gm_pq_run(
        &postgres->pq,
        "SELECT version, fence, written, broker.xmin,"
        " (1000 * extract(epoch FROM clock_timestamp()))::int8,"
        " least(1e9, 1000 * extract(epoch FROM clock_timestamp() - greatest(seen, 'epoch',"
        " CASE WHEN backend_xid IS NOT NULL THEN query_start END)))::int8,"
        " (pid IS NOT NULL)::int, (backend_xid IS NOT NULL)::int,"
        " (isfinite(seen) AND seen <= pg_last_xact_replay_timestamp() IS TRUE)::int,"
        " (holder LIKE '%" AWAITED "')::int"
        " FROM gradmill_broker AS broker LEFT JOIN pg_stat_activity ON pid = " HOLDER("fence"),
        row, ROW_COUNT, err));
    if (row[ROW_VERSION] > GM_STORE_PARTITIONS_VERSION)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "postgres: version %d, written by a newer gradmill; this one knows %d",
                            (int)row[ROW_VERSION], GM_STORE_PARTITIONS_VERSION);
    if (postgres->partition == 0 && row[ROW_VERSION] >= GM_STORE_PARTITIONS_OLDEST &&
        row[ROW_VERSION] % 2 == 0)
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "postgres: this database is partitioned: give the number of partitions with --desks");
    return GM_OK;
}

/* Terminates the session that holds this fencing token's lock. It only sends a signal, and the
   session's locks are released later, when it has exited. */
static enum gm_status session_end(struct gm_pq *pq, int64_t fence, struct gm_error *err)
{
    char sql[512];
    (void)snprintf(sql, sizeof sql, "SELECT pg_terminate_backend(" HOLDER("%" PRId64) ")", fence);
    return gm_pq_run(pq, sql, NULL, 0, err);
}

static enum gm_status fence_lock_take(struct store_postgres *postgres, struct gm_error *err)
{
    char sql[128];
    (void)snprintf(sql, sizeof sql, "SELECT pg_advisory_lock(" LOCK ", %" PRId32 ")",
                   (int32_t)postgres->fence);
    return gm_pq_run(&postgres->pq, sql, NULL, 0, err);
}

static int database_version(const struct store_postgres *postgres)
{
    return postgres->partition == 0 ? GM_STORE_VERSION : GM_STORE_PARTITIONS_VERSION;
}

/* Writes this broker's fencing token to the leader row. Returns GM_NOT_FOUND if the row has changed
   since it was read. A database that awaits its migration keeps its version. */
static enum gm_status leader_row_claim(struct store_postgres *postgres,
                                       const int64_t row[static ROW_COUNT], struct gm_error *err)
{
    char sql[384], host[HOLDER_SIZE / 2];
    struct gm_machine_names machine;
    int64_t fence;
    const bool current = row[ROW_VERSION] == 0 || row[ROW_VERSION] == GM_STORE_VERSION;
    gm_machine_names_read(&machine);
    (void)snprintf(host, sizeof host, "%.*s", (int)sizeof host - 1, machine.host);
    host[strcspn(host, "'\\")] = '\0';
    (void)snprintf(sql, sizeof sql,
                   "UPDATE gradmill_broker SET version = %d, fence = %" PRId64
                   ", seen = clock_timestamp(), holder = 'process %ld on %s'"
                   " WHERE xmin = '%" PRId64 "' RETURNING fence",
                   current ? database_version(postgres) : (int)row[ROW_VERSION], postgres->fence,
                   (long)getpid(), host, row[ROW_XMIN]);
    const enum gm_status status = gm_pq_run(&postgres->pq, sql, &fence, 1, err);
    return status == GM_NOT_FOUND
               ? gm_error_set(err, status,
                              "postgres: another broker updated the leader record at "
                              "the same moment, as a standby does after a database failover")
               : status;
}

/* ---- transactions ---- */

static void key_to_sql_values(const struct gm_entry_key *key, struct gm_pq_value out[static 2])
{
    out[0] = (struct gm_pq_value){.number = (uint64_t)key->kind};
    out[1] = (struct gm_pq_value){.bytes = {key->bytes, key->size_bytes}};
}

static enum gm_status entries_put(struct store_postgres *postgres, const struct gm_entry *entries,
                                  size_t count, struct gm_error *err)
{
    struct gm_pq *pq = &postgres->pq;
    const struct gm_pq_value version = {.number = (uint64_t)database_version(postgres)};
    for (const struct gm_entry *entry = entries; count-- > 0; entry++) {
        struct gm_pq_value values[3];
        key_to_sql_values(&entry->key, values);
        values[2] = (struct gm_pq_value){.bytes = entry->value};
        if (entry->value.size_bytes == 0)
            values[2].bytes.data = (const uint8_t *)""; /* An empty value is not SQL's NULL. */
        GM_TRY(gm_pq_pipeline_send(pq, entry->drop ? "drop" : "put", values, entry->drop ? 2 : 3,
                                   err));
        if (gm_entry_raises_version(entry))
            GM_TRY(gm_pq_pipeline_send(pq, "raise", &version, 1, err));
    }
    return GM_OK;
}

/* Begins a database transaction that advances the leader row's transaction count by `count`. */
static enum gm_status transaction_begin(struct store_postgres *postgres, uint64_t count,
                                        struct gm_error *err)
{
    const struct gm_pq_value values[] = {{.number = (uint64_t)postgres->fence}, {.number = count}};
    GM_TRY(gm_pq_pipeline_begin(&postgres->pq, err));
    return gm_pq_pipeline_send(&postgres->pq, "begin", values, 2, err);
}

/* Ends a transaction whose statements returned `status`. All of them are applied or none, and
 *unknown is set if it is not known which. */
static enum gm_status transaction_end(struct store_postgres *postgres, enum gm_status status,
                                      bool *unknown, struct gm_error *err)
{
    const enum gm_status ended =
        gm_pq_pipeline_end(&postgres->pq, unknown, status == GM_OK ? err : NULL);
    if (status == GM_OK)
        status = ended;
    return status == GM_STALE ? leadership_lost(postgres, err) : status;
}

/* ---- reconnecting ---- */

static enum gm_status journal_replay(struct store_postgres *postgres, uint64_t count,
                                     struct gm_error *err)
{
    bool unknown; /* This is ignored, since the next connection will find out the outcome. */
    enum gm_status status = transaction_begin(postgres, count, err);
    for (const struct gm_journal_transaction *lost = gm_journal_tail(&postgres->journal, count);
         lost != NULL && status == GM_OK; lost = lost->next)
        status = entries_put(postgres, lost->entries, lost->count, err);
    GM_TRY(transaction_end(postgres, status, &unknown, err));
    (void)snprintf(postgres->store.warning, sizeof postgres->store.warning,
                   "the database had lost the last %" PRIu64 " transactions, as in a failover to a "
                   "replica that lagged: this broker has written them again, and nothing is lost",
                   count);
    return GM_OK;
}

static void divergence_record(struct store_postgres *postgres, int64_t written)
{
    if (!postgres->store.diverged)
        (void)snprintf(postgres->store.warning, sizeof postgres->store.warning,
                       "the database is at transaction %" PRId64 " and this broker at %" PRId64
                       ", as after a failover to a replica that lagged far behind: jobs resume "
                       "from what the database has",
                       written, postgres->written);
    postgres->store.diverged = true;
    postgres->written = written;
    gm_journal_clear(&postgres->journal);
}

/* Reconnects and reclaims the leader row. Unless `done` is NULL, it receives whether the
   transaction with an unknown outcome was committed. */
static enum gm_status connection_renew(struct store_postgres *postgres, bool *done,
                                       struct gm_error *err)
{
    int64_t row[ROW_COUNT];
    GM_TRY(connection_open(postgres, err));
    /* This broker's old session may still be committing, so the row is read only after that session
       has released the advisory lock. */
    GM_TRY(session_end(&postgres->pq, postgres->fence, err));
    GM_TRY(fence_lock_take(postgres, err));
    GM_TRY(leader_row_read(postgres, row, err));
    /* A promoted replica may lack even this broker's claim of the leader row. */
    const bool ours = row[ROW_FENCE] == postgres->fence;
    if (!ours && (row[ROW_FENCE] > postgres->fence || row[ROW_HELD] != 0))
        return leadership_lost(postgres, err);
    const int64_t lost = postgres->written - row[ROW_WRITTEN];
    const bool committed = ours && lost == -1 && done != NULL;
    const bool replays =
        ours && lost > 0 && gm_journal_tail(&postgres->journal, (uint64_t)lost) != NULL;
    if (!committed && !replays && (!ours || lost != 0))
        divergence_record(postgres, row[ROW_WRITTEN]);
    /* With synchronous replication this write waits for the replica, as the interrupted commit
       would have. */
    GM_TRY(leader_row_claim(postgres, row, err));
    GM_TRY(statements_prepare(&postgres->pq, err));
    if (done != NULL)
        *done = committed;
    return replays ? journal_replay(postgres, (uint64_t)lost, err) : GM_OK;
}

/* Reconnects if necessary. A connection whose setup fails halfway is closed again. */
static enum gm_status connection_ensure(struct store_postgres *postgres, bool *done,
                                        struct gm_error *err)
{
    if (postgres->over)
        return leadership_lost(postgres, err);
    const enum gm_status status =
        postgres->pq.line != NULL ? GM_OK : connection_renew(postgres, done, err);
    if (status != GM_OK)
        gm_pq_close(&postgres->pq);
    if (status == GM_OK && postgres->store.diverged)
        return gm_error_because(
            err, GM_REASON_DATABASE,
            gm_error_set(err, GM_IO, "postgres: it does not hold what this broker has written"));
    /* These failures are temporary, so they are reported as GM_IO, which is retried. */
    return status == GM_UNAVAILABLE || status == GM_NOT_FOUND ? GM_IO : status;
}

/* ---- becoming the leader ---- */

static enum gm_status leader_busy_error(struct store_postgres *postgres, struct gm_error *err)
{
    char holder[HOLDER_SIZE + sizeof AWAITED];
    GM_TRY(gm_pq_run_text(&postgres->pq, "SELECT holder FROM gradmill_broker", holder,
                          sizeof holder, err));
    (void)gm_error_set(err, GM_BUSY, "postgres: in use by another broker (%s)", holder);
    return GM_BUSY;
}

/* On a promoted replica a healthy leader looks dead. This moves its last heartbeat into the future,
   so that every standby waits for it. */
static enum gm_status leader_grace_extend(struct store_postgres *postgres,
                                          const int64_t row[static ROW_COUNT], struct gm_error *err)
{
    char sql[320];
    (void)snprintf(sql, sizeof sql,
                   "UPDATE gradmill_broker SET seen = clock_timestamp() + interval '%d seconds',"
                   " holder = replace(holder, '" AWAITED "', '') || '" AWAITED "'"
                   " WHERE xmin = '%" PRId64 "'",
                   FAILOVER_S, row[ROW_XMIN]);
    GM_TRY(gm_pq_run(&postgres->pq, sql, NULL, 0, err));
    return leader_busy_error(postgres, err);
}

static enum gm_status leadership_take(struct store_postgres *postgres, bool standby,
                                      struct gm_error *err)
{
    int64_t row[ROW_COUNT];
    GM_TRY(leader_row_read(postgres, row, err));
    const bool held = row[ROW_HELD] != 0;
    if (standby && !held && row[ROW_PROMOTED] != 0)
        return leader_grace_extend(postgres, row, err);
    if ((held || standby) && row[ROW_SILENT] < (held ? SILENT_MS : RETURN_MS))
        return leader_busy_error(postgres, err);
    /* The old leader's open transaction is killed, since no server timeout ends a stalled
       pipeline. */
    const enum gm_status ended =
        row[ROW_WRITING] != 0 ? session_end(&postgres->pq, row[ROW_FENCE], err) : GM_OK;
    if (ended != GM_OK)
        return ended == GM_REFUSED ? leader_busy_error(postgres, err) : ended;
    /* The fencing token comes from the clock, because incrementing a lagging replica's token could
       give out the same one twice. */
    postgres->fence = row[ROW_NOW] > row[ROW_FENCE] ? row[ROW_NOW] : row[ROW_FENCE] + 1;
    postgres->written = row[ROW_WRITTEN];
    if (row[ROW_PROMOTED] != 0 || row[ROW_AWAITED] != 0)
        (void)snprintf(postgres->store.warning, sizeof postgres->store.warning,
                       "the database failed over, and the broker that was active has not written "
                       "since. If the replica lagged, the last credits are only in that broker's "
                       "ledger.db: it restores them when it is next active, so do not repeat them");
    GM_TRY(fence_lock_take(postgres, err));
    const enum gm_status status = leader_row_claim(postgres, row, err);
    return status == GM_NOT_FOUND ? leader_busy_error(postgres, err) : status;
}

static enum gm_status connect_as_leader(struct store_postgres *postgres, bool standby,
                                        struct gm_error *err)
{
    GM_TRY(gm_pq_load(&postgres->pq, err));
    GM_TRY(connection_open(postgres, err));
    GM_TRY(leadership_take(postgres, standby, err));
    return statements_prepare(&postgres->pq, err);
}

/* ---- entries ---- */

/* The state of a paged scan, in which each page begins after the key `last`. */
struct scan {
    gm_store_visit *visit;
    void *ctx;
    struct gm_entry_key last;
    int rows;
};

static enum gm_status row_visit(void *ctx, const struct gm_pq *pq, const void *row,
                                struct gm_error *err)
{
    struct scan *scan = ctx;
    struct gm_entry entry;
    GM_TRY(gm_pq_entry(pq, row, &entry, err));
    scan->last = entry.key;
    scan->rows++;
    return scan->visit(scan->ctx, &entry, err);
}

static enum gm_status postgres_scan(struct gm_store *store, const struct gm_entry_key *from,
                                    const struct gm_entry_key *to, gm_store_visit *visit, void *ctx,
                                    struct gm_error *err)
{
    struct store_postgres *postgres = (struct store_postgres *)store;
    struct scan scan = {.visit = visit, .ctx = ctx, .last = *from, .rows = PAGE_ROWS};
    struct gm_pq_value values[4];
    GM_TRY(connection_ensure(postgres, NULL, err));
    key_to_sql_values(to, values + 2);
    for (const char *name = "rows"; scan.rows == PAGE_ROWS; name = "more") {
        const struct gm_entry_key begin = scan.last;
        scan.rows = 0;
        key_to_sql_values(&begin, values);
        GM_TRY(gm_pq_prepared_query(&postgres->pq, name, values, 4, row_visit, &scan, err));
    }
    return GM_OK;
}

static enum gm_status transaction_run(struct store_postgres *postgres,
                                      const struct gm_entry *entries, size_t count, bool *unknown,
                                      struct gm_error *err)
{
    enum gm_status status = transaction_begin(postgres, count > 0, err);
    if (status == GM_OK)
        status = entries_put(postgres, entries, count, err);
    return transaction_end(postgres, status, unknown, err);
}

/* Reconnects to learn whether an interrupted transaction was committed. After DOUBT_MS it counts as
   failed. If it was committed after all, the next connection finds that the store has diverged. */
static enum gm_status unknown_commit_resolve(struct store_postgres *postgres, bool *done,
                                             struct gm_error *err)
{
    const uint64_t begun_ns = gm_clock_monotonic_ns();
    enum gm_status status = connection_ensure(postgres, done, err);
    while (status == GM_IO && postgres->pq.line == NULL &&
           gm_clock_monotonic_ns() - begun_ns < (uint64_t)DOUBT_MS * 1000000) {
        gm_clock_wait_ms(AGAIN_MS);
        status = connection_ensure(postgres, done, err);
    }
    return status;
}

/* A transaction that was lost with its connection is sent once more on the next one. */
static enum gm_status entries_write(struct store_postgres *postgres, const struct gm_entry *entries,
                                    size_t count, struct gm_error *err)
{
    for (int attempt = 0; attempt < 2; attempt++) {
        bool unknown = false, done = false;
        const enum gm_status status = transaction_run(postgres, entries, count, &unknown, err);
        if (status != GM_IO || postgres->pq.line != NULL)
            return status;
        GM_TRY(unknown ? unknown_commit_resolve(postgres, &done, err)
                       : connection_ensure(postgres, NULL, err));
        if (done)
            return GM_OK;
    }
    return gm_error_because(err, GM_REASON_DATABASE,
                            gm_error_set(err, GM_IO, "postgres: the connection was lost"));
}

static enum gm_status postgres_apply(struct gm_store *store, const struct gm_entry *entries,
                                     size_t count, struct gm_error *err)
{
    struct store_postgres *postgres = (struct store_postgres *)store;
    if (count == 0)
        return GM_OK;
    GM_TRY(connection_ensure(postgres, NULL, err));
    GM_TRY(entries_write(postgres, entries, count, err));
    postgres->written++;
    gm_journal_add(&postgres->journal, entries, count);
    return GM_OK;
}

static enum gm_status postgres_heartbeat(struct gm_store *store, struct gm_error *err)
{
    struct store_postgres *postgres = (struct store_postgres *)store;
    bool unknown; /* The outcome does not matter, since the heartbeat writes no entries. */
    GM_TRY(connection_ensure(postgres, NULL, err));
    return transaction_run(postgres, NULL, 0, &unknown, err);
}

/* ---- opening and closing ---- */

/* A standby need not wait for a broker that has shut down cleanly. */
static void postgres_close(struct gm_store *store)
{
    struct store_postgres *postgres = (struct store_postgres *)store;
    char sql[96];
    if (postgres->pq.line != NULL && !postgres->store.diverged) {
        (void)snprintf(sql, sizeof sql,
                       "UPDATE gradmill_broker SET seen = '-infinity' WHERE fence = %" PRId64,
                       postgres->fence);
        if (gm_pq_run(&postgres->pq, sql, NULL, 0, NULL) != GM_OK)
            gm_pq_close(&postgres->pq); /* A standby then takes over a little later. */
    }
    gm_pq_close(&postgres->pq);
    gm_journal_clear(&postgres->journal);
    gm_mem_free(postgres->url);
    gm_mem_free(postgres);
}

bool gm_store_is_url(const char *text)
{
    return strncmp(text, "postgres://", 11) == 0 || strncmp(text, "postgresql://", 13) == 0;
}

enum gm_status gm_store_postgres_open(const char *url, uint32_t partition, bool standby,
                                      struct gm_store **out, struct gm_error *err)
{
    static const struct gm_store_ops ops = {postgres_close, postgres_scan, postgres_apply,
                                            postgres_heartbeat};
    struct store_postgres *postgres = gm_mem_new(1, sizeof *postgres);
    if (postgres == NULL || (postgres->url = gm_mem_copy_text(url)) == NULL) {
        gm_mem_free(postgres);
        return gm_error_set(err, GM_NO_MEMORY, "postgres: not enough memory");
    }
    postgres->store.ops = &ops;
    postgres->partition = partition;
    const enum gm_status status = connect_as_leader(postgres, standby, err);
    if (status != GM_OK) {
        /* Closing first discards whatever the failed attempt had begun. */
        gm_pq_close(&postgres->pq);
        postgres_close(&postgres->store);
        return status;
    }
    *out = &postgres->store;
    return GM_OK;
}

enum gm_status gm_store_postgres_leave(struct gm_store *store, struct gm_error *err)
{
    struct store_postgres *postgres = (struct store_postgres *)store;
    GM_TRY(postgres_heartbeat(store, err));
    return gm_pq_run(&postgres->pq,
                     "DROP TABLE IF EXISTS gradmill_entry_moved;"
                     "ALTER TABLE gradmill_entry RENAME TO gradmill_entry_moved;"
                     "ALTER INDEX gradmill_entry_pkey RENAME TO gradmill_entry_moved_pkey",
                     NULL, 0, err);
}
