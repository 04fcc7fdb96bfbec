/* What every store must do, told once and run over each; then what only a file can get wrong. */
#include "gm_test.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "conform.h"
#include "foundations/base/file.h"
#include "roles/broker/server/store/store.h"

struct place {
    char folder[64];
    char path[80];
};

static struct place place_make(void)
{
    struct place place;
    snprintf(place.folder, sizeof place.folder, "/tmp/gm-store-XXXXXX");
    cr_assert_not_null(mkdtemp(place.folder));
    snprintf(place.path, sizeof place.path, "%s/state.db", place.folder);
    return place;
}

static void place_clear(const struct place *place)
{
    static const char *const names[] = {"state.db",         "state.db-wal",  "state.db-shm",
                                        "state.db-journal", "state.db.lock", "copy.db"};
    char path[128];
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        snprintf(path, sizeof path, "%s/%s", place->folder, names[i]);
        unlink(path);
    }
    rmdir(place->folder);
}

Test(store, memory_does_what_a_store_does)
{
    struct gm_store *store;
    cr_assert_eq(gm_store_mem_open(&store), GM_OK);
    store_conform(store);
    gm_store_close(store);
}

Test(store, sqlite_does_what_a_store_does_and_remembers_it)
{
    struct place place = place_make();
    struct gm_store *store;
    cr_assert_eq(gm_store_sqlite_open(place.path, &store, NULL), GM_OK);
    store_conform(store);
    gm_store_close(store);
    cr_assert_eq(gm_store_sqlite_open(place.path, &store, NULL), GM_OK);
    store_expect(store, "1:a=four 1:ab= 2:b=again ");
    gm_store_close(store);
    place_clear(&place);
}

Test(store, a_second_broker_is_told_that_the_file_is_taken)
{
    struct place place = place_make();
    struct gm_store *store;
    struct gm_store *other;
    struct gm_error err;
    cr_assert_eq(gm_store_sqlite_open(place.path, &store, NULL), GM_OK);
    cr_assert_eq(gm_store_sqlite_open(place.path, &other, &err), GM_BUSY);
    cr_assert_not_null(strstr(err.text, place.path), "%s", err.text);
    gm_store_close(store);
    place_clear(&place);
}

/* Writes a number into the file's header, big-endian, where SQLite keeps user_version (60) and
   application_id (68). */
static void header_write(const char *path, long at, unsigned value)
{
    FILE *file = fopen(path, "r+b");
    unsigned char bytes[4] = {(unsigned char)(value >> 24), (unsigned char)(value >> 16),
                              (unsigned char)(value >> 8), (unsigned char)value};
    cr_assert_not_null(file);
    cr_assert_eq(fseek(file, at, SEEK_SET), 0);
    cr_assert_eq(fwrite(bytes, 1, 4, file), 4);
    cr_assert_eq(fclose(file), 0);
}

Test(store, files_of_others_and_of_the_future_are_refused)
{
    struct place place = place_make();
    struct gm_store *store;
    struct gm_error err;
    struct gm_bytes text = {(const uint8_t *)"this is a letter, not a database at all", 39};
    cr_assert_eq(gm_file_write(place.path, 0600, text, NULL), GM_OK);
    cr_assert_eq(gm_store_sqlite_open(place.path, &store, &err), GM_INVALID, "%s", err.text);
    cr_assert_eq(unlink(place.path), 0);

    cr_assert_eq(gm_store_sqlite_open(place.path, &store, NULL), GM_OK);
    gm_store_close(store);
    header_write(place.path, 60, GM_STORE_VERSION + 1);
    cr_assert_eq(gm_store_sqlite_open(place.path, &store, &err), GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "newer"), "%s", err.text);
    header_write(place.path, 60, 1);
    cr_assert_eq(gm_store_sqlite_open(place.path, &store, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "version 1, expected 3 to 23"), "%s", err.text);
    header_write(place.path, 60, GM_STORE_VERSION);
    header_write(place.path, 68, 7);
    cr_assert_eq(gm_store_sqlite_open(place.path, &store, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "another program"), "%s", err.text);
    place_clear(&place);
}

static uint32_t header_read(const char *path, long at)
{
    FILE *file = fopen(path, "rb");
    unsigned char bytes[4];
    cr_assert_not_null(file, "%s", path);
    cr_assert_eq(fseek(file, at, SEEK_SET), 0);
    cr_assert_eq(fread(bytes, 1, 4, file), 4);
    cr_assert_eq(fclose(file), 0);
    return (uint32_t)bytes[0] << 24 | (uint32_t)bytes[1] << 16 | (uint32_t)bytes[2] << 8 | bytes[3];
}

