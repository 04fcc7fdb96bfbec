/* The result of a verb with --json: one object on one line of standard output. */
#ifndef GM_CLI_JSON_PRINT_H
#define GM_CLI_JSON_PRINT_H

#include "features/call/json.h"
#include "foundations/base/status.h"

/* Takes the object. NULL, which jansson gives for want of memory, is GM_NO_MEMORY. */
enum gm_status gm_json_print(json_t *object, struct gm_error *err) GM_MUST_USE;

#endif
