/* The store in PostgreSQL when a connection goes silent, a commit is still under way, or the server
   becomes read-only. GM_POSTGRES_URL names a server (postgres.sh starts one); each test has a
   database of its own. Failovers to a replica are in tests/e2e. */
#include "gm_test.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "conform.h"
#include "proxy.h"
#include "roles/broker/server/store/pq.h"

enum { URL_SIZE = 256, LOOK_MS = 10 };

static uint16_t server_port(void)
{
    const char *server = getenv("GM_POSTGRES_URL");
    cr_assert_not_null(server, "GM_POSTGRES_URL names no server");
    return (uint16_t)strtoul(strrchr(server, ':') + 1, NULL, 10);
}

/* Formats a connection URL. `database` may be followed by URL parameters. */
static const char *url_of(char out[static URL_SIZE], uint16_t port, const char *database)
{
    (void)snprintf(out, URL_SIZE, "postgres://gradmill@127.0.0.1:%u/%s", port, database);
    return out;
}

static int64_t sql_number_query(const char *database, const char *sql)
{
    char url[URL_SIZE];
    struct gm_pq pq;
    struct gm_error err = {.text = ""};
    int64_t number = 0;
    cr_assert_eq(gm_pq_load(&pq, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_pq_open(&pq, url_of(url, server_port(), database), &err), GM_OK, "%s",
                 err.text);
    const enum gm_status status = gm_pq_run(&pq, sql, &number, 1, &err);
    cr_assert(status == GM_OK || status == GM_NOT_FOUND, "%s: %s", sql, err.text);
    gm_pq_close(&pq);
    return number;
}

/* Repeats a query until it yields a nonzero number, and returns that. */
static int64_t sql_nonzero_await(const char *database, const char *sql)
{
    int64_t number;
    while ((number = sql_number_query(database, sql)) == 0)
        (void)poll(NULL, 0, LOOK_MS);
    return number;
}

static struct gm_store *store_open(uint16_t port, const char *database)
{
    char url[URL_SIZE];
    struct gm_store *store;
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_store_postgres_open(url_of(url, port, database), 0, false, &store, &err), GM_OK,
                 "%s", err.text);
    return store;
}

static void store_key_write(struct gm_store *store, const char *key)
{
    struct gm_error err = {.text = ""};
    const struct gm_entry entry = store_entry(1, key, "x");
    cr_assert_eq(gm_store_apply(store, &entry, 1, &err), GM_OK, "%s", err.text);
}

/* A broker's database call in a thread. It writes to `store`, or tries to take over as a standby if
   that is NULL. */
struct call {
    char url[URL_SIZE];
    struct gm_store *store;
    const struct gm_entry *entries;
    size_t count;
    enum gm_status status;
    atomic_bool done;
    pthread_t thread;
};

static void *call_main(void *arg)
{
    struct call *call = arg;
    call->status = call->store != NULL
                       ? gm_store_apply(call->store, call->entries, call->count, NULL)
                       : gm_store_postgres_open(call->url, 0, true, &call->store, NULL);
    atomic_store(&call->done, true);
    return NULL;
}

static void call_start(struct call *call)
{
    cr_assert_eq(pthread_create(&call->thread, NULL, call_main, call), 0);
}

static enum gm_status call_end(struct call *call)
{
    cr_assert_eq(pthread_join(call->thread, NULL), 0);
    return call->status;
}

/* The active broker has a short lock_timeout, so the test fails if the standby ever blocks it. */
Test(postgres_faults, a_standby_that_dies_at_any_moment_holds_nobody_up)
{
    (void)sql_number_query("postgres", "CREATE DATABASE standby");
    struct gm_store *active = store_open(server_port(), "standby?options=-clock_timeout%3D500");
    long answers = 0;
    for (bool died = true; died; answers++) {
        struct proxy proxy;
        struct call standby = {.store = NULL};
        proxy_open(&proxy, server_port());
        atomic_store(&proxy.answers_left, answers);
        (void)url_of(standby.url, proxy.port, "standby");
        call_start(&standby);
        while (!atomic_load(&proxy.silent) && !atomic_load(&standby.done))
            (void)poll(NULL, 0, LOOK_MS);
        died = !atomic_load(&standby.done);
        store_key_write(active, "a");
        proxy_close(&proxy);
        const enum gm_status status = call_end(&standby);
        cr_assert(died ? status == GM_IO || status == GM_UNAVAILABLE : status == GM_BUSY);
    }
    cr_assert_gt(answers, 3);
    gm_store_close(active);
}

