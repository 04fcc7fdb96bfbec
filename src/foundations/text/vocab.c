#include "foundations/text/vocab.h"

#include <string.h>

#include "foundations/base/mem.h"

static struct gm_vocab_entry *slot_find(const struct gm_vocab *names, struct gm_bytes name)
{
    uint64_t hash = 1469598103934665603u; /* FNV-1a */
    for (size_t i = 0; i < name.size_bytes; i++)
        hash = (hash ^ name.data[i]) * 1099511628211u;
    for (size_t at = hash ^ hash >> 29;; at++) {
        struct gm_vocab_entry *place = &names->places[at & (names->place_count - 1)];
        if (place->value == GM_VOCAB_ENTRY_NONE ||
            (place->size == name.size_bytes &&
             memcmp(names->text.data + place->at, name.data, name.size_bytes) == 0))
            return place;
    }
}

enum gm_status gm_vocab_init(struct gm_vocab *names, size_t name_count)
{
    *names = (struct gm_vocab){.place_count = 8};
    gm_buf_init(&names->text, UINT32_MAX);
    while (names->place_count <= 2 * name_count)
        names->place_count *= 2;
    names->places = gm_mem_new(names->place_count, sizeof *names->places);
    if (names->places == NULL)
        return GM_NO_MEMORY;
    for (size_t i = 0; i < names->place_count; i++)
        names->places[i].value = GM_VOCAB_ENTRY_NONE;
    return GM_OK;
}

void gm_vocab_fini(struct gm_vocab *names)
{
    gm_buf_fini(&names->text);
    gm_mem_free(names->places);
    names->places = NULL;
}

enum gm_status gm_vocab_add(struct gm_vocab *names, struct gm_bytes name, uint32_t value)
{
    struct gm_vocab_entry *place = slot_find(names, name);
    if (place->value != GM_VOCAB_ENTRY_NONE)
        return GM_OK;
    *place =
        (struct gm_vocab_entry){(uint32_t)names->text.size_bytes, (uint32_t)name.size_bytes, value};
    gm_buf_append(&names->text, name.data, name.size_bytes);
    return names->text.status;
}

uint32_t gm_vocab_find(const struct gm_vocab *names, struct gm_bytes name)
{
    return slot_find(names, name)->value;
}
