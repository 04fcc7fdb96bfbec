#include "training/trainer/compose/untrained_rows.h"

#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/model/adapter.h"
#include "training/model/job/job_adapter.h"

enum { SAMPLES = 512 };

/* Trained rows are about as far from each other as from their mean. Two rows count as the same
   within 15 % of that distance. The value is squared, like the distances. */
static const double NEAR = 0.15 * 0.15;

struct head {
    const struct gm_weight *weight;
    uint64_t rows, cols;
    float *mean, *row, *other; /* buffers of `cols` floats each */
    double spread;             /* the mean squared distance of a row from `mean` */
};

static enum gm_status row_read(const struct head *head, uint64_t row, float *out,
                               struct gm_error *err)
{
    return gm_weight_read(head->weight, GM_DTYPE_F32, row * head->cols, head->cols, out, err);
}

/* Returns the squared distance between two rows, or from the origin if `b` is NULL. */
static double distance(const struct head *head, const float *a, const float *b)
{
    double sum = 0;
    for (uint64_t i = 0; i < head->cols; i++) {
        const double difference = (double)a[i] - (b != NULL ? (double)b[i] : 0);
        sum += difference * difference;
    }
    return sum;
}

static enum gm_status head_statistics_sample(struct head *head, struct gm_error *err)
{
    for (uint64_t i = 0; i < SAMPLES; i++) {
        GM_TRY(row_read(head, i * head->rows / SAMPLES, head->row, err));
        head->spread += distance(head, head->row, NULL) / SAMPLES;
        for (uint64_t k = 0; k < head->cols; k++)
            head->mean[k] += head->row[k] / SAMPLES;
    }
    head->spread -= distance(head, head->mean, NULL);
    return GM_OK;
}

/* Decides whether a token's row is untrained. Unused rows start near zero or, after resizing, at
   the mean. Pretraining then moves them all alike, and they lie side by side at the vocabulary's
   end, so the row is also compared with its neighbors and the last row. */
static enum gm_status row_untrained_check(const struct head *head, uint64_t id, bool *untrained,
                                          struct gm_error *err)
{
    const uint64_t others[] = {id - 2, id - 1, id + 1, id + 2, head->rows - 1};
    const double near = NEAR * head->spread;
    GM_TRY(row_read(head, id, head->row, err));
    *untrained =
        distance(head, head->row, NULL) < near || distance(head, head->row, head->mean) < near;
    for (size_t i = 0; i < sizeof others / sizeof *others && !*untrained; i++) {
        if (others[i] == id || others[i] >= head->rows)
            continue;
        GM_TRY(row_read(head, others[i], head->other, err));
        *untrained = distance(head, head->row, head->other) < near;
    }
    return GM_OK;
}

static enum gm_status untrained_token_report(struct gm_composed *composed,
                                             const struct gm_text_mark *mark, struct gm_error *err)
{
    const struct gm_text_facts *text = &composed->text;
    struct gm_job *job = composed->job;
    const bool stops =
        mark->id == (text->turn_end != GM_TOKEN_NONE ? text->turn_end : text->text_end);
    char kinds[256] = "";
    json_t *modules = gm_job_default_modules(composed->model->base);
    for (size_t i = 0; i < json_array_size(modules); i++)
        gm_text_append(kinds, sizeof kinds, "\"%.20s\", ",
                       json_string_value(json_array_get(modules, i)));
    json_decref(modules);
    struct gm_error why;
    (void)gm_error_set(
        &why, GM_INVALID,
        "this adapter cannot learn to write %s%s, because the base has an untrained row "
        "for that token; take an instruction-tuned base, or in a new adapter set "
        "\"adapter.modules\" to [%s\"lm_head\"] or \"adapter.modules_to_save\" to "
        "[\"lm_head\"], which vLLM serves only merged",
        mark->name, stops ? ", and so to stop" : "", kinds);
    if (!stops || (job->allowed & GM_CHECK_NO_STOP) != 0) {
        gm_warn(&job->warnings, "%s", why.text);
        return GM_OK;
    }
    const enum gm_status status = gm_check_refuse(GM_CHECK_NO_STOP, &why);
    composed->cannot_stop = why;
    return job->source.is_draft ? GM_OK : gm_error_set(err, status, "%s", why.text);
}

static enum gm_status special_tokens_check(struct gm_composed *composed, struct head *head,
                                           struct gm_error *err)
{
    GM_TRY(head_statistics_sample(head, err));
    for (uint32_t i = 0; i < composed->text.mark_count; i++) {
        const struct gm_text_mark *mark = &composed->text.marks[i];
        bool untrained;
        GM_TRY(row_untrained_check(head, mark->id, &untrained, err));
        if (untrained)
            GM_TRY(untrained_token_report(composed, mark, err));
    }
    return GM_OK;
}

enum gm_status gm_untrained_rows_check(struct gm_composed *composed, const struct gm_weights *base,
                                       struct gm_error *err)
{
    const struct gm_model *model = base->model;
    if (composed->text.mark_count == 0)
        return GM_OK;
    const struct gm_param *param =
        model->tied ? &model->head : &model->params[gm_model_param_find(model, gm_model_head_name)];
    if (gm_adapter_find(composed->model, param) != UINT32_MAX ||
        gm_adapter_find_copy(composed->model, param) != UINT32_MAX)
        return GM_OK;
    struct head head = {.weight = &base->params[gm_adapter_origin(model, param)],
                        .rows = param->desc.dims[0],
                        .cols = param->desc.dims[1]};
    head.mean = gm_mem_new(3 * head.cols, sizeof *head.mean);
    if (head.mean == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    head.row = head.mean + head.cols;
    head.other = head.row + head.cols;
    const enum gm_status status = special_tokens_check(composed, &head, err);
    gm_mem_free(head.mean);
    return status;
}
