#include "features/train/loss_log.h"

#include <math.h>
#include <string.h>

#include <jansson.h>

#include "features/train/event_file.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/hw/plot_panel.h"
#include "training/job/move.h"
#include "training/trainer/local/local_job.h"

enum { LINE_SIZE = 4096, WIDTH = 800, HEIGHT = 420, LEFT = 64, RIGHT = 16, TOP = 48, BOTTOM = 48 };
enum { TICKS = 5, POINTS_MAX = 2000, LEGEND_ROW = 18 };

/* ---- reading and writing log.jsonl ---- */

struct entry {
    uint32_t step;
    bool validation, rewarded;
    double loss;
    uint32_t function; /* the number of a reward function, from 1, or 0 for the total reward */
};

static bool entry_read(const char *line, struct entry *out)
{
    json_t *object = json_loads(line, 0, NULL);
    const json_t *step = json_object_get(object, "step");
    *out = (struct entry){.rewarded = json_object_get(object, "reward") != NULL ||
                                      json_object_get(object, "reward_validation") != NULL};
    const json_t *loss = json_object_get(object, out->rewarded ? "reward" : "loss");
    out->validation = loss == NULL;
    if (loss == NULL)
        loss = json_object_get(object, out->rewarded ? "reward_validation" : "loss_validation");
    const bool found = json_is_integer(step) && json_is_number(loss);
    out->step = (uint32_t)json_integer_value(step);
    out->loss = json_number_value(loss);
    json_decref(object);
    return found;
}

/* Collects the lines of the old log that a run resumed at `step` keeps. GRPO's evaluation at that
   step is dropped, since it will be repeated. */
static void kept_lines_read(struct gm_loss_log *log, uint32_t step, struct gm_buf *out)
{
    char line[LINE_SIZE];
    struct entry entry;
    struct gm_file *file;
    if (step == 0 || gm_file_open(log->path, GM_FILE_READ | GM_FILE_STDIO, &file, NULL) != GM_OK)
        return;
    while (fgets(line, sizeof line, gm_file_stdio(file)) != NULL) {
        if (!entry_read(line, &entry) || entry.step > step ||
            (entry.step == step && entry.rewarded && entry.validation))
            continue;
        gm_buf_append(out, line, strlen(line));
        log->evaluated = entry.step == step && entry.validation;
        log->loss_start = entry.step == 0 && !entry.rewarded ? (float)entry.loss : log->loss_start;
    }
    gm_file_close(&file);
}

void gm_loss_log_points(const char *folder, struct gm_buf *out)
{
    char *path = gm_path_join(folder, "log.jsonl"), line[LINE_SIZE];
    uint8_t unknown[GM_MOVE_POINT_BYTES];
    struct gm_file *file = NULL;
    struct entry entry;
    gm_store_u32(unknown, GM_LOSS_UNKNOWN);
    gm_store_u32(unknown + sizeof(float), GM_LOSS_UNKNOWN);
    const bool opened =
        path != NULL && gm_file_open(path, GM_FILE_READ | GM_FILE_STDIO, &file, NULL) == GM_OK;
    while (opened && fgets(line, sizeof line, gm_file_stdio(file)) != NULL) {
        if (!entry_read(line, &entry))
            continue;
        /* Training steps count from 1, but evaluations from 0. */
        const uint32_t point = entry.step - !entry.validation;
        if (point > GM_JOB_STEPS_MAX)
            continue;
        const size_t at = (size_t)point * sizeof unknown;
        while (out->status == GM_OK && out->size_bytes <= at)
            gm_buf_append(out, unknown, sizeof unknown);
        if (out->status == GM_OK)
            gm_store_u32(out->data + at + entry.validation * sizeof(float),
                         gm_f32_bits((float)entry.loss));
    }
    gm_file_close(&file);
    gm_mem_free(path);
}

void gm_loss_log_open(struct gm_loss_log *log, const char *folder, uint32_t step)
{
    struct gm_buf old;
    *log = (struct gm_loss_log){.path = gm_path_join(folder, "log.jsonl"), .loss_start = NAN};
    if (log->path == NULL)
        return;
    gm_buf_init(&old, SIZE_MAX);
    kept_lines_read(log, step, &old);
    const unsigned flags = GM_FILE_WRITE | GM_FILE_CREATE | GM_FILE_APPEND | GM_FILE_STDIO;
    enum gm_status status = gm_file_write(log->path, 0644, gm_buf_view(&old), NULL);
    if (status == GM_OK)
        status = gm_file_open(log->path, flags, &log->file, NULL);
    log->lacked_room = status == GM_NO_SPACE;
    gm_buf_fini(&old);
    log->events = gm_event_file_open(folder, step);
}

