/* Backup, restore and consistency check of a broker's folder. Backup and check work while the
   broker runs. The functions block, and stop with GM_CANCELLED when `stop` is set. */
#ifndef GM_BROKER_SERVER_BACKUP_BACKUP_H
#define GM_BROKER_SERVER_BACKUP_BACKUP_H

#include <stdatomic.h>
#include <stdint.h>

#include "foundations/base/status.h"

struct gm_backup {
    const char *folder; /* This is the broker's data folder. */
    /* The transparency log is here, or in log/ under `folder` if this is NULL. */
    const char *log_folder;
    const char *backup;              /* This folder holds the backup. */
    const atomic_bool *stop;         /* Setting it cancels the call. It may be NULL. */
    uint64_t file_count, size_bytes; /* These outputs count what was copied. */
};

/* Updates the backup, or makes one in a folder that is empty or missing. The previous backup stays
   intact until the new one is complete. Returns GM_EXISTS if the folder holds something else. */
enum gm_status gm_broker_backup(struct gm_backup *keep, struct gm_error *err) GM_MUST_USE;
/* Restores the broker's folder from the backup. Returns GM_EXISTS if the folder's state is
   undamaged, and GM_BUSY if a broker runs there. A damaged state is kept as state.db.damaged. The
   transparency log and the ledger's copy beside it stay, since they may be newer than the
   backup. So do the files of a pool (pool_files.h). */
enum gm_status gm_broker_restore(struct gm_backup *keep, struct gm_error *err) GM_MUST_USE;

struct gm_broker_health {
    /* This gets a line of text for each of the first few problems found. It may be NULL. */
    void (*found)(void *ctx, const char *text);
    void *ctx;
    /* The ledger's mirror and the transparency log are checked in this folder, unless it is
       NULL. */
    const char *log_folder;
    bool first_is_enough; /* The check stops at the first problem. */
    uint64_t damage_count;
    uint64_t missing_count; /* This many of the problems are missing blobs. */
    /* These count the blobs that were read and match their hashes. */
    uint64_t blob_count, size_bytes;
};
/* Checks a broker's folder for damage. Finding some is no error: it is reported in `health`, with
   GM_OK. */
enum gm_status gm_broker_check(const char *folder, const atomic_bool *stop,
                               struct gm_broker_health *health, struct gm_error *err) GM_MUST_USE;

/* Moves the state of a stopped broker. `from` and `to` are each a broker's folder or a database
   URL; blobs, fraud proofs and the transparency log stay where they are. However the move ends, one
   of the two has the whole state. The old state is kept under another name, where no broker finds
   it. Returns GM_EXISTS if `to` already has a state. */
enum gm_status gm_broker_state_move(const char *from, const char *to, const atomic_bool *stop,
                                    uint64_t *entry_count, struct gm_error *err) GM_MUST_USE;

/* Appends advice on restoring a backup to an error about a damaged state.db. Returns `status`. */
enum gm_status gm_broker_way_back(const char *folder, enum gm_status status, struct gm_error *err);

#endif
