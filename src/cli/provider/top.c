/* gradmill top: shows the state and earnings of the worker on this machine. */
#include <stdio.h>

#include "cli/provider/control_client.h"
#include "cli/verb.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/os/stop.h"
#include "foundations/base/os/terminal.h"

enum { DRAW_MS = 1000, NAP_MS = 50, USUAL_ROWS = 24 };

/* On a terminal, the status is redrawn every second until q or Ctrl-C. Otherwise it is printed
 * once. */
static enum gm_status top_command_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_stop stop;
    if (gm_args_has(args, "--json") || !gm_terminal_is(stdout))
        return gm_owner_show(args, err);
    GM_TRY(gm_stop_start(&stop, (struct gm_stop_calls){.ctx = NULL}, err));
    enum gm_status status = GM_OK;
    for (bool quits = false; !quits;) {
        const unsigned rows = gm_terminal_rows();
        json_t *view;
        status = gm_control_request(args, "top", &view, err);
        if (status != GM_OK)
            break;
        (void)fputs("\033[H\033[J", stdout); /* Move the cursor home and clear the screen. */
        gm_owner_view_print(view, (rows > 0 ? rows : USUAL_ROWS) - 1); /* The cursor needs one. */
        (void)fflush(stdout);
        json_decref(view);
        for (int ms = 0; ms < DRAW_MS && !quits; ms += NAP_MS)
            quits = gm_terminal_key_await(NAP_MS) == 'q' || atomic_load(&stop.asked);
    }
    gm_stop_end(&stop);
    return status;
}

static const struct gm_option top_options[] = {
    GM_OWNER_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_top = {
    .text = {.name = "top",
             .usage = "[options]",
             .summary = "show the state and earnings of the worker on this machine",
             .details =
                 "The display refreshes until q or Ctrl-C, and leaves out details that do not fit "
                 "the window. If the output is not a terminal, everything is printed once.",
             .options = top_options,
             .operands_min = 0,
             .operands_max = 0},
    .run = top_command_run,
};
