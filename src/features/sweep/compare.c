#include "features/sweep/compare.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/buying/job_json.h"
#include "features/call/json_lines.h"
#include "features/call/record.h"
#include "features/sweep/grid.h"
#include "features/sweep/record.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/http/server/report.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/client/market.h"
#include "training/job/best.h"

enum { CURVE_POINTS_MAX = 500 };

static const char accuracy_field[] = "rewards/accuracies";

static double job_number_field(json_t *job, const char *name)
{
    return gradmill_record_number(&(gradmill_record){.object = job}, name);
}

/* ---- fingerprints of a job's validation setup ---- */

static void section_hash(struct gm_blake3 *hasher, const json_t *section)
{
    char *text = json_dumps(section, JSON_SORT_KEYS | JSON_ENCODE_ANY);
    gm_blake3_update(hasher, text != NULL ? text : "", text != NULL ? strlen(text) + 1 : 1);
    gm_mem_free(text);
}

/* Hashes the job's data settings. A `loose` hash omits the subsampling of the training data if
   validation uses separate files, which the subsampling does not affect. */
static void data_hash(struct gm_blake3 *hasher, const struct gm_job *job, bool loose)
{
    json_t *data = json_copy(json_object_get(job->doc->root, "data"));
    if (loose && job->data.held_out == GM_HELD_OUT_FILES) {
        (void)json_object_del(data, "sample");
        (void)json_object_del(data, "sample_seed");
    }
    section_hash(hasher, data);
    json_decref(data);
}

static void slice_hash(struct gm_blake3 *hasher, const struct gm_slice *slice)
{
    const uint64_t numbers[] = {slice->seq,           slice->samples_first,
                                slice->samples_total, slice->position,
                                slice->count,         slice->shuffle ? slice->order_seed + 1 : 0};
    gm_blake3_update(hasher, slice->root.bytes, GM_HASH_SIZE);
    gm_blake3_update(hasher, numbers, sizeof numbers);
}

/* Hashes a sample's sizes, except its shared prefix, which does not affect the loss. The two zeros
   keep the hash compatible with the fingerprints in saved sweeps. */
static void size_hash(struct gm_blake3 *hasher, const struct gm_sample_size *size)
{
    const uint32_t numbers[] = {size->tokens, size->targets, size->longer, size->repeated, 0, 0};
    gm_blake3_update(hasher, numbers, sizeof numbers);
}

/* Hashes the sizes regardless of their order, which depends on the seed, by summing their
   hashes. */
static void sizes_hash_in_any_order(struct gm_blake3 *hasher, const struct gm_sample_size *sizes,
                                    uint64_t count)
{
    uint64_t sum = 0;
    for (uint64_t i = 0; i < count; i++) {
        struct gm_blake3 own;
        gm_blake3_init(&own);
        size_hash(&own, &sizes[i]);
        sum += gm_load_u64(gm_blake3_final(&own).bytes);
    }
    gm_blake3_update(hasher, &sum, sizeof sum);
}

static bool seed_draws_samples(const struct gm_composed *composed)
{
    return composed->job->data.held_out == GM_HELD_OUT_SHUFFLED;
}

/* Returns a fingerprint of the job's validation. The batch size changes how samples are packed, but
   not their mean loss. A job that evaluates all its packed samples is therefore identified by their
   lengths, and not by the blob that holds them.

   Saved sweeps contain the strict fingerprint. The `loose` one omits DPO's beta, the order of the
   samples, and settings that only select training samples. */
static json_t *validation_fingerprint(const struct gm_composed *composed, bool loose)
{
    const struct gm_sample_counts counts = gm_composed_sample_counts(composed);
    const struct gm_job *job = composed->job;
    struct gm_blake3 hasher;
    if (counts.evaluated == 0)
        return json_null();
    gm_blake3_init(&hasher);
    if (!loose || job->objective != GM_OBJECTIVE_DPO)
        section_hash(&hasher, json_object_get(job->doc->root, "objective"));
    if (composed->recipe.fed) {
        data_hash(&hasher, job, loose);
        gm_blake3_update(&hasher, &counts.evaluated, sizeof counts.evaluated);
    } else if (job->data.batched && counts.evaluated == counts.validation) {
        const struct gm_sample_size *sizes = composed->batches.sizes + counts.training;
        data_hash(&hasher, job, loose);
        for (uint64_t i = 0; !loose && i < counts.validation; i++)
            size_hash(&hasher, &sizes[i]);
        if (loose)
            sizes_hash_in_any_order(&hasher, sizes, counts.validation);
        if (loose && seed_draws_samples(composed))
            gm_blake3_update(&hasher, &job->train.seed, sizeof job->train.seed);
    } else {
        for (size_t i = 0; i < GM_RECIPE_DATA_FIELDS; i++)
            slice_hash(&hasher, &composed->recipe.evaluate[i]);
    }
    return gm_json_hex(gm_blake3_final(&hasher).bytes, GM_HASH_SIZE);
}

