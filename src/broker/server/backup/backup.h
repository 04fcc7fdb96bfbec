/* Backup, restore and consistency check of a broker's folder. All but the way back work while the
   broker runs. Blocking; each stops with GM_CANCELLED when `stop` is set. */
#ifndef GM_BROKER_SERVER_BACKUP_BACKUP_H
#define GM_BROKER_SERVER_BACKUP_BACKUP_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

struct gm_backup {
    const char *folder;              /* the broker's */
    const char *log_folder;          /* of its transparency log; NULL: log/ in the folder */
    const char *backup;              /* the other folder */
    const atomic_bool *stop;         /* NULL: cannot be stopped */
    uint64_t file_count, size_bytes; /* out: what was copied */
};

/* Brings the backup up to date, or makes one in a folder that is empty or not there. Until it is,
   the backup that was there stays whole. GM_EXISTS: the folder holds something else. */
enum gm_status gm_broker_backup(struct gm_backup *keep, struct gm_error *err) GM_MUST_USE;
/* GM_EXISTS: the folder has a state that is not damaged; GM_BUSY: a broker runs there. A damaged
   one is kept as state.db.damaged. The transparency log and the ledger's copy beside it stay: they
   may be newer than the backup. */
enum gm_status gm_broker_restore(struct gm_backup *keep, struct gm_error *err) GM_MUST_USE;

struct gm_broker_health {
    void (*found)(void *ctx, const char *text); /* the first damages, a line each; NULL: nobody */
    void *ctx;
    const char *log_folder; /* of the ledger's mirror and transparency log; NULL: not looked at */
    bool first_is_enough;   /* to know whether there are any */
    uint64_t damage_count;
    uint64_t missing_count;          /* of those, blobs that are not there */
    uint64_t blob_count, size_bytes; /* that were read and are what their names say */
};
/* GM_OK, whatever it found. */
enum gm_status gm_broker_check(const char *folder, const atomic_bool *stop,
                               struct gm_broker_health *health, struct gm_error *err) GM_MUST_USE;

/* The state of a broker that is not running from one place to another, each the broker's folder or
   the URL of a database; blobs, fraud proofs and the transparency log stay where they are. Whatever
   ends it, one of the two has the whole state. What was there stays under another name, where no
   broker finds it. GM_EXISTS: the other place has one already. */
enum gm_status gm_broker_state_move(const char *from, const char *to, const atomic_bool *stop,
                                    uint64_t *entry_count, struct gm_error *err) GM_MUST_USE;

/* Adds to the text about a damaged state.db what can be done; returns `status`. */
enum gm_status gm_broker_way_back(const char *folder, enum gm_status status, struct gm_error *err);

#endif
