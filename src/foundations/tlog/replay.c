#include "foundations/tlog/replay.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tlog/scan.h"

struct run {
    struct gm_tlog_replay *replay;
    gm_tlog_day_end *day_end;
    void *ctx;
};

static enum gm_status day_begin(struct gm_tlog_replay *replay, struct gm_error *err)
{
    if (replay->day_count == replay->capacity) {
        size_t capacity = 2 * replay->capacity + 64;
        struct gm_tlog_day *days = gm_mem_resize(replay->days, capacity, sizeof *days);
        if (days == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        replay->days = days;
        replay->capacity = capacity;
    }
    replay->days[replay->day_count++] = (struct gm_tlog_day){.day = 0};
    return GM_OK;
}

static void day_row_compare(const struct gm_tlog_replay *replay, struct gm_tlog_day *day,
                            const struct gm_tlog_row *row)
{
    if (replay->has_account && gm_account_compare(&row->account, &replay->free) != 0 &&
        gm_account_compare(&row->account, &replay->held) != 0)
        return;
    if (row->count > day->touched)
        day->touched = row->count;
    if (day->held == row->count && gm_hash_equal(&day->chain, &row->chain)) {
        day->whole = true;
        day->whole_of = row->account;
    }
}

static enum gm_status leaf_replay(void *ctx, uint64_t index, struct gm_bytes bytes,
                                  struct gm_error *err)
{
    const struct run *run = ctx;
    struct gm_tlog_replay *replay = run->replay;
    struct gm_leaf *leaf = &replay->leaf;
    const struct gm_tlog_books *books = &replay->books;
    struct gm_tlog_day *day = &replay->days[replay->day_count - 1];
    enum gm_status status = gm_leaf_read(leaf, bytes, err);
    if (status == GM_OK)
        status = gm_tlog_books_leaf_apply(&replay->books, leaf, err);
    if (status == GM_OK && leaf->kind == GM_LEAF_OTHER)
        status = gm_tlog_other_checkpoint_check(&replay->others, leaf->token, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "%s: leaf %" PRIu64, replay->folder, index);
    if (leaf->kind == GM_LEAF_ENTRY && gm_tlog_entries_mark_found(&replay->entries, &leaf->entry)) {
        day->held++;
        gm_tlog_chain_add(&day->chain, &leaf->entry);
    }
    if (leaf->kind != GM_LEAF_DAY)
        return GM_OK;
    for (size_t i = 0; i < leaf->row_count; i++)
        day_row_compare(replay, day, &leaf->rows[i]);
    if (books->part < books->parts)
        return GM_OK;
    day->day = leaf->day;
    memcpy(day->totals_nano, books->totals_nano, sizeof day->totals_nano);
    day->from_outside_nano = -day->totals_nano[GM_ACCOUNT_OUTSIDE];
    if (replay->day_count > 1)
        day->from_outside_nano += day[-1].totals_nano[GM_ACCOUNT_OUTSIDE];
    day->accounts = books->count - (day->totals_nano[GM_ACCOUNT_OUTSIDE] != 0);
    day->free_nano = gm_tlog_books_balance(books, &replay->free);
    day->held_nano = gm_tlog_books_balance(books, &replay->held);
    GM_TRY(run->day_end(run->ctx, books, err));
    return day_begin(replay, err);
}

enum gm_status gm_tlog_replay_run(struct gm_tlog_replay *replay, gm_tlog_day_end *day_end,
                                  void *ctx, struct gm_error *err)
{
    struct gm_buf note;
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    enum gm_status status =
        gm_tlog_checkpoint_read(replay->folder, &replay->vkey, &note, &replay->checkpoint, err);
    gm_buf_fini(&note);
    GM_TRY(status);
    GM_TRY(day_begin(replay, err));
    return gm_tlog_scan(replay->folder, &replay->checkpoint, leaf_replay,
                        &(struct run){replay, day_end, ctx}, err);
}

void gm_tlog_replay_fini(struct gm_tlog_replay *replay)
{
    gm_tlog_entries_fini(&replay->entries);
    gm_tlog_books_fini(&replay->books);
    gm_mem_free(replay->days);
    replay->days = NULL;
}
