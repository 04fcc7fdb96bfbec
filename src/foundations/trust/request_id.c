#include "foundations/trust/request_id.h"

#include <string.h>

#include "foundations/base/utf8.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/token/token_posting.h"

static struct gm_request_id id_derive(const char *context, const void *data, size_t size_bytes)
{
    const struct gm_hash hash = gm_blake3_derive(context, data, size_bytes);
    struct gm_request_id id;
    memcpy(id.bytes, hash.bytes, sizeof id.bytes);
    return id;
}

struct gm_request_id gm_request_id_of_name(const char *name)
{
    return id_derive("gradmill 2026-12-26 request name 1", name, strlen(name));
}

struct gm_request_id gm_request_id_of_note(const uint8_t account[static GM_KEY_SIZE], uint64_t nano,
                                           bool debit, struct gm_bytes note)
{
    enum { NOTE_AT = GM_KEY_SIZE + sizeof(uint64_t) + 1 };
    uint8_t text[NOTE_AT + GM_POSTING_NOTE_SIZE] = {0};
    if (note.size_bytes >= GM_POSTING_NOTE_SIZE)
        note.size_bytes = GM_POSTING_NOTE_SIZE - 1;
    while (!gm_utf8_valid(note))
        note.size_bytes--;
    memcpy(text, account, GM_KEY_SIZE);
    gm_store_u64(text + GM_KEY_SIZE, nano);
    text[NOTE_AT - 1] = debit;
    if (note.size_bytes != 0)
        memcpy(text + NOTE_AT, note.data, note.size_bytes);
    return id_derive("gradmill 2026-12-26 request note 1", text, sizeof text);
}
