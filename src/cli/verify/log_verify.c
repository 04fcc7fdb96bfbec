/* gradmill log verify: recomputes a transparency log's hashes, and then its balances. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/json_print.h"
#include "cli/verify/log.h"
#include "cli/verify/log_payouts.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/dir.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "foundations/tlog/replay.h"

struct verify {
    struct gm_tlog_replay replay;
    bool vouched;
    struct gm_payout_history payouts;
};

/* ---- printing ---- */

static void row_print(const char *name, const int64_t *nano, size_t count)
{
    char amount[GM_TEXT_SIZE_CHARS];
    (void)printf("%-10s", name);
    for (size_t i = 0; i < count; i++)
        (void)printf(" %14s", gm_text_from_nano(amount, nano[i]));
}

static bool has_rows(const struct gm_tlog_replay *replay)
{
    bool any = false;
    for (size_t i = 0; i + 1 < replay->day_count; i++)
        any = any || !replay->has_account || replay->days[i].touched > 0;
    return any;
}

/* Prints notes below the table of balances: its currency, and what it leaves out and why. */
static void table_notes_print(const struct gm_tlog_replay *replay)
{
    const uint64_t open = replay->books.entries;
    const char *currency = replay->books.assent.held.currency;
    if (replay->day_count == 1)
        (void)printf(
            "The log is valid, but has no balances yet: they are added when a day ends, at "
            "midnight UTC.\n");
    else if (!has_rows(replay))
        (void)printf("The log is valid, but no day that has ended changed this account.\n");
    else if (currency[0] != '\0')
        gm_plain_print(stdout, "\nAmounts are in %s.\n", currency);
    if (open > 0)
        (void)printf("The current day has %" PRIu64 " entr%s so far, which the log holds only as "
                     "hashes. gradmill account shows yours.\n",
                     open, open == 1 ? "y" : "ies");
}

static void days_print(const struct gm_tlog_replay *replay)
{
    char name[GM_TEXT_SIZE_CHARS];
    const size_t ended = replay->day_count - 1;
    if (!has_rows(replay))
        return;
    if (replay->has_account)
        (void)printf("%-10s %14s %14s\n", "day", "available", "escrow");
    else
        (void)printf("%-10s %14s %14s %14s %14s %8s\n", "day", "from outside", "available",
                     "escrow", "in jobs", "accounts");
    for (const struct gm_tlog_day *day = replay->days; day < replay->days + ended; day++) {
        const int64_t *totals = day->totals_nano;
        (void)gm_text_from_day(name, day->day);
        if (replay->has_account && day->touched > 0) {
            row_print(name, (const int64_t[]){day->free_nano, day->held_nano}, 2);
            (void)putchar('\n');
        } else if (!replay->has_account) {
            row_print(name,
                      (const int64_t[]){day->from_outside_nano, totals[GM_ACCOUNT_FREE],
                                        totals[GM_ACCOUNT_HELD], totals[GM_ACCOUNT_JOB]},
                      4);
            (void)printf(" %8zu\n", day->accounts);
        }
    }
}

/* Prints for each day how many ledger entries were given with --entries, and whether they are all
   of an account's entries for that day. */
static void entries_print(const struct gm_tlog_replay *replay)
{
    char name[GM_TEXT_SIZE_CHARS], account[GM_ACCOUNT_CHARS];
    for (const struct gm_tlog_day *day = replay->days; day < replay->days + replay->day_count;
         day++) {
        const bool has_ended = day + 1 < replay->days + replay->day_count;
        if (day->held == 0 && (!replay->has_account || day->touched == 0))
            continue;
        (void)printf("%-10s %" PRIu64 " token%s",
                     has_ended ? gm_text_from_day(name, day->day) : "since", day->held,
                     gm_text_s(day->held));
        if (day->whole)
            (void)printf(": all that touched %s\n", gm_account_text(account, &day->whole_of));
        else if (!has_ended)
            (void)printf(" of a day that has not ended\n");
        else if (replay->has_account && day->held < day->touched)
            (void)printf(": %" PRIu64 " missing\n", day->touched - day->held);
        else
            (void)printf(": not all that touched one account\n");
    }
}

