/* Lets a subcommand call the library with an open broker handle, and shows the progress of its
   transfers. */
#ifndef GM_CLI_BUYER_BROKER_CALL_H
#define GM_CLI_BUYER_BROKER_CALL_H

#include "cli/buyer/amount.h"
#include "cli/call.h"
#include "features/buying/settings.h"

struct gm_broker_call {
    /* This must come first, since callbacks cast between the two structs. */
    struct gm_cli_call call;
    gradmill_broker *broker; /* NULL if the operand is the folder of a run over SSH. */
    const char *operand;     /* The first operand, or NULL if there is none. */
    bool json;
    bool is_operator; /* The user's key is the broker's own. */
    enum gm_status (*work)(struct gm_broker_call *buyer);
    struct gm_amount amount;
    /* The progress display's label, such as "sending", or NULL to show none. */
    const char *transfer;
};

/* Opens the broker and runs `work` with the given options that are in `table`, which may be
   NULL. */
enum gm_status gm_broker_call_run(const struct gm_args *args, const struct gm_option *table,
                                  enum gm_status (*work)(struct gm_broker_call *buyer),
                                  struct gm_error *err) GM_MUST_USE;
/* Does the same for a verb that providers use, whose broker and key default to their worker's. The
   verb needs GM_WORKER_FOLDER_OPTION. */
enum gm_status gm_provider_call_run(const struct gm_args *args, const struct gm_option *table,
                                    enum gm_status (*work)(struct gm_broker_call *buyer),
                                    struct gm_error *err) GM_MUST_USE;
/* Ends the display of a transfer. */
void gm_broker_call_transfer_end(struct gm_broker_call *buyer);
/* Ends the display of a transfer, and returns the status as gm_cli_status does. */
enum gm_status gm_broker_call_status(struct gm_broker_call *buyer,
                                     gradmill_status status) GM_MUST_USE;
/* Prints each item of the last result's list `name`, even after a failure. For an empty list it
   prints `none`, unless that is NULL. Returns the status as gm_cli_status does. */
enum gm_status gm_list_show(struct gm_broker_call *buyer, gradmill_status status, const char *name,
                            const char *none,
                            void (*print)(const gradmill_record *, bool json)) GM_MUST_USE;
/* Prints the folders with weights that the last result lists, under --json as an event named
   `event`. */
enum gm_status gm_broker_call_folders_print(const struct gm_broker_call *buyer,
                                            const char *event) GM_MUST_USE;
/* An event callback that shows the progress of transfers, and prints warnings about a job's weights
   without the subcommand's name. */
bool gm_broker_call_show(struct gm_cli_call *call, const gradmill_record *event);

bool gm_event_is(const gradmill_record *event, const char *name);

#endif
