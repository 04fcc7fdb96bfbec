#include "foundations/text/big_integers.h"

#include <ctype.h>
#include <string.h>

/* Returns whether `word`, a whole JSON token, is an integer outside the range of int64_t. */
static bool is_big_integer(const uint8_t *word, size_t size)
{
    const size_t sign = word[0] == '-';
    const char *most = sign != 0 ? "9223372036854775808" : "9223372036854775807";
    for (size_t i = sign; i < size; i++) {
        if (!isdigit(word[i]))
            return false;
    }
    return size - sign > strlen(most) ||
           (size - sign == strlen(most) && memcmp(word + sign, most, strlen(most)) > 0);
}

void gm_big_integers_wrap(struct gm_bytes json, struct gm_buf *out)
{
    static const char before[] = "{\"" GM_JSON_BIG_INTEGER "\":\"", after[] = "\"}";
    bool quoted = false, escaped = false;
    for (size_t at = 0, size; at < json.size_bytes; at += size) {
        const uint8_t *here = json.data + at;
        const bool number = !quoted && (isdigit(*here) || *here == '-');
        for (size = 1;
             number && at + size < json.size_bytes && strchr(",]}\" \t\r\n", here[size]) == NULL;)
            size++;
        const bool big = number && is_big_integer(here, size);
        gm_buf_append(out, before, big ? strlen(before) : 0);
        gm_buf_append(out, here, size);
        gm_buf_append(out, after, big ? strlen(after) : 0);
        quoted = quoted != (*here == '"' && !escaped);
        escaped = quoted && !escaped && *here == '\\';
    }
}
