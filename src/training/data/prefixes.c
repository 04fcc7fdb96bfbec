/* For each record, this stores how many leading tokens it shares with one earlier record. These
   links form a trie, in which each path belongs to the first record that took it, and later records
   branch off. */
#include "training/data/prefixes.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"

enum {
    TOKEN_BYTES = 4,
    /* A cached record that gets a match survives this many turnovers of the unmatched ones. */
    MATCH_PRIORITY = 16,
};
static_assert(GM_PREFIXES_MAX <= 32, "a set of prefixes is one word");

/* A path in the trie: the first `length` tokens of `record`, the earliest record that begins with
   them. */
struct path {
    uint32_t record, length;
};

struct record {
    /* The prefix that the record shares with earlier ones, which may be empty. */
    struct path branch;
    /* 1 + the number of records that branch off from this one, directly or indirectly */
    uint32_t weight;
    const struct gm_prefix *longest;
};

static uint32_t record_count(const struct gm_prefixes *prefixes)
{
    return (uint32_t)(prefixes->records.size_bytes / sizeof(struct record));
}

static struct record *record_at(const struct gm_prefixes *prefixes, uint64_t index)
{
    return (struct record *)(void *)prefixes->records.data + index;
}

uint32_t gm_prefix_set_add(uint32_t *set, const struct gm_prefix *prefix)
{
    const uint32_t length = gm_prefix_length(prefix);
    for (; prefix != NULL && (*set >> prefix->number & 1) == 0; prefix = prefix->parent)
        *set |= UINT32_C(1) << prefix->number;
    return length - gm_prefix_length(prefix);
}

/* ---- comparing ---- */

/* Returns the number of leading tokens that both share, if it exceeds `least`. Otherwise it returns
   some number up to `least`. */
static uint32_t common_length(const struct gm_buf *known, const uint8_t *tokens, size_t size_bytes,
                              uint32_t least)
{
    const size_t end = gm_u64_min(known->size_bytes, size_bytes),
                 next = (size_t)TOKEN_BYTES * least;
    size_t at = 0;
    if (next >= end || memcmp(known->data + next, tokens + next, TOKEN_BYTES) != 0)
        return 0;
    while (at < end && memcmp(known->data + at, tokens + at, TOKEN_BYTES) == 0)
        at += TOKEN_BYTES;
    return (uint32_t)(at / TOKEN_BYTES);
}

/* The candidates are a cache with greedy-dual replacement, so a recurring prompt stays cached, and
   a new one can always get in. */
enum gm_status gm_prefixes_add(struct gm_prefixes *prefixes, const uint8_t *tokens, size_t count,
                               uint32_t *number, struct gm_error *err)
{
    const size_t size_bytes = TOKEN_BYTES * gm_u64_min(count, GM_PREFIX_TOKENS_MAX);
    struct gm_prefix_candidate *nearest = NULL, *evicted = prefixes->candidates;
    struct path branch = {0, 0};
    *number = record_count(prefixes);
    if (*number == 0)
        gm_buf_init(&prefixes->records, UINT32_MAX * sizeof(struct record));
    for (int i = 0; i < GM_PREFIX_CANDIDATES; i++) {
        struct gm_prefix_candidate *candidate = &prefixes->candidates[i];
        const uint32_t length =
            common_length(&candidate->tokens, tokens, size_bytes, branch.length);
        if (length > branch.length) {
            branch = (struct path){candidate->record, length};
            nearest = candidate;
        }
        if (candidate->priority < evicted->priority)
            evicted = candidate;
    }
    while (branch.length > 0 && branch.length <= record_at(prefixes, branch.record)->branch.length)
        branch.record = record_at(prefixes, branch.record)->branch.record;
    gm_buf_append(&prefixes->records, &(struct record){.branch = branch, .weight = 1},
                  sizeof(struct record));

    const uint64_t age = evicted->priority;
    if (nearest != NULL)
        nearest->priority = age + MATCH_PRIORITY;
    if (nearest != evicted) {
        gm_buf_fini(&evicted->tokens);
        *evicted = (struct gm_prefix_candidate){.record = *number, .priority = age + 1};
        gm_buf_init(&evicted->tokens, SIZE_MAX);
        gm_buf_append(&evicted->tokens, tokens, size_bytes);
    }
    return prefixes->records.status == GM_OK && evicted->tokens.status == GM_OK
               ? GM_OK
               : gm_error_no_memory_for(err, "comparing the records");
}

/* ---- choosing ---- */