static void summary_print(const struct verify *verify)
{
    const struct gm_tlog_replay *replay = &verify->replay;
    /* Most brokers have no accounts of these kinds, so their totals are printed only if nonzero. */
    static const struct {
        const char *name;
        enum gm_account_kind kind;
    } rare[] = {
        {"on chains", GM_ACCOUNT_CHAIN}, {"staked", GM_ACCOUNT_STAKE}, {"burnt", GM_ACCOUNT_BURNT}};
    char text[GM_VKEY_TEXT_SIZE], when[GM_TEXT_TIME_CHARS];
    const struct gm_checkpoint *checkpoint = &replay->checkpoint;
    if (!replay->has_account && replay->day_count > 1) {
        const struct gm_tlog_day *last = &replay->days[replay->day_count - 2];
        const int64_t *totals = last->totals_nano;
        row_print("in all",
                  (const int64_t[]){-totals[GM_ACCOUNT_OUTSIDE], totals[GM_ACCOUNT_FREE],
                                    totals[GM_ACCOUNT_HELD], totals[GM_ACCOUNT_JOB]},
                  4);
        (void)printf(" %8zu\n", last->accounts);
        row_print("operator", &totals[GM_ACCOUNT_OPERATOR], 1);
        (void)putchar('\n');
        for (size_t i = 0; i < sizeof rare / sizeof *rare; i++) {
            if (totals[rare[i].kind] == 0)
                continue;
            row_print(rare[i].name, &totals[rare[i].kind], 1);
            (void)putchar('\n');
        }
    }
    if (!replay->has_account)
        gm_log_payouts_print(&verify->payouts);
    if (replay->entries.count > 0) {
        (void)putchar('\n');
        entries_print(replay);
    }
    table_notes_print(replay);
    (void)printf("\nlog  %" PRIu64 " leaves, signed %s\nkey  %s\n", checkpoint->size,
                 checkpoint->unix_s > 0 ? gm_text_from_time(when, checkpoint->unix_s)
                                        : "at its start",
                 gm_vkey_text(text, &replay->vkey));
    if (replay->others.noted > 0)
        (void)printf("     It notes %" PRIu64 " times how far other logs were; %" PRIu64
                     " of these were compared (--beside).\n",
                     replay->others.noted, replay->others.compared);
    if (!verify->vouched)
        (void)printf("     This key came with the log and is not authenticated: --vkey names the "
                     "one that you trust.\n");
}

static json_t *day_json(const struct gm_tlog_replay *replay, const struct gm_tlog_day *day)
{
    char name[GM_TEXT_SIZE_CHARS], account[GM_ACCOUNT_CHARS];
    const int64_t *totals = day->totals_nano;
    (void)gm_text_from_day(name, day->day);
    json_t *object =
        replay->has_account
            ? json_pack("{s:s, s:I, s:I, s:I}", "day", name, "free_nano",
                        (json_int_t)day->free_nano, "held_nano", (json_int_t)day->held_nano,
                        "touched", (json_int_t)day->touched)
            : json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "day", name,
                        "from_outside_nano", (json_int_t)day->from_outside_nano, "free_nano",
                        (json_int_t)totals[GM_ACCOUNT_FREE], "held_nano",
                        (json_int_t)totals[GM_ACCOUNT_HELD], "jobs_nano",
                        (json_int_t)totals[GM_ACCOUNT_JOB], "house_nano",
                        (json_int_t)totals[GM_ACCOUNT_OPERATOR], "chains_nano",
                        (json_int_t)totals[GM_ACCOUNT_CHAIN], "bonds_nano",
                        (json_int_t)totals[GM_ACCOUNT_STAKE], "burnt_nano",
                        (json_int_t)totals[GM_ACCOUNT_BURNT], "accounts",
                        (json_int_t)day->accounts);
    if (replay->entries.count > 0 && object != NULL)
        (void)json_object_update_new(
            object, json_pack("{s:I, s:s?}", "tokens", (json_int_t)day->held, "all_of",
                              day->whole ? gm_account_text(account, &day->whole_of) : NULL));
    return object;
}

