/* Finds the prefixes with which many records begin, such as system prompts and lists of tools.

   It sees each record once and keeps the tokens of only a few, so planning a job needs no stored
   tokens. The result is part of a version 3 job's hash, and depends on nothing but the records. */
#ifndef GM_DATA_PREFIXES_H
#define GM_DATA_PREFIXES_H

#include "foundations/base/bytes.h"
#include "foundations/base/status.h"

enum {
    GM_PREFIXES_MAX = 32,
    GM_PREFIX_TOKENS_MAX = 1 << 16,
    /* A prefix counts only if at least one record in this many begins with it. */
    GM_PREFIX_RARITY_MAX = 64,
    GM_PREFIX_CANDIDATES = 128,
};

struct gm_prefix {
    /* The longest other prefix with which this one begins, or NULL. */
    const struct gm_prefix *parent;
    uint32_t length; /* in tokens, including the parent's */
    uint32_t number; /* the prefix's index, below GM_PREFIXES_MAX */
};

static inline uint32_t gm_prefix_length(const struct gm_prefix *prefix)
{
    return prefix != NULL ? prefix->length : 0;
}

/* Adds a prefix and its ancestors to `set`, a bit mask of prefix numbers. Returns how many of its
   tokens were not in the set before. */
uint32_t gm_prefix_set_add(uint32_t *set, const struct gm_prefix *prefix);

/* The state of the search for common prefixes. Initialize it with zeros, and do not move it after
   gm_prefixes_finish. */
struct gm_prefixes {
    struct gm_buf records;
    struct gm_prefix_candidate {
        struct gm_buf tokens;
        uint32_t record;
        uint64_t priority;
        /* A cache of earlier records, with which each new one is compared. */
    } candidates[GM_PREFIX_CANDIDATES];
    struct gm_prefix found[GM_PREFIXES_MAX];
};

/* Adds the next record, whose `count` tokens are words of four bytes, and gives its number. */
enum gm_status gm_prefixes_add(struct gm_prefixes *prefixes, const uint8_t *tokens, size_t count,
                               uint32_t *number, struct gm_error *err) GM_MUST_USE;
/* Chooses the prefixes that save the most tokens. No record can be added afterwards. */
enum gm_status gm_prefixes_finish(struct gm_prefixes *prefixes, struct gm_error *err) GM_MUST_USE;
/* The longest prefix within the first `length` tokens of a record, or NULL. */
const struct gm_prefix *gm_prefixes_at(const struct gm_prefixes *prefixes, uint64_t record,
                                       uint32_t length);
void gm_prefixes_fini(struct gm_prefixes *prefixes);

#endif