static const json_t *swept_value(const json_t *job, const char *field)
{
    return json_object_get(json_object_get(job, "values"), field);
}

void gm_sweep_validation_record(struct gm_call *call, json_t *job,
                                const struct gm_composed *composed)
{
    const struct gm_sample_counts counts = gm_composed_sample_counts(composed);
    (void)json_object_set_new(job, "validation", validation_fingerprint(composed, false));
    (void)json_object_set_new(job, "samples", validation_fingerprint(composed, true));
    if (composed->job->objective == GM_OBJECTIVE_DPO)
        (void)json_object_set_new(job, "beta", json_real(composed->job->beta));
    if (swept_value(job, "train.seed") == NULL || counts.evaluated == 0)
        return;
    if (seed_draws_samples(composed) || counts.evaluated < counts.validation)
        gm_call_log(call, GM_LOG_WARN,
                    "%s: train.seed also draws the validation samples, so different seeds are not "
                    "ranked against each other; %s",
                    gm_sweep_job_field_text(job, "name"),
                    seed_draws_samples(composed)
                        ? "give data.validation a file, or \"shuffle\": false"
                        : "raise train.eval_batches until all of them are evaluated");
}

/* ---- curves ---- */

/* Downsamples a long curve by averaging runs of `run` consecutive points. */
struct curve {
    json_t *points;
    size_t left, run, count;
    double sum;
};

static struct curve curve_begin(size_t point_count)
{
    return (struct curve){.points = json_array(),
                          .left = point_count,
                          .run = (point_count + CURVE_POINTS_MAX - 1) / CURVE_POINTS_MAX};
}

static void curve_add(struct curve *curve, uint32_t step, float value)
{
    curve->sum += value;
    curve->left--;
    if (++curve->count < curve->run && curve->left > 0)
        return;
    const float mean = (float)(curve->sum / (double)curve->count);
    (void)json_array_append_new(curve->points,
                                json_pack("[I, o]", (json_int_t)step, gm_loss_json(mean)));
    curve->count = 0;
    curve->sum = 0;
}

static json_t *curves_json(const char *measure, struct curve training, struct curve validation)
{
    return json_pack("{s:s, s:o, s:o}", "measure", measure, "training", training.points,
                     "validation", validation.points);
}

/* Point N holds the validation loss after N steps, and the training loss of step N + 1. */
json_t *gm_sweep_loss_curves(struct gm_bytes points)
{
    const uint32_t count = (uint32_t)(points.size_bytes / GM_POINT_BYTES);
    uint32_t steps = count, evaluations = 0;
    while (steps > 0 && isnan(gm_job_point_loss(points, steps - 1)))
        steps--;
    for (uint32_t i = 0; i < count; i++)
        evaluations += gm_best_loss_bits(points, i) != GM_LOSS_UNKNOWN;
    struct curve training = curve_begin(steps), validation = curve_begin(evaluations);
    for (uint32_t i = 0; i < count; i++) {
        if (i < steps)
            curve_add(&training, i + 1, gm_job_point_loss(points, i));
        if (gm_best_loss_bits(points, i) != GM_LOSS_UNKNOWN)
            curve_add(&validation, i, gm_best_loss(points, i));
    }
    return curves_json("loss", training, validation);
}

json_t *gm_sweep_reward_curves(const struct gm_reward_history *history)
{
    size_t evaluations = 0;
    for (size_t i = 0; i < history->count; i++)
        evaluations += history->points[i].validation;
    struct curve training = curve_begin(history->count - evaluations),
                 validation = curve_begin(evaluations);
    for (size_t i = 0; i < history->count; i++) {
        const struct gm_reward_point *point = &history->points[i];
        curve_add(point->validation ? &validation : &training, point->step,
                  gm_mean_value(point->reward));
    }
    return curves_json("reward", training, validation);
}

