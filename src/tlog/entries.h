/* Inclusion check: which of the entry tokens that somebody holds are in a transparency log. */
#ifndef GM_TLOG_ENTRIES_H
#define GM_TLOG_ENTRIES_H

#include "base/bytes.h"
#include "trust/hash.h"

struct gm_tlog_held {
    struct gm_hash entry;
    const char *path; /* the argument that it came from */
    bool found;
};

/* Begins as zeros. */
struct gm_tlog_entries {
    struct gm_tlog_held *list; /* sorted by entry */
    size_t count, capacity;
};

/* Files of one token, and folders of them (trust/token/token_folder.h). */
enum gm_status gm_tlog_entries_read(struct gm_tlog_entries *entries, const char *const *paths,
                                    size_t path_count, struct gm_error *err) GM_MUST_USE;
void gm_tlog_entries_fini(struct gm_tlog_entries *entries);

/* An entry of the log; true: it is held. */
bool gm_tlog_entries_find(struct gm_tlog_entries *entries, const struct gm_hash *entry);
/* GM_UNTRUSTED names one that was not found. */
enum gm_status gm_tlog_entries_judge(const struct gm_tlog_entries *entries,
                                     struct gm_error *err) GM_MUST_USE;

#endif
