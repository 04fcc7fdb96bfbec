/* The newest transactions that a broker has committed, in its memory. After a failover to a replica
   that lagged, the broker writes those again that the replica never received. One caller at a
   time; zeroed is empty. */
#ifndef GM_BROKER_SERVER_STORE_JOURNAL_H
#define GM_BROKER_SERVER_STORE_JOURNAL_H

#include "roles/broker/state/records/entry.h"

enum { GM_JOURNAL_BYTES_MAX = 64 << 20 };

struct gm_journal_transaction {
    struct gm_journal_transaction *next; /* The transaction that was committed next. */
    size_t size_bytes;
    size_t count;
    struct gm_entry entries[]; /* The bytes of the entries' values follow this array. */
};

struct gm_journal {
    struct gm_journal_transaction *oldest, *newest;
    size_t count, size_bytes;
};

/* Appends a copy of the entries as one transaction, and evicts the oldest transactions to make
   room. If the copy fails, the journal is cleared, so that it never has a gap. */
void gm_journal_add(struct gm_journal *journal, const struct gm_entry *entries, size_t count);
/* Returns the oldest of the last `count` transactions, or NULL if the journal holds fewer. */
const struct gm_journal_transaction *gm_journal_tail(const struct gm_journal *journal,
                                                     uint64_t count);
void gm_journal_clear(struct gm_journal *journal);

#endif
