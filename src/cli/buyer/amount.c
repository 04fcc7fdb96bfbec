#include "cli/buyer/amount.h"

#include <stdio.h>

#include "cli/progress.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/text.h"

enum { QUIET_MS = 1000, TERMINAL_MS = 100, LINES_MS = 5000 };

void gm_amount_begin(struct gm_amount *amount, const char *what, uint64_t total_bytes)
{
    *amount = (struct gm_amount){.what = what,
                                 .total_bytes = total_bytes,
                                 .start_ns = gm_clock_monotonic_ns(),
                                 .terminal = gm_terminal_is(stderr)};
    (void)pthread_mutex_init(&amount->lock, NULL);
}

static void amount_show(const struct gm_amount *amount)
{
    char done[GM_TEXT_SIZE_CHARS], total[GM_TEXT_SIZE_CHARS];
    /* Small blobs travel with their lengths. */
    const uint64_t done_bytes =
        amount->done_bytes < amount->total_bytes ? amount->done_bytes : amount->total_bytes;
    (void)gm_text_from_size(done, done_bytes);
    (void)gm_text_from_size(total, amount->total_bytes);
    if (amount->terminal)
        gm_screen_line("%s: %s of %s", amount->what, done, total);
    else
        (void)fprintf(stderr, "%s: %s of %s\n", amount->what, done, total);
}

void gm_amount_add(void *context, uint64_t size_bytes)
{
    struct gm_amount *amount = context;
    const uint64_t now_ns = gm_clock_monotonic_ns();
    const uint64_t every_ms = amount->terminal ? TERMINAL_MS : LINES_MS;
    (void)pthread_mutex_lock(&amount->lock);
    amount->done_bytes += size_bytes;
    uint64_t due_ns = amount->shown_ns == 0 ? amount->start_ns + (uint64_t)QUIET_MS * 1000000
                                            : amount->shown_ns + every_ms * 1000000;
    if (now_ns >= due_ns) {
        amount->shown_ns = now_ns;
        amount_show(amount);
    }
    (void)pthread_mutex_unlock(&amount->lock);
}

void gm_amount_end(struct gm_amount *amount)
{
    if (amount->terminal && amount->shown_ns != 0)
        gm_screen_clear();
    (void)pthread_mutex_destroy(&amount->lock);
}
