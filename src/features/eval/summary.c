#include "features/eval/summary.h"

#include <assert.h>
#include <math.h>
#include <string.h>

#include "features/eval/labels.h"
#include "features/eval/paired.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"

enum { EXTREMES = 3, SUMMARY_CHARS = 1000 };

/* The known metrics, in the order in which the output lists them. */
static const struct kind {
    const char *name, *words;
    bool by_token, share, falls;
} kinds[] = {
    {.name = "reward", .words = "reward"},
    {.name = "exact_match", .words = "exact match", .share = true},
    {.name = "tool_calls", .words = "number of tool calls"},
    {.name = "tool_failures", .words = "number of failed tool calls", .falls = true},
    {.name = "margin", .words = "margin"},
    {.name = "accuracy", .words = "accuracy", .share = true},
    {.name = "loss", .words = "loss", .by_token = true, .falls = true},
    {.name = "mae", .words = "mean absolute error", .falls = true},
    {.name = "mse", .words = "mean squared error", .falls = true},
    {.name = "token_accuracy", .words = "token accuracy", .by_token = true, .share = true},
};
enum { KINDS = sizeof kinds / sizeof *kinds };

struct metric {
    const struct kind *kind;
    json_t *name;
    struct gm_paired all, distinct; /* `distinct` leaves out duplicate records. */
    /* Each model's own scores, including records that only it has a score for. */
    struct gm_paired alone[2];
};

struct gm_eval_summary {
    struct gm_eval_judging judging;
    struct gm_labels labels;
    uint64_t records, tokens;
    uint64_t truncated[2]; /* The counts of cut-off answers of the result and of the baseline. */
    bool compares;
    const struct metric *deciding;
    json_t *extremes[2]; /* The records that improved most, and those that worsened most. */
    size_t metric_count;
    /* One for each of `kinds`, then one for each reward function if there are several. */
    struct metric metrics[];
};

struct gm_eval_summary *gm_eval_summary_new(const struct gm_eval_judging *judging)
{
    const char *const *names = judging->reward_names;
    const size_t count = KINDS + (judging->reward_count > 1 ? judging->reward_count : 0);
    struct gm_eval_summary *summary =
        gm_mem_new(1, sizeof *summary + count * sizeof *summary->metrics);
    if (summary == NULL)
        return NULL;
    summary->judging = *judging;
    summary->metric_count = count;
    for (size_t i = 0; i < count; i++) {
        summary->metrics[i].kind = &kinds[i < KINDS ? i : 0];
        summary->metrics[i].name =
            i < KINDS ? json_string(kinds[i].name) : json_sprintf("rewards_%s", names[i - KINDS]);
        if (i < KINDS && strcmp(kinds[i].name, judging->metric) == 0)
            summary->deciding = &summary->metrics[i];
    }
    assert(summary->deciding != NULL);
    summary->extremes[0] = json_array();
    summary->extremes[1] = json_array();
    return summary;
}

void gm_eval_summary_free(struct gm_eval_summary *summary)
{
    if (summary == NULL)
        return;
    for (size_t i = 0; i < summary->metric_count; i++)
        json_decref(summary->metrics[i].name);
    json_decref(summary->extremes[0]);
    json_decref(summary->extremes[1]);
    gm_labels_fini(&summary->labels);
    gm_mem_free(summary);
}

/* ---- adding records ---- */

static const json_t *score_get(const json_t *line, const char *model, const char *name)
{
    return json_object_get(json_object_get(line, model), name);
}

/* Returns the result's score minus the baseline's, or 0 unless both have one. */
static double score_difference(const json_t *line, const char *name)
{
    const json_t *result = score_get(line, "result", name), *base = score_get(line, "base", name);
    return result != NULL && base != NULL ? json_number_value(result) - json_number_value(base) : 0;
}

static double deciding_metric_gain(const struct gm_eval_summary *summary, const json_t *line)
{
    const struct kind *kind = summary->deciding->kind;
    return (kind->falls ? -1 : 1) * score_difference(line, kind->name);
}

/* Returns whether `line` changed more than `other`; `sign` is 1 to rank gains and -1 to rank
   regressions. The change in loss breaks ties. */
static bool is_more_extreme(const struct gm_eval_summary *summary, double sign, const json_t *line,
                            const json_t *other)
{
    const double lead = deciding_metric_gain(summary, line) - deciding_metric_gain(summary, other);
    return sign * (lead != 0 ? lead
                             : score_difference(other, "loss") - score_difference(line, "loss")) >
           0;
}

