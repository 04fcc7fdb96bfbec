/* The client of a local worker's control socket, shared by top, pause, resume and finish. */
#ifndef GM_CLI_PROVIDER_CONTROL_CLIENT_H
#define GM_CLI_PROVIDER_CONTROL_CLIENT_H

#include <jansson.h>

#include "features/call/args.h"

/* clang-format off */
#define GM_OWNER_OPTIONS                                                                           \
    {"--dir", "DIR",                                                                               \
     "the worker's folder (default: ./gradmill-worker, or else the service's)",                    \
     NULL},                                                                                        \
    {"--json", NULL, "print one JSON object", NULL}
/* clang-format on */

/* Sends the command `ask` to the local worker and returns its JSON reply (docs/reference/cli.md),
   which the caller releases with json_decref. */
enum gm_status gm_control_request(const struct gm_args *args, const char *ask, json_t **out,
                                  struct gm_error *err) GM_MUST_USE;
/* Prints the worker's state and the reason for it, wrapped if it does not fit on one line. */
void gm_owner_state_print(const json_t *view);
/* Prints the worker's whole status (state, earnings, traffic and devices), with long lines
   wrapped. If that takes more than `lines`, the least important rows are left out. */
void gm_owner_view_print(const json_t *view, size_t lines);
/* Prints the object from gm_service_status_json. */
void gm_owner_service_print(const json_t *status);
/* Requests the worker's status and prints it as text, or as one object with --json. This implements
   `status --worker`. */
enum gm_status gm_owner_show(const struct gm_args *args, struct gm_error *err) GM_MUST_USE;

#endif
