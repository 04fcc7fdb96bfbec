#include "cli/progress.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "cli/figure.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

enum {
    COLUMNS_UNKNOWN = 80,
    COLUMNS_MAX = 1000,
    BAR_MIN = 8,
    BAR_MAX = 24,
    TERMINAL_MS = 100,
    LINES_MS = 5000,
    STALLED_STEPS = 4,
    NOTE_MIN = 12,
    TEXT_SIZE = 1024
};

/* ---- any text ---- */

size_t gm_screen_columns(FILE *stream)
{
    const unsigned width = gm_terminal_columns(stream);
    uint64_t columns;
    const char *text = getenv("COLUMNS");
    if (width > 0)
        return width < COLUMNS_MAX ? width : COLUMNS_MAX;
    if (text != NULL && gm_text_u64("COLUMNS", text, 1, COLUMNS_MAX, &columns, NULL) == GM_OK)
        return columns;
    return COLUMNS_UNKNOWN;
}

void gm_screen_words(FILE *stream, size_t indent, const char *text)
{
    const size_t columns = gm_screen_columns(stream);
    size_t at = indent;
    while (*text != '\0') {
        size_t length = strcspn(text, " \n");
        if (at > indent && at + 1 + length >= columns) {
            (void)fprintf(stream, "\n%*s", (int)indent, "");
            at = indent;
        }
        at += (size_t)fprintf(stream, "%s%.*s", at > indent ? " " : "", (int)length, text);
        text += length;
        if (strncmp(text, "\n\n", 2) == 0) {
            (void)fprintf(stream, "\n\n%*s", (int)indent, "");
            at = indent;
        }
        text += strspn(text, " \n");
    }
}

