/* Internal to this folder: a table from byte strings to numbers, for vocabularies. */
#ifndef GM_TEXT_VOCAB_H
#define GM_TEXT_VOCAB_H

#include "foundations/base/bytes.h"

#define GM_VOCAB_ENTRY_NONE UINT32_MAX

struct gm_vocab {
    struct gm_buf text; /* all names, one after the other */
    struct gm_vocab_entry {
        uint32_t at, size; /* the name's offset and length in `text` */
        uint32_t value;    /* GM_VOCAB_ENTRY_NONE marks an empty slot. */
    } * places;
    /* The number of slots: a power of two, and over twice the number of names. */
    size_t place_count;
};

enum gm_status gm_vocab_init(struct gm_vocab *names, size_t name_count) GM_MUST_USE;
void gm_vocab_fini(struct gm_vocab *names);
/* Adds a name, up to the `name_count` given to gm_vocab_init. An existing name keeps its value. */
enum gm_status gm_vocab_add(struct gm_vocab *names, struct gm_bytes name,
                            uint32_t value) GM_MUST_USE;
uint32_t gm_vocab_find(const struct gm_vocab *names, struct gm_bytes name);

#endif
