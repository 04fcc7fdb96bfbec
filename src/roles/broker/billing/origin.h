/* Follows two sums through the ledger: which credits are earnings that were not paid out yet, and
   how much each key has put into budgets. Both depend only on the postings, so they can be
   recomputed from them. See docs/reference/billing.md. */
#ifndef GM_BROKER_BILLING_ORIGIN_H
#define GM_BROKER_BILLING_ORIGIN_H

#include "foundations/trust/token/token_posting.h"
#include "networking/message/billing.h"
#include "roles/broker/state/accounts.h"

/* A deposit whose note begins like this holds unpaid earnings from another partition. The text is
   stable, since it is read back. */
#define GM_BROKER_NOTE_EARNINGS "earnings from " GM_NOTE_PARTITION
bool gm_broker_note_marks_earnings(const char *note);

/* Moves `nano` between two accounts as part of `posting`, and updates their sums. */
void gm_broker_move_apply(const struct gm_posting_token *posting, struct gm_broker_account *from,
                          struct gm_broker_account *to, uint64_t nano);

#endif
