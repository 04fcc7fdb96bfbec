#include "cli/market_options.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/plain_text.h"
#include "cli/progress.h"

enum gm_status gm_market_keys(const struct gm_args *args, struct gm_market *out,
                              struct gm_error *err)
{
    /* Like the command line and the environment, it has to last as long as the process. */
    static struct gm_market_settings settings;
    const enum gm_status status = gm_market_settings_read(args, NULL, &settings, err);
    *out = gm_market_of(&settings);
    gm_key_wipe(&settings.key);
    return status;
}

/* On a line of its own, in the place of a progress that is drawn again. */
static void say(void *ctx, const char *text)
{
    const struct gm_args *args = ctx;
    if (isatty(STDERR_FILENO) != 0)
        gm_screen_clear();
    gm_plain_print(stderr, "gradmill %s: %s\n", args->text->name, text);
}

enum gm_status gm_market_dial_telling(const struct gm_args *args, struct gm_market *market,
                                      struct gm_error *err)
{
    market->tell = say;
    market->tell_ctx = (void *)args;
    return gm_market_dial(market, err);
}

enum gm_status gm_market_open(const struct gm_args *args, struct gm_market *out,
                              struct gm_error *err)
{
    GM_TRY(gm_market_keys(args, out, err));
    return gm_market_dial_telling(args, out, err);
}
