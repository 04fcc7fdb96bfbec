#include "features/lending/price_hook.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/os/child.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/thread.h"

enum { OUTPUT_MAX = 256, LOOK_MS = 20 };

struct hook {
    const char *name;
    struct gm_child child;
    struct gm_bytes input; /* what is still to be written */
    char output[OUTPUT_MAX];
    size_t output_size;
    bool too_much;
};

/* ---- talking ---- */

/* A command that does not read its input to the end may do so. */
static void input_give(struct hook *hook)
{
    struct gm_bytes *input = &hook->input;
    for (size_t count; (count = gm_child_write(&hook->child, *input)) > 0;)
        *input = (struct gm_bytes){input->data + count, input->size_bytes - count};
    if (input->size_bytes == 0)
        gm_child_input_close(&hook->child);
}

static void output_take(struct hook *hook)
{
    char byte[OUTPUT_MAX];
    for (size_t count; (count = gm_child_read(&hook->child, byte, sizeof byte)) > 0;) {
        hook->too_much = hook->output_size + count >= OUTPUT_MAX;
        if (hook->too_much)
            return;
        memcpy(hook->output + hook->output_size, byte, count);
        hook->output_size += count;
    }
}

/* True when it is over, one way or another. */
static bool hook_step(struct hook *hook)
{
    gm_child_pipes_wait(&hook->child, true, LOOK_MS);
    input_give(hook);
    output_take(hook);
    /* If the host has reaped the command, only what that printed counts. */
    const bool ended = !gm_child_runs(&hook->child);
    if (ended)
        output_take(hook); /* what it said last */
    return ended || hook->too_much;
}

/* Also what it started and left behind. */
static void hook_end(struct hook *hook)
{
    gm_child_kill_group(&hook->child);
    (void)gm_child_wait(&hook->child);
    gm_child_pipes_close(&hook->child);
}

/* ---- the number ---- */

static enum gm_status number_read(struct hook *hook, double *out, struct gm_error *err)
{
    char *end;
    hook->output[hook->output_size] = '\0';
    hook->output[strcspn(hook->output, "\r\n")] = '\0';
    struct gm_locale *c_locale = gm_locale_c_new();
    if (c_locale == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    struct gm_locale *before = gm_locale_use(c_locale);
    double value = strtod(hook->output, &end);
    (void)gm_locale_use(before);
    gm_locale_free(c_locale);
    if (end != hook->output && *end == '\0' && isfinite(value) && value >= 0 &&
        strcspn(hook->output, "xX") == strlen(hook->output)) {
        *out = value;
        return GM_OK;
    }
    for (char *c = hook->output; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~')
            *c = '?';
    }
    return gm_error_set(err, GM_INVALID,
                        "%s: printed \"%.60s\", expected one number of at least 0: the price of an "
                        "hour",
                        hook->name, hook->output);
}

static enum gm_status result_read(struct hook *hook, bool over, uint64_t limit_ms, double *out,
                                  struct gm_error *err)
{
    if (!over)
        return gm_error_set(err, GM_TIMEOUT, "%s: still running after %.1f s; it was killed",
                            hook->name, (double)limit_ms * 1e-3);
    if (hook->too_much)
        return gm_error_set(err, GM_INVALID, "%s: printed %d bytes or more, expected one number",
                            hook->name, OUTPUT_MAX);
    if (hook->child.signal != 0)
        return gm_error_set(err, GM_INVALID, "%s: ended by signal %d", hook->name,
                            hook->child.signal);
    if (hook->child.code == GM_CHILD_CANNOT_START)
        return gm_error_set(err, GM_NOT_FOUND, "%s: cannot be started, or ended with exit code %d",
                            hook->name, GM_CHILD_CANNOT_START);
    if (hook->child.code != 0)
        return gm_error_set(err, GM_INVALID, "%s: ended with exit code %d", hook->name,
                            hook->child.code);
    return number_read(hook, out, err);
}

enum gm_status gm_price_hook(const char *const *argv, struct gm_bytes input, uint64_t limit_ms,
                             double *out, struct gm_error *err)
{
    const struct gm_child_setup setup = {
        .program = argv[0], .words = argv, .output = GM_CHILD_TO_PIPE};
    struct hook hook = {.name = argv[0], .input = input};
    uint64_t end_ns = gm_clock_monotonic_ns() + limit_ms * 1000000;
    bool over = false;
    GM_TRY(gm_child_spawn(&hook.child, &setup, err));
    while (!over && gm_clock_monotonic_ns() < end_ns)
        over = hook_step(&hook);
    hook_end(&hook);
    return result_read(&hook, over, limit_ms, out, err);
}
