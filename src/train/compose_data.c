#include "train/compose_data.h"

#include "base/file.h"
#include "base/mem.h"
#include "text/model_files.h"
#include "train/compose_weights.h"

/* The job's folder is a name, whatever characters it has. */
static char *pattern_of(const struct gm_job *job, const char *pattern)
{
    char *folder = pattern[0] == '/' ? NULL : gm_pattern_escape(job->folder);
    char *path = folder == NULL ? gm_mem_copy_text(pattern) : gm_path_join(folder, pattern);
    gm_mem_free(folder);
    return path;
}

static enum gm_status model_files_open(const struct gm_job *job, struct gm_model_files *out,
                                       struct gm_error *err)
{
    char *template = job->chat_template != NULL ? gm_job_path(job, job->chat_template) : NULL;
    if (job->chat_template != NULL && template == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = gm_model_files_open_with(job->base, template, out, err);
    gm_mem_free(template);
    return status;
}

static enum gm_status text_import(struct gm_composed *out, const char *path, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    struct gm_model_files voice = {0};
    GM_TRY(model_files_open(job, &voice, err));
    const struct gm_text_rules rules = {.model = &voice,
                                        .vocab = out->model->vocab,
                                        .seq = job->train.seq,
                                        .pairs = job->objective == GM_OBJECTIVE_DPO,
                                        .site = job->data.kind == GM_DATA_PRIVATE,
                                        .join = (enum gm_text_join)job->data.join};
    enum gm_status status = GM_OK;
    if (gm_tokenizer_vocab(voice.tokenizer) > out->model->vocab)
        status = gm_error_set(err, GM_INVALID,
                              "%s: the tokenizer has %u tokens, the model only %u: they are of "
                              "different models",
                              job->base, gm_tokenizer_vocab(voice.tokenizer), out->model->vocab);
    else
        status = gm_dataset_import_text(out->store, path, &rules, &out->text, &out->dataset, err);
    gm_model_files_close(&voice);
    return status;
}

enum gm_status gm_compose_data_import(struct gm_composed *out, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    const struct gm_job_data *data = &job->data;
    struct gm_dataset_needs needs = {
        .vocab = out->model->vocab,
        .x = gm_model_x_desc(out->model, job->train.batch, job->train.seq),
        .y = gm_model_y_desc(out->model, job->train.batch, job->train.seq),
    };
    const bool text =
        data->kind == GM_DATA_TEXT || (data->kind == GM_DATA_PRIVATE && data->path != NULL);
    char *path = data->x != NULL ? gm_job_path(job, data->x) : pattern_of(job, data->path);
    char *y_path = data->y != NULL ? gm_job_path(job, data->y) : NULL;
    enum gm_status status;
    if (path == NULL || (data->y != NULL && y_path == NULL))
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    else if (out->dataset.field_count > 0) /* it is shared with an outline */
        status = GM_OK;
    else if (data->kind == GM_DATA_BYTES)
        status = gm_dataset_import_bytes(out->store, path, &out->dataset, err);
    else if (text)
        status = text_import(out, path, err);
    else if (data->kind == GM_DATA_TOKENS)
        status = gm_dataset_import_tokens(out->store, path, &needs, &out->dataset, err);
    else
        status = gm_dataset_import_arrays(out->store, path, y_path, &needs, &out->dataset, err);
    gm_mem_free(path);
    gm_mem_free(y_path);
    if (status != GM_OK)
        return status;
    for (uint32_t i = 0; i < out->dataset.field_count; i++)
        GM_TRY(gm_composed_blob_add(out, &out->dataset.fields[i].root, err));
    return GM_OK;
}

enum gm_status gm_compose_split(struct gm_composed *out, struct gm_split *split,
                                struct gm_error *err)
{
    struct gm_job *job = out->job;
    const uint64_t samples = gm_dataset_sample_count(&out->dataset, job->train.seq);
    if (job->train.batch_open && job->train.shards == 1 && samples > 1 &&
        samples <= job->train.batch)
        job->train.batch = samples - 1; /* one is held back */
    GM_TRY(gm_split_make(samples, job->data.validation, job->train.batch, split, err));
    gm_job_complete(job, split->train_count);
    return GM_OK;
}

void gm_compose_slices(struct gm_composed *out, const struct gm_split *split)
{
    const struct gm_job_train *train = &out->job->train;
    struct gm_recipe *recipe = &out->recipe;
    /* Rows are whole samples, whatever they hold. */
    const uint64_t seq = out->dataset.field_count == 1 ? train->seq : 0;
    uint64_t rows = train->batch / train->shards * train->eval_batches;
    if (rows > split->validation_count)
        rows = split->validation_count;
    for (uint32_t field = 0; field < GM_RECIPE_DATA_FIELDS; field++) {
        recipe->train[field] =
            gm_dataset_slice(&out->dataset, split, seq, false, field, train->seed);
        recipe->evaluate[field] =
            gm_dataset_slice(&out->dataset, split, seq, rows > 0, field, train->seed);
        recipe->evaluate[field].count = rows > 0 ? rows : 1;
    }
    recipe->evaluate_every = rows > 0 ? (uint32_t)train->eval_every : 0;
}
