/* A message that is accepted encodes to the bytes it came from, for a peer of the features that its
   fields came with; any other is refused with a story. So none is half understood. */
#include "again.h"
#include "message/fields.h"
#include "message/message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    struct gm_bytes input = {data, size_bytes};
    struct gm_error err = {0};
    struct gm_message message;
    enum gm_status status = gm_message_decode(input, &message, &err);
    if (status != GM_OK) {
        fuzz_refused(status, &err);
        return 0;
    }
    struct gm_buf out;
    uint64_t own = 0;
    for (const struct gm_field *f = gm_message_fields(message.type); f->kind != GM_FIELD_END; f++)
        own |= f->since;
    for (uint64_t less = 0;; less = (less - own) & own) { /* every subset */
        gm_buf_init(&out, size_bytes);
        status = gm_message_encode(&message, GM_FEATURES_ALL & ~less, &out);
        if (less == own || (status == GM_OK && gm_bytes_equal(gm_buf_view(&out), input)))
            break;
        gm_buf_fini(&out);
    }
    fuzz_same(status, &out, input);
    return 0;
}
