/* One table of entries. WAL with synchronous FULL: a transaction that was answered survives a power
   cut (NORMAL may lose the newest ones). A lock beside the file is held for as long as it is open,
   because two brokers over one file would each believe their own memory; who only looks needs none.
 */
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "roles/broker/server/store/store.h"

enum { APPLICATION_ID = 0x474d424b /* "GMBK" */, SCHEMA_OLDEST = 3 };
enum {
    PATIENCE_MS = 10000, /* somebody takes a picture (gm_store_sqlite_pause) */
    COPY_PAGES = 4096,
};

struct store_sqlite {
    struct gm_store store;
    sqlite3 *database;
    sqlite3_stmt *put, *drop, *scan;
    char *path;
    struct gm_file *lock; /* NULL: none */
};

static enum gm_status fault(const struct store_sqlite *sqlite, const char *what,
                            struct gm_error *err)
{
    enum gm_status status = GM_IO;
    switch (sqlite3_errcode(sqlite->database)) {
    case SQLITE_FULL:
        status = GM_NO_SPACE;
        break;
    case SQLITE_NOMEM:
        status = GM_NO_MEMORY;
        break;
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
        status = GM_BUSY;
        break;
    case SQLITE_NOTADB:
    case SQLITE_CORRUPT:
        status = GM_INVALID;
        break;
    default:
        break;
    }
    if (status == GM_BUSY)
        return gm_error_set(err, status,
                            "%s: in use by another broker, or on a file system without locks",
                            sqlite->path);
    return gm_error_set(err, status, "%s: %s: %s", sqlite->path, what,
                        sqlite3_errmsg(sqlite->database));
}

static void sqlite_close(struct gm_store *store)
{
    struct store_sqlite *sqlite = (struct store_sqlite *)store;
    sqlite3_finalize(sqlite->put);
    sqlite3_finalize(sqlite->drop);
    sqlite3_finalize(sqlite->scan);
    sqlite3_close(sqlite->database);
    gm_file_close(&sqlite->lock);
    gm_mem_free(sqlite->path);
    gm_mem_free(sqlite);
}

static enum gm_status run(struct store_sqlite *sqlite, const char *sql, struct gm_error *err)
{
    if (sqlite3_exec(sqlite->database, sql, NULL, NULL, NULL) != SQLITE_OK)
        return fault(sqlite, "cannot be used", err);
    return GM_OK;
}

static enum gm_status number_read(struct store_sqlite *sqlite, const char *sql, int64_t *out,
                                  struct gm_error *err)
{
    sqlite3_stmt *statement;
    if (sqlite3_prepare_v2(sqlite->database, sql, -1, &statement, NULL) != SQLITE_OK)
        return fault(sqlite, "cannot be read", err);
    enum gm_status status =
        sqlite3_step(statement) == SQLITE_ROW ? GM_OK : fault(sqlite, "cannot be read", err);
    if (status == GM_OK)
        *out = sqlite3_column_int64(statement, 0);
    sqlite3_finalize(statement);
    return status;
}

/* A name beside a file's. */
static char *path_with(const char *path, const char *end)
{
    const size_t size = strlen(path) + strlen(end) + 1;
    char *beside = gm_mem_new(size, 1);
    if (beside != NULL)
        (void)snprintf(beside, size, "%s%s", path, end);
    return beside;
}

/* 0: there is nothing in the file yet. */
static enum gm_status version_read(struct store_sqlite *sqlite, int64_t *version,
                                   struct gm_error *err)
{
    int64_t application;
    int64_t tables;
    GM_TRY(number_read(sqlite, "PRAGMA application_id", &application, err));
    GM_TRY(number_read(sqlite, "PRAGMA user_version", version, err));
    GM_TRY(number_read(sqlite, "SELECT count(*) FROM sqlite_master", &tables, err));
    if (application == 0 && *version == 0 && tables == 0)
        return GM_OK;
    if (application != APPLICATION_ID)
        return gm_error_set(err, GM_INVALID, "%s: a database of another program", sqlite->path);
    if (*version > GM_STORE_VERSION)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "%s: version %lld, written by a newer gradmill; this one knows %d",
                            sqlite->path, (long long)*version, GM_STORE_VERSION);
    if (*version < SCHEMA_OLDEST)
        return gm_error_set(err, GM_INVALID, "%s: version %lld, expected %d to %d", sqlite->path,
                            (long long)*version, SCHEMA_OLDEST, GM_STORE_VERSION);
    return GM_OK;
}

