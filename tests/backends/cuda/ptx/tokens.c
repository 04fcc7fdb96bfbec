/* Splits a file of PTX into tokens. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "reader.h"

static size_t token_length(const char *text)
{
    if (*text == '"') {
        const char *end = strchr(text + 1, '"');
        return end != NULL ? (size_t)(end + 1 - text) : 1;
    }
    for (size_t length = 0;; length++) {
        const char c = text[length];
        if (c == ':' && text[length + 1] == ':') /* as in ".shared::cta" */
            length++;
        else if (!isalnum((unsigned char)c) && (c == '\0' || strchr("._%$-", c) == NULL))
            return length > 0 ? length : 1;
    }
}

void ptx_tokens_read(struct ptx_reader *reader)
{
    char *text = NULL;
    size_t capacity = 0;
    FILE *file = fopen(reader->path, "r");
    if (file == NULL || getdelim(&text, &capacity, '\0', file) < 0)
        fake_fail("%s cannot be read", reader->path);
    (void)fclose(file);
    /* Twice the text's size leaves room for a NUL after each token. */
    char *copy = ptx_new(strlen(text) + 1, 2);
    uint32_t line = 1;
    for (const char *at = text; *at != '\0';) {
        if (isspace((unsigned char)*at)) {
            line += *at++ == '\n';
        } else if (at[0] == '/' && at[1] == '/') {
            at += strcspn(at, "\n");
        } else {
            const size_t length = token_length(at);
            memcpy(copy, at, length);
            PTX_APPEND(reader->tokens, reader->token_count, (struct ptx_token){copy, line});
            copy += length + 1;
            at += length;
        }
    }
    PTX_APPEND(reader->tokens, reader->token_count, (struct ptx_token){copy, line});
    free(text);
}

void ptx_refuse(const struct ptx_reader *reader, const char *what, const char *text)
{
    const uint32_t last = reader->at > 0 ? reader->at - 1 : 0;
    fake_fail("%s:%u: %s %s", reader->path, reader->tokens[last].line, what, text);
}

const char *ptx_peek(const struct ptx_reader *reader)
{
    return reader->tokens[reader->at].text;
}

const char *ptx_next(struct ptx_reader *reader)
{
    if (reader->at + 1 == reader->token_count)
        ptx_refuse(reader, "unexpected", "end of the file");
    return reader->tokens[reader->at++].text;
}

bool ptx_accept(struct ptx_reader *reader, const char *text)
{
    const bool found = *ptx_peek(reader) == *text && strcmp(ptx_peek(reader), text) == 0;
    reader->at += found;
    return found;
}

void ptx_expect(struct ptx_reader *reader, const char *text)
{
    if (!ptx_accept(reader, text))
        ptx_refuse(reader, "unexpected", ptx_next(reader));
}

uint64_t ptx_number(struct ptx_reader *reader)
{
    const char *text = ptx_next(reader), *digits = text;
    const bool is_float = ptx_prefix_skip(&digits, "0f") || ptx_prefix_skip(&digits, "0d");
    char *end;
    const uint64_t value = strtoull(digits, &end, is_float ? 16 : 0);
    if (end == digits || (*end != '\0' && strcmp(end, "U") != 0))
        ptx_refuse(reader, "unknown number", text);
    return value;
}

uint32_t ptx_type_bytes(const char *type)
{
    static const char *const bits[] = {"8", "16", "32", "64"};
    if (type[0] != '.' || strspn(type + 1, "busf") != 1)
        return 0;
    for (uint32_t i = 0; i < sizeof bits / sizeof *bits; i++) {
        if (strcmp(type + 2, bits[i]) == 0)
            return 1u << i;
    }
    return 0;
}
