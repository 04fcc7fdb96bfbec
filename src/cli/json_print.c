#include "cli/json_print.h"

#include <stdio.h>

enum gm_status gm_json_print(json_t *object, struct gm_error *err)
{
    if (object == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    /* ASCII alone: whatever a text holds, it cannot break a terminal or a line. */
    int failed = json_dumpf(object, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
    json_decref(object);
    if (failed != 0)
        return gm_error_set(err, GM_IO, "standard output: cannot write");
    (void)fputc('\n', stdout);
    return GM_OK;
}