static enum gm_status top_gains_and_losses_update(struct gm_eval_summary *summary, json_t *line,
                                                  struct gm_error *err)
{
    const double gain = deciding_metric_gain(summary, line);
    json_t *list = summary->extremes[gain < 0];
    size_t at = json_array_size(list);
    if (gain == 0)
        return GM_OK;
    while (at > 0 &&
           is_more_extreme(summary, gain < 0 ? -1 : 1, line, json_array_get(list, at - 1)))
        at--;
    if (json_array_insert(list, at, line) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    (void)json_array_remove(list, EXTREMES);
    return GM_OK;
}

static void metric_add(struct metric *metric, const json_t *const figures[static 2], double weight,
                       bool repeats)
{
    const double result = json_number_value(figures[0]), base = json_number_value(figures[1]);
    for (int i = 0; i < 2; i++) {
        if (figures[i] != NULL)
            gm_paired_add(&metric->alone[i], json_number_value(figures[i]), 0, weight);
    }
    if (figures[0] == NULL || figures[1] == NULL)
        return;
    gm_paired_add(&metric->all, result, base, weight);
    if (!repeats)
        gm_paired_add(&metric->distinct, result, base, weight);
}

enum gm_status gm_eval_summary_add(struct gm_eval_summary *summary, json_t *line,
                                   struct gm_error *err)
{
    const json_int_t tokens = json_integer_value(json_object_get(line, "tokens"));
    const char *const models[] = {"result", json_object_get(line, "base") ? "base" : "result"};
    const json_t *reference = json_object_get(line, "compared");
    const bool repeats = json_object_get(line, "repeats") != NULL;
    summary->compares = json_object_get(line, "base") != NULL;
    summary->records++;
    summary->tokens += (uint64_t)tokens;
    for (int i = 0; i < 2; i++) {
        const char *reason = json_string_value(score_get(line, models[i], "finish_reason"));
        summary->truncated[i] += reason != NULL && strcmp(reason, "length") == 0;
    }
    for (size_t i = 0; i < summary->metric_count; i++) {
        struct metric *metric = &summary->metrics[i];
        const char *name = json_string_value(metric->name);
        const json_t *const figures[] = {score_get(line, models[0], name),
                                         score_get(line, models[1], name)};
        const json_t *labels = metric->kind->share ? json_object_get(line, "labels") : NULL;
        const double weight = labels != NULL ? json_number_value(labels) : (double)tokens;
        metric_add(metric, figures, metric->kind->by_token ? weight : 1, repeats);
    }
    const json_t *const answers[] = {score_get(line, "result", "compared"),
                                     score_get(line, "base", "compared")};
    if (reference != NULL)
        GM_TRY(gm_labels_add(&summary->labels, reference, answers, err));
    return repeats ? GM_OK : top_gains_and_losses_update(summary, line, err);
}

/* ---- the result ---- */

static json_t *mean_json(const struct gm_paired *alone)
{
    return alone->count > 0 ? json_real(alone->sums[0] / alone->weight) : json_null();
}

static json_t *metric_json(const struct metric *metric, bool compares)
{
    const struct gm_paired *all = &metric->all;
    const bool falls = metric->kind->falls;
    if (all->count == 0)
        return json_pack("{s:o, s:o, s:n, s:n, s:i, s:i, s:i}", "result",
                         mean_json(&metric->alone[0]), "base", mean_json(&metric->alone[1]),
                         "difference", "interval", "records", 0, "gained", 0, "lost", 0);
    const double result = all->sums[0] / all->weight, base = all->sums[1] / all->weight;
    if (!compares)
        return json_pack("{s:f, s:I}", "result", result, "records", (json_int_t)all->count);
    json_t *interval = json_null();
    if (metric->distinct.count >= 2) {
        const struct gm_interval ends = gm_paired_interval(&metric->distinct);
        const double most = metric->kind->share ? 1 : INFINITY;
        interval = json_pack("[f, f]", fmax(-most, ends.low), fmin(most, ends.high));
    }
    return json_pack("{s:f, s:f, s:f, s:o, s:I, s:I, s:I}", "result", result, "base", base,
                     "difference", result - base, "interval", interval, "records",
                     (json_int_t)all->count, "gained",
                     (json_int_t)(falls ? all->lower : all->higher), "lost",
                     (json_int_t)(falls ? all->higher : all->lower));
}

/* Writes the verdict as a sentence, and returns "better", "worse" or "unclear". */
static const char *comparison_write(const struct gm_eval_summary *summary,
                                    char text[static SUMMARY_CHARS])
{
    const struct kind *kind = summary->deciding->kind;
    const struct gm_paired *paired = &summary->deciding->distinct;
    const char *baseline = summary->judging.baseline, *unit = kind->share ? " %" : "";
    const double scale = (kind->share ? 100 : 1) / paired->weight;
    const struct gm_interval ends =
        paired->count >= 2 ? gm_paired_interval(paired) : (struct gm_interval){0, 0};
    const bool rose = ends.low > 0, fell = ends.high < 0;
    const char *verdict = rose != kind->falls ? "better" : "worse";
    if (rose || fell)
        gm_text_append(text, SUMMARY_CHARS,
                       "The result is %s than %s: its %s %s from %.4g%s to %.4g%s, which is more "
                       "than chance explains.",
                       verdict, baseline != NULL ? baseline : "its base", kind->words,
                       rose ? "rose" : "fell", paired->sums[1] * scale, unit,
                       paired->sums[0] * scale, unit);
    else
        gm_text_append(text, SUMMARY_CHARS,
                       "On %llu record%s, the result's %s cannot be told apart from %s%s.",
                       (unsigned long long)paired->count, gm_text_s(paired->count), kind->words,
                       baseline != NULL ? "that of " : "its base's",
                       baseline != NULL ? baseline : "");
    if (paired->count < summary->deciding->all.count)
        gm_text_append(text, SUMMARY_CHARS, " This counts each repeated record once.");
    return rose || fell ? verdict : "unclear";
}

/* Explains that some records could not be compared. This happens when a reward function declines to
   judge one model's answer. */
static void unpaired_write(const struct gm_eval_summary *summary, char text[static SUMMARY_CHARS])
{
    const struct metric *metric = summary->deciding;
    const uint64_t paired = metric->all.count;
    if (paired > 0 && metric->alone[0].count == paired && metric->alone[1].count == paired)
        return;
    gm_text_append(text, SUMMARY_CHARS,
                   "%s There is a %s for %llu of the result's answers and for %llu of the "
                   "baseline's, and only the %llu records with both can be compared.",
                   paired == 0 ? "There is no verdict." : "", metric->kind->words,
                   (unsigned long long)metric->alone[0].count,
                   (unsigned long long)metric->alone[1].count, (unsigned long long)paired);
}

static json_t *verdict_json(const struct gm_eval_summary *summary)
{
    const struct gm_eval_judging *judging = &summary->judging;
    char text[SUMMARY_CHARS] = "";
    const char *verdict = !judging->withholds && summary->deciding->all.count > 0
                              ? comparison_write(summary, text)
                              : NULL;
    unpaired_write(summary, text);
    if (judging->caveat != NULL && judging->caveat[0] != '\0')
        gm_text_append(text, sizeof text, "%s%s", text[0] != '\0' ? " " : "", judging->caveat);
    return json_pack("{s:s, s:s?, s:s, s:O, s:O}", "metric", judging->metric, "verdict", verdict,
                     "summary", text, "gained", summary->extremes[0], "lost", summary->extremes[1]);
}

/* Adds TRL's metric for preference pairs: how often the result prefers the chosen answer more than
   its reference model does. It involves both models, so it is not listed under "metrics". */
static int reward_accuracy_add(json_t *result)
{
    const json_t *margin = json_object_get(json_object_get(result, "metrics"), "margin");
    const json_t *gained = json_object_get(margin, "gained");
    if (gained == NULL)
        return 0;
    return json_object_set_new(result, "rewards/accuracies",
                               json_real(json_number_value(gained) /
                                         json_number_value(json_object_get(margin, "records"))));
}

json_t *gm_eval_summary_json(const struct gm_eval_summary *summary)
{
    json_t *result = json_pack("{s:I, s:I, s:{}}", "records", (json_int_t)summary->records,
                               "tokens", (json_int_t)summary->tokens, "metrics");
    int failed = 0;
    for (size_t i = 0; i < summary->metric_count; i++) {
        const struct metric *metric = &summary->metrics[i];
        if (metric->alone[0].count + metric->alone[1].count > 0)
            failed |= json_object_set_new(json_object_get(result, "metrics"),
                                          json_string_value(metric->name),
                                          metric_json(metric, summary->compares));
    }
    failed |= reward_accuracy_add(result);
    failed |= !gm_labels_report(&summary->labels, result);
    if (summary->judging.answers)
        failed |= json_object_set_new(
            result, "truncated",
            json_pack("{s:I, s:o*}", "result", (json_int_t)summary->truncated[0], "base",
                      summary->compares ? json_integer((json_int_t)summary->truncated[1]) : NULL));
    if (summary->compares)
        failed |= json_object_update_new(result, verdict_json(summary));
    if (failed != 0)
        json_decref(result);
    return failed == 0 ? result : NULL;
}
