/* Internal to this folder: byte pair encoding. A word begins as single symbols; of all neighbours
   that may be merged, those of the lowest rank are, the leftmost first, until none is left. */
#ifndef GM_TEXT_BPE_H
#define GM_TEXT_BPE_H

#include "text/vocab.h"

struct gm_merge {
    uint64_t pair; /* of ids, left in the high half; UINT64_MAX: an empty place */
    uint32_t rank, id;
};

struct gm_bpe {
    struct gm_vocab vocab;
    struct gm_merge *merges; /* a hash table */
    size_t merge_places;     /* a power of two */
    bool characters;         /* symbols are characters, not bytes */
    bool whole_first;    /* a word that is in the vocabulary is one token, whatever the merges */
    bool unknown_fused;  /* several unknown characters in a row are one token */
    uint32_t bytes[256]; /* tokens of bytes that are no characters; GM_VOCAB_ENTRY_NONE: none */
    uint32_t unknown;    /* GM_VOCAB_ENTRY_NONE: what is unknown is left out */
};

/* `vocab` is filled. A merge given again replaces the former. */
enum gm_status gm_bpe_merges_init(struct gm_bpe *bpe, size_t merge_count) GM_MUST_USE;
void gm_bpe_merge_set(struct gm_bpe *bpe, struct gm_merge merge);
void gm_bpe_fini(struct gm_bpe *bpe);

/* What is needed while words are merged; begin with zeros, and use it for many words. */
struct gm_bpe_room {
    struct gm_symbol *symbols;
    struct gm_candidate *heap;
    size_t symbol_capacity, heap_count;
};
void gm_bpe_room_fini(struct gm_bpe_room *room);

/* Appends the word's ids, 4 bytes each, little-endian. */
enum gm_status gm_bpe_word(const struct gm_bpe *bpe, struct gm_bpe_room *room, struct gm_bytes word,
                           struct gm_buf *ids) GM_MUST_USE;

#endif