static struct gm_log_figure reward_figure(const char *field, const char *tag, bool validation,
                                          struct gm_mean mean)
{
    struct gm_log_figure figure = {.value = gm_mean_value(mean)};
    (void)snprintf(figure.field, sizeof figure.field, "%s%s", field,
                   validation ? "_validation" : "");
    (void)snprintf(figure.tag, sizeof figure.tag, "%s/%s", validation ? "eval" : "train", tag);
    return figure;
}

/* Returns the frequency of a kind of tool event. As in TRL, it is 0 if no tool was called. */
static struct gm_log_figure tool_figure(const char *name, bool validation, struct gm_mean mean)
{
    mean.count += mean.count == 0;
    struct gm_log_figure figure = reward_figure("tools", "tools", validation, mean);
    gm_text_append(figure.field, sizeof figure.field, "/%s_frequency", name);
    gm_text_append(figure.tag, sizeof figure.tag, "/%s_frequency", name);
    return figure;
}

size_t gm_log_reward_figures(const struct gm_reward_history *history,
                             const struct gm_reward_point *point,
                             struct gm_log_figure out[static GM_LOG_REWARD_FIGURES_MAX])
{
    size_t count = 0;
    if (point == NULL)
        return 0;
    const bool held = point->validation;
    out[count++] = reward_figure("reward", "reward", held, point->reward);
    out[count++] =
        reward_figure("answer_tokens", "completions/mean_length", held, point->answer_tokens);
    out[count++] = reward_figure("truncated", "completions/clipped_ratio", held, point->truncated);
    if (point->tool_calls.count > 0) {
        out[count++] = tool_figure("call", held, point->tool_calls);
        out[count++] = tool_figure("failure", held, point->tool_failures);
        out[count++] = tool_figure("unanswered", held, point->unanswered);
    }
    for (uint32_t i = 0; i < history->name_count; i++, count++) {
        out[count] = reward_figure("rewards", "rewards", held, point->functions[i]);
        gm_text_append(out[count].field, sizeof out->field, "/%s", history->names[i]);
        gm_text_append(out[count].tag, sizeof out->tag, "/%s/mean", history->names[i]);
    }
    return count;
}

/* Logs a step's metrics. The first is the loss or the reward, and nothing is logged unless it is
   finite. */
static void line_write(const struct gm_loss_log *log, uint32_t step,
                       const struct gm_log_figure *figures, size_t count)
{
    if (log->file == NULL || !isfinite(figures[0].value))
        return;
    FILE *stream = gm_file_stdio(log->file);
    (void)fprintf(stream, "{\"step\":%u", step);
    for (size_t i = 0; i < count; i++) {
        if (isfinite(figures[i].value))
            (void)fprintf(stream, ",\"%s\":%.9g", figures[i].field, (double)figures[i].value);
        gm_event_file_add(log->events, step, figures[i].tag, figures[i].value);
    }
    (void)fputs("}\n", stream);
    (void)fflush(stream);
    if (log->events != NULL)
        (void)fflush(gm_file_stdio(log->events));
}

void gm_loss_log_step(const struct gm_loss_log *log, uint32_t step, struct gm_step_metrics figures)
{
    enum { OWN = 5 };
    const struct gm_reward_point *point = gm_reward_history_find(log->rewards, step, false);
    struct gm_log_figure all[OWN + GM_LOG_REWARD_FIGURES_MAX] = {
        {"loss", "train/loss", figures.loss},
        {"learning_rate", "train/learning_rate", figures.learning_rate},
        {"grad_norm", "train/grad_norm", figures.grad_norm},
        {"tokens_per_s", "train/tokens_per_s", figures.tokens_per_s},
        {"reward_std", "train/reward_std", point != NULL ? figures.reward_std : NAN},
    };
    line_write(log, step, all, OWN + gm_log_reward_figures(log->rewards, point, all + OWN));
}

void gm_loss_log_validation_reward(const struct gm_loss_log *log, uint32_t step)
{
    const struct gm_reward_point *point = gm_reward_history_find(log->rewards, step, true);
    struct gm_log_figure all[GM_LOG_REWARD_FIGURES_MAX];
    if (point != NULL)
        line_write(log, step, all, gm_log_reward_figures(log->rewards, point, all));
}