/* An empty file becomes ours; a file that is ours keeps its version. */
static enum gm_status schema_check(struct store_sqlite *sqlite, struct gm_error *err)
{
    int64_t version;
    char sql[512];
    GM_TRY(version_read(sqlite, &version, err));
    if (version != 0)
        return GM_OK;
    snprintf(sql, sizeof sql,
             "BEGIN IMMEDIATE;"
             "CREATE TABLE entry(kind INTEGER NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL,"
             " PRIMARY KEY(kind, key)) STRICT, WITHOUT ROWID;"
             "PRAGMA application_id=%d; PRAGMA user_version=%d; COMMIT",
             APPLICATION_ID, GM_STORE_VERSION);
    return run(sqlite, sql, err);
}

static enum gm_status prepare(struct store_sqlite *sqlite, const char *sql, sqlite3_stmt **out,
                              struct gm_error *err)
{
    if (sqlite3_prepare_v3(sqlite->database, sql, -1, SQLITE_PREPARE_PERSISTENT, out, NULL) !=
        SQLITE_OK)
        return fault(sqlite, sql, err);
    return GM_OK;
}

static enum gm_status scan_prepare(struct store_sqlite *sqlite, struct gm_error *err)
{
    return prepare(sqlite,
                   "SELECT kind, key, value FROM entry WHERE (kind, key) >= (?, ?) AND"
                   " (kind, key) < (?, ?) ORDER BY kind, key",
                   &sqlite->scan, err);
}

static enum gm_status connect_to(struct store_sqlite *sqlite, int flags, struct gm_error *err)
{
    if (sqlite3_open_v2(sqlite->path, &sqlite->database, flags | SQLITE_OPEN_NOMUTEX, NULL) !=
        SQLITE_OK)
        return fault(sqlite, "open", err);
    (void)sqlite3_busy_timeout(sqlite->database, PATIENCE_MS);
    return GM_OK;
}

static enum gm_status lock_take(struct store_sqlite *sqlite, struct gm_error *err)
{
    char *path = path_with(sqlite->path, ".lock");
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: no memory", sqlite->path);
    const enum gm_status status = gm_file_lock(path, &sqlite->lock, err);
    gm_mem_free(path);
    return status == GM_BUSY
               ? gm_error_set(err, status, "%s: in use by another broker", sqlite->path)
               : status;
}

/* Who looks at the file meanwhile needs memory that processes share. Where a file system has none,
   nobody can look. */
static enum gm_status journal_begin(struct store_sqlite *sqlite, struct gm_error *err)
{
    static const char wal[] = "PRAGMA journal_mode=WAL; SELECT count(*) FROM sqlite_master";
    const enum gm_status status = run(sqlite, wal, err);
    if (status == GM_OK || status == GM_BUSY)
        return status;
    (void)sqlite3_close(sqlite->database);
    GM_TRY(connect_to(sqlite, SQLITE_OPEN_READWRITE, err));
    GM_TRY(run(sqlite, "PRAGMA locking_mode=EXCLUSIVE", err));
    return run(sqlite, wal, err);
}

static enum gm_status database_open(struct store_sqlite *sqlite, struct gm_error *err)
{
    GM_TRY(lock_take(sqlite, err));
    GM_TRY(connect_to(sqlite, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, err));
    GM_TRY(journal_begin(sqlite, err));
    GM_TRY(run(sqlite, "PRAGMA synchronous=FULL", err));
    GM_TRY(run(sqlite, "PRAGMA wal_autocheckpoint=1000", err));
    GM_TRY(schema_check(sqlite, err));
    GM_TRY(prepare(sqlite, "INSERT OR REPLACE INTO entry VALUES(?, ?, ?)", &sqlite->put, err));
    GM_TRY(prepare(sqlite, "DELETE FROM entry WHERE kind = ? AND key = ?", &sqlite->drop, err));
    return scan_prepare(sqlite, err);
}

static enum gm_status row_visit(struct store_sqlite *sqlite, gm_store_visit *visit, void *ctx,
                                struct gm_error *err)
{
    struct gm_entry entry = {.key.kind = (enum gm_entry_kind)sqlite3_column_int(sqlite->scan, 0)};
    const void *key = sqlite3_column_blob(sqlite->scan, 1);
    int key_bytes = sqlite3_column_bytes(sqlite->scan, 1);
    if (key_bytes < 0 || key_bytes > GM_ENTRY_KEY_MAX)
        return gm_error_set(err, GM_INVALID, "%s: a key of %d bytes", sqlite->path, key_bytes);
    if (key_bytes > 0)
        memcpy(entry.key.bytes, key, (size_t)key_bytes);
    entry.key.size_bytes = (uint32_t)key_bytes;
    entry.value.data = sqlite3_column_blob(sqlite->scan, 2);
    entry.value.size_bytes = (size_t)sqlite3_column_bytes(sqlite->scan, 2);
    return visit(ctx, &entry, err);
}