/* The dead broker's database session still holds the row lock, while it waits for the rest of its
   pipelined batch. */
Test(postgres_faults, a_broker_that_dies_amid_a_large_batch_is_followed)
{
    enum { COUNT = 2000, VALUE_BYTES = 1000 };
    static const uint8_t value[VALUE_BYTES];
    static struct gm_entry entries[COUNT];
    char url[URL_SIZE];
    struct proxy proxy;
    struct gm_store *next;
    struct gm_error err = {.text = ""};
    (void)sql_number_query("postgres", "CREATE DATABASE batch");
    proxy_open(&proxy, server_port());
    struct call dead = {.store = store_open(proxy.port, "batch?tcp_user_timeout=0"),
                        .entries = entries,
                        .count = COUNT};
    store_key_write(dead.store, "a");
    for (int i = 0; i < COUNT; i++) {
        entries[i] = (struct gm_entry){.key = {2, sizeof i, {0}}, .value = {value, sizeof value}};
        memcpy(entries[i].key.bytes, &i, sizeof i);
    }
    atomic_store(&proxy.bytes_left, (long)COUNT * VALUE_BYTES / 2);
    call_start(&dead);
    while (!atomic_load(&proxy.silent))
        (void)poll(NULL, 0, LOOK_MS);

    enum gm_status status;
    (void)url_of(url, server_port(), "batch?options=-cstatement_timeout%3D20000");
    while ((status = gm_store_postgres_open(url, 0, true, &next, &err)) == GM_BUSY)
        (void)poll(NULL, 0, 10 * LOOK_MS);
    cr_assert_eq(status, GM_OK, "%s", err.text);
    store_key_write(next, "b");
    atomic_store(&proxy.cut, true);
    cr_assert_eq(call_end(&dead), GM_STALE);
    store_expect(next, "1:a=x 1:b=x ");
    gm_store_close(dead.store);
    gm_store_close(next);
    proxy_close(&proxy);
}

/* First a commit's reply is lost, and then a whole transaction. Each must be stored exactly
   once. */
Test(postgres_faults, a_server_that_goes_silent_is_left_for_a_new_connection)
{
    struct proxy proxy;
    (void)sql_number_query("postgres", "CREATE DATABASE silent");
    proxy_open(&proxy, server_port());
    struct gm_store *store = store_open(proxy.port, "silent?tcp_user_timeout=2000");
    atomic_store(&proxy.answers_left, 0);
    store_key_write(store, "a");
    cr_assert(atomic_exchange(&proxy.silent, false));
    atomic_store(&proxy.bytes_left, 0);
    store_key_write(store, "b");
    cr_assert(atomic_load(&proxy.silent));
    store_expect(store, "1:a=x 1:b=x ");
    cr_assert_eq(sql_number_query("silent", "SELECT written FROM gradmill_broker"), 2);
    gm_store_close(store);
    proxy_close(&proxy);
}

static void server_setting_apply(const char *sql)
{
    (void)sql_number_query("postgres", sql);
    (void)sql_number_query("postgres", "SELECT pg_reload_conf()");
}

/* A commit that waits for a synchronous replica cannot be undone, but is not visible yet. The test
   freezes its session in that state until the broker's next session is waiting for it. */
