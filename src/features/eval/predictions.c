#include "features/eval/predictions.h"

#include <math.h>

void gm_label_tally_add(struct gm_label_tally *tally, bool predicted, bool present)
{
    tally->hits += predicted && present;
    tally->predicted += predicted;
    tally->present += present;
}

double gm_predictions_tally(struct gm_label_tally *tallies, uint64_t width, const float *scores,
                            const float *targets, uint64_t count)
{
    uint64_t right = 0;
    for (uint64_t row = 0; row < count; row += width) {
        bool all = true;
        for (uint64_t i = 0; i < width; i++) {
            const bool predicted = scores[row + i] > 0.5f, present = targets[row + i] > 0.5f;
            gm_label_tally_add(&tallies[i], predicted, present);
            all = all && predicted == present;
        }
        right += all;
    }
    return (double)(right * width) / (double)count;
}

struct gm_prediction_errors gm_predictions_errors(const float *scores, const float *targets,
                                                  uint64_t count)
{
    struct gm_prediction_errors sums = {0};
    for (uint64_t i = 0; i < count; i++) {
        const double error = (double)scores[i] - (double)targets[i];
        sums.absolute += fabs(error);
        sums.squared += error * error;
    }
    return (struct gm_prediction_errors){sums.absolute / (double)count,
                                         sums.squared / (double)count};
}

static json_t *number_json(float value)
{
    return isfinite(value) ? json_real(value) : json_null();
}

json_t *gm_predictions_json(const float *values, uint64_t count)
{
    json_t *list = count == 1 ? number_json(values[0]) : json_array();
    for (uint64_t i = 0; count > 1 && i < count; i++)
        (void)json_array_append_new(list, number_json(values[i]));
    return list;
}

/* A label that is neither predicted nor true has 0, as in scikit-learn. */
static double f1_of(struct gm_label_tally tally)
{
    return tally.hits > 0 ? 2 * (double)tally.hits / (double)(tally.predicted + tally.present) : 0;
}

static bool metric_add(json_t *metrics, const char *name, const double figures[static 2],
                       uint64_t records)
{
    return json_object_set_new(metrics, name,
                               json_pack("{s:f, s:f, s:f, s:n, s:I}", "result", figures[0], "base",
                                         figures[1], "difference", figures[0] - figures[1],
                                         "interval", "records", (json_int_t)records)) == 0;
}

bool gm_predictions_report(struct gm_label_tally *const tallies[static 2], uint64_t width,
                           uint64_t records, json_t *metrics)
{
    const json_t *mse = json_object_get(metrics, "mse");
    double micro[2], macro[2] = {0, 0};
    if (mse != NULL)
        return metric_add(metrics, "rmse",
                          (double[]){sqrt(json_number_value(json_object_get(mse, "result"))),
                                     sqrt(json_number_value(json_object_get(mse, "base")))},
                          records);
    for (int model = 0; model < 2; model++) {
        struct gm_label_tally all = {0};
        for (uint64_t i = 0; i < width; i++) {
            const struct gm_label_tally *tally = &tallies[model][i];
            macro[model] += f1_of(*tally) / (double)width;
            all = (struct gm_label_tally){all.hits + tally->hits, all.predicted + tally->predicted,
                                          all.present + tally->present};
        }
        micro[model] = f1_of(all);
    }
    return (width == 0 || metric_add(metrics, "f1", micro, records)) &&
           (width < 2 || metric_add(metrics, "macro_f1", macro, records));
}
