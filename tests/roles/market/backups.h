/* Helpers that back up and restore a simulated broker, and send its operator's and buyer's
   requests. */
#ifndef GM_MARKET_BACKUPS_H
#define GM_MARKET_BACKUPS_H

#include "sim_state.h"

enum { RESTORES = 5 }; /* The maximum number of restores in one line of history. */

/* The ranges of ledger entries that paid for work which a restore has since lost. */
struct losses {
    uint64_t first[RESTORES], end[RESTORES];
    size_t count;
};

extern struct losses losses; /* The losses of the broker that is running now. */

struct backup {
    struct gm_store *store;
    struct gm_blob_table blobs;
    struct losses losses;
};

struct backup backup_copy(struct gm_store *store, const struct gm_blob_table *blobs);
void backup_fini(struct backup *backup);
void broker_restart_on_store(struct gm_sim *sim, struct backup now);
/* Restores the broker from the backup, but with the newer ledger of the store that it replaces, as
   a real restore has it from the ledger's replica. */
void restore(struct gm_sim *sim, const struct backup *backup);
void ask(struct gm_sim *sim, const struct gm_key *who, const struct gm_message *message);
void broker_step_trigger(struct gm_sim *sim);
void operator_fund(struct gm_sim *sim, uint64_t nano);
/* Empties the operator's account; returns what was in it. */
uint64_t operator_withdraw(struct gm_sim *sim);
void cancel(struct gm_sim *sim, size_t job);

#endif