void gm_screen_say(FILE *stream, size_t indent, const char *format, ...)
{
    char text[TEXT_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    (void)fprintf(stream, "%*s", (int)indent, "");
    gm_screen_words(stream, indent, text);
    (void)fputc('\n', stream);
}

/* The cursor waits at the line's start: where a terminal that became narrower broke the line, what
   it made of it lies below, and is cleared by the next. */
void gm_screen_line(const char *format, ...)
{
    char text[TEXT_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    text[gm_screen_columns(stderr) - 1] = '\0';
    gm_plain_text(text);
    (void)fprintf(stderr, "\r%s\033[J\r", text);
    (void)fflush(stderr);
}

void gm_screen_clear(void)
{
    (void)fputs("\r\033[J", stderr);
}

/* ---- a job ---- */

void gm_progress_init(struct gm_progress *progress, uint32_t step_count, bool json)
{
    *progress = (struct gm_progress){.json = json,
                                     .terminal = gm_terminal_is(stderr),
                                     .step_count = step_count,
                                     .unit = "step "};
}

static void step_see(struct gm_progress *progress, uint32_t step, uint64_t now_ns)
{
    if (progress->moved_ns != 0 && step == progress->step)
        return;
    if (progress->moved_ns != 0 && (progress->first_ns == 0 || step < progress->step)) {
        progress->first_ns = now_ns;
        progress->first_step = step;
    }
    progress->moved_ns = now_ns;
    progress->step = step;
}

/* The mean of the steps that were seen from end to end; 0: none was. */
static double step_mean_ns(const struct gm_progress *progress)
{
    if (progress->first_ns == 0 || progress->step <= progress->first_step)
        return 0;
    return (double)(progress->moved_ns - progress->first_ns) /
           (progress->step - progress->first_step);
}

/* A line of parts that is to fit: what matters most comes first. */
struct line {
    char text[TEXT_SIZE];
    size_t length;
    size_t room;
};

/* With the first part that does not fit the line is full. */
static void part_add(struct line *line, const char *format, ...) GM_PRINTF(2, 3);
static void part_add(struct line *line, const char *format, ...)
{
    char part[TEXT_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(part, sizeof part, format, args);
    va_end(args);
    const char *gap = line->length > 0 ? "  " : "";
    if (line->length + strlen(gap) + strlen(part) > line->room) {
        line->room = line->length;
        return;
    }
    line->length += (size_t)snprintf(line->text + line->length, sizeof line->text - line->length,
                                     "%s%s", gap, part);
}

static void note_add(struct line *line, const char *note)
{
    if (note != NULL && line->room > line->length + NOTE_MIN)
        part_add(line, "%.*s", (int)(line->room - line->length - 2), note);
}

/* Who waits much longer than for other steps wants to know why, not how fast it was. */
static bool stalled(const struct gm_progress *progress, uint64_t now_ns)
{
    double mean_ns = step_mean_ns(progress);
    return mean_ns > 0 && (double)(now_ns - progress->moved_ns) > STALLED_STEPS * mean_ns;
}

static void figures_add(struct line *line, const struct gm_progress *progress,
                        const struct gm_progress_figures *figures, uint64_t now_ns)
{
    char text[GM_TEXT_SIZE_CHARS];
    double left_s = ((double)progress->step_count - figures->step) * step_mean_ns(progress) * 1e-9;
    const char *unit = progress->replicas != 0 ? "round " : "";
    if (progress->step_count < figures->step) /* a broker that lacks the recipe has no total */
        part_add(line, "%s%u", unit, figures->step);
    else
        part_add(line, "%s%u/%u", unit, figures->step, progress->step_count);
    if (left_s > 0 && !figures->stopped)
        part_add(line, "%s left", gm_text_from_seconds(text, left_s));
    if (figures->note != NULL && stalled(progress, now_ns)) {
        note_add(line, figures->note);
        return;
    }
    if (figures->answer_tokens > 0)
        part_add(line, "reward %.3f, length %.1f", (double)figures->reward,
                 (double)figures->answer_tokens);
    else if (!isnan(figures->loss))
        part_add(line, "loss %.4f", (double)figures->loss);
    if (!isnan(figures->loss_validation))
        part_add(line, "validation %.4f", (double)figures->loss_validation);
    if (figures->tokens_per_s > 0)
        part_add(line, "%.0f tokens/s%s", figures->tokens_per_s,
                 figures->padded ? " with padding" : "");
    if (figures->workers > 0)
        part_add(line, "%u worker%s", figures->workers, gm_text_s(figures->workers));
    note_add(line, figures->note);
}

static void bar_draw(const struct gm_progress *progress, const struct gm_progress_figures *figures,
                     uint64_t now_ns)
{
    static const char full[] = "########################";
    static const char empty[] = "........................";
    const size_t columns = gm_screen_columns(stderr);
    const size_t bar_least = BAR_MIN + 4; /* brackets, a blank, and the last column stays free */
    struct line line = {.room = columns > bar_least ? columns - bar_least : 0};
    figures_add(&line, progress, figures, now_ns);
    size_t width = line.length + 4 < columns ? columns - line.length - 4 : 0;
    width = width < BAR_MAX ? width : BAR_MAX;
    size_t done = progress->step_count > 0 ? width * figures->step / progress->step_count : 0;
    gm_screen_line("[%.*s%.*s] %s", (int)done, full, (int)(width - done), empty, line.text);
}

static void json_print(const struct gm_progress *progress,
                       const struct gm_progress_figures *figures)
{
    (void)printf("{\"event\":\"step\",\"step\":%u,\"steps\":%u", figures->step,
                 progress->step_count);
    if (progress->replicas != 0)
        (void)printf(",\"replicas\":%u,\"inner_steps\":%u", progress->replicas,
                     progress->inner_steps);
    gm_figure_print("loss", figures->loss);
    gm_figure_print("loss_validation", figures->loss_validation);
    if (figures->answer_tokens > 0) {
        gm_figure_print("reward", figures->reward);
        gm_figure_print("answer_tokens", figures->answer_tokens);
    }
    (void)printf(",\"tokens_per_s\":%.1f,\"workers\":%u", figures->tokens_per_s, figures->workers);
    if (figures->cost != NULL) {
        gm_figure_print_text("cost", figures->cost);
        gm_figure_print_text("currency", figures->currency);
    }
    if (figures->setback != NULL && figures->setback[0] != '\0')
        gm_figure_print_text("setback", figures->setback);
    (void)printf("}\n");
    (void)fflush(stdout);
}

void gm_progress_show(struct gm_progress *progress, const struct gm_progress_figures *figures,
                      bool last)
{
    uint64_t now_ns = gm_clock_monotonic_ns();
    uint64_t every_ms = progress->terminal && !progress->json ? TERMINAL_MS : LINES_MS;
    bool due = progress->shown_ns == 0 || now_ns - progress->shown_ns >= every_ms * 1000000;
    bool moved = progress->shown_ns == 0 || figures->step != progress->shown_step;
    step_see(progress, figures->step, now_ns);
    if (progress->json ? !moved && !last : !due && !last)
        return;
    progress->shown_ns = now_ns;
    progress->shown_step = figures->step;
    if (progress->json) {
        json_print(progress, figures);
    } else if (progress->terminal) {
        bar_draw(progress, figures, now_ns);
        (void)fputs(last ? "\n" : "", stderr);
    } else {
        struct line line = {.room = sizeof line.text - 1};
        figures_add(&line, progress, figures, now_ns);
        gm_plain_print(stderr, "%s%s\n", progress->replicas != 0 ? "" : progress->unit, line.text);
    }
}

void gm_progress_break(struct gm_progress *progress)
{
    if (progress->terminal && !progress->json && progress->shown_ns != 0)
        gm_screen_clear();
}
