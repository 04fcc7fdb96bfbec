/* Tests the ledger's mirror in a second folder. A broker that is restored from an older backup must
   recover its whole ledger before it pays anybody, and must never sign a different history. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/tlog/books.h"
#include "foundations/tlog/files.h"
#include "foundations/tlog/scan.h"
#include "gm_folder.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/server/backup/dry_run.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/records/codec.h"
#include "story.h"

enum { OPERATOR = 1 };

static const struct gm_log quiet = {.level = GM_LOG_NONE};

static void credit_send(struct gm_desk *desk, uint8_t request)
{
    struct gm_message message = {.type = GM_MESSAGE_CREDIT,
                                 .credit = {.request = {request}, .nano = 100U + request}};
    memcpy(message.credit.key, desk->keys[GM_DESK_REQUESTER].public_key.bytes, GM_KEY_BYTES);
    cr_assert_eq(gm_desk_ask(desk, OPERATOR, &message)->type, GM_MESSAGE_OK);
}

static enum gm_status entry_copy(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_store_apply(ctx, entry, 1, err);
}

static struct gm_store *copy_of(struct gm_store *store)
{
    const struct gm_entry_key from = {.size_bytes = 0};
    const struct gm_entry_key to = {.kind = GM_ENTRY_MENTION + 1};
    struct gm_store *copy;
    cr_assert_eq(gm_store_mem_open(&copy), GM_OK);
    cr_assert_eq(gm_store_range(store, &from, &to, entry_copy, copy, NULL), GM_OK);
    return copy;
}

struct count {
    uint64_t leaves;
    struct gm_tlog_books books;
};

static enum gm_status leaf_add_to_books(void *ctx, uint64_t index, struct gm_bytes bytes,
                                        struct gm_error *err)
{
    static struct gm_leaf leaf;
    struct count *count = ctx;
    count->leaves = index + 1;
    GM_TRY(gm_leaf_read(&leaf, bytes, err));
    return gm_tlog_books_leaf_apply(&count->books, &leaf, err);
}

/* Verifies the public log in `folder` from its own files alone, and returns the counts from its
   entries. */
static struct count log_read(const char *folder)
{
    char public[256];
    struct gm_vkey vkey;
    struct gm_checkpoint checkpoint;
    struct gm_error err = {.text = ""};
    struct gm_buf note;
    struct count count = {0};
    (void)snprintf(public, sizeof public, "%s/public", folder);
    gm_buf_init(&note, 1 << 16);
    cr_assert_eq(gm_tlog_vkey_read(public, &vkey, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_tlog_checkpoint_read(public, &vkey, &note, &checkpoint, &err), GM_OK, "%s",
                 err.text);
    cr_assert_eq(gm_tlog_scan(public, &checkpoint, leaf_add_to_books, &count, &err), GM_OK, "%s",
                 err.text);
    cr_assert_eq(count.leaves, checkpoint.size);
    gm_buf_fini(&note);
    return count;
}

static void mirror_open(struct gm_broker_ledger_mirror *second, const char *folder,
                        struct gm_desk *desk, bool *restored)
{
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_broker_ledger_mirror_open(second, folder, desk->store, &quiet, restored, &err),
                 GM_OK, "%s", err.text);
}

Test(second, an_older_copy_gets_back_what_it_lacks)
{
    struct gm_desk desk;
    struct gm_broker_ledger_mirror second;
    const struct gm_folder folder = gm_folder_new();
    bool restored;
    gm_desk_init(&desk);
    desk.config.price = 1;
    gm_desk_restart(&desk);
    credit_send(&desk, 1);
    mirror_open(&second, folder.path, &desk, &restored);
    cr_assert_not(restored);
    struct gm_store *backup = copy_of(desk.store);
    for (uint8_t i = 2; i < 200; i++) {
        credit_send(&desk, i);
        gm_broker_ledger_mirror_put(&second, desk.out.entries, desk.out.entry_count);
        if (i % 60 == 0)
            /* A day passes, so the log also gets end-of-day entries. */
            gm_desk_tick(&desk, 24 * 3600 * 1000);
        if (i % 60 == 0)
            gm_broker_ledger_mirror_put(&second, desk.out.entries, desk.out.entry_count);
    }
    gm_broker_ledger_mirror_close(&second);
    struct count count = log_read(folder.path);
    uint64_t next;
    cr_assert_eq(gm_broker_ledger_next(desk.store, &next, NULL), GM_OK);
    cr_assert_eq(count.leaves, next);
    gm_tlog_books_fini(&count.books);

    /* The broker's disk has died, and last night's backup takes its place. */
    struct gm_store *lost = desk.store;
    desk.store = backup;
    mirror_open(&second, folder.path, &desk, &restored);
    cr_assert(restored);
    gm_desk_restart(&desk);
    uint64_t sum = 0;
    for (uint64_t i = 1; i < 200; i++)
        sum += 100 + i;
    cr_assert_eq(gm_broker_issued_nano(desk.broker), sum);
    /* The restored broker must recognize this repeated request, which the backup lacks. */
    credit_send(&desk, 150);
    cr_assert_eq(gm_broker_issued_nano(desk.broker), sum);
    credit_send(&desk, 201);
    gm_broker_ledger_mirror_put(&second, desk.out.entries, desk.out.entry_count);
    gm_broker_ledger_mirror_close(&second);
    count = log_read(folder.path);
    cr_assert_eq(count.leaves, next + 1);
    gm_tlog_books_fini(&count.books);
    gm_store_close(lost);
    gm_desk_fini(&desk);
    gm_folder_free(&folder);
}