void gm_loss_log_evaluation(const struct gm_loss_log *log, uint32_t step, float loss,
                            const struct gm_rewards *rewards)
{
    const struct gm_rewards r = rewards != NULL ? *rewards : (struct gm_rewards){NAN, NAN, NAN};
    const struct gm_log_figure all[] = {
        {"loss_validation", "eval/loss", loss},
        {"rewards/chosen", "eval/rewards/chosen", r.chosen},
        {"rewards/rejected", "eval/rewards/rejected", r.rejected},
        {"rewards/margins", "eval/rewards/margins", r.chosen - r.rejected},
        {"rewards/accuracies", "eval/rewards/accuracies", r.accuracy},
    };
    line_write(log, step, all, sizeof all / sizeof *all);
}

/* ---- plotting loss.svg ---- */

struct curve {
    struct entry *entries;
    size_t count;
    double low, high;
    uint32_t steps;
    bool rounds;
    const struct gm_reward_history *rewards;
    uint32_t function_count; /* how many reward functions get a curve of their own */
};

static void entry_add(struct curve *curve, struct entry entry)
{
    struct entry *entries =
        isfinite(entry.loss) ? gm_mem_resize(curve->entries, curve->count + 1, sizeof entry) : NULL;
    if (entries == NULL)
        return;
    curve->entries = entries;
    entries[curve->count++] = entry;
    curve->low = fmin(curve->low, entry.loss);
    curve->high = fmax(curve->high, entry.loss);
    curve->steps = entry.step > curve->steps ? entry.step : curve->steps;
}

static void curve_read(const struct gm_loss_log *log, struct curve *out)
{
    char line[LINE_SIZE];
    struct entry entry;
    struct gm_file *file;
    const bool opened = gm_file_open(log->path, GM_FILE_READ | GM_FILE_STDIO, &file, NULL) == GM_OK;
    *out = (struct curve){.low = INFINITY,
                          .high = -INFINITY,
                          .steps = 1,
                          .rounds = log->rounds,
                          .rewards = log->rewards,
                          .function_count = log->rewards != NULL ? log->rewards->name_count : 0};
    while (opened && fgets(line, sizeof line, gm_file_stdio(file)) != NULL) {
        if (!entry_read(line, &entry))
            continue;
        entry_add(out, entry);
        const struct gm_reward_point *point =
            gm_reward_history_find(log->rewards, entry.step, entry.validation);
        while (point != NULL && entry.function < out->function_count) {
            entry.loss = gm_mean_value(point->functions[entry.function++]);
            entry_add(out, entry);
        }
    }
    gm_file_close(&file);
}

static double step_to_plot_x(const struct curve *curve, double step)
{
    return LEFT + (WIDTH - LEFT - RIGHT) * step / curve->steps;
}

static double loss_to_plot_y(const struct curve *curve, double loss)
{
    return TOP + (HEIGHT - TOP - BOTTOM) * (curve->high - loss) / (curve->high - curve->low);
}

/* Returns a tick spacing of 1, 2 or 5 times a power of ten, so that a few ticks cover the span. */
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
        const double loss = (first + i) * loss_tick, y = loss_to_plot_y(curve, loss);
        gm_plot_put(out,
                    "<path d=\"M%d %.1fH%d\" stroke=\"#c9ced6\"/>\n"
                    "<text x=\"%d\" y=\"%.1f\" text-anchor=\"end\">%.3g</text>\n",
                    LEFT, y, WIDTH - RIGHT, LEFT - 8, y + 4, loss);
    }
    for (int i = 0; i * step_tick <= curve->steps; i++)
        gm_plot_put(out, "<text x=\"%.1f\" y=\"%d\" text-anchor=\"middle\">%.0f</text>\n",
                    step_to_plot_x(curve, i * step_tick), HEIGHT - BOTTOM + 18, i * step_tick);
    gm_plot_put(out, "<text x=\"%d\" y=\"%d\" text-anchor=\"middle\">%s</text>\n",
                (WIDTH + LEFT - RIGHT) / 2, HEIGHT - 10, curve->rounds ? "rounds" : "steps");
}

