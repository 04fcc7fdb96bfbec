#include "training/rollout/reward_history.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/path.h"
#include "foundations/text/unicode.h"

/* Returns the file's first answer, or NULL. */
static json_t *first_line_read(const char *path)
{
    struct gm_file *file;
    if (path == NULL || !gm_path_is_file(path) || /* A pipe cannot be read twice. */
        gm_file_open(path, GM_FILE_READ | GM_FILE_STDIO, &file, NULL) != GM_OK)
        return NULL;
    json_t *line = json_loadf(gm_file_stdio(file), JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL, NULL);
    gm_file_close(&file);
    if (json_object_get(line, "tokens") != NULL)
        return line;
    json_decref(line);
    return NULL;
}

bool gm_reward_file_lacks(const char *path, const char *field)
{
    json_t *line = first_line_read(path);
    const bool lacks = line != NULL && json_object_get(line, field) == NULL;
    json_decref(line);
    return lacks;
}

bool gm_reward_file_is_old_format(const char *path)
{
    return gm_reward_file_lacks(path, "version");
}

struct gm_job_rules gm_reward_file_job_rules(const char *path)
{
    json_t *line = first_line_read(path);
    const struct gm_job_rules rules =
        line != NULL ? gm_job_recorded_rules(line, "job_") : (struct gm_job_rules){0};
    json_decref(line);
    return rules;
}

float gm_mean_value(struct gm_mean mean)
{
    return mean.count > 0 ? (float)(mean.sum / mean.count) : NAN;
}

static void mean_add(struct gm_mean *mean, double value)
{
    mean->sum += value;
    mean->count++;
}

/* Rounding to float restores the reward exactly, since the file has enough digits. */
static void reward_add(struct gm_mean *mean, const json_t *reward)
{
    if (json_is_number(reward))
        mean_add(mean, (float)json_number_value(reward));
}

/* Returns the index of a reward function's name, which is added if it is new, or
   GM_REWARD_NAMES_MAX if the table is full. */
static uint32_t reward_name_index(struct gm_reward_history *history, const char *given)
{
    char name[GM_REWARD_NAME_CHARS];
    uint32_t at = 0;
    (void)snprintf(name, sizeof name, "%s", given);
    name[gm_utf8_valid_prefix_bytes((struct gm_bytes){(const uint8_t *)name, strlen(name)})] = '\0';
    for (char *c = name; *c != '\0'; c++) {
        if ((uint8_t)*c < 0x80 && !isalnum((uint8_t)*c) && *c != '-')
            *c = '_';
    }
    while (at < history->name_count && strcmp(history->names[at], name) != 0)
        at++;
    if (at == history->name_count && at < GM_REWARD_NAMES_MAX)
        memcpy(history->names[history->name_count++], name, sizeof name);
    return at;
}

static struct gm_reward_point *point_find_or_append(struct gm_reward_history *history,
                                                    uint32_t step, bool validation)
{
    struct gm_reward_point *points = history->points;
    const size_t count = history->count;
    if (count > 0 && points[count - 1].step == step && points[count - 1].validation == validation)
        return &points[count - 1];
    if (count == history->capacity) {
        if ((points = gm_mem_resize(points, 2 * count + 1, sizeof *points)) == NULL)
            return NULL;
        history->points = points;
        history->capacity = 2 * count + 1;
    }
    points[history->count++] = (struct gm_reward_point){.step = step, .validation = validation};
    return &points[count];
}

static double sampled_count(const json_t *line)
{
    const json_t *span;
    size_t i;
    double count = (double)json_array_size(json_object_get(line, "tokens"));
    json_array_foreach(json_object_get(line, "tool_spans"), i, span) count -=
        json_number_value(json_array_get(span, 1)) - json_number_value(json_array_get(span, 0));
    return count;
}

static void tool_metrics_add(struct gm_reward_point *point, const json_t *line, const char *reason)
{
    const json_t *calls = json_object_get(line, "tool_calls");
    if (calls == NULL)
        return;
    mean_add(&point->tool_calls, json_number_value(calls));
    mean_add(&point->unanswered, reason != NULL && strcmp(reason, "tool_calls") == 0);
    point->tool_failures.sum += json_number_value(json_object_get(line, "tool_failures"));
    point->tool_failures.count += (uint32_t)json_integer_value(calls);
}

enum gm_status gm_reward_history_add(struct gm_reward_history *history, const json_t *line,
                                     struct gm_error *err)
{
    const char *name, *reason = json_string_value(json_object_get(line, "finish_reason"));
    json_t *reward;
    struct gm_reward_point *point =
        point_find_or_append(history, (uint32_t)json_integer_value(json_object_get(line, "step")),
                             json_object_get(line, "validation") != NULL);
    if (point == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    history->trained_count += !point->validation;
    reward_add(&point->reward, json_object_get(line, "reward"));
    mean_add(&point->answer_tokens, sampled_count(line));
    tool_metrics_add(point, line, reason);
    mean_add(&point->truncated, reason != NULL && strcmp(reason, "length") == 0);
    json_object_foreach(json_object_get(line, "rewards"), name, reward)
    {
        const uint32_t at = reward_name_index(history, name);
        if (at < GM_REWARD_NAMES_MAX)
            reward_add(&point->functions[at], reward);
    }
    return GM_OK;
}

void gm_reward_history_fini(struct gm_reward_history *history)
{
    gm_mem_free(history->points);
    *history = (struct gm_reward_history){.points = NULL};
}

const struct gm_reward_point *gm_reward_history_find(const struct gm_reward_history *history,
                                                     uint64_t step, bool validation)
{
    const uint64_t wanted = 2 * step + validation;
    for (size_t low = 0, high = history != NULL ? history->count : 0; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const struct gm_reward_point *point = &history->points[middle];
        const uint64_t key = 2 * (uint64_t)point->step + point->validation;
        if (key == wanted)
            return point;
        low = key < wanted ? middle + 1 : low;
        high = key < wanted ? high : middle;
    }
    return NULL;
}

float gm_reward_history_mean_at(const struct gm_reward_history *history, uint64_t step,
                                bool validation)
{
    const struct gm_reward_point *point = gm_reward_history_find(history, step, validation);
    return point != NULL ? gm_mean_value(point->reward) : NAN;
}

/* Sets `mean` to the mean reward of `count` steps, and returns its squared standard error, or
   infinity if fewer than two steps have a reward. */
static double steps_average(const struct gm_reward_history *history, uint64_t first, uint64_t count,
                            double *mean)
{
    double known = 0, squares = 0;
    *mean = 0;
    for (uint64_t step = first; step < first + count; step++) {
        const double reward = gm_reward_history_mean_at(history, step, false), off = reward - *mean;
        if (isnan(reward))
            continue;
        *mean += off / ++known;
        squares += off * (reward - *mean);
    }
    return known > 1 ? squares / (known - 1) / known : INFINITY;
}

bool gm_reward_history_is_declining(const struct gm_reward_history *history, uint64_t steps,
                                    double means[2])
{
    const uint64_t count = gm_u64_min(steps / 2, gm_u64_max(3, steps / 4));
    const double variance = steps_average(history, 1, count, &means[0]) +
                            steps_average(history, steps + 1 - count, count, &means[1]);
    return means[0] - means[1] > 3 * sqrt(variance);
}
