/* Tests the broker's PostgreSQL store: the checks common to all stores, and the failures that come
   from several brokers on one database or from a broken connection. GM_POSTGRES_URL names a server
   (postgres.sh starts one), and each test has its own schema. */
#include "gm_test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "conform.h"
#include "foundations/base/file.h"
#include "roles/broker/server/backup/backup.h"
#include "roles/broker/server/store/partition_mail.h"
#include "roles/broker/server/store/pq.h"
#include "roles/broker/state/records/codec.h"

enum { URL_SIZE = 512 };

/* Runs `sql` on a separate connection, and returns the number that it yields. */
static int64_t sql_number_query(const char *url, const char *sql)
{
    struct gm_pq pq;
    struct gm_error err = {.text = ""};
    int64_t number = 0;
    cr_assert_eq(gm_pq_load(&pq, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_pq_open(&pq, url, &err), GM_OK, "%s", err.text);
    const enum gm_status status = gm_pq_run(&pq, sql, &number, 1, &err);
    cr_assert(status == GM_OK || status == GM_NOT_FOUND, "%s: %s", sql, err.text);
    gm_pq_close(&pq);
    return number;
}

static void schema_make(const char *name, char url[static URL_SIZE])
{
    char sql[160];
    const char *server = getenv("GM_POSTGRES_URL");
    cr_assert_not_null(server, "GM_POSTGRES_URL names no server");
    snprintf(sql, sizeof sql, "DROP SCHEMA IF EXISTS %s CASCADE; CREATE SCHEMA %s", name, name);
    (void)sql_number_query(server, sql);
    snprintf(url, URL_SIZE, "%s?options=-csearch_path%%3D%s", server, name);
}

static struct gm_store *store_open(const char *url, bool standby)
{
    struct gm_store *store;
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_store_postgres_open(url, 0, standby, &store, &err), GM_OK, "%s", err.text);
    return store;
}

Test(postgres, does_what_a_store_does_and_remembers_it)
{
    char url[URL_SIZE];
    schema_make("conform", url);
    struct gm_store *store = store_open(url, false);
    store_conform(store);
    gm_store_close(store);
    store = store_open(url, true); /* After a clean close, a standby takes over at once. */
    store_expect(store, "1:a=four 1:ab= 2:b=again ");
    gm_store_close(store);
}

struct sum {
    size_t count, bytes;
    struct gm_entry_key last;
};

static enum gm_status sum_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct sum *sum = ctx;
    (void)err;
    cr_assert(sum->count == 0 || gm_entry_key_compare(&sum->last, &entry->key) < 0);
    sum->last = entry->key;
    sum->count++;
    sum->bytes += entry->value.size_bytes;
    return GM_OK;
}

/* There are more entries than fit in one page or one reply from the server, and one has the maximum
   size. */
Test(postgres, many_entries_and_large_ones)
{
    enum { COUNT = 5003 };
    char url[URL_SIZE];
    struct sum sum = {0};
    uint8_t *large = calloc(1, GM_ENTRY_VALUE_MAX);
    struct gm_entry *entries = calloc(COUNT, sizeof *entries);
    schema_make("many", url);
    struct gm_store *store = store_open(url, false);
    for (uint32_t i = 0; i < COUNT; i++) {
        /* Scrambled keys come in no order, and use every byte value. */
        const uint32_t number = i * 2654435761u;
        entries[i].key.kind = (enum gm_entry_kind)(1 + i % 3);
        entries[i].key.size_bytes = 4 + i % 2 * 60;
        memcpy(entries[i].key.bytes, &number, 4);
        entries[i].value = (struct gm_bytes){large, i % 7};
    }
    entries[17].value.size_bytes = GM_ENTRY_VALUE_MAX;
    cr_assert_eq(gm_store_apply(store, entries, COUNT, NULL), GM_OK);
    cr_assert_eq(gm_store_scan(store, sum_visit, &sum, NULL), GM_OK);
    cr_assert_eq(sum.count, COUNT);
    cr_assert_eq(sum.bytes,
                 3 * (COUNT - COUNT % 7) + 0 + 1 + 2 + 3 + 4 - 17 % 7 + GM_ENTRY_VALUE_MAX);
    for (size_t i = 0; i < COUNT; i++)
        entries[i].drop = true;
    cr_assert_eq(gm_store_apply(store, entries, COUNT, NULL), GM_OK);
    store_expect(store, "");
    gm_store_close(store);
    free(entries);
    free(large);
}

