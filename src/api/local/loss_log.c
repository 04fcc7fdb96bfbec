#include "api/local/loss_log.h"

#include <math.h>
#include <string.h>
#include <unistd.h>

#include <jansson.h>

#include "api/local/event_file.h"
#include "base/file.h"
#include "base/mem.h"
#include "hw/plot_panel.h"
#include "rollout/grpo.h"
#include "train/local/local_job.h"

enum { LINE_SIZE = 512, WIDTH = 800, HEIGHT = 420, LEFT = 64, RIGHT = 16, TOP = 48, BOTTOM = 48 };
enum { TICKS = 5, POINTS_MAX = 2000 };

/* ---- lines ---- */

struct entry {
    uint32_t step;
    bool validation, rewarded;
    double loss;
};

static bool entry_read(const char *line, struct entry *out)
{
    json_t *object = json_loads(line, 0, NULL);
    const json_t *step = json_object_get(object, "step");
    out->rewarded = json_object_get(object, "reward") != NULL;
    const json_t *loss = json_object_get(object, out->rewarded ? "reward" : "loss");
    out->validation = loss == NULL;
    if (loss == NULL)
        loss = json_object_get(object, "loss_validation");
    const bool found = json_is_integer(step) && json_is_number(loss);
    out->step = (uint32_t)json_integer_value(step);
    out->loss = json_number_value(loss);
    json_decref(object);
    return found;
}

/* The part of the old file that stays. */
static void old_read(struct gm_loss_log *log, uint32_t step, struct gm_buf *out)
{
    char line[LINE_SIZE];
    struct entry entry;
    FILE *file = step == 0 ? NULL : fopen(log->path, "r");
    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        if (!entry_read(line, &entry) || entry.step > step)
            continue;
        gm_buf_append(out, line, strlen(line));
        log->loss_start = entry.step == 0 ? (float)entry.loss : log->loss_start;
    }
    if (file != NULL)
        (void)fclose(file);
}

bool gm_loss_log_is_in(const char *folder)
{
    char *path = gm_path_join(folder, "log.jsonl");
    FILE *file = path != NULL ? fopen(path, "r") : NULL;
    char line[LINE_SIZE] = "";
    gm_mem_free(path);
    if (file == NULL)
        return false;
    const bool read = fgets(line, sizeof line, file) != NULL;
    (void)fclose(file);
    return read && (strstr(line, "{\"step\":0,\"loss_validation\":") == line ||
                    (strstr(line, "{\"step\":1,\"loss\":") == line &&
                     strstr(line, ",\"tokens_per_s\":") != NULL));
}

void gm_loss_log_open(struct gm_loss_log *log, const char *folder, uint32_t step)
{
    struct gm_buf old;
    *log = (struct gm_loss_log){.path = gm_path_join(folder, "log.jsonl"), .loss_start = NAN};
    if (log->path == NULL)
        return;
    gm_buf_init(&old, SIZE_MAX);
    old_read(log, step, &old);
    if (gm_file_write(log->path, 0644, gm_buf_view(&old), NULL) == GM_OK)
        log->file = fopen(log->path, "a");
    gm_buf_fini(&old);
    log->events = gm_event_file_open(folder, step);
}

struct figure {
    const char *field;
    const char *tag; /* that of transformers' Trainer, where it has one */
    float value;
};

/* The first metric is a loss, without which there is no line. */
static void line_write(const struct gm_loss_log *log, uint32_t step, const struct figure *figures,
                       size_t count)
{
    if (log->file == NULL || !isfinite(figures[0].value))
        return;
    (void)fprintf(log->file, "{\"step\":%u", step);
    for (size_t i = 0; i < count; i++) {
        if (isfinite(figures[i].value))
            (void)fprintf(log->file, ",\"%s\":%.9g", figures[i].field, (double)figures[i].value);
        gm_event_file_add(log->events, step, figures[i].tag, figures[i].value);
    }
    (void)fputs("}\n", log->file);
    (void)fflush(log->file);
    if (log->events != NULL)
        (void)fflush(log->events);
}