Test(second, a_sync_returns_when_the_replica_has_everything)
{
    struct gm_desk desk;
    struct gm_broker_ledger_mirror second;
    const struct gm_folder folder = gm_folder_new();
    bool restored;
    gm_desk_init(&desk);
    mirror_open(&second, folder.path, &desk, &restored);
    for (uint8_t i = 1; i < 4; i++) {
        uint64_t stored, copied;
        credit_send(&desk, i);
        gm_broker_ledger_mirror_put(&second, desk.out.entries, desk.out.entry_count);
        gm_broker_ledger_mirror_sync(&second);
        cr_assert_eq(gm_broker_ledger_next(desk.store, &stored, NULL), GM_OK);
        cr_assert_eq(gm_broker_ledger_next(second.store, &copied, NULL), GM_OK);
        cr_assert(stored >= i && copied == stored);
    }
    gm_broker_ledger_mirror_close(&second);
    gm_desk_fini(&desk);
    gm_folder_free(&folder);
}

Test(second, a_dry_run_fails_where_a_start_would)
{
    struct gm_desk desk;
    struct gm_broker_ledger_mirror second;
    const struct gm_folder folder = gm_folder_new();
    struct gm_error err = {.text = ""};
    char ledger[256];
    bool restored;
    gm_desk_init(&desk);
    credit_send(&desk, 1);
    struct gm_store *backup = copy_of(desk.store);
    credit_send(&desk, 2);
    mirror_open(&second, folder.path, &desk, &restored);
    gm_broker_ledger_mirror_close(&second);
    cr_assert_eq(gm_broker_dry_run(backup, folder.path, &desk.config, &err), GM_OK, "%s", err.text);

    (void)snprintf(ledger, sizeof ledger, "%s/ledger.db", folder.path);
    cr_assert_eq(remove(ledger), 0);
    cr_assert_eq(gm_broker_dry_run(desk.store, folder.path, &desk.config, &err), GM_OK);
    cr_assert_eq(gm_broker_dry_run(backup, folder.path, &desk.config, &err), GM_UNTRUSTED);
    cr_assert_eq(
        gm_broker_ledger_mirror_open(&second, folder.path, backup, &quiet, &restored, &err),
        GM_UNTRUSTED);
    gm_broker_ledger_mirror_close(&second);
    gm_store_close(backup);
    gm_desk_fini(&desk);
    gm_folder_free(&folder);
}

Test(second, the_log_of_another_broker_is_refused)
{
    struct gm_desk desk, other;
    struct gm_broker_ledger_mirror second;
    const struct gm_folder folder = gm_folder_new();
    struct gm_error err = {.text = ""};
    bool restored;
    gm_desk_init(&desk);
    credit_send(&desk, 1);
    mirror_open(&second, folder.path, &desk, &restored);
    gm_broker_ledger_mirror_close(&second);

    char ledger[256];
    (void)snprintf(ledger, sizeof ledger, "%s/ledger.db", folder.path);
    cr_assert_eq(remove(ledger), 0);
    gm_desk_init(&other);
    credit_send(&other, 2);
    cr_assert_eq(
        gm_broker_ledger_mirror_open(&second, folder.path, other.store, &quiet, &restored, &err),
        GM_UNTRUSTED);
    cr_assert_not_null(strstr(err.text, "another broker"), "%s", err.text);
    gm_broker_ledger_mirror_close(&second);
    gm_desk_fini(&other);
    gm_desk_fini(&desk);
    gm_folder_free(&folder);
}

/* A backup was restored without the log folder and has run on. Then the old folder is put back. */
Test(second, two_histories_are_never_mixed)
{
    /* The new history is shorter than the old one, as long, or longer. */
    for (uint8_t count = 1; count <= 3; count++) {
        struct gm_desk desk;
        struct gm_broker_ledger_mirror second;
        const struct gm_folder folder = gm_folder_new();
        struct gm_error err = {.text = ""};
        uint64_t signed_count, stored_count, next;
        bool restored;
        gm_desk_init(&desk);
        credit_send(&desk, 1);
        struct gm_store *lost = desk.store, *backup = copy_of(desk.store);
        credit_send(&desk, 2);
        credit_send(&desk, 3);
        mirror_open(&second, folder.path, &desk, &restored);
        gm_broker_ledger_mirror_close(&second);
        cr_assert_eq(gm_broker_ledger_next(lost, &signed_count, NULL), GM_OK);

        desk.store = backup;
        gm_desk_restart(&desk);
        for (uint8_t i = 0; i < count; i++)
            credit_send(&desk, 10 + i);
        cr_assert_eq(gm_broker_ledger_next(backup, &stored_count, NULL), GM_OK);
        cr_assert_eq(gm_broker_dry_run(backup, folder.path, &desk.config, &err), GM_UNTRUSTED);
        cr_assert_eq(
            gm_broker_ledger_mirror_open(&second, folder.path, backup, &quiet, &restored, &err),
            GM_UNTRUSTED);
        cr_assert_not_null(strstr(err.text, "different histories"), "%s", err.text);
        gm_broker_ledger_mirror_close(&second);

        struct count published = log_read(folder.path);
        cr_assert_eq(published.leaves, signed_count);
        cr_assert_eq(gm_broker_ledger_next(backup, &next, NULL), GM_OK);
        cr_assert_eq(next, stored_count);
        gm_tlog_books_fini(&published.books);
        gm_store_close(lost);
        gm_desk_fini(&desk);
        gm_folder_free(&folder);
    }
}