Test(postgres_faults, a_commit_that_is_still_under_way_counts)
{
    const struct gm_entry entry = store_entry(1, "a", "x");
    struct proxy proxy;
    (void)sql_number_query("postgres", "CREATE DATABASE late");
    proxy_open(&proxy, server_port());
    struct call call = {.store = store_open(proxy.port, "late"), .entries = &entry, .count = 1};
    server_setting_apply("ALTER SYSTEM SET synchronous_standby_names = 'nobody'");
    /* Sessions learn of this setting through the checkpointer. */
    (void)sql_number_query("postgres", "CHECKPOINT");
    call_start(&call);
    const pid_t session = (pid_t)sql_nonzero_await(
        "late", "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
    cr_assert_eq(kill(session, SIGSTOP), 0);
    server_setting_apply("ALTER SYSTEM RESET synchronous_standby_names");
    atomic_store(&proxy.cut, true);
    (void)sql_nonzero_await("late", "SELECT count(*) FROM pg_locks WHERE NOT granted");
    cr_assert_eq(kill(session, SIGCONT), 0);
    cr_assert_eq(call_end(&call), GM_OK);
    store_key_write(call.store, "b");
    store_expect(call.store, "1:a=x 1:b=x ");
    cr_assert_eq(sql_number_query("late", "SELECT written FROM gradmill_broker"), 2);
    gm_store_close(call.store);
    proxy_close(&proxy);
}

Test(postgres_faults, a_server_that_becomes_read_only_is_left_whatever_the_url_says)
{
    static const char writable[] = "postgres?options=-cdefault_transaction_read_only%3Doff";
    struct gm_error err = {.text = ""};
    enum gm_status status;
    (void)sql_number_query("postgres", "CREATE DATABASE demoted");
    struct gm_store *store = store_open(server_port(), "demoted?target_session_attrs=any");
    server_setting_apply("ALTER SYSTEM SET default_transaction_read_only = on");
    while ((status = gm_store_keep(store, NULL)) == GM_OK)
        continue;
    const enum gm_status again = gm_store_keep(store, &err);
    (void)sql_number_query(writable, "ALTER SYSTEM RESET default_transaction_read_only");
    (void)sql_number_query(writable, "SELECT pg_reload_conf()");
    cr_assert(status == GM_IO && again == GM_IO, "%s", err.text);
    cr_assert_not_null(strstr(err.text, "session is read-only"), "%s", err.text);
    while (gm_store_keep(store, NULL) == GM_IO)
        continue;
    store_key_write(store, "a");
    gm_store_close(store);
}

#define SETTING(name) "SELECT setting FROM pg_settings WHERE name = '" name "'"

Test(postgres_faults, the_server_gets_timeouts_unless_the_user_has_set_them)
{
    (void)sql_number_query("postgres", "CREATE DATABASE settings");
    (void)sql_number_query("postgres", "ALTER DATABASE settings SET tcp_keepalives_idle = 77");
    cr_assert_eq(sql_number_query("postgres", SETTING("tcp_keepalives_idle")), 5);
    cr_assert_eq(sql_number_query("settings", SETTING("tcp_keepalives_idle")), 77);
    cr_assert_eq(sql_number_query("settings", SETTING("idle_in_transaction_session_timeout")),
                 5000);
    cr_assert_eq(sql_number_query("settings", SETTING("lock_timeout")), 3000);
    cr_assert_eq(sql_number_query("settings?options=-clock_timeout%3D0", SETTING("lock_timeout")),
                 0);
}

/* The broker's advisory lock is numbered by a table's oid, which is the same in a copy of the
   database. */
Test(postgres_faults, a_broker_on_a_copy_of_the_database_is_left_alone)
{
    static const char holder[] =
        "SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND"
        " database = (SELECT oid FROM pg_database WHERE datname = current_database())";
    struct proxy proxy;
    (void)sql_number_query("postgres", "CREATE DATABASE original");
    gm_store_close(store_open(server_port(), "original"));
    /* Both brokers will now take the same next fencing number. */
    (void)sql_number_query("original", "UPDATE gradmill_broker SET fence = 9e15");
    (void)sql_number_query("postgres", "CREATE DATABASE copy TEMPLATE original");
    proxy_open(&proxy, server_port());
    struct gm_store *original = store_open(server_port(), "original");
    struct gm_store *copy = store_open(proxy.port, "copy");
    const int64_t session = sql_number_query("original", holder);
    atomic_store(&proxy.cut, true);
    while (gm_store_keep(copy, NULL) == GM_OK)
        continue;
    store_key_write(copy, "a");
    cr_assert_eq(sql_number_query("original", holder), session);
    gm_store_close(copy);
    gm_store_close(original);
    proxy_close(&proxy);
}