static void key_bind(struct store_sqlite *sqlite, int at, const struct gm_entry_key *key)
{
    sqlite3_bind_int(sqlite->scan, at, (int)key->kind);
    sqlite3_bind_blob(sqlite->scan, at + 1, key->bytes, (int)key->size_bytes, SQLITE_STATIC);
}

static enum gm_status sqlite_scan(struct gm_store *store, const struct gm_entry_key *from,
                                  const struct gm_entry_key *to, gm_store_visit *visit, void *ctx,
                                  struct gm_error *err)
{
    struct store_sqlite *sqlite = (struct store_sqlite *)store;
    enum gm_status status = GM_OK;
    int step = SQLITE_ROW;
    key_bind(sqlite, 1, from);
    key_bind(sqlite, 3, to);
    while (status == GM_OK && (step = sqlite3_step(sqlite->scan)) == SQLITE_ROW)
        status = row_visit(sqlite, visit, ctx, err);
    if (status == GM_OK && step != SQLITE_DONE)
        status = fault(sqlite, "scan", err);
    sqlite3_reset(sqlite->scan);
    return status;
}

static enum gm_status entry_apply(struct store_sqlite *sqlite, const struct gm_entry *entry,
                                  struct gm_error *err)
{
    sqlite3_stmt *statement = entry->drop ? sqlite->drop : sqlite->put;
    /* A NULL pointer would bind NULL instead of no bytes. */
    const void *value = entry->value.size_bytes == 0 ? "" : (const void *)entry->value.data;
    sqlite3_bind_int(statement, 1, (int)entry->key.kind);
    sqlite3_bind_blob(statement, 2, entry->key.bytes, (int)entry->key.size_bytes, SQLITE_STATIC);
    if (!entry->drop)
        sqlite3_bind_blob64(statement, 3, value, entry->value.size_bytes, SQLITE_STATIC);
    enum gm_status status =
        sqlite3_step(statement) == SQLITE_DONE ? GM_OK : fault(sqlite, "write", err);
    sqlite3_reset(statement);
    sqlite3_clear_bindings(statement);
    return status;
}

static enum gm_status version_raise(struct store_sqlite *sqlite, struct gm_error *err)
{
    char sql[32];
    (void)snprintf(sql, sizeof sql, "PRAGMA user_version=%d", GM_STORE_VERSION);
    return run(sqlite, sql, err);
}

static enum gm_status sqlite_apply(struct gm_store *store, const struct gm_entry *entries,
                                   size_t count, struct gm_error *err)
{
    struct store_sqlite *sqlite = (struct store_sqlite *)store;
    if (count == 0)
        return GM_OK;
    GM_TRY(run(sqlite, "BEGIN IMMEDIATE", err));
    enum gm_status status = GM_OK;
    for (size_t i = 0; i < count && status == GM_OK; i++) {
        status = entry_apply(sqlite, &entries[i], err);
        if (status == GM_OK && gm_entry_raises_version(&entries[i]))
            status = version_raise(sqlite, err);
    }
    if (status == GM_OK)
        status = run(sqlite, "COMMIT", err);
    /* Some faults, a full disk among them, end the transaction by themselves. */
    if (status != GM_OK && sqlite3_get_autocommit(sqlite->database) == 0)
        sqlite3_exec(sqlite->database, "ROLLBACK", NULL, NULL, NULL);
    return status;
}