static enum gm_status json_show(const struct verify *verify, struct gm_error *err)
{
    const struct gm_tlog_replay *replay = &verify->replay;
    const struct gm_tlog_assent *assent = &replay->books.assent;
    char vkey[GM_VKEY_TEXT_SIZE], broker[GM_KEY_HEX_SIZE];
    json_t *days = json_array();
    for (const struct gm_tlog_day *day = replay->days; day + 1 < replay->days + replay->day_count;
         day++) {
        if (!replay->has_account || day->touched > 0)
            (void)json_array_append_new(days, day_json(replay, day));
    }
    return gm_json_print(
        json_pack("{s:s, s:b, s:I, s:o, s:I, s:o, s:o, s:I, s:I, s:I, s:s?, s:o}", "vkey",
                  gm_vkey_text(vkey, &replay->vkey), "vouched", verify->vouched, "leaves",
                  (json_int_t)replay->checkpoint.size, "root",
                  gm_json_hex(replay->checkpoint.root.bytes, GM_HASH_SIZE), "signed_unix_s",
                  (json_int_t)replay->checkpoint.unix_s, "days", days, "payouts",
                  gm_log_payouts_json(&verify->payouts), "others_noted",
                  (json_int_t)replay->others.noted, "others_compared",
                  (json_int_t)replay->others.compared, "entries_today",
                  (json_int_t)replay->books.entries, "broker",
                  assent->has_broker ? gm_key_public_hex(broker, &assent->broker) : NULL, "totals",
                  gm_log_totals_json(&verify->payouts)),
        err);
}

/* ---- the command ---- */

static enum gm_status options_read(const struct gm_args *args, struct verify *verify,
                                   struct gm_error *err)
{
    const char *account = gm_args_value(args, "--account");
    struct gm_key_public key;
    verify->replay.folder = args->operands[1];
    GM_TRY(gm_log_vkey_choose(args, &verify->replay.vkey, &verify->vouched, err));
    for (size_t i = 0; i < args->repeat_count; i++) {
        if (strcmp(args->repeats[i].name, "--beside") == 0)
            GM_TRY(gm_tlog_other_log_add(&verify->replay.others, args->repeats[i].value, err));
    }
    if (account != NULL) {
        GM_TRY(gm_key_public_load(&key, account, err));
        verify->replay.has_account = true;
        verify->replay.free = gm_account_make(GM_ACCOUNT_FREE, key.bytes);
        verify->replay.held = gm_account_make(GM_ACCOUNT_HELD, key.bytes);
    }
    verify->payouts.claims = gm_args_value(args, "--claims");
    verify->payouts.since = gm_args_given(args, "--since");
    if (verify->payouts.since != NULL &&
        (!gm_args_has(args, "--json") ||
         !gm_pattern_matches("[0-9][0-9][0-9][0-9]-[01][0-9]-[0-3][0-9]", verify->payouts.since)))
        return gm_error_set(err, GM_USAGE, "--since needs a day such as 2026-12-24, and --json");
    verify->payouts.dir = gm_args_value(args, "--out");
    return gm_args_has(args, "--entries")
               ? gm_tlog_entries_read(&verify->replay.entries, args->operands + 2,
                                      args->operand_count - 2, err)
               : GM_OK;
}

static enum gm_status day_payouts_add(void *ctx, const struct gm_tlog_books *books,
                                      struct gm_error *err)
{
    return gm_payout_history_add(ctx, books, err);
}

enum gm_status gm_log_verify(const struct gm_args *args, struct gm_error *err)
{
    struct verify *verify = gm_mem_new(1, sizeof *verify);
    if (verify == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = options_read(args, verify, err);
    if (status == GM_OK)
        status = gm_tlog_replay_run(&verify->replay, day_payouts_add, &verify->payouts, err);
    if (status == GM_OK && gm_args_has(args, "--json")) {
        status = json_show(verify, err);
    } else if (status == GM_OK) {
        days_print(&verify->replay);
        summary_print(verify);
    }
    if (status == GM_OK)
        status = gm_tlog_entries_inclusion_check(&verify->replay.entries, err);
    if (status == GM_OK && verify->payouts.claims != NULL && !verify->payouts.written)
        status = gm_error_set(err, GM_NOT_FOUND,
                              "--claims: no settlement is of %s, or its day has "
                              "not ended",
                              verify->payouts.claims);
    gm_tlog_replay_fini(&verify->replay);
    gm_payout_history_fini(&verify->payouts);
    gm_mem_free(verify);
    return status;
}
