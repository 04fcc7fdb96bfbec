/* Moves the entries of a folder one by one, where the folder cannot be renamed as a whole. */
#ifndef GM_BASE_OS_ENTRIES_MOVE_H
#define GM_BASE_OS_ENTRIES_MOVE_H

#include "foundations/base/file.h"

/* Renames one entry. Returns 0, or the operating system's number for the failure. */
typedef unsigned long gm_entry_rename_fn(const char *from, const char *to);

/* Moves the named entries into the folder `to`, and after a failure moves them back. Weights leave
   `from` first and appear in `to` last, so a crash leaves no folder that has weights but lacks
   another entry. Returns the result of the rename that failed, or 0. */
unsigned long gm_entries_move(const char *from, const char *to, const struct gm_names *names,
                              gm_entry_rename_fn *entry_rename) GM_MUST_USE;

#endif