/* ---- ranks ---- */

struct entry {
    json_t *job;
    size_t index; /* the job's position in the sweep's grid */
    size_t set; /* Numbers the job's validation set from 1; 0 means it has no comparable result. */
    double score; /* Lower scores are better. */
};

static bool is_measured_by_reward(json_t *job)
{
    return strcmp(gm_sweep_job_field_text(json_object_get(job, "curves"), "measure"), "reward") ==
           0;
}

static bool is_done(json_t *job)
{
    return strcmp(gm_sweep_job_field_text(job, "state"), "done") == 0;
}

/* Returns the last accuracy on the validation pairs in the job's log, or NULL. */
static json_t *accuracy_read(const char *folder, json_t *job)
{
    struct gm_json_lines lines = {.file = NULL};
    json_t *path = json_sprintf("%s/log.jsonl", gm_sweep_job_field_text(job, "name"));
    char *whole = path != NULL ? gm_path_join(folder, json_string_value(path)) : NULL;
    json_t *line, *last = NULL;
    bool readable = whole != NULL && gm_json_lines_open(&lines, whole, NULL, NULL) == GM_OK;
    while (readable && gm_json_lines_read(&lines, &line, NULL) == GM_OK && line != NULL) {
        if (json_is_number(json_object_get(line, accuracy_field))) {
            json_decref(last);
            last = json_incref(json_object_get(line, accuracy_field));
        }
        json_decref(line);
    }
    gm_json_lines_close(&lines);
    gm_mem_free(whole);
    json_decref(path);
    return last;
}

static bool betas_equal(const json_t *job, const json_t *other)
{
    return json_number_value(json_object_get(job, "beta")) ==
           json_number_value(json_object_get(other, "beta"));
}

/* DPO's loss scales with beta, but its accuracy does not. So if the jobs differ in beta, this adds
   each one's logged accuracy as a field. Returns true, to rank by it, if all have one. */
static bool dpo_accuracies_add(const char *folder, json_t *jobs)
{
    json_t *job, *first = NULL;
    size_t i;
    bool differ = false, logged = true;
    json_array_foreach(jobs, i, job)
    {
        if (json_object_get(job, "beta") == NULL)
            continue;
        first = first != NULL ? first : job;
        differ = differ || !betas_equal(job, first);
    }
    json_array_foreach(differ ? jobs : NULL, i, job)
    {
        if (is_done(job))
            logged &= json_object_set_new(job, accuracy_field, accuracy_read(folder, job)) == 0;
    }
    return differ && logged;
}

static bool are_comparable(const json_t *job, const json_t *other, bool by_accuracy)
{
    const json_t *samples = json_object_get(job, "samples");
    if (!json_is_string(samples) || !json_is_string(json_object_get(other, "samples")))
        return json_equal(json_object_get(job, "validation"), json_object_get(other, "validation"));
    return json_equal(samples, json_object_get(other, "samples")) &&
           (by_accuracy || betas_equal(job, other));
}

static double score_of(json_t *job, bool by_accuracy)
{
    if (!is_done(job))
        return NAN;
    return by_accuracy                  ? -job_number_field(job, accuracy_field)
           : is_measured_by_reward(job) ? -job_number_field(job, "reward_validation")
                                        : job_number_field(job, "loss_validation");
}

static int entry_compare(const void *first, const void *second)
{
    const struct entry *a = first, *b = second;
    if (a->set != b->set)
        return a->set != 0 && (b->set == 0 || a->set < b->set) ? -1 : 1;
    if (a->set != 0 && a->score != b->score)
        return a->score < b->score ? -1 : 1;
    return (a->index > b->index) - (a->index < b->index);
}

/* Returns the number of validation sets. */
static size_t entries_sort(json_t *jobs, bool by_accuracy,
                           struct entry entries[static GM_SWEEP_JOBS_MAX])
{
    size_t set_count = 0;
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        json_t *job = json_array_get(jobs, i);
        const json_t *validation = json_object_get(job, "validation");
        entries[i] = (struct entry){.job = job, .index = i, .score = score_of(job, by_accuracy)};
        if (isnan(entries[i].score) || !json_is_string(validation))
            continue;
        for (size_t j = 0; j < i && entries[i].set == 0; j++) {
            if (are_comparable(job, entries[j].job, by_accuracy))
                entries[i].set = entries[j].set;
        }
        if (entries[i].set == 0)
            entries[i].set = ++set_count;
    }
    qsort(entries, json_array_size(jobs), sizeof *entries, entry_compare);
    return set_count;
}

