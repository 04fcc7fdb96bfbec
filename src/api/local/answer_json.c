#include "api/local/answer_json.h"

#include "api/json.h"

json_t *gm_json_tokens(const uint32_t *tokens, size_t count)
{
    json_t *array = json_array();
    for (size_t i = 0; array != NULL && i < count; i++) {
        if (json_array_append_new(array, json_integer(tokens[i])) != 0) {
            json_decref(array);
            return NULL;
        }
    }
    return array;
}

json_t *gm_json_completion(const struct gm_token_io *speech, const struct gm_answer *answer,
                           bool chat)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, SIZE_MAX);
    gm_token_io_text(speech, answer->tokens, answer->count - answer->stopped, &bytes);
    json_t *text =
        bytes.status == GM_OK ? gm_json_text((const char *)bytes.data, bytes.size_bytes) : NULL;
    gm_buf_fini(&bytes);
    return chat ? json_pack("[{s:s, s:o}]", "role", "assistant", "content", text) : text;
}
