/* Folders for work that is thrown away, under TMPDIR, and whole folders removed. */
#ifndef GM_BASE_SCRATCH_H
#define GM_BASE_SCRATCH_H

#include <stdint.h>

#include "foundations/base/status.h"

/* Only gm_scratch_remove frees *path. Folders that this user's killed processes left are removed.
 */
enum gm_status gm_scratch_make(char **path, struct gm_error *err) GM_MUST_USE;
/* Removes the folder with all that is in it, and frees the path. NULL is allowed. */
void gm_scratch_remove(char *path);
/* Removes a folder with all that is in it; what cannot be removed stays, without a word. */
void gm_tree_remove(const char *path);
/* What it takes on the disk; what cannot be looked at counts for nothing. */
uint64_t gm_tree_bytes(const char *path);

#endif