static json_t *count_or_null(size_t count)
{
    return count != 0 ? json_integer((json_int_t)count) : json_null();
}

/* Returns the jobs in ranked order. Equal scores share a rank. If there are several validation
   sets, a job that is alone in its set gets no rank. */
static json_t *ranked_jobs_make(json_t *jobs, bool by_accuracy, size_t *set_count)
{
    struct entry entries[GM_SWEEP_JOBS_MAX];
    json_t *ranked = json_array();
    const size_t count = json_array_size(jobs);
    *set_count = entries_sort(jobs, by_accuracy, entries);
    for (const struct entry *at = entries; at < entries + count; at++) {
        size_t peers = 0, better = 0;
        for (const struct entry *other = entries; other < entries + count; other++) {
            peers += other != at && other->set == at->set;
            better += other->set == at->set && other->score < at->score;
        }
        const bool has_rank = at->set != 0 && (peers > 0 || *set_count == 1);
        json_t *job = json_pack("{s:o, s:o}", "rank", count_or_null(has_rank ? better + 1 : 0),
                                "validation_set", count_or_null(at->set));
        (void)json_object_update(job, at->job);
        (void)json_object_del(job, "validation");
        (void)json_object_del(job, "samples");
        (void)json_object_del(job, "fingerprint");
        (void)json_array_append_new(ranked, job);
    }
    return ranked;
}

/* ---- the table ---- */

static void table_number_write(FILE *out, int width, int decimals, double value)
{
    if (isnan(value))
        (void)fprintf(out, "  %*s", width, "-");
    else if (fabs(value) >= 1e5 && decimals > 0)
        (void)fprintf(out, "  %*.1e", width, value);
    else
        (void)fprintf(out, "  %*.*f", width, decimals, value);
}

static void row_write(FILE *out, json_t *job, int name_width, size_t set_count, bool by_accuracy)
{
    const bool rewarded = is_measured_by_reward(job);
    table_number_write(out, 4, 0, job_number_field(job, "rank"));
    (void)fprintf(out, "  %-*s  %-9s", name_width, gm_sweep_job_field_text(job, "name"),
                  gm_sweep_job_field_text(job, "state"));
    table_number_write(out, 6, 0, job_number_field(job, "step"));
    table_number_write(out, 10, 4,
                       job_number_field(job, rewarded ? "reward_validation" : "loss_validation"));
    table_number_write(
        out, 8, 4,
        job_number_field(job, rewarded ? "best_reward_validation" : "best_loss_validation"));
    if (by_accuracy)
        table_number_write(out, 8, 4, job_number_field(job, accuracy_field));
    if (set_count > 1)
        table_number_write(out, 3, 0, job_number_field(job, "validation_set"));
    else if (set_count == 0)
        table_number_write(out, 8, 4, rewarded ? NAN : job_number_field(job, "loss_last"));
    if (json_object_get(job, "cost") != NULL)
        (void)fprintf(out, "  %s",
                      GM_MONEY_ROUNDED((double)gm_sweep_job_field_nano(job, "cost"),
                                       gm_sweep_job_field_text(job, "currency")));
    (void)fputc('\n', out);
}

static const char *ranking_note(size_t set_count, bool by_accuracy)
{
    if (set_count == 0)
        return "No job has ended well with a validation, so none is ranked.";
    if (by_accuracy)
        return "Losses under different betas cannot be compared, so jobs with the same validation "
               "pairs are ranked by the rewards/accuracies of their last weights.";
    return set_count == 1 ? "The jobs are ranked by the validation of their last weights."
                          : "Jobs are ranked only within their set, because other sets have other "
                            "validation samples or another objective. To compare two of them on "
                            "the same data, use `gradmill eval JOB DATA --against OTHER`.";
}

