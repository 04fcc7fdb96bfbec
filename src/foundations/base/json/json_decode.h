/* Parses JSON from a file within a memory limit. It is inline so that only its callers, and not
   everything that uses this folder, link Jansson. */
#ifndef GM_BASE_JSON_DECODE_H
#define GM_BASE_JSON_DECODE_H

#include <errno.h>
#include <string.h>

#include <jansson.h>

#include "foundations/base/json/json_limit.h"

/* Parses `text` with Jansson's `flags`. On failure *out is NULL, `err` has the cause without a
   location, and *line is the line number of the error, from 1. */
static inline enum gm_status gm_json_decode(struct gm_bytes text, size_t flags, size_t max_bytes,
                                            json_t **out, int *line, struct gm_error *err)
{
    json_error_t fault;
    *out = NULL;
    *line = 1;
    GM_TRY(gm_json_limit_check(text, max_bytes, err));
    errno = 0;
    *out = json_loadb(text.size_bytes > 0 ? (const char *)text.data : "", text.size_bytes, flags,
                      &fault);
    if (*out != NULL)
        return GM_OK;
    /* Jansson reports a failed allocation as a syntax error, or not at all. */
    if (errno == ENOMEM || fault.text[0] == '\0')
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory to parse %zu bytes of JSON",
                            text.size_bytes);
    *line = fault.line > 0 ? fault.line : 1;
    const char *advice =
        text.size_bytes >= 2 && memcmp(text.data, "\xff\xfe", 2) == 0
            ? "; the text is UTF-16, as Windows PowerShell's > writes it, so save it as UTF-8"
        : json_error_code(&fault) == json_error_invalid_utf8 ? "; save the text as UTF-8"
        : strncmp(fault.text, "invalid escape", 14) == 0
            ? "; double a backslash, or write a path with slashes"
            : "";
    return gm_error_set(err, GM_INVALID, "not valid JSON: %s%s", fault.text, advice);
}

#endif