struct fork {
    struct path path;
    uint64_t weight;
};

/* Orders forks by record and then by length, so that each path comes after its prefixes. */
static int forks_compare(const void *one, const void *other)
{
    const struct path *a = &((const struct fork *)one)->path,
                      *b = &((const struct fork *)other)->path;
    if (a->record != b->record)
        return a->record < b->record ? -1 : 1;
    return a->length < b->length ? -1 : a->length > b->length;
}

/* Fills `forks` with the sorted points where records branch off in the trie, each weighted by its
   number of records. Returns their count. */
static uint32_t trie_branches_list(const struct gm_prefixes *prefixes, struct fork *forks)
{
    uint32_t count = 0;
    for (uint32_t i = record_count(prefixes); i-- > 0;) {
        const struct record *record = record_at(prefixes, i);
        if (record->branch.length == 0)
            continue;
        record_at(prefixes, record->branch.record)->weight += record->weight;
        forks[count++] = (struct fork){record->branch, record->weight};
    }
    qsort(forks, count, sizeof *forks, forks_compare);
    return count;
}

static void top_branches_update(struct fork best[static GM_PREFIXES_MAX], struct fork fork)
{
    struct fork *worst = best;
    for (int i = 1; i < GM_PREFIXES_MAX; i++)
        worst = best[i].weight < worst->weight ? &best[i] : worst;
    if (fork.weight > worst->weight)
        *worst = fork;
}

/* Keeps in `best` the forks that save the most: the tokens since the previous fork, times the
   records that repeat them. Unused entries have length 0. */
static void top_branches_choose(const struct gm_prefixes *prefixes, const struct fork *forks,
                                uint32_t count, struct fork best[static GM_PREFIXES_MAX])
{
    uint64_t followers = 0; /* the number of later records that share the path up to this fork */
    for (uint32_t i = count; i-- > 0;) {
        const struct path path = forks[i].path;
        const bool first = i == 0 || forks[i - 1].path.record != path.record;
        const uint32_t before =
            first ? record_at(prefixes, path.record)->branch.length : forks[i - 1].path.length;
        followers += forks[i].weight;
        if ((followers + 1) * GM_PREFIX_RARITY_MAX >= record_count(prefixes))
            top_branches_update(best, (struct fork){path, followers * (path.length - before)});
        followers = first ? 0 : followers;
    }
    qsort(best, GM_PREFIXES_MAX, sizeof *best, forks_compare);
}

static void record_prefixes_assign(struct gm_prefixes *prefixes,
                                   const struct fork best[static GM_PREFIXES_MAX])
{
    uint32_t next = 0;
    for (uint32_t i = 0; i < record_count(prefixes); i++) {
        struct record *record = record_at(prefixes, i);
        record->longest = gm_prefixes_at(prefixes, record->branch.record, record->branch.length);
        for (; next < GM_PREFIXES_MAX && best[next].path.record == i; next++) {
            if (best[next].path.length == 0)
                continue;
            prefixes->found[next] =
                (struct gm_prefix){record->longest, best[next].path.length, next};
            record->longest = &prefixes->found[next];
        }
    }
}

static void candidates_fini(struct gm_prefixes *prefixes)
{
    for (int i = 0; i < GM_PREFIX_CANDIDATES; i++)
        gm_buf_fini(&prefixes->candidates[i].tokens);
}

enum gm_status gm_prefixes_finish(struct gm_prefixes *prefixes, struct gm_error *err)
{
    struct fork best[GM_PREFIXES_MAX] = {0};
    candidates_fini(prefixes);
    struct fork *forks = gm_mem_new((size_t)record_count(prefixes) + 1, sizeof *forks);
    if (forks == NULL)
        return gm_error_no_memory_for(err, "comparing the records");
    top_branches_choose(prefixes, forks, trie_branches_list(prefixes, forks), best);
    record_prefixes_assign(prefixes, best);
    gm_mem_free(forks);
    return GM_OK;
}

const struct gm_prefix *gm_prefixes_at(const struct gm_prefixes *prefixes, uint64_t record,
                                       uint32_t length)
{
    assert(record < record_count(prefixes));
    const struct gm_prefix *prefix = record_at(prefixes, record)->longest;
    while (gm_prefix_length(prefix) > length)
        prefix = prefix->parent;
    return prefix;
}

void gm_prefixes_fini(struct gm_prefixes *prefixes)
{
    candidates_fini(prefixes);
    gm_buf_fini(&prefixes->records);
}