/* Prints each job's text in `field`, such as its error. Jobs with the same text share one line. */
static void remarks_write(FILE *out, json_t *jobs, const char *field)
{
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        const char *text = gm_sweep_job_field_text(json_array_get(jobs, i), field);
        size_t first = SIZE_MAX, count = 0;
        for (size_t j = json_array_size(jobs); j-- > 0;) {
            if (strcmp(text, gm_sweep_job_field_text(json_array_get(jobs, j), field)) == 0)
                first = j, count++;
        }
        if (text[0] == '\0' || first != i)
            continue;
        (void)fputs(gm_sweep_job_field_text(json_array_get(jobs, i), "name"), out);
        if (count > 1)
            (void)fprintf(out, " and %zu other%s", count - 1, gm_text_s(count - 1));
        (void)fputc(':', out);
        for (size_t length; *text != '\0'; text += length + (text[length] != '\0')) {
            length = strcspn(text, "\n");
            (void)fprintf(out, " %.*s", (int)length, text);
        }
        (void)fputc('\n', out);
    }
}

static json_t *table_make(json_t *jobs, size_t set_count, bool by_accuracy, const char *page)
{
    struct gm_memory_stream memory;
    size_t name_width = strlen("job");
    bool priced = false;
    FILE *out = gm_memory_stream_open(&memory);
    if (out == NULL)
        return NULL;
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        json_t *job = json_array_get(jobs, i);
        name_width = gm_u64_max(name_width, strlen(gm_sweep_job_field_text(job, "name")));
        priced = priced || json_object_get(job, "cost") != NULL;
    }
    (void)fprintf(out, "  rank  %-*s  state       steps  validation      best%s%s%s%s\n",
                  (int)name_width, "job", by_accuracy ? "  accuracy" : "",
                  set_count > 1 ? "  set" : "", set_count == 0 ? "  training" : "",
                  priced ? "  cost" : "");
    for (size_t i = 0; i < json_array_size(jobs); i++)
        row_write(out, json_array_get(jobs, i), (int)name_width, set_count, by_accuracy);
    (void)fprintf(out, "%s\n", ranking_note(set_count, by_accuracy));
    remarks_write(out, jobs, "error");
    remarks_write(out, jobs, "assurance");
    (void)fprintf(out, "page    %s\n", page);
    char *text = gm_memory_stream_close(&memory);
    json_t *table = text != NULL ? gm_text_json(text) : NULL;
    gm_mem_free(text);
    return table;
}

/* ---- the page ---- */

static enum gm_status page_write(const char *path, json_t *jobs, const char *note,
                                 struct gm_error *err)
{
    enum { DIGITS = 7 };
    struct gm_buf page;
    json_t *shown = json_deep_copy(jobs);
    /* The page links a job that has "params" to its job.html, which only a broker's jobs have. */
    for (size_t i = 0; i < json_array_size(shown); i++) {
        if (json_object_get(json_array_get(shown, i), "local") != NULL)
            (void)json_object_del(json_array_get(shown, i), "params");
    }
    json_t *sweep = json_pack("{s:o, s:s}", "jobs", shown, "note", note);
    char *text = json_dumps(sweep, JSON_COMPACT | JSON_REAL_PRECISION(DIGITS));
    json_decref(sweep);
    if (text == NULL)
        return gm_error_no_memory(err);
    gm_buf_init(&page, SIZE_MAX);
    gm_page_sweep_write((struct gm_bytes){(const uint8_t *)text, strlen(text)}, &page);
    gm_mem_free(text);
    const enum gm_status status = page.status == GM_OK
                                      ? gm_file_write(path, 0644, gm_buf_view(&page), err)
                                      : gm_error_no_memory(err);
    gm_buf_fini(&page);
    return status;
}

enum gm_status gm_sweep_compare(const char *folder, json_t *jobs, json_t **out,
                                struct gm_error *err)
{
    size_t set_count;
    const bool by_accuracy = dpo_accuracies_add(folder, jobs);
    json_t *ranked = ranked_jobs_make(jobs, by_accuracy, &set_count);
    char *page = gm_path_join(folder, "sweep.html");
    const enum gm_status status =
        page != NULL && json_array_size(ranked) == json_array_size(jobs)
            ? page_write(page, ranked, ranking_note(set_count, by_accuracy), err)
            : gm_error_no_memory(err);
    if (status == GM_OK) {
        json_t *table = table_make(ranked, set_count, by_accuracy, page);
        for (size_t i = 0; i < json_array_size(ranked); i++)
            (void)json_object_del(json_array_get(ranked, i), "curves");
        *out = json_pack("{s:s, s:O, s:o, s:o}", "event", "sweep", "jobs", ranked, "page",
                         gm_text_json(page), "text", table);
    }
    gm_mem_free(page);
    json_decref(ranked);
    return status;
}
