/* Checks that the signed ledger entries (tokens) that a user holds are included in a transparency
   log. */
#ifndef GM_TLOG_ENTRIES_H
#define GM_TLOG_ENTRIES_H

#include "foundations/base/bytes.h"
#include "foundations/trust/hash.h"

struct gm_tlog_held {
    struct gm_hash entry;
    const char *path; /* the command-line path that the token was read from */
    bool found;
};

/* The hashes of the tokens to look for in the log. Start with a zeroed struct. */
struct gm_tlog_entries {
    struct gm_tlog_held *list; /* sorted by entry */
    size_t count, capacity;
};

/* Reads the tokens to look for. Each path is a file with one token, or a folder of tokens
   (trust/token/token_folder.h). */
enum gm_status gm_tlog_entries_read(struct gm_tlog_entries *entries, const char *const *paths,
                                    size_t path_count, struct gm_error *err) GM_MUST_USE;
void gm_tlog_entries_fini(struct gm_tlog_entries *entries);

/* Returns whether this entry of the log is among the user's tokens, and if so marks it as found. */
bool gm_tlog_entries_mark_found(struct gm_tlog_entries *entries, const struct gm_hash *entry);
/* Returns GM_UNTRUSTED, naming one of them, if any of the user's tokens was not found in the
   log. */
enum gm_status gm_tlog_entries_inclusion_check(const struct gm_tlog_entries *entries,
                                               struct gm_error *err) GM_MUST_USE;

#endif
