/* Sums up the ledger's postings by job, to reconcile the accounts after the broker was restored
   from a backup (broker/restore.h). */
#ifndef GM_BROKER_BILLING_HISTORY_H
#define GM_BROKER_BILLING_HISTORY_H

#include "foundations/trust/token/token_posting.h"
#include "roles/broker/state/state.h"

/* Notes of postings. They are stable: a later restore reads them back. */
#define GM_BROKER_NOTE_LOST  "for work that was lost in a restore"
#define GM_BROKER_NOTE_AGAIN "set aside again after a restore"
#define GM_BROKER_NOTE_BACK  "refund taken back: a restore has recovered the work"

/* Passed to gm_broker_books.read as the party, this selects every posting. No real account has a
   party of this length. */
#define GM_BROKER_PARTY_ALL ((struct gm_bytes){(const uint8_t *)"*", 1})

/* The escrowed pay from one job that a cheating worker's key lost on one occasion. */
struct gm_broker_forfeit {
    struct gm_key_public key;
    uint64_t nano;
    uint64_t issued_s;
    uint64_t number; /* This is the number of the forfeit's first posting. */
};

/* Sums of the postings that name a job, in nano-credits. */
struct gm_broker_history {
    struct gm_broker_id job;
    uint64_t given;       /* The owner put this much into the budget. */
    uint64_t paid;        /* The job paid this much for work, apart from `kept`. */
    uint64_t kept;        /* The job paid this much for segments that the backup has. */
    uint64_t refunded;    /* The operator refunded this much to the job. */
    uint64_t taken_back;  /* The operator took back this much of those refunds. */
    uint64_t amends;      /* The job got this much from cheating workers' stakes. */
    uint64_t forfeited;   /* Cheating workers lost this much of their escrow. */
    uint64_t to_operator; /* This part of `forfeited` went to the operator. */
    /* The owner got this much: leftover budget, or compensation for fraud after the job's end. */
    uint64_t to_owner;
    uint64_t again;   /* This part of `to_owner` was put into the budget again. */
    uint64_t in, out; /* These sums went into and out of the job's account. */
    bool cancelled;   /* The note of the last refund says that the job was cancelled. */
    bool forfeiting;  /* No work was paid since the last forfeit. */
    struct gm_broker_forfeit *forfeits;
    size_t forfeit_count, forfeit_capacity;
};

/* The histories of several jobs. A zeroed struct is an empty list. */
struct gm_broker_histories {
    struct gm_broker_history **at; /* sorted by job */
    size_t count, capacity;
};

/* A callback for each posting. Returning GM_CANCELLED stops the reading without an error. */
typedef enum gm_status gm_broker_posting_visit(void *ctx, const struct gm_posting_token *posting);

/* Visits a party's stored postings from number `first` on. Postings of the event that the broker is
   handling now are not stored yet, and are left out. */
enum gm_status gm_broker_postings_read(const struct gm_broker *broker, struct gm_bytes party,
                                       uint64_t first, gm_broker_posting_visit *visit,
                                       void *ctx) GM_MUST_USE;

/* Returns whether the lease is for a segment that was delivered before a backup and paid after it.
   The restored job keeps its steps, so that pay is not refunded. The restore marks such a lease by
   setting its price to 0. */
bool gm_broker_lease_survived_restore(const struct gm_broker_lease *lease);
bool gm_broker_pay_survived_restore(const struct gm_broker *broker,
                                    const struct gm_posting_token *posting);

/* Adds a posting to the history of the job that it names, if any. */
enum gm_status gm_broker_histories_add(struct gm_broker_histories *histories,
                                       const struct gm_posting_token *posting,
                                       bool kept) GM_MUST_USE;
/* Returns the job's history, which is empty if it has no postings. */
const struct gm_broker_history *gm_broker_history_find(const struct gm_broker_histories *histories,
                                                       const struct gm_broker_id *job);
void gm_broker_histories_fini(struct gm_broker_histories *histories);

/* Computes how much of a cheating worker's forfeited escrow was pay for work that the job has lost
   in restores. */
enum gm_status gm_broker_forfeit_lost_work_sum(const struct gm_broker *broker,
                                               const struct gm_broker_job *job,
                                               const struct gm_broker_forfeit *forfeit,
                                               uint64_t *nano) GM_MUST_USE;
/* Gives the operator the part of a key's escrow that paid for work lost in restores, since the
   buyers were already refunded for it. Call it before the rest goes back to the buyers. The caller
   removes the key's escrow entries (lots), which may be empty now. */
enum gm_status gm_broker_forfeit_operator_repay(struct gm_broker *broker,
                                                const struct gm_key_public *key) GM_MUST_USE;

#endif