Test(postgres, one_broker_at_a_time_and_who_is_overtaken_writes_nothing)
{
    char url[URL_SIZE];
    struct gm_error err = {.text = ""};
    struct gm_store *second;
    const struct gm_entry one = store_entry(1, "a", "one"), two = store_entry(1, "a", "two");
    schema_make("fence", url);
    struct gm_store *first = store_open(url, false);
    cr_assert_eq(gm_store_apply(first, &one, 1, NULL), GM_OK);
    for (int standby = 0; standby < 2; standby++) {
        cr_assert_eq(gm_store_postgres_open(url, 0, standby, &second, &err), GM_BUSY);
        cr_assert_not_null(strstr(err.text, "another broker (process "), "%s", err.text);
    }

    /* Make the first broker look as if it had sent no heartbeat for a minute. */
    (void)sql_number_query(url, "UPDATE gradmill_broker SET seen = seen - interval '1 minute'");
    second = store_open(url, true);
    store_expect(second, "1:a=one ");
    cr_assert_eq(gm_store_apply(second, &two, 1, NULL), GM_OK);
    cr_assert_eq(gm_store_apply(first, &one, 1, &err), GM_STALE);
    cr_assert_not_null(strstr(err.text, "a standby has taken over"), "%s", err.text);
    cr_assert_eq(gm_store_keep(first, NULL), GM_STALE);
    cr_assert_eq(gm_store_scan(first, sum_visit, &(struct sum){0}, NULL), GM_STALE);
    gm_store_close(first);
    cr_assert_eq(gm_store_keep(second, NULL), GM_OK);
    store_expect(second, "1:a=two ");
    gm_store_close(second);
}

#define KILL_ALL                                                                                   \
    "SELECT count(pg_terminate_backend(pid)) FROM pg_locks WHERE locktype = 'advisory' AND"        \
    " classid = 'gradmill_broker'::regclass"

/* A broken connection alone must not let a standby take over. */
Test(postgres, a_lost_connection_comes_back_to_the_same_broker)
{
    char url[URL_SIZE];
    struct gm_error err = {.text = ""};
    struct gm_store *second;
    const struct gm_entry one = store_entry(1, "a", "one"), two = store_entry(1, "b", "two");
    schema_make("lines", url);
    struct gm_store *store = store_open(url, false);
    cr_assert_eq(gm_store_apply(store, &one, 1, NULL), GM_OK);
    cr_assert_eq(sql_number_query(url, KILL_ALL), 1);
    cr_assert_eq(gm_store_postgres_open(url, 0, true, &second, &err), GM_BUSY, "it had no time");
    /* A write during the break may be lost, but must then be reported as failed. */
    enum gm_status status = gm_store_apply(store, &two, 1, &err);
    cr_assert(status == GM_OK || status == GM_IO, "%s", err.text);
    if (status == GM_IO)
        store_expect(store, "1:a=one ");
    cr_assert_eq(gm_store_apply(store, &two, 1, &err), GM_OK, "%s", err.text);
    store_expect(store, "1:a=one 1:b=two ");
    cr_assert_eq(gm_store_postgres_open(url, 0, false, &second, &err), GM_BUSY, "it holds no lock");

    /* If the broker dies and is restarted, the new process takes over without waiting. */
    cr_assert_eq(sql_number_query(url, KILL_ALL), 1);
    second = store_open(url, false);
    /* The old broker first notices that its connection is dead. */
    while ((status = gm_store_keep(store, &err)) == GM_IO)
        continue;
    cr_assert_eq(status, GM_STALE, "%s", err.text);
    gm_store_close(store);
    gm_store_close(second);
}

static enum gm_status mail_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    (void)err;
    cr_assert_eq(entry->key.kind, GM_ENTRY_MAIL);
    cr_assert_eq(entry->value.size_bytes, 5);
    *(uint64_t *)ctx = *(uint64_t *)ctx * 100 + gm_broker_mail_number(&entry->key);
    return GM_OK;
}

