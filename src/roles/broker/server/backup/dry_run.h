/* A broker's start, rehearsed in memory: nothing on disk changes. Internal to this folder. */
#ifndef GM_BROKER_SERVER_BACKUP_DRY_RUN_H
#define GM_BROKER_SERVER_BACKUP_DRY_RUN_H

#include "roles/broker/broker.h"
#include "roles/broker/server/store/store.h"

/* Brings a copy of `state` up to date from the ledger's mirror in `log_folder`, which may be NULL
   or missing, loads it, and runs the broker's first step. Returns the error that would keep a real
   broker from starting. */
enum gm_status gm_broker_dry_run(struct gm_store *state, const char *log_folder,
                                 const struct gm_broker_config *rules,
                                 struct gm_error *err) GM_MUST_USE;

#endif
