#include "cli/buyer/watch.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/money.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "cli/figure.h"
#include "cli/progress.h"
#include "client/recheck.h"

enum { WATCH_MS = 200, REFUND_MS = 10000 };

enum gm_status gm_watch(struct gm_market *market, const uint8_t id[static GM_ID_BYTES], bool json,
                        struct gm_job_view *out, struct gm_error *err)
{
    struct gm_progress progress;
    bool told = false;
    GM_TRY(gm_job_view_get(market, id, out, err));
    gm_progress_init(&progress, (uint32_t)out->step_count, json);
    for (;;) {
        /* The progress line has no room for what the buyer can do about it. */
        const bool stuck =
            strstr(out->text, GM_JOB_MISSING_TEXT) != NULL || gm_job_view_unfunded(out);
        if (stuck && !told) {
            gm_progress_break(&progress);
            gm_plain_print(stderr, "%s\n", out->text);
        }
        told = stuck;
        struct gm_progress_figures figures = {
            .step = (uint32_t)out->step,
            .loss = out->loss_last,
            .loss_validation = out->loss_validation,
            .tokens_per_s = (double)out->tokens_per_s,
            .workers = (uint32_t)out->workers,
            .note = out->text[0] != '\0' ? out->text : NULL,
        };
        progress.step_count = (uint32_t)out->step_count; /* 0 while the broker lacks the recipe */
        const bool ended = out->state != GM_JOB_RUNNING && !out->rechecking;
        gm_progress_show(&progress, &figures, ended);
        if (ended)
            return GM_OK;
        gm_clock_wait_ms(WATCH_MS);
        enum gm_status status = gm_job_view_get(market, id, out, err);
        if (status != GM_OK) {
            gm_progress_break(&progress);
            return status;
        }
    }
}

enum gm_status gm_watch_recheck(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                struct gm_job_view *out, struct gm_error *err)
{
    for (bool told = false;;) {
        GM_TRY(gm_job_view_get(market, id, out, err));
        if (!out->rechecking)
            return GM_OK;
        const bool waits = strncmp(out->text, "waits for", strlen("waits for")) == 0;
        if (waits && !told)
            gm_plain_print(stderr, "%s\n", out->text);
        told = waits;
        gm_clock_wait_ms(WATCH_MS);
    }
}

uint64_t gm_watch_refund_nano(struct gm_market *market, const uint8_t id[static GM_ID_BYTES])
{
    struct gm_job_view view;
    for (unsigned waited_ms = 0; gm_job_view_get(market, id, &view, NULL) == GM_OK;
         waited_ms += WATCH_MS) {
        if (view.left_nano == 0 || waited_ms >= REFUND_MS)
            return view.left_nano;
        gm_clock_wait_ms(WATCH_MS);
    }
    return 0;
}

void gm_watch_warn(const struct gm_job_view *view)
{
    struct gm_error doubt;
    if (gm_job_view_clean(view, &doubt) != GM_OK)
        (void)fprintf(stderr, "gradmill: warning: %s\n", doubt.text);
}

enum gm_status gm_watch_result(const struct gm_job_view *view, struct gm_error *err)
{
    gm_watch_warn(view);
    enum gm_status status = gm_job_state_status(view->state);
    if (status == GM_OK)
        return GM_OK;
    return gm_error_set(err, status, "the job is %s after step %llu%s%s",
                        gm_job_state_name(view->state), (unsigned long long)view->step,
                        view->text[0] != '\0' ? ": " : "", view->text);
}

static bool has_cost(const struct gm_job_view *view)
{
    return view->given_nano != 0 && view->cost_nano != UINT64_MAX;
}

void gm_job_cost_print_fields(const struct gm_job_view *view)
{
    char amount[GM_TEXT_CREDITS_CHARS];
    if (!has_cost(view))
        return;
    gm_figure_print_text("cost", gm_text_from_credits(amount, view->cost_nano));
    gm_figure_print_text("currency", view->currency);
}

void gm_job_cost_print(const struct gm_job_view *view, bool json)
{
    if (has_cost(view) && json) {
        (void)printf("{\"event\":\"cost\"");
        gm_job_cost_print_fields(view);
        (void)printf("}\n");
    } else if (has_cost(view)) {
        (void)printf("cost    %s%s\n", GM_MONEY(view->cost_nano, view->currency),
                     view->state == GM_JOB_RUNNING || view->left_nano != 0 ? " so far" : "");
    }
}