/* Two partitions share one database, and each receives the other's messages. */
Test(postgres, each_desk_has_a_state_of_its_own)
{
    char url[URL_SIZE];
    struct gm_error err = {.text = ""};
    struct gm_store *stores[2], *third;
    struct gm_partition_mail *desks[2];
    struct gm_broker_notice notices[GM_BROKER_PARTITIONS_MAX] = {{.jobs = 7, .log = "one\n"}};
    uint64_t numbers = 0;
    schema_make("desks", url);
    (void)sql_number_query(url, "DROP SCHEMA IF EXISTS desks_desk_2 CASCADE");
    for (uint32_t i = 0; i < 2; i++) {
        cr_assert_eq(gm_store_postgres_open(url, i + 1, false, &stores[i], &err), GM_OK, "%s",
                     err.text);
        cr_assert_eq(gm_partition_mail_open(url, i + 1, &desks[i], &err), GM_OK, "%s", err.text);
    }
    cr_assert_eq(gm_store_postgres_open(url, 2, false, &third, &err), GM_BUSY);
    cr_assert_eq(gm_store_postgres_open(url, 0, false, &third, &err), GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "--desks"), "%s", err.text);
    const struct gm_entry one = store_entry(1, "a", "one"), two = store_entry(1, "a", "two");
    cr_assert_eq(gm_store_apply(stores[0], &one, 1, NULL), GM_OK);
    cr_assert_eq(gm_store_apply(stores[1], &two, 1, NULL), GM_OK);
    store_expect(stores[0], "1:a=one ");
    store_expect(stores[1], "1:a=two ");

    for (uint64_t i = 1; i <= 4; i++) { /* The last message is for another partition. */
        const struct gm_entry letter = {.key = gm_broker_mail_key(i < 4 ? 2 : 3, i),
                                        .value = {(const uint8_t *)"words", 5}};
        cr_assert_eq(gm_store_apply(stores[0], &letter, 1, NULL), GM_OK);
    }
    cr_assert_eq(gm_partition_mail_look(desks[0], notices, &err), GM_OK, "%s", err.text);
    cr_assert(!notices[1].there);
    memset(notices, 0, sizeof notices);
    cr_assert_eq(gm_partition_mail_look(desks[1], notices, &err), GM_OK, "%s", err.text);
    cr_assert(notices[0].there);
    cr_assert_eq(notices[0].jobs, 7);
    cr_assert_str_eq(notices[0].log, "one\n");
    cr_assert_eq(gm_partition_mail_fetch(desks[1], 1, 1, mail_visit, &numbers, &err), GM_OK, "%s",
                 err.text);
    cr_assert_eq(numbers, 203);
    for (int i = 0; i < 2; i++) {
        gm_partition_mail_close(desks[i]);
        gm_store_close(stores[i]);
    }
}

Test(postgres, the_version_rises_with_the_migration_and_shows_partitions)
{
    char url[URL_SIZE];
    struct gm_error err = {.text = ""};
    struct gm_store *store;
    const struct gm_entry migrated = store_entry(GM_ENTRY_VERSION, "", "today's");
    schema_make("older", url);
    gm_store_close(store_open(url, false));
    (void)sql_number_query(url, "UPDATE gradmill_broker SET version = 7");
    store = store_open(url, false);
    cr_assert_eq(sql_number_query(url, "SELECT version FROM gradmill_broker"), 7);
    cr_assert_eq(gm_store_apply(store, &migrated, 1, &err), GM_OK, "%s", err.text);
    gm_store_close(store);
    cr_assert_eq(sql_number_query(url, "SELECT version FROM gradmill_broker"), 23);
    cr_assert_eq(gm_store_postgres_open(url, 1, false, &store, &err), GM_OK, "%s", err.text);
    gm_store_close(store);
    cr_assert_eq(sql_number_query(url, "SELECT version FROM gradmill_broker"), 24);
    (void)sql_number_query(url, "UPDATE gradmill_broker SET version = 8");
    cr_assert_eq(gm_store_postgres_open(url, 0, false, &store, &err), GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "--desks"), "%s", err.text);
    cr_assert_eq(gm_store_postgres_open(url, 1, false, &store, &err), GM_OK, "%s", err.text);
    cr_assert_eq(sql_number_query(url, "SELECT version FROM gradmill_broker"), 8);
    cr_assert_eq(gm_store_apply(store, &migrated, 1, &err), GM_OK, "%s", err.text);
    gm_store_close(store);
    cr_assert_eq(sql_number_query(url, "SELECT version FROM gradmill_broker"), 24);
}