static void svg_line_write(struct gm_buf *out, const struct curve *curve, uint32_t function,
                           bool validation, const char *colour)
{
    const size_t every = curve->count / (1 + curve->function_count) / POINTS_MAX + 1;
    size_t seen = 0;
    gm_plot_put(out, "<path fill=\"none\" stroke=\"%s\" stroke-width=\"%s\" d=\"", colour,
                validation ? "2.5" : "1.2");
    for (size_t i = 0; i < curve->count; i++) {
        const struct entry *entry = &curve->entries[i];
        if (entry->function != function || entry->validation != validation ||
            (!validation && seen++ % every != 0))
            continue;
        gm_plot_put(out, "%c%.1f %.1f", out->data[out->size_bytes - 1] == '"' ? 'M' : 'L',
                    step_to_plot_x(curve, entry->step), loss_to_plot_y(curve, entry->loss));
    }
    gm_plot_put(out, "\"/>\n");
}

/* Draws the curve of each reward function, with its name below the axis. */
static void reward_curves_put(struct gm_buf *out, const struct curve *curve)
{
    static const char *const colours[] = {"#2e7d32", "#8e24aa", "#00838f",
                                          "#c2185b", "#827717", "#5d4037"};
    for (uint32_t i = 0; i < curve->function_count; i++) {
        const char *colour = colours[i % (sizeof colours / sizeof *colours)];
        gm_plot_put(out,
                    "<text x=\"%d\" y=\"%u\" fill=\"%s\">%s</text>\n<g stroke-dasharray=\"5 3\">\n",
                    LEFT, HEIGHT + i * LEGEND_ROW, colour, curve->rewards->names[i]);
        svg_line_write(out, curve, i + 1, false, colour);
        svg_line_write(out, curve, i + 1, true, colour);
        gm_plot_put(out, "</g>\n");
    }
}

static void drawing_make(struct gm_buf *out, const struct curve *curve, const char *name)
{
    const bool rewarded = curve->count > 0 && curve->entries[0].rewarded;
    const int height = HEIGHT + (int)curve->function_count * LEGEND_ROW;
    gm_plot_put(out,
                "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%d\" "
                "viewBox=\"0 0 %d %d\">\n<title>%s</title>\n<rect width=\"100%%\" "
                "height=\"100%%\" fill=\"#ffffff\"/>\n<g font-family=\"DejaVu Sans, Verdana, "
                "sans-serif\" font-size=\"12\" fill=\"#333a45\">\n<text x=\"%d\" y=\"28\" "
                "font-size=\"16\">",
                WIDTH, height, WIDTH, height, rewarded ? "Reward" : "Loss", LEFT);
    gm_plot_put_text(out, name);
    gm_plot_put(out,
                "</text>\n"
                "<text x=\"%d\" y=\"28\" text-anchor=\"end\" fill=\"#1f5fa8\">%s</text>\n"
                "<text x=\"%d\" y=\"28\" text-anchor=\"end\" fill=\"#b8500f\">%s</text>\n",
                WIDTH - RIGHT - 120, rewarded ? "reward" : "loss", WIDTH - RIGHT,
                !rewarded                      ? "validation loss"
                : curve->entries[0].validation ? "validation reward"
                                               : "");
    axes_put(out, curve);
    svg_line_write(out, curve, 0, false, "#1f5fa8");
    svg_line_write(out, curve, 0, true, "#b8500f");
    reward_curves_put(out, curve);
    gm_plot_put(out, "</g>\n</svg>\n");
}

static bool is_cut_short(struct gm_file *file)
{
    return file != NULL && ferror(gm_file_stdio(file));
}

bool gm_loss_log_close(struct gm_loss_log *log, const char *folder, const char *name)
{
    struct curve curve;
    struct gm_buf out;
    bool lacked_room = log->lacked_room || is_cut_short(log->file) || is_cut_short(log->events);
    gm_file_close(&log->file);
    gm_file_close(&log->events);
    if (log->path == NULL)
        return true;
    curve_read(log, &curve);
    char *path = gm_path_join(folder, "loss.svg");
    gm_buf_init(&out, 1 << 20);
    if (path != NULL && curve.high > curve.low) {
        drawing_make(&out, &curve, name);
        const enum gm_status status =
            out.status == GM_OK ? gm_file_write(path, 0644, gm_buf_view(&out), NULL) : out.status;
        if (status != GM_OK)
            gm_path_discard(path);
        lacked_room = lacked_room || status == GM_NO_SPACE;
    }
    gm_buf_fini(&out);
    gm_mem_free(path);
    gm_mem_free(curve.entries);
    gm_mem_free(log->path);
    *log = (struct gm_loss_log){0};
    return !lacked_room;
}
