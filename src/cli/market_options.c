#include "cli/market_options.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/plain_text.h"
#include "cli/progress.h"

enum gm_status gm_market_keys(const struct gm_args *args, struct gm_market *out,
                              struct gm_error *err)
{
    const char *broker;
    const char *key;
    *out = (struct gm_market){.proxy = gm_args_value(args, "--proxy")};
    GM_TRY(gm_args_required(args, "--broker", &out->address, err));
    GM_TRY(gm_args_required(args, "--broker-key", &broker, err));
    GM_TRY(gm_args_required(args, "--key", &key, err));
    GM_TRY(gm_key_public_load(&out->broker, broker, err));
    return gm_key_load(&out->key, key, err);
}

/* On a line of its own, in the place of a progress that is drawn again. */
static void say(void *ctx, const char *text)
{
    const struct gm_args *args = ctx;
    if (isatty(STDERR_FILENO) != 0)
        gm_screen_clear();
    gm_plain_print(stderr, "gradmill %s: %s\n", args->text->name, text);
}

enum gm_status gm_market_open(const struct gm_args *args, struct gm_market *out,
                              struct gm_error *err)
{
    GM_TRY(gm_market_keys(args, out, err));
    out->tell = say;
    out->tell_ctx = (void *)args;
    return gm_market_dial(out, err);
}

const char *gm_market_id(const struct gm_args *args)
{
    const char *id = NULL;
    for (size_t i = 0; i < args->repeat_count; i++) {
        if (strcmp(args->repeats[i].name, "--id") == 0)
            id = args->repeats[i].value;
    }
    return id;
}

static void expect(void *ctx, uint64_t total_bytes)
{
    struct gm_market_progress *progress = ctx;
    gm_amount_begin(&progress->amount, progress->what, total_bytes);
    progress->begun = true;
    progress->market->transfer.moved = gm_amount_add;
    progress->market->transfer.moved_ctx = &progress->amount;
}

void gm_market_progress_begin(struct gm_market_progress *progress, struct gm_market *market,
                              const char *what)
{
    *progress = (struct gm_market_progress){.market = market, .what = what};
    market->expect = expect;
    market->expect_ctx = progress;
}

void gm_market_progress_end(struct gm_market_progress *progress)
{
    progress->market->expect = NULL;
    progress->market->transfer.moved = NULL;
    if (progress->begun)
        gm_amount_end(&progress->amount);
}