Test(postgres, what_cannot_be_used_is_named)
{
    char url[URL_SIZE];
    struct gm_error err = {.text = ""};
    struct gm_store *store;
    schema_make("names", url);
    gm_store_close(store_open(url, false));
    (void)sql_number_query(url, "UPDATE gradmill_broker SET version = 1000");
    cr_assert_eq(gm_store_postgres_open(url, 0, false, &store, &err), GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "newer gradmill"), "%s", err.text);
    cr_assert_eq(gm_store_postgres_open("postgres://127.0.0.1:1/none", 0, false, &store, &err),
                 GM_UNAVAILABLE);
    cr_assert_not_null(strstr(err.text, "refused"), "%s", err.text);
    cr_assert_null(strchr(err.text, '\n'), "%s", err.text);
}

/* ---- moving the state between stores ---- */

static void move_expect(const char *from, const char *to, enum gm_status wanted)
{
    struct gm_error err = {.text = ""};
    uint64_t count = 0;
    cr_assert_eq(gm_broker_state_move(from, to, NULL, &count, &err), wanted, "%s", err.text);
    if (wanted == GM_OK)
        cr_assert_eq(count, 1203);
}

Test(postgres, a_state_moves_there_and_back)
{
    enum { LOG = 1200 };
    char url[URL_SIZE], folder[] = "/tmp/gm-move-XXXXXX", path[64], sql[64];
    struct gm_entry log[LOG];
    static uint8_t value[LOG];
    schema_make("moves", url);
    cr_assert_not_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/state.db", folder);
    struct gm_store *store;
    cr_assert_eq(gm_store_sqlite_open(path, &store, NULL), GM_OK);
    struct gm_entry state[] = {store_entry(1, "a", "x"), store_entry(5, "b", ""),
                               store_entry(13, "c", "yz")};
    for (uint32_t i = 0; i < LOG; i++) {
        log[i] = store_entry(GM_ENTRY_LOG + (int)(i / 800), "", "");
        log[i].key.size_bytes = 2;
        log[i].key.bytes[0] = (uint8_t)(i >> 8);
        log[i].key.bytes[1] = (uint8_t)i;
        log[i].value = (struct gm_bytes){value, i};
    }
    cr_assert_eq(gm_store_apply(store, state, 3, NULL), GM_OK);
    cr_assert_eq(gm_store_apply(store, log, LOG, NULL), GM_OK);
    move_expect(folder, url, GM_BUSY);
    gm_store_close(store);
    move_expect("/tmp/gm-nowhere", url, GM_NOT_FOUND);

    /* Log entries left by an interrupted move must not count as an existing state. */
    store = store_open(url, false);
    const struct gm_entry part = store_entry(GM_ENTRY_LOG, "zz", "of another day");
    cr_assert_eq(gm_store_apply(store, &part, 1, NULL), GM_OK);
    gm_store_close(store);
    move_expect(folder, url, GM_OK);
    cr_assert_neq(access(path, F_OK), 0, "a broker would go on from the old place");
    snprintf(sql, sizeof sql, "SELECT count(*) FROM gradmill_entry WHERE kind >= %d", GM_ENTRY_LOG);
    cr_assert_eq(sql_number_query(url, sql), LOG);

    move_expect(url, folder, GM_OK);
    cr_assert_eq(gm_store_sqlite_open(path, &store, NULL), GM_OK);
    store_expect(store, "1:a=x 5:b= 13:c=yz ");
    gm_store_close(store);
    gm_store_close(store_open(url, false));
    cr_assert_eq(sql_number_query(url, "SELECT count(*) FROM gradmill_entry"), 0);
    move_expect(folder, url, GM_OK);
    cr_assert_eq(gm_store_sqlite_open(path, &store, NULL), GM_OK);
    cr_assert_eq(gm_store_apply(store, state, 1, NULL), GM_OK);
    gm_store_close(store);
    move_expect(url, folder, GM_EXISTS);
    snprintf(sql, sizeof sql, "rm -r %s", folder);
    cr_assert_eq(system(sql), 0);
}
