#include "foundations/s3/escape.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool gm_s3_is_plain(const char *text, size_t chars_max)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";
    const size_t chars = strspn(text, plain);
    return chars > 0 && chars <= chars_max && text[chars] == '\0';
}

bool gm_s3_escape(const char *text, char *out, size_t out_size)
{
    size_t length = 0;
    for (; *text != '\0' && length + 4 < out_size; text++) {
        const char one[2] = {*text, '\0'};
        const bool stays = *text == '~' || gm_s3_is_plain(one, 1);
        length += (size_t)snprintf(out + length, out_size - length, stays ? "%c" : "%%%02X",
                                   (unsigned char)*text);
    }
    out[length] = '\0';
    return *text == '\0';
}

const char *gm_s3_env_or_default(const char *name, const char *otherwise)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : otherwise;
}

void gm_s3_strings_append(struct gm_buf *out, const char *const *words)
{
    for (; *words != NULL; words++)
        gm_buf_append(out, *words, strlen(*words));
}
