/* Internal to this folder: a table from byte strings to numbers, for vocabularies. */
#ifndef GM_TEXT_VOCAB_H
#define GM_TEXT_VOCAB_H

#include "base/bytes.h"

#define GM_VOCAB_ENTRY_NONE UINT32_MAX

struct gm_vocab {
    struct gm_buf text; /* all names, one after the other */
    struct gm_vocab_entry {
        uint32_t at, size; /* in `text` */
        uint32_t value;    /* GM_VOCAB_ENTRY_NONE: an empty place */
    } * places;
    size_t place_count; /* a power of two, more than twice the names */
};

enum gm_status gm_vocab_init(struct gm_vocab *names, size_t name_count) GM_MUST_USE;
void gm_vocab_fini(struct gm_vocab *names);
/* Not more than were announced. A name that is there keeps its value. */
enum gm_status gm_vocab_add(struct gm_vocab *names, struct gm_bytes name,
                            uint32_t value) GM_MUST_USE;
uint32_t gm_vocab_find(const struct gm_vocab *names, struct gm_bytes name);

#endif
