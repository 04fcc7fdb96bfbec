/* Copies of immutable files in another folder: blobs, fraud proofs and the log's tiles. Where both
   are on one file system they share the bytes. */
#ifndef GM_BROKER_SERVER_BACKUP_LINK_TREE_H
#define GM_BROKER_SERVER_BACKUP_LINK_TREE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

struct gm_link_tree {
    const atomic_bool *stop;         /* NULL: cannot be stopped */
    bool replaces;                   /* also what is there already, which may be damaged */
    uint64_t file_count, size_bytes; /* that were copied */
    bool missed;                     /* something went while it was looked at */
};

/* Brings FROM/NAME, a file or a folder with all below it, to TO/NAME: what is not there yet, each
   file whole or not at all. What is being written, or is not there, is left out. GM_CANCELLED:
   stopped. */
enum gm_status gm_link_tree_add(struct gm_link_tree *tree, const char *from, const char *to,
                                const char *name, struct gm_error *err) GM_MUST_USE;
/* Puts a copy of one file in place of what is there. */
enum gm_status gm_link_tree_put(struct gm_link_tree *tree, const char *from, const char *to,
                                const char *name, struct gm_error *err) GM_MUST_USE;
/* Removes below TO/NAME what is not below FROM/NAME. */
void gm_link_tree_prune(const char *from, const char *to, const char *name);

/* Nothing lies in the folder, or it is not there. */
bool gm_link_tree_is_empty(const char *path);

#endif