static void migration_check(unsigned version)
{
    struct place place = place_make();
    struct gm_store *store;
    struct gm_entry entry = store_entry(1, "a", "one");
    cr_assert_eq(gm_store_sqlite_open(place.path, &store, NULL), GM_OK);
    cr_assert_eq(gm_store_apply(store, &entry, 1, NULL), GM_OK);
    gm_store_close(store);
    header_write(place.path, 60, version);

    cr_assert_eq(gm_store_sqlite_open(place.path, &store, NULL), GM_OK);
    store_expect(store, "1:a=one ");
    gm_store_close(store);
    cr_assert_eq(header_read(place.path, 60), version, "opening is no migration");

    entry = store_entry(GM_ENTRY_VERSION, "", "today's");
    cr_assert_eq(gm_store_sqlite_open(place.path, &store, NULL), GM_OK);
    cr_assert_eq(gm_store_apply(store, &entry, 1, NULL), GM_OK);
    gm_store_close(store);
    cr_assert_eq(header_read(place.path, 60), 23);

    cr_assert_eq(gm_store_sqlite_open(place.path, &store, NULL), GM_OK);
    store_expect(store, "1:a=one ");
    gm_store_close(store);
    place_clear(&place);
}

Test(store, an_older_file_is_brought_up_to_date_with_its_version_entry)
{
    migration_check(3);
    migration_check(7);
    migration_check(13);
    migration_check(15);
    migration_check(17);
}

/* The limit on file sizes stands in for a full disk: a write beyond it fails. SQLite then speaks of
   an input or output error. */
Test(store, a_full_disk_is_said_and_changes_nothing)
{
    struct place place = place_make();
    struct gm_store *store;
    struct gm_error err;
    struct rlimit all;
    size_t size_bytes = 2 << 20;
    uint8_t *large = calloc(1, size_bytes);
    struct gm_entry entries[] = {store_entry(1, "a", "small"), store_entry(1, "b", "small")};
    cr_assert_eq(gm_store_sqlite_open(place.path, &store, NULL), GM_OK);
    cr_assert_eq(gm_store_apply(store, entries, 1, NULL), GM_OK);

    cr_assert_eq(getrlimit(RLIMIT_FSIZE, &all), 0);
    struct rlimit small = {1 << 20, all.rlim_max};
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &small), 0);
    signal(SIGXFSZ, SIG_IGN);
    struct gm_entry too_much[] = {store_entry(1, "a", NULL), store_entry(1, "c", "")};
    too_much[1].value = (struct gm_bytes){large, size_bytes};
    enum gm_status status = gm_store_apply(store, too_much, 2, &err);
    cr_assert(status == GM_NO_SPACE || status == GM_IO, "%s", err.text);
    cr_assert_not_null(strstr(err.text, place.path), "%s", err.text);
    store_expect(store, "1:a=small ");
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &all), 0);

    cr_assert_eq(gm_store_apply(store, entries, 2, NULL), GM_OK);
    store_expect(store, "1:a=small 1:b=small ");
    gm_store_close(store);
    free(large);
    place_clear(&place);
}

/* A picture stays what it was while the store goes on, and so does a copy of it. */
Test(store, one_state_is_copied_while_a_broker_writes)
{
    struct place place = place_make();
    struct gm_store *store, *look, *copy;
    struct gm_error err = {.text = ""};
    const atomic_bool stop = true;
    char path[sizeof place.path + 8];
    struct gm_entry entries[] = {store_entry(1, "a", "one"), store_entry(1, "a", "two"),
                                 store_entry(1, "b", "new")};
    snprintf(path, sizeof path, "%s/copy.db", place.folder);
    cr_assert_eq(gm_store_sqlite_look(place.path, &look, NULL), GM_NOT_FOUND);
    cr_assert_eq(gm_store_sqlite_open(place.path, &store, NULL), GM_OK);
    cr_assert_eq(gm_store_apply(store, entries, 1, NULL), GM_OK);
    cr_assert_eq(gm_store_sqlite_look(place.path, &look, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_store_apply(store, entries + 1, 2, NULL), GM_OK);
    store_expect(store, "1:a=two 1:b=new ");
    store_expect(look, "1:a=one ");
    cr_assert_eq(gm_store_sqlite_copy(look, path, NULL, &err), GM_OK, "%s", err.text);
    gm_store_close(look);

    /* One that is stopped leaves the last one as it was. */
    cr_assert_eq(gm_store_sqlite_look(place.path, &look, NULL), GM_OK);
    cr_assert_eq(gm_store_sqlite_copy(look, path, &stop, NULL), GM_CANCELLED);
    gm_store_close(look);
    gm_store_close(store);
    cr_assert_eq(gm_store_sqlite_look(path, &copy, &err), GM_OK, "%s", err.text);
    store_expect(copy, "1:a=one ");
    gm_store_close(copy);
    place_clear(&place);
}

/* A link to itself, in the place of the file that processes share, stands in for a file system
   without it. */
Test(store, a_file_system_without_shared_memory_will_do)
{
    struct place place = place_make();
    struct gm_store *store;
    struct gm_error err = {.text = ""};
    struct gm_entry entry = store_entry(1, "a", "one");
    char shared[sizeof place.path + 8];
    snprintf(shared, sizeof shared, "%s-shm", place.path);
    cr_assert_eq(symlink(shared, shared), 0);
    cr_assert_eq(gm_store_sqlite_open(place.path, &store, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_store_apply(store, &entry, 1, NULL), GM_OK);
    store_expect(store, "1:a=one ");
    gm_store_close(store);
    place_clear(&place);
}