void gm_loss_log_step(const struct gm_loss_log *log, uint32_t step, struct gm_step_metrics figures)
{
    const struct gm_rollout_metrics r = figures.rollouts != NULL
                                            ? *figures.rollouts
                                            : (struct gm_rollout_metrics){NAN, NAN, NAN, NAN};
    const struct figure all[] = {
        {"loss", "train/loss", figures.loss},
        {"learning_rate", "train/learning_rate", figures.learning_rate},
        {"grad_norm", "train/grad_norm", figures.grad_norm},
        {"tokens_per_s", "train/tokens_per_s", figures.tokens_per_s},
        {"reward", "train/reward", r.reward},
        {"reward_std", "train/reward_std", r.reward_std},
        {"answer_tokens", "train/completions/mean_length", r.answer_tokens},
        {"truncated", "train/completions/clipped_ratio", r.truncated},
    };
    line_write(log, step, all, sizeof all / sizeof *all);
}

void gm_loss_log_evaluation(const struct gm_loss_log *log, uint32_t step, float loss,
                            const struct gm_rewards *rewards)
{
    const struct gm_rewards r = rewards != NULL ? *rewards : (struct gm_rewards){NAN, NAN, NAN};
    const struct figure all[] = {
        {"loss_validation", "eval/loss", loss},
        {"rewards/chosen", "eval/rewards/chosen", r.chosen},
        {"rewards/rejected", "eval/rewards/rejected", r.rejected},
        {"rewards/margins", "eval/rewards/margins", r.chosen - r.rejected},
        {"rewards/accuracies", "eval/rewards/accuracies", r.accuracy},
    };
    line_write(log, step, all, sizeof all / sizeof *all);
}

/* ---- the drawing ---- */

struct curve {
    struct entry *entries;
    size_t count;
    double low, high;
    uint32_t steps;
    bool rounds;
};

static void curve_read(const char *path, struct curve *out)
{
    char line[LINE_SIZE];
    struct entry entry;
    FILE *file = fopen(path, "r");
    *out = (struct curve){.low = INFINITY, .high = -INFINITY, .steps = 1};
    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        struct entry *entries;
        if (!entry_read(line, &entry) ||
            (entries = gm_mem_resize(out->entries, out->count + 1, sizeof entry)) == NULL)
            continue;
        out->entries = entries;
        entries[out->count++] = entry;
        out->low = fmin(out->low, entry.loss);
        out->high = fmax(out->high, entry.loss);
        out->steps = entry.step > out->steps ? entry.step : out->steps;
    }
    if (file != NULL)
        (void)fclose(file);
}

static double x_of(const struct curve *curve, double step)
{
    return LEFT + (WIDTH - LEFT - RIGHT) * step / curve->steps;
}

static double y_of(const struct curve *curve, double loss)
{
    return TOP + (HEIGHT - TOP - BOTTOM) * (curve->high - loss) / (curve->high - curve->low);
}

/* 1, 2 or 5 times a power of ten, so that few of them cover the span. */
static double tick_choose(double span)
{
    static const double parts[] = {1, 2, 5, 10};
    double decade = 1;
    while (decade * TICKS > span)
        decade /= 10;
    while (decade * 10 * TICKS <= span)
        decade *= 10;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        if (decade * parts[i] * TICKS >= span)
            return decade * parts[i];
    }
    return 10 * decade;
}