static enum gm_status store_make(const char *path,
                                 enum gm_status (*begin)(struct store_sqlite *, struct gm_error *),
                                 struct gm_store **out, struct gm_error *err)
{
    static const struct gm_store_ops ops = {sqlite_close, sqlite_scan, sqlite_apply, NULL};
    struct store_sqlite *sqlite = gm_mem_new(1, sizeof *sqlite);
    if (sqlite == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: no memory", path);
    sqlite->store.ops = &ops;
    sqlite->path = gm_mem_copy_text(path);
    enum gm_status status = GM_NO_MEMORY;
    if (sqlite->path != NULL)
        status = begin(sqlite, err);
    if (status != GM_OK) {
        sqlite_close(&sqlite->store);
        return status;
    }
    *out = &sqlite->store;
    return GM_OK;
}

enum gm_status gm_store_sqlite_open(const char *path, struct gm_store **out, struct gm_error *err)
{
    return store_make(path, database_open, out, err);
}

/* ---- beside a broker ---- */

static enum gm_status look_connect(struct store_sqlite *sqlite, const char *begin,
                                   struct gm_error *err)
{
    struct gm_file_info info;
    GM_TRY(
        gm_error_reword(err, gm_path_info(sqlite->path, &info, err), sqlite->path, "cannot open"));
    enum gm_status status = connect_to(sqlite, SQLITE_OPEN_READWRITE, err);
    if (status == GM_OK)
        status = run(sqlite, begin, err);
    return status;
}

static enum gm_status shut_out(const struct store_sqlite *sqlite, enum gm_status status,
                               struct gm_error *err)
{
    return status != GM_BUSY
               ? status
               : gm_error_set(err, status,
                              "%s: in use by a broker that lets nobody else read it: stop it first",
                              sqlite->path);
}

/* The first read settles which state it is. */
static enum gm_status look_begin(struct store_sqlite *sqlite, struct gm_error *err)
{
    int64_t version;
    GM_TRY(look_connect(sqlite, "BEGIN", err));
    GM_TRY(shut_out(sqlite, version_read(sqlite, &version, err), err));
    if (version == 0)
        return gm_error_set(err, GM_INVALID, "%s: empty", sqlite->path);
    return scan_prepare(sqlite, err);
}

static enum gm_status pause_begin(struct store_sqlite *sqlite, struct gm_error *err)
{
    return shut_out(sqlite, look_connect(sqlite, "BEGIN IMMEDIATE", err), err);
}

enum gm_status gm_store_sqlite_look(const char *path, struct gm_store **out, struct gm_error *err)
{
    return store_make(path, look_begin, out, err);
}

enum gm_status gm_store_sqlite_pause(const char *path, struct gm_store **out, struct gm_error *err)
{
    return store_make(path, pause_begin, out, err);
}

/* All in one file: it may be moved, and read where nothing can be written. */
static enum gm_status pages_copy(struct store_sqlite *from, struct store_sqlite *to,
                                 const atomic_bool *stop, struct gm_error *err)
{
    GM_TRY(connect_to(to, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, err));
    sqlite3_backup *backup = sqlite3_backup_init(to->database, "main", from->database, "main");
    int step = backup == NULL ? SQLITE_ERROR : SQLITE_OK;
    while (step == SQLITE_OK && !(stop != NULL && atomic_load(stop)))
        step = sqlite3_backup_step(backup, COPY_PAGES);
    (void)sqlite3_backup_finish(backup);
    if (step == SQLITE_OK)
        return gm_error_set(err, GM_CANCELLED, "stopped");
    return step == SQLITE_DONE ? run(to, "PRAGMA journal_mode=DELETE", err)
                               : fault(to, "cannot be copied to", err);
}

enum gm_status gm_store_sqlite_copy(struct gm_store *look, const char *path,
                                    const atomic_bool *stop, struct gm_error *err)
{
    struct store_sqlite to = {.path = path_with(path, ".new")};
    if (to.path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: no memory", path);
    gm_path_discard(to.path); /* of a copy that did not come to its end */
    enum gm_status status = pages_copy((struct store_sqlite *)look, &to, stop, err);
    (void)sqlite3_close(to.database);
    if (status == GM_OK)
        status = gm_error_reword(err, gm_path_rename(to.path, path, err), path, "cannot create");
    if (status == GM_OK)
        status = gm_path_name_sync(path, err);
    else
        gm_path_discard(to.path);
    gm_mem_free(to.path);
    return status;
}

enum gm_status gm_store_sqlite_test(struct gm_store *look, void (*found)(void *ctx, const char *),
                                    void *ctx, struct gm_error *err)
{
    struct store_sqlite *sqlite = (struct store_sqlite *)look;
    sqlite3_stmt *test;
    int step;
    GM_TRY(prepare(sqlite, "PRAGMA integrity_check", &test, err));
    while ((step = sqlite3_step(test)) == SQLITE_ROW) {
        const char *line = (const char *)sqlite3_column_text(test, 0);
        if (line != NULL && strcmp(line, "ok") != 0)
            found(ctx, line);
    }
    const enum gm_status status = step == SQLITE_DONE ? GM_OK : fault(sqlite, "test", err);
    (void)sqlite3_finalize(test);
    return status;
}
