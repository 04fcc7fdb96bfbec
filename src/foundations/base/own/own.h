/* A command changes only files that it can show to be its own, since users name folders in which
   they keep other things. It lists what it replaces or deletes there, each with the evidence by
   which Gradmill's file is told from somebody else's, and checks that list before it works. */
#ifndef GM_BASE_OWN_OWN_H
#define GM_BASE_OWN_OWN_H

#include <stdint.h>

#include "foundations/base/status.h"

/* One kind of entry in a folder. With no evidence set, the name is distinctive enough. Several rows
   may have one name, and then one of them must hold. A row without a name ends a list. */
struct gm_own {
    const char *name;   /* It may be a glob pattern if the row has no other evidence. */
    const char *begins; /* A file is empty, or its first bytes match this glob pattern. */
    /* The same folder has an entry of this name. An empty folder, such as a mount point, needs
     * none. */
    const char *beside;
    /* It is a folder, and this lists what is ours in it. Its other entries are left alone. */
    const struct gm_own *inside;
    bool (*holds)(const void *ctx, const char *name); /* any other evidence */
};

#define GM_OWN_HEX4  "[0-9a-f][0-9a-f][0-9a-f][0-9a-f]"
#define GM_OWN_HEX16 GM_OWN_HEX4 GM_OWN_HEX4 GM_OWN_HEX4 GM_OWN_HEX4
#define GM_OWN_HASH  GM_OWN_HEX16 GM_OWN_HEX16 GM_OWN_HEX16 GM_OWN_HEX16
/* The answers of `generate --prompts` and the scores of `eval` begin so. */
#define GM_OWN_INDEXED_LINES "{\"index\":[0-9]*"

/* Returns GM_EXISTS if an entry of the folder has a name from the list, but is not ours. It also
   removes the folder's abandoned drafts. `ctx` goes to `holds`. A missing folder passes. */
enum gm_status gm_own_check(const char *folder, const struct gm_own *list, const void *ctx,
                            struct gm_error *err) GM_MUST_USE;
/* Does the same for one file, which must be missing or match `begins`. */
enum gm_status gm_own_file_check(const char *path, const char *begins,
                                 struct gm_error *err) GM_MUST_USE;
/* Removes what is ours in the list's order, and then the folder if that has left it empty. */
void gm_own_remove(const char *folder, const struct gm_own *list);
/* Returns the disk space of what is ours. */
uint64_t gm_own_bytes(const char *folder, const struct gm_own *list);

#endif