static void axes_put(struct gm_buf *out, const struct curve *curve)
{
    const double loss_tick = tick_choose(curve->high - curve->low);
    const double step_tick = fmax(1, tick_choose(curve->steps));
    const double first = ceil(curve->low / loss_tick);
    for (int i = 0; (first + i) * loss_tick <= curve->high; i++) {
        const double loss = (first + i) * loss_tick, y = y_of(curve, loss);
        gm_plot_put(out,
                    "<path d=\"M%d %.1fH%d\" stroke=\"#c9ced6\"/>\n"
                    "<text x=\"%d\" y=\"%.1f\" text-anchor=\"end\">%.3g</text>\n",
                    LEFT, y, WIDTH - RIGHT, LEFT - 8, y + 4, loss);
    }
    for (int i = 0; i * step_tick <= curve->steps; i++)
        gm_plot_put(out, "<text x=\"%.1f\" y=\"%d\" text-anchor=\"middle\">%.0f</text>\n",
                    x_of(curve, i * step_tick), HEIGHT - BOTTOM + 18, i * step_tick);
    gm_plot_put(out, "<text x=\"%d\" y=\"%d\" text-anchor=\"middle\">%s</text>\n",
                (WIDTH + LEFT - RIGHT) / 2, HEIGHT - 10, curve->rounds ? "rounds" : "steps");
}

static void line_put(struct gm_buf *out, const struct curve *curve, bool validation,
                     const char *colour)
{
    const size_t every = curve->count / POINTS_MAX + 1;
    size_t seen = 0;
    gm_plot_put(out, "<path fill=\"none\" stroke=\"%s\" stroke-width=\"%s\" d=\"", colour,
                validation ? "2.5" : "1.2");
    for (size_t i = 0; i < curve->count; i++) {
        const struct entry *entry = &curve->entries[i];
        if (entry->validation != validation || (!validation && seen++ % every != 0))
            continue;
        gm_plot_put(out, "%c%.1f %.1f", out->data[out->size_bytes - 1] == '"' ? 'M' : 'L',
                    x_of(curve, entry->step), y_of(curve, entry->loss));
    }
    gm_plot_put(out, "\"/>\n");
}

static void drawing_make(struct gm_buf *out, const struct curve *curve, const char *name)
{
    const bool rewarded = curve->count > 0 && curve->entries[0].rewarded;
    gm_plot_put(out,
                "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%d\" "
                "viewBox=\"0 0 %d %d\">\n<title>%s</title>\n<rect width=\"100%%\" "
                "height=\"100%%\" fill=\"#ffffff\"/>\n<g font-family=\"DejaVu Sans, Verdana, "
                "sans-serif\" font-size=\"12\" fill=\"#333a45\">\n<text x=\"%d\" y=\"28\" "
                "font-size=\"16\">",
                WIDTH, HEIGHT, WIDTH, HEIGHT, rewarded ? "Reward" : "Loss", LEFT);
    gm_plot_put_text(out, name);
    gm_plot_put(out,
                "</text>\n"
                "<text x=\"%d\" y=\"28\" text-anchor=\"end\" fill=\"#1f5fa8\">%s</text>\n"
                "<text x=\"%d\" y=\"28\" text-anchor=\"end\" fill=\"#b8500f\">%s</text>\n",
                WIDTH - RIGHT - 120, rewarded ? "reward" : "loss", WIDTH - RIGHT,
                rewarded ? "" : "validation loss");
    axes_put(out, curve);
    line_put(out, curve, false, "#1f5fa8");
    line_put(out, curve, true, "#b8500f");
    gm_plot_put(out, "</g>\n</svg>\n");
}

void gm_loss_log_close(struct gm_loss_log *log, const char *folder, const char *name)
{
    struct curve curve;
    struct gm_buf out;
    if (log->file != NULL)
        (void)fclose(log->file);
    if (log->events != NULL)
        (void)fclose(log->events);
    if (log->path == NULL)
        return;
    curve_read(log->path, &curve);
    curve.rounds = log->rounds;
    char *path = gm_path_join(folder, "loss.svg");
    gm_buf_init(&out, 1 << 20);
    if (path != NULL && curve.high > curve.low) {
        drawing_make(&out, &curve, name);
        const bool whole = out.status == GM_OK;
        if (!whole || gm_file_write(path, 0644, gm_buf_view(&out), NULL) != GM_OK)
            (void)unlink(path);
    }
    gm_buf_fini(&out);
    gm_mem_free(path);
    gm_mem_free(curve.entries);
    gm_mem_free(log->path);
    *log = (struct gm_loss_log){0};
}
