/* A draft is a file that is still being written, under a hidden name beside its final one. Its
   writer keeps it locked, so a draft that anybody can lock is what a killed command has left. */
#ifndef GM_BASE_OWN_DRAFT_H
#define GM_BASE_OWN_DRAFT_H

#include "foundations/base/os/file.h"

/* Creates a private draft of the file `path`, in place of an abandoned one. The caller frees
 *draft, which is its path. */
enum gm_status gm_draft_open(const char *path, char **draft, struct gm_file **out,
                             struct gm_error *err) GM_MUST_USE;
/* Removes the folder's abandoned drafts. */
void gm_drafts_collect(const char *folder);

/* Returns whether `path` still names the open file. Whoever locks a file that others may rename or
   remove must ask this afterwards. */
bool gm_file_has_name(struct gm_file *file, const char *path);

#endif