/* A job that has ended keeps credits only for tasks that are under way, or for a recheck. */
static void budget_print(const struct gm_job_view *view)
{
    char left[GM_TEXT_CREDITS_CHARS];
    const bool open = view->state == GM_JOB_RUNNING || view->left_nano != 0;
    if (has_cost(view))
        (void)printf("  cost %s%s", GM_MONEY(view->cost_nano, view->currency),
                     open ? " so far," : "");
    if (view->given_nano != 0 && (open || !has_cost(view)))
        (void)printf("%s%s of %s left", has_cost(view) ? " " : "  ",
                     gm_text_from_credits(left, view->left_nano),
                     GM_MONEY(view->given_nano, view->currency));
}

static void view_print_json(const struct gm_job_view *view)
{
    char hex[GM_JOB_HEX_SIZE];
    char kept[GM_TEXT_TIME_CHARS];
    char amount[GM_TEXT_CREDITS_CHARS];
    gm_hex_encode(hex, view->job, GM_ID_BYTES);
    (void)printf("{\"job\":\"%s\"", hex);
    gm_figure_print_text("name", view->name);
    gm_figure_print_text("state", gm_job_state_name(view->state));
    gm_figure_print_text("profile", view->profile);
    (void)printf(",\"step\":%llu,\"steps\":%llu", (unsigned long long)view->step,
                 (unsigned long long)view->step_count);
    gm_figure_print("loss_first", view->loss_first);
    gm_figure_print("loss_last", view->loss_last);
    gm_figure_print("loss_validation", view->loss_validation);
    (void)printf(",\"tokens_per_s\":%llu,\"workers\":%llu,\"reissued\":%llu,\"rejected\":%llu,"
                 "\"rewinds\":%llu",
                 (unsigned long long)view->tokens_per_s, (unsigned long long)view->workers,
                 (unsigned long long)view->reissued, (unsigned long long)view->rejected,
                 (unsigned long long)view->rewinds);
    (void)printf(",\"doubtful_steps\":%llu,\"rechecking\":%s",
                 (unsigned long long)view->doubtful_steps, view->rechecking ? "true" : "false");
    gm_figure_print_text("text", view->text);
    if (view->given_nano != 0) {
        gm_figure_print_text("budget", gm_text_from_credits(amount, view->given_nano));
        gm_figure_print_text("left", gm_text_from_credits(amount, view->left_nano));
    }
    gm_job_cost_print_fields(view);
    if (view->kept_unix_ms == 0)
        (void)printf(",\"kept_until\":null}\n");
    else
        (void)printf(",\"kept_until\":\"%s\"}\n",
                     gm_text_from_time(kept, view->kept_unix_ms / 1000));
}

void gm_job_view_print(const struct gm_job_view *view, bool json)
{
    char hex[GM_JOB_HEX_SIZE];
    char kept[GM_TEXT_TIME_CHARS];
    if (json) {
        view_print_json(view);
        return;
    }
    gm_hex_encode(hex, view->job, GM_ID_BYTES);
    (void)printf("%s  %-9s step %llu", hex, gm_job_state_name(view->state),
                 (unsigned long long)view->step);
    if (view->step_count != 0) /* unknown while the broker lacks the recipe */
        (void)printf("/%llu", (unsigned long long)view->step_count);
    if (!isnan(view->loss_last))
        (void)printf("  loss %.4f", (double)view->loss_last);
    if (!isnan(view->loss_validation))
        (void)printf("  validation %.4f", (double)view->loss_validation);
    gm_plain_print(stdout, "  %llu worker%s, %llu reissued, %llu rejected  %s",
                   (unsigned long long)view->workers, gm_text_s(view->workers),
                   (unsigned long long)view->reissued, (unsigned long long)view->rejected,
                   view->name);
    if (view->text[0] != '\0' && strcmp(view->text, gm_job_state_name(view->state)) != 0)
        gm_plain_print(stdout, "  (%s)", view->text);
    budget_print(view);
    if (view->kept_unix_ms != 0)
        (void)printf("  kept until %s", gm_text_from_time(kept, view->kept_unix_ms / 1000));
    (void)putchar('\n');
}
