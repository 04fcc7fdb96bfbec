/* Copies immutable files (blobs, fraud proofs and the transparency log's tiles) to another folder.
   Within one file system it makes hard links instead. */
#ifndef GM_BROKER_SERVER_BACKUP_LINK_TREE_H
#define GM_BROKER_SERVER_BACKUP_LINK_TREE_H

#include <stdatomic.h>
#include <stdint.h>

#include "foundations/base/status.h"

struct gm_link_tree {
    const atomic_bool *stop; /* Setting it cancels the copy. It may be NULL. */
    bool replaces;           /* Existing files are replaced too, since they may be damaged. */
    /* The files are secrets that may change, so they are copied for their owner alone, and never
     * linked. */
    bool is_secret;
    uint64_t file_count, size_bytes; /* These count the files that were copied. */
    bool missed;                     /* A file or folder vanished while it was being copied. */
};

/* Copies FROM/NAME, a file or a whole folder, to TO/NAME, adding only the files that are not there
   yet, each atomically. Symbolic links are followed. Source files that are missing or still being
   written are skipped. Returns GM_CANCELLED if it was stopped. */
enum gm_status gm_link_tree_path_add(struct gm_link_tree *tree, const char *from, const char *to,
                                     const char *name, struct gm_error *err) GM_MUST_USE;
/* Copies the single file FROM/NAME to TO/NAME, replacing any that is there. */
enum gm_status gm_link_tree_file_copy(struct gm_link_tree *tree, const char *from, const char *to,
                                      const char *name, struct gm_error *err) GM_MUST_USE;
/* Removes the files under TO/NAME that do not exist under FROM/NAME. */
void gm_link_tree_prune(const char *from, const char *to, const char *name);

/* Whether the folder is empty or does not exist. */
bool gm_link_tree_is_empty(const char *path);

#endif
