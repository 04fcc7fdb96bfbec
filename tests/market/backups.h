/* Backups of a simulated broker, and what its operator and buyer do around a restore. */
#ifndef GM_MARKET_BACKUPS_H
#define GM_MARKET_BACKUPS_H

#include "sim_state.h"

enum { RESTORES = 5 }; /* in one history, at most */

/* The ranges of the ledger that paid for work which a store's jobs do not hold. */
struct losses {
    uint64_t first[RESTORES], end[RESTORES];
    size_t count;
};

extern struct losses losses; /* of the broker that runs */

struct backup {
    struct gm_store *store;
    struct gm_blob_table blobs;
    struct losses losses;
};

struct backup backup_copy(struct gm_store *store, const struct gm_blob_table *blobs);
void backup_fini(struct backup *backup);
void broker_restart_on_store(struct gm_sim *sim, struct backup now);
/* The lost store stands in for the ledger's replica. */
void restore(struct gm_sim *sim, const struct backup *backup);
void ask(struct gm_sim *sim, const struct gm_key *who, const struct gm_message *message);
void broker_step_trigger(struct gm_sim *sim);
void operator_fund(struct gm_sim *sim, uint64_t nano);
/* Empties the operator's account; returns what was in it. */
uint64_t operator_withdraw(struct gm_sim *sim);
void cancel(struct gm_sim *sim, size_t job);

#endif
