#include "roles/broker/billing/origin.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/billing/history.h"

bool gm_broker_note_marks_earnings(const char *note)
{
    return strncmp(note, GM_BROKER_NOTE_EARNINGS, strlen(GM_BROKER_NOTE_EARNINGS)) == 0;
}

static bool is_kind(const struct gm_broker_account *account, enum gm_account_kind kind)
{
    return account->row.account.bytes[0] == kind;
}

/* Returns how much of a move consists of unpaid earnings. Payouts and credits that return to their
   owner take the earnings first, and all spending takes them last. */
static uint64_t earnings_taken_nano(enum gm_posting_kind kind, const struct gm_broker_account *from,
                                    uint64_t nano)
{
    const bool first = kind == GM_POSTING_DEBIT || kind == GM_POSTING_SETTLE ||
                       kind == GM_POSTING_REFUND ||
                       (kind == GM_POSTING_STAKE && is_kind(from, GM_ACCOUNT_STAKE));
    return first ? gm_u64_min(from->unpaid_nano, nano)
                 : gm_u64_saturating_sub(from->unpaid_nano, (uint64_t)from->nano - nano);
}

/* Returns how much of a move arrives as unpaid earnings. They remain earnings in their owner's
   budgets and stake, until they are spent there. */
static uint64_t earnings_given_nano(const struct gm_posting_token *posting,
                                    const struct gm_broker_account *to, uint64_t nano,
                                    uint64_t taken_nano)
{
    switch (posting->kind) {
    case GM_POSTING_RELEASE:
        return is_kind(to, GM_ACCOUNT_FREE) ? nano : 0;
    case GM_POSTING_CREDIT:
        return gm_broker_note_marks_earnings(posting->note) ? nano : 0;
    case GM_POSTING_BUDGET:
    case GM_POSTING_REFUND:
    case GM_POSTING_STAKE:
        return taken_nano;
    default:
        return 0;
    }
}

/* Returns whether a buyer gets back credits that it had put into a budget. Pay that is forfeited
   for lost work goes to the operator, who had refunded it. */
static bool repays_buyer(const struct gm_posting_token *posting)
{
    return posting->kind == GM_POSTING_REFUND || posting->kind == GM_POSTING_AMENDS ||
           (posting->kind == GM_POSTING_FORFEIT && strcmp(posting->note, GM_BROKER_NOTE_LOST) != 0);
}

void gm_broker_move_apply(const struct gm_posting_token *posting, struct gm_broker_account *from,
                          struct gm_broker_account *to, uint64_t nano)
{
    const uint64_t taken_nano = earnings_taken_nano(posting->kind, from, nano);
    from->unpaid_nano -= taken_nano;
    to->unpaid_nano += earnings_given_nano(posting, to, nano, taken_nano);
    if (posting->kind == GM_POSTING_BUDGET)
        from->budgeted_nano += nano;
    else if (repays_buyer(posting))
        to->budgeted_nano = gm_u64_saturating_sub(to->budgeted_nano, nano);
    from->nano -= (int64_t)nano;
    to->nano += (int64_t)nano;
}
