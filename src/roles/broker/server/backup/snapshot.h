/* A consistent snapshot of a running broker's folder: its database, and all files that this refers
   to. Internal to this folder.

   A file is deleted only after the database has stopped referring to it. So while writes to the
   database are blocked, all its files exist, and hard links made at that time preserve them. */
#ifndef GM_BROKER_SERVER_BACKUP_SNAPSHOT_H
#define GM_BROKER_SERVER_BACKUP_SNAPSHOT_H

#include "foundations/base/os/file.h"
#include "roles/broker/server/backup/link_tree.h"
#include "roles/broker/server/store/store.h"

struct gm_snapshot {
    char *folder;           /* This folder holds the hard links, in blobs/, fraud/ and log/. */
    struct gm_store *state; /* The database is only read. */
    struct gm_file *lock;
};

/* Takes a snapshot, without the transparency log if `log_folder` is NULL. Returns GM_BUSY if
   another snapshot is being taken, and GM_INVALID if state.db is damaged. On failure there is
   nothing to release. */
enum gm_status gm_snapshot_take(struct gm_snapshot *still, const char *folder,
                                const char *log_folder, const atomic_bool *stop,
                                struct gm_error *err) GM_MUST_USE;
void gm_snapshot_drop(struct gm_snapshot *still);

#endif
