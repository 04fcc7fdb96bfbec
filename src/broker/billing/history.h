/* What the ledger's postings say of jobs, for the books after a restore (broker/restore.h). */
#ifndef GM_BROKER_BILLING_HISTORY_H
#define GM_BROKER_BILLING_HISTORY_H

#include "broker/billing/pay.h"
#include "broker/state/state.h"
#include "trust/token/token_posting.h"

/* Notes of postings. They are stable: a later restore reads them back. */
#define GM_BROKER_NOTE_LOST  "for work that was lost in a restore"
#define GM_BROKER_NOTE_AGAIN "set aside again after a restore"
#define GM_BROKER_NOTE_BACK  "refund taken back: a restore has recovered the work"

/* For gm_broker_books.read: every posting. No account has a party of this length. */
#define GM_BROKER_PARTY_ALL ((struct gm_bytes){(const uint8_t *)"*", 1})

/* What a key forfeited at one time of its pay for a job. */
struct gm_broker_forfeit {
    struct gm_key_public key;
    uint64_t nano;
    uint64_t issued_s;
    uint64_t number; /* of its first posting */
};

/* Sums of the postings that name a job, in nano-credits. */
struct gm_broker_history {
    struct gm_broker_id job;
    uint64_t given;       /* by the owner */
    uint64_t paid;        /* for work, apart from `kept` */
    uint64_t kept;        /* for segments that the backup has */
    uint64_t refunded;    /* by the operator */
    uint64_t taken_back;  /* of such refunds */
    uint64_t amends;      /* from liars' stakes */
    uint64_t forfeited;   /* from liars' escrow */
    uint64_t to_operator; /* of `forfeited` */
    uint64_t to_owner;    /* left over, or from liars after the job's end */
    uint64_t again;       /* of `to_owner`: set aside again */
    uint64_t in, out;     /* of the job's account */
    bool cancelled;       /* as the last refund has it */
    bool forfeiting;      /* no work was paid since the last forfeit */
    struct gm_broker_forfeit *forfeits;
    size_t forfeit_count, forfeit_capacity;
};

/* Zeroed, it is empty. */
struct gm_broker_histories {
    struct gm_broker_history **at; /* sorted by job */
    size_t count, capacity;
};

/* GM_CANCELLED ends the reading, which then succeeds. */
typedef enum gm_status gm_broker_posting_visit(void *ctx, const struct gm_posting_token *posting);

/* Visits a party's stored postings from number `first` on. Those of this step are not stored. */
enum gm_status gm_broker_postings_read(const struct gm_broker *broker, struct gm_bytes party,
                                       uint64_t first, gm_broker_posting_visit *visit,
                                       void *ctx) GM_MUST_USE;

/* Whether a segment was delivered before a backup and paid after it. The job keeps its steps, so
   that pay is not refunded. Such a lease is known by the price that the restore has taken off. */
bool gm_broker_lease_is_kept(const struct gm_broker_lease *lease);
bool gm_broker_pay_is_kept(const struct gm_broker *broker, const struct gm_posting_token *posting);

/* Adds a posting to the history of the job that it names, if any. */
enum gm_status gm_broker_histories_add(struct gm_broker_histories *histories,
                                       const struct gm_posting_token *posting,
                                       bool kept) GM_MUST_USE;
/* An empty history for a job without postings. */
const struct gm_broker_history *gm_broker_history_find(const struct gm_broker_histories *histories,
                                                       const struct gm_broker_id *job);
void gm_broker_histories_fini(struct gm_broker_histories *histories);

/* How much of a forfeit was pay for work that the job has lost in restores. */
enum gm_status gm_broker_forfeit_lost(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      const struct gm_broker_forfeit *forfeit,
                                      uint64_t *nano) GM_MUST_USE;
/* Before a key's escrow goes back to the buyers: the operator gets that part of it, because the
   buyers have been refunded for it. The caller removes the key's lots, which may be empty now. */
enum gm_status gm_broker_forfeit_share(struct gm_broker *broker,
                                       const struct gm_key_public *key) GM_MUST_USE;

#endif
