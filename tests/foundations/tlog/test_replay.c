/* Tests replaying a transparency log. The replay reports each day's balances, whether a user holds
   all of a day's entries, and whether another log still matches the checkpoint that this one
   recorded. */
#include "foundations/tlog/files.h"
#include "foundations/tlog/replay.h"
#include "foundations/tlog/writer.h"
#include "foundations/trust/sha256.h"
#include "gm_folder.h"
#include "gm_test.h"

static const uint8_t KEY[GM_KEY_SIZE] = {1};

struct log {
    struct gm_folder folder;
    char public[GM_FOLDER_PATH_SIZE];
    struct gm_tlog_writer *writer;
    struct gm_buf leaf;
};

static struct gm_tlog_replay replay;

static void log_open(struct log *log)
{
    log->folder = gm_folder_new();
    (void)snprintf(log->public, sizeof log->public, "%s/public", log->folder.path);
    gm_buf_init(&log->leaf, GM_LEAF_BYTES_MAX);
    cr_assert_eq(gm_tlog_writer_open(log->folder.path, &log->writer, NULL), GM_OK);
}

static void log_close(struct log *log)
{
    gm_tlog_writer_close(log->writer);
    gm_buf_fini(&log->leaf);
    gm_folder_free(&log->folder);
}

static void leaf_add(struct log *log)
{
    gm_tlog_writer_add(log->writer, gm_buf_view(&log->leaf));
    log->leaf.size_bytes = 0;
}

/* Adds a day on which the key received credits from outside, with one ledger entry for each letter
   of `tokens`. */
static void day_add(struct log *log, uint64_t day, const char *tokens, int64_t nano)
{
    struct gm_hash chain = {{0}};
    for (const char *at = tokens; *at != '\0'; at++) {
        const struct gm_hash entry = gm_sha256(&(struct gm_bytes){(const uint8_t *)at, 1}, 1);
        gm_tlog_chain_add(&chain, &entry);
        gm_leaf_put_entry(&log->leaf, &entry);
        leaf_add(log);
    }
    const struct gm_tlog_row rows[] = {
        {gm_account_make(GM_ACCOUNT_OUTSIDE, NULL), -nano, strlen(tokens), chain},
        {gm_account_make(GM_ACCOUNT_FREE, KEY), nano, strlen(tokens), chain}};
    gm_leaf_put_day(&log->leaf, day, rows, 2, 0);
    leaf_add(log);
    cr_assert_eq(gm_tlog_writer_publish(log->writer, 1000, NULL), GM_OK);
}

static enum gm_status day_count(void *ctx, const struct gm_tlog_books *books, struct gm_error *err)
{
    (void)books;
    (void)err;
    ++*(size_t *)ctx;
    return GM_OK;
}

static enum gm_status replay_run(const struct log *log, struct gm_error *err)
{
    size_t ended = 0;
    replay.folder = log->public;
    GM_TRY(gm_tlog_vkey_read(log->public, &replay.vkey, err));
    GM_TRY(gm_tlog_replay_run(&replay, day_count, &ended, err));
    cr_assert_eq(ended + 1, replay.day_count);
    return GM_OK;
}

Test(replay, tells_balances_and_the_days_of_which_all_tokens_are_held)
{
    const struct gm_folder held = gm_folder_new();
    struct log log;
    log_open(&log);
    day_add(&log, 10, "ab", 5);
    day_add(&log, 12, "cd", 7);
    gm_folder_write(&held, "a.cose", "a", 1);
    gm_folder_write(&held, "b.cose", "b", 1);
    gm_folder_write(&held, "d.cose", "d", 1);
    replay.has_account = true;
    replay.free = gm_account_make(GM_ACCOUNT_FREE, KEY);
    replay.held = gm_account_make(GM_ACCOUNT_HELD, KEY);
    cr_assert_eq(gm_tlog_entries_read(&replay.entries, (const char *[]){held.path}, 1, NULL),
                 GM_OK);
    cr_assert(replay_run(&log, NULL) == GM_OK && replay.day_count == 3);
    const struct gm_tlog_day *days = replay.days;
    cr_assert(days[0].day == 10 && days[0].free_nano == 5 && days[0].whole &&
              gm_account_compare(&days[0].whole_of, &replay.free) == 0);
    cr_assert(days[1].from_outside_nano == 7 && days[1].free_nano == 12 && days[1].accounts == 1);
    cr_assert(!days[1].whole && days[1].held == 1 && days[1].touched == 2);
    gm_tlog_replay_fini(&replay);
    gm_folder_free(&held);
    log_close(&log);
}

Test(replay, names_the_leaf_that_breaks_a_rule_of_the_ledger)
{
    struct gm_error err = {.text = ""};
    struct log log;
    log_open(&log);
    day_add(&log, 10, "a", 5);
    day_add(&log, 11, "b", -6);
    cr_assert(replay_run(&log, &err) == GM_UNTRUSTED && strstr(err.text, "leaf 3") != NULL, "%s",
              err.text);
    gm_tlog_replay_fini(&replay);
    log_close(&log);
}

Test(replay, finds_that_another_log_is_not_what_was_noted_of_it)
{
    struct gm_error err = {.text = ""};
    struct log log, other;
    struct gm_vkey vkey;
    struct gm_buf note;
    struct gm_bytes text;
    log_open(&log);
    log_open(&other);
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    day_add(&other, 10, "a", 5);
    cr_assert(gm_tlog_vkey_read(other.public, &vkey, NULL) == GM_OK &&
              gm_tlog_file_read(other.public, "checkpoint", &note, NULL) == GM_OK);
    cr_assert_eq(gm_note_open(gm_buf_view(&note), &vkey, &text, NULL, NULL), GM_OK);
    day_add(&other, 11, "b", 5);
    gm_leaf_put_other_checkpoint(&log.leaf, text);
    leaf_add(&log);
    /* This points at a base64 digit of the checkpoint's root. */
    uint8_t *root = note.data + text.size_bytes - 10;
    *root = *root == 'A' ? 'B' : 'A';
    gm_leaf_put_other_checkpoint(&log.leaf, text);
    leaf_add(&log);
    day_add(&log, 10, "c", 1);
    cr_assert_eq(gm_tlog_other_log_add(&replay.others, other.public, NULL), GM_OK);
    cr_assert_eq(replay_run(&log, &err), GM_UNTRUSTED);
    cr_assert(strstr(err.text, "leaf 1") && strstr(err.text, "REWRITTEN"), "%s", err.text);
    gm_tlog_replay_fini(&replay);
    gm_buf_fini(&note);
    log_close(&log);
    log_close(&other);
}
