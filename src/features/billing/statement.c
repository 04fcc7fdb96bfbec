#include "features/billing/statement.h"

#include <string.h>

#include "features/buying/job_json.h"
#include "foundations/base/text.h"

enum { DAY_S = 86400, DAYS_END = 1 << 18 };

/* Returns the first day whose date begins with `date` or, with `after`, the first beyond those. */
static uint64_t day_find(const char *date, bool after)
{
    char text[GM_TEXT_SIZE_CHARS];
    uint64_t low = 0, high = DAYS_END;
    while (low < high) {
        const uint64_t middle = (low + high) / 2;
        const int order = strncmp(gm_text_from_day(text, middle), date, strlen(date));
        if (order < 0 || (order == 0 && after))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static enum gm_status date_check(const char *option, const char *date, struct gm_error *err)
{
    if (date == NULL || ((strlen(date) == 4 || strlen(date) == 7 || strlen(date) == 10) &&
                         day_find(date, false) < day_find(date, true)))
        return GM_OK;
    return gm_error_set(err, GM_USAGE,
                        "%s: \"%.40s\" is not a day such as 2027-01-31, a month such as 2027-01, "
                        "or a year",
                        option, date);
}

enum gm_status gm_statement_period_set(struct gm_statement *statement, const char *from,
                                       const char *to, struct gm_error *err)
{
    GM_TRY(date_check("--from", from, err));
    GM_TRY(date_check("--to", to, err));
    statement->first_day = from != NULL ? day_find(from, false) : 0;
    statement->end_day = to != NULL ? day_find(to, true) : UINT64_MAX;
    return statement->first_day < statement->end_day
               ? GM_OK
               : gm_error_set(err, GM_USAGE, "--to lies before --from");
}

static bool is_own(const struct gm_statement *statement, const struct gm_account *account)
{
    const uint8_t kind = account->bytes[0];
    if (statement->is_operator)
        return kind == GM_ACCOUNT_OPERATOR;
    return (kind == GM_ACCOUNT_FREE || kind == GM_ACCOUNT_HELD) &&
           memcmp(gm_account_owner_id(account).data, statement->key.bytes, GM_KEY_SIZE) == 0;
}

static size_t item_index(const struct gm_posting_token *posting)
{
    const bool external = posting->kind == GM_POSTING_CREDIT || posting->kind == GM_POSTING_DEBIT;
    return external && strstr(posting->note, GM_NOTE_PARTITION) != NULL ? GM_STATEMENT_TRANSFER
                                                                        : (size_t)posting->kind;
}

/* A release only moves pay out of escrow, so all that it changes is the fee. */
static const char *item_name(size_t index)
{
    return index == GM_STATEMENT_TRANSFER ? "transfer"
           : index == GM_POSTING_RELEASE  ? "fee"
                                          : gm_posting_kind_name((enum gm_posting_kind)index);
}

const char *gm_statement_item_of(const struct gm_posting_token *posting)
{
    return item_name(item_index(posting));
}

/* The sums wrap around, so that no entry that a broker signs can cause undefined behaviour. */
static void wrapping_add(int64_t *sum, uint64_t nano)
{
    *sum = (int64_t)((uint64_t)*sum + nano);
}

bool gm_statement_add(struct gm_statement *statement, const struct gm_posting_token *posting,
                      int64_t *change_nano)
{
    const uint64_t day = posting->issued_s / DAY_S;
    *change_nano = 0;
    for (uint32_t i = 0; i < posting->move_count; i++) {
        const struct gm_posting_move *move = &posting->moves[i];
        wrapping_add(change_nano, (is_own(statement, &move->to) ? move->nano : 0) -
                                      (is_own(statement, &move->from) ? move->nano : 0));
    }
    if (day >= statement->end_day)
        return false;
    const bool within = day >= statement->first_day;
    wrapping_add(within ? &statement->sums_nano[item_index(posting)] : &statement->opening_nano,
                 (uint64_t)*change_nano);
    return within;
}

json_t *gm_signed_credits_json(int64_t nano)
{
    char text[GM_TEXT_CREDITS_CHARS];
    return json_pack("s+", nano < 0 ? "-" : "",
                     gm_text_from_credits(text, nano < 0 ? -(uint64_t)nano : (uint64_t)nano));
}

json_t *gm_statement_json(const struct gm_statement *statement, const char *currency)
{
    char from[GM_TEXT_SIZE_CHARS], to[GM_TEXT_SIZE_CHARS];
    int64_t closing_nano = statement->opening_nano;
    json_t *sums = json_object();
    for (size_t i = 0; i < GM_STATEMENT_ITEMS; i++) {
        wrapping_add(&closing_nano, (uint64_t)statement->sums_nano[i]);
        if (statement->sums_nano[i] != 0)
            (void)json_object_set_new(sums, item_name(i),
                                      gm_signed_credits_json(statement->sums_nano[i]));
    }
    return json_pack(
        "{s:s, s:s?, s:s?, s:o, s:o, s:o, s:o}", "event", "statement", "from",
        statement->first_day != 0 ? gm_text_from_day(from, statement->first_day) : NULL, "to",
        statement->end_day != UINT64_MAX ? gm_text_from_day(to, statement->end_day - 1) : NULL,
        "opening", gm_signed_credits_json(statement->opening_nano), "sums", sums, "closing",
        gm_signed_credits_json(closing_nano), "currency", gm_text_json(currency));
}
