/* Byte pair encoding, internal to this folder. A word starts as single symbols. The adjacent pair
   with the lowest merge rank is merged, leftmost first, until no pair can be merged. */
#ifndef GM_TEXT_BPE_H
#define GM_TEXT_BPE_H

#include <stdatomic.h>

#include "foundations/text/vocab.h"

struct gm_merge {
    uint64_t pair; /* two token ids, the left in the high half; UINT64_MAX marks an empty slot */
    uint32_t rank, id;
};

struct gm_bpe {
    struct gm_vocab vocab;
    struct gm_merge *merges; /* a hash table */
    size_t merge_places;     /* the number of slots in `merges`, a power of two */
    /* Most words are one token, but the merges need not lead to it. For each id below
       vocab.place_count, this says whether they were seen to. Any thread may set a flag. */
    atomic_bool *reached;
    bool characters;  /* The initial symbols are characters, not bytes. */
    bool whole_first; /* A word that is in the vocabulary is one token, regardless of the merges. */
    bool unknown_fused;  /* A run of unknown characters becomes a single token. */
    uint32_t bytes[256]; /* each byte's fallback token, or GM_VOCAB_ENTRY_NONE */
    uint32_t unknown;    /* the token for unknown characters; GM_VOCAB_ENTRY_NONE drops them */
};

/* Allocates the merge table, after `vocab` has been filled. If gm_bpe_merge_set gets the same pair
   twice, the later merge replaces the earlier one. */
enum gm_status gm_bpe_merges_init(struct gm_bpe *bpe, size_t merge_count) GM_MUST_USE;
void gm_bpe_merge_set(struct gm_bpe *bpe, struct gm_merge merge);
void gm_bpe_fini(struct gm_bpe *bpe);

/* Scratch memory for merging words. Start with a zeroed struct, and reuse it for many words. */
struct gm_bpe_room {
    struct gm_symbol *symbols;
    struct gm_candidate *heap;
    size_t symbol_capacity, heap_count;
};
void gm_bpe_scratch_fini(struct gm_bpe_room *room);

/* Appends the word's ids, 4 bytes each, little-endian. */
enum gm_status gm_bpe_word_encode(const struct gm_bpe *bpe, struct gm_bpe_room *room,
                                  struct gm_bytes word, struct gm_buf *ids) GM_MUST_USE;

#endif
