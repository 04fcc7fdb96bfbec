#include "training/trainer/compose/compose_data.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/text/model_files.h"
#include "training/data/files.h"
#include "training/data/held_out.h"
#include "training/data/packing.h"
#include "training/model/families/exported.h"
#include "training/model/private_folder.h"
#include "training/trainer/compose/compose_batches.h"
#include "training/trainer/compose/compose_documents.h"
#include "training/trainer/compose/compose_exported.h"
#include "training/trainer/compose/compose_validation.h"
#include "training/trainer/compose/compose_weights.h"
#include "training/trainer/result/result_prompting.h"

/* The job's folder is escaped, so that its characters are never taken as wildcards. */
static void folder_append(struct gm_buf *list, const struct gm_job *job, const char *name)
{
    char room[GM_PATH_MAX];
    char *folder = gm_pattern_escape(gm_private_file_locate(job->folder, name, room));
    if (folder == NULL)
        list->status = GM_NO_MEMORY;
    else
        gm_buf_append(list, folder, strlen(folder));
    gm_buf_append(list, "/", 1);
    gm_mem_free(folder);
}

char *gm_compose_files_pattern(const struct gm_job *job, const char *field)
{
    const json_t *given = json_object_get(json_object_get(job->doc->root, "data"), field);
    struct gm_buf list;
    gm_buf_init(&list, SIZE_MAX);
    for (size_t i = 0; i == 0 || i < json_array_size(given); i++) {
        const char *at = json_string_value(json_is_array(given) ? json_array_get(given, i) : given);
        gm_buf_append(&list, "\n", i > 0);
        if (!gm_path_is_absolute(at))
            folder_append(&list, job, at);
        for (; *at != '\0'; at++) {
            const bool escaped = at[0] == '\\' && at[1] != '\0';
            gm_buf_append(&list, "\\", escaped || at[0] == '\n');
            at += escaped;
            gm_buf_append(&list, at, 1);
        }
    }
    gm_buf_append(&list, "", 1);
    char *pattern = list.status == GM_OK ? gm_mem_copy_text((const char *)list.data) : NULL;
    gm_buf_fini(&list);
    return pattern;
}

/* ---- the tokenizer and the template ---- */

enum gm_status gm_compose_files_open(const struct gm_job *job, struct gm_model_files *out,
                                     struct gm_error *err)
{
    char *template = job->chat_template != NULL ? gm_job_path(job, job->chat_template) : NULL;
    if (job->chat_template != NULL && template == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = gm_model_files_open_adapted(
        job->base, job->tokenizer_from ? job->from : NULL, template, out, err);
    gm_mem_free(template);
    return status;
}

static enum gm_status template_inherit(struct gm_job *job, struct gm_error *err)
{
    bool own = false;
    GM_TRY(gm_model_files_has_own_template(job->from, job->base, &own, err));
    if (!own)
        return GM_OK;
    json_t *path = json_sprintf("%s/chat_template.jinja", job->adapter.from);
    if (json_object_set_new(job->doc->root, "chat_template", path) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    job->chat_template = json_string_value(path);
    return GM_OK;
}

/* Uses the tokenizer of the continued adapter if it really differs from the base's. Most adapters
   have their base's tokenizer, though not always byte for byte. Such a job keeps the base's files,
   and therefore its hash. */
static void tokenizer_inherit(struct gm_job *job, uint32_t vocab)
{
    struct gm_model_files base = {0}, own = {0};
    struct gm_error why;
    const bool of_base = gm_compose_files_open(job, &base, NULL) == GM_OK;
    job->tokenizer_from = true;
    enum gm_status status = gm_compose_files_open(job, &own, &why);
    if (status == GM_OK && gm_tokenizer_vocab_size(own.tokenizer) > vocab)
        status = gm_error_set(&why, GM_INVALID, "it has %u tokens, the model only %u",
                              gm_tokenizer_vocab_size(own.tokenizer), vocab);
    job->tokenizer_from = status == GM_OK && (!of_base || gm_model_files_differ(&own, &base));
    if (job->tokenizer_from && of_base)
        gm_warn(&job->warnings, "the tokenizer of %s is used, which differs from the base's",
                job->adapter.from);
    if (status != GM_OK && of_base)
        gm_warn(&job->warnings, "the base's tokenizer is used, and not that of %s: %s",
                job->adapter.from, why.text);
    gm_model_files_close(&base);
    gm_model_files_close(&own);
}

/* Warns if the job names another chat template than the continued adapter was trained with, which
   may be a mistake. If it is the same template without the adapter's defaults, the job inherits
   those defaults, unless it names the adapter's own file that is kept without them. */
static enum gm_status template_compare(struct gm_job *job, struct gm_error *err)
{
    struct gm_model_files given = {0}, before = {0};
    enum gm_status status = GM_OK;
    if (gm_compose_files_open(job, &given, NULL) == GM_OK &&
        gm_model_files_open_adapted(job->base, job->from, NULL, &before, NULL) == GM_OK &&
        json_object_size(before.templates) > 0 &&
        !json_equal(json_object_get(given.templates, "default"),
                    json_object_get(before.templates, "default"))) {
        const char *file = gm_path_name(job->chat_template);
        if (!gm_prompting_is_original(job->from, &given, &before))
            gm_warn(&job->warnings, "%s was trained with another chat template than %s",
                    job->adapter.from, job->chat_template);
        else if (strcmp(file, gm_prompting_original_file) != 0)
            status = template_inherit(job, err);
    }
    gm_model_files_close(&given);
    gm_model_files_close(&before);
    return status;
}

enum gm_status gm_compose_files_inherit(struct gm_composed *out, struct gm_error *err)
{
    struct gm_job *job = out->job;
    if (job->from == NULL)
        return GM_OK;
    if (job->chat_template == NULL)
        GM_TRY(template_inherit(job, err));
    else
        GM_TRY(template_compare(job, err));
    if (!job->source.as_released)
        tokenizer_inherit(job, out->model->vocab);
    return GM_OK;
}

/* ---- importing ---- */

struct gm_record_defaults gm_compose_record_defaults(const struct gm_job *job)
{
    return (struct gm_record_defaults){job->data.chat, job->data.system,
                                       job->data.chat_template_kwargs};
}

static enum gm_status columns_check(const struct gm_job *job, struct gm_error *err)
{
    const char *field;
    json_t *column;
    json_object_foreach((json_t *)job->data.columns, field, column)
    {
        char path[GM_JSON_PATH_CHARS];
        if (!json_is_null(column) && !gm_dataset_field_known(field))
            return gm_json_fail(job->doc, gm_json_path(path, "data.columns", field), GM_INVALID,
                                err,
                                "is no field of a record; the field comes first and its column "
                                "second, as in {\"instruction\": \"question\"}");
    }
    return GM_OK;
}

enum gm_status gm_compose_text_rules_open(const struct gm_composed *composed, bool validation,
                                          struct gm_model_files *files, struct gm_text_rules *out,
                                          struct gm_error *err)
{
    const struct gm_job *job = composed->job;
    GM_TRY(columns_check(job, err));
    GM_TRY(gm_compose_files_open(job, files, err));
    *out =
        (struct gm_text_rules){.model = files,
                               .vocab = composed->model->vocab,
                               .seq = job->train.seq,
                               .pairs = job->objective == GM_OBJECTIVE_DPO,
                               .site = job->data.kind == GM_DATA_PRIVATE,
                               .join = (enum gm_text_join)job->data.join,
                               .columns = job->data.columns,
                               .subset = {validation ? 0 : job->data.sample, job->data.sample_seed},
                               .on_records = job->source.on_records,
                               .ctx = job->source.ctx,
                               .defaults = gm_compose_record_defaults(job),
                               .thread_count = job->source.thread_count,
                               .validation = validation,
                               .as_released = job->source.as_released,
                               .allowed = job->allowed};
    const uint32_t vocab = gm_tokenizer_vocab_size(files->tokenizer);
    if (vocab <= out->vocab)
        return GM_OK;
    gm_model_files_close(files);
    return gm_error_set(
        err, GM_INVALID,
        "%s: the tokenizer has %u tokens, the model only %u: if tokens were added, resize the "
        "model in transformers (resize_token_embeddings(len(tokenizer)), then save_pretrained) "
        "and train the new rows; an adapter does that with \"modules_to_save\": "
        "[\"embed_tokens\", \"lm_head\"]",
        job->base, vocab, out->vocab);
}

/* The resolved paths of the job's data files. A member is NULL if the job names no such file. */
struct paths {
    char *training, *y, *validation, *validation_y;
};

static enum gm_status files_import(struct gm_composed *out, const struct paths *paths,
                                   bool validation, struct gm_record_sizes *sizes,
                                   struct gm_buf *digests, struct gm_dataset *dataset,
                                   struct gm_error *err)
{
    const struct gm_job *job = out->job;
    const char *path = validation ? paths->validation : paths->training;
    const struct gm_dataset_needs needs = {
        .vocab = out->model->vocab,
        .x = gm_model_x_desc(out->model, job->train.batch, job->train.seq),
        .y = gm_model_y_desc(out->model, job->train.batch, job->train.seq),
        .finite = job->allowed & GM_CHECK_NON_FINITE ? GM_FINITE_WAIVED : GM_FINITE_UNLESS_ALLOWED,
    };
    const char *y_path = validation ? paths->validation_y : paths->y;
    if (gm_exported_of(out->model) != NULL)
        return gm_compose_fields_import(out->store, gm_exported_of(out->model), path, y_path,
                                        needs.finite, dataset, err);
    if (job->data.x != NULL)
        return gm_dataset_import_arrays(out->store, path, y_path, &needs, dataset, err);
    if ((job->data.kind == GM_DATA_BYTES || job->data.kind == GM_DATA_TOKENS) &&
        (job->allowed & GM_CHECK_LFS_POINTERS) == 0)
        GM_TRY(gm_files_pointer_check(path, err));
    if (job->data.kind == GM_DATA_BYTES)
        return gm_dataset_import_bytes(out->store, path, dataset, err);
    if (job->data.kind == GM_DATA_TOKENS)
        return gm_dataset_import_tokens(out->store, path, &needs, dataset, err);
    struct gm_model_files files = {0};
    struct gm_text_rules rules;
    GM_TRY(gm_compose_text_rules_open(out, validation, &files, &rules, err));
    rules.sizes = sizes;
    const enum gm_status status =
        gm_documents_import(out->store, path, &rules, &out->text, digests, dataset, err);
    gm_model_files_close(&files);
    return status;
}

/* Adds the validation files' blobs to the job's list, with a reference to each. A blob that is
   already listed is skipped. */
static enum gm_status validation_blobs_add(struct gm_composed *out, struct gm_error *err)
{
    const struct gm_dataset *dataset = &out->dataset;
    for (uint32_t i = 0; i < dataset->field_count && dataset->validation[i].desc.rank > 0; i++) {
        const struct gm_hash *root = &dataset->validation[i].root;
        bool listed = false;
        for (size_t j = 0; j < out->blob_count; j++)
            listed = listed || gm_hash_equal(&out->blobs[j], root);
        if (listed)
            continue;
        GM_TRY(gm_composed_blob_add(out, root, err));
        (void)gm_blob_store_hold(out->store, root);
    }
    return GM_OK;
}

static enum gm_status blobs_list(struct gm_composed *out, struct gm_error *err)
{
    for (uint32_t i = 0; i < out->dataset.field_count; i++)
        GM_TRY(gm_composed_blob_add(out, &out->dataset.fields[i].root, err));
    return validation_blobs_add(out, err);
}

static enum gm_status held_out_tail_check(struct gm_composed *out, const struct gm_samples *samples,
                                          uint64_t count, struct gm_error *err)
{
    bool differs;
    GM_TRY(gm_held_out_distribution_differs(samples, count, &differs, err));
    out->text.unlike_tail = differs ? count : 0;
    return GM_OK;
}

/* Moves the held-out rows to the end of the dataset. */
static enum gm_status rows_hold_out(struct gm_composed *out, const bool *held, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    const uint64_t count = out->split.held_count;
    if (count == 0 || count == out->split.sample_count)
        return GM_OK;
    if (out->split.unheld_count > 0)
        return gm_held_out_rows_move(&out->dataset, held, err);
    if (job->data.held_out == GM_HELD_OUT_SHUFFLED)
        return job->traits->keeps_repeats_together
                   ? gm_held_out_rows_move(&out->dataset, held, err)
                   : gm_held_out_draw(&out->dataset, count, job->train.seed, err);
    if (job->data.held_out == GM_HELD_OUT_TAIL && job->data.kind == GM_DATA_TEXT)
        return held_out_tail_check(out, &(struct gm_samples){.data = out->dataset}, count, err);
    return GM_OK;
}

/* Holds out the validation rows. `validation` is empty without validation files. A stream of bytes
   or tokens has no rows to compare, and is split later. */
static enum gm_status rows_split(struct gm_composed *out, struct gm_dataset *validation,
                                 struct gm_error *err)
{
    const struct gm_samples training = {.data = out->dataset}, files = {.data = *validation};
    const bool apart = validation->field_count > 0;
    bool *held;
    if (out->dataset.field_count == 1)
        return GM_OK;
    enum gm_status status =
        gm_compose_held_out_samples_mark(out, &training, apart ? &files : NULL, &held, err);
    if (status == GM_OK)
        status = rows_hold_out(out, held, err);
    if (status == GM_OK && apart && out->split.unheld_count > 0)
        status = gm_held_out_rows_move(validation, held + gm_samples_count(&training), err);
    gm_mem_free(held);
    return status;
}

static enum gm_status rows_import(struct gm_composed *out, const struct paths *paths,
                                  struct gm_record_sizes *sizes, struct gm_dataset *validation,
                                  struct gm_error *err)
{
    struct gm_buf digests;
    gm_buf_init(&digests, SIZE_MAX);
    enum gm_status status = files_import(out, paths, false, sizes, &digests, &out->dataset, err);
    const uint64_t count = digests.size_bytes / sizeof(uint64_t);
    if (status == GM_OK && paths->validation != NULL)
        status = files_import(out, paths, true, NULL, &digests, validation, err);
    if (status == GM_OK)
        status = rows_split(out, validation, err);
    const struct gm_split_samples documents = {.digests = (const void *)digests.data,
                                               .count = count,
                                               .end = digests.size_bytes / sizeof(uint64_t)};
    if (status == GM_OK && out->text.joined)
        status = gm_compose_joined_repeats_check(out, &documents, err);
    gm_buf_fini(&digests);
    return status;
}

/* Packs the samples into rows. They are held out first, so that the validation samples are the same
   as without packing. */
static enum gm_status samples_pack(struct gm_composed *out, const struct gm_samples *samples,
                                   const struct gm_samples *files, const bool *held,
                                   struct gm_dataset *validation, struct gm_error *err)
{
    const uint32_t seq = (uint32_t)out->job->train.seq;
    const uint64_t count = gm_samples_count(samples), held_count = out->split.held_count;
    if (held_count == count)
        return gm_split_make(count, held_count, 1, &(struct gm_split){0}, err);
    if (held_count > 0 && out->job->data.held_out == GM_HELD_OUT_TAIL)
        GM_TRY(held_out_tail_check(out, samples, held_count, err));
    for (uint64_t i = 0, first; i < count; i++) {
        out->text.packed += !held[i];
        out->text.packed_tokens += held[i] ? 0 : gm_samples_place(samples, i, &first);
    }
    GM_TRY(gm_packing_rows_write(samples, held, false, seq, &out->dataset, err));
    if (files != NULL)
        return gm_packing_rows_write(files, held + count, true, seq, validation, err);
    return held_count > 0 ? gm_packing_rows_write(samples, held, true, seq, validation, err)
                          : GM_OK;
}

static enum gm_status packed_import(struct gm_composed *out, const struct paths *paths,
                                    struct gm_dataset *validation, struct gm_error *err)
{
    struct gm_job_documents *read = out->documents;
    const uint64_t seq = out->job->train.seq;
    struct gm_samples samples = {0}, file_samples = {0};
    struct gm_samples *files = paths->validation != NULL ? &file_samples : NULL;
    bool *held = NULL;
    enum gm_status status =
        gm_documents_cut(&read->training, seq, paths->training, &out->text, &samples, err);
    if (status == GM_OK && files != NULL)
        status =
            gm_documents_cut(&read->validation, seq, paths->validation, &out->text, files, err);
    if (status == GM_OK)
        status = gm_compose_held_out_samples_mark(out, &samples, files, &held, err);
    if (status == GM_OK)
        status = samples_pack(out, &samples, files, held, validation, err);
    gm_mem_free(held);
    gm_buf_fini(&samples.sequences);
    gm_buf_fini(&file_samples.sequences);
    gm_dataset_fini(&read->training.data);
    gm_dataset_fini(&read->validation.data);
    return status;
}

/* Imports the training and validation data. `validation` stays empty if its samples are the last
   ones of the dataset. */
static enum gm_status data_splits_import(struct gm_composed *out, const struct paths *paths,
                                         struct gm_record_sizes *sizes,
                                         struct gm_dataset *validation, struct gm_error *err)
{
    if (out->job->data.batched || out->job->data.packing)
        GM_TRY(gm_compose_documents_read(out, paths->training, paths->validation, err));
    if (out->job->data.batched)
        return gm_compose_batches(out, paths->training, paths->validation, validation, err);
    if (out->job->data.packing) {
        GM_TRY(gm_documents_measure(&out->documents->training, sizes, err));
        return packed_import(out, paths, validation, err);
    }
    return rows_import(out, paths, sizes, validation, err);
}

static enum gm_status data_import(struct gm_composed *out, const struct paths *paths,
                                  struct gm_error *err)
{
    struct gm_dataset validation = {0};
    if (paths->validation != NULL && paths->y == NULL)
        GM_TRY(gm_dataset_files_apart(paths->training, paths->validation, err));
    struct gm_record_sizes sizes;
    gm_buf_init(&sizes.list, SIZE_MAX);
    enum gm_status status = data_splits_import(out, paths, &sizes, &validation, err);
    /* The estimate is only advice, so its failure does not fail the job. */
    if (status == GM_OK && !out->job->traits->packs_steps && out->job->data.kind == GM_DATA_TEXT &&
        gm_compose_packing_gain_estimate(out, &sizes.list, NULL) != GM_OK)
        out->upgrade_gain = 0;
    gm_buf_fini(&sizes.list);
    for (uint32_t i = 0; i < validation.field_count; i++)
        out->dataset.validation[i] = validation.fields[i];
    if (status == GM_OK)
        status = blobs_list(out, err);
    gm_dataset_fini(&validation);
    return status;
}

/* Returns the path or pattern in the job's data `field`, or NULL unless `named`. If memory runs
   out, it also clears *made. */
static char *path_make(const struct gm_job *job, const char *field, bool named, bool *made)
{
    const json_t *given = json_object_get(json_object_get(job->doc->root, "data"), field);
    if (!named)
        return NULL;
    char *path = job->data.x != NULL ? gm_job_path(job, json_string_value(given))
                                     : gm_compose_files_pattern(job, field);
    *made = *made && path != NULL;
    return path;
}

static enum gm_status paths_import(struct gm_composed *out, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    const bool arrays = job->data.x != NULL, apart = job->data.validation_path != NULL;
    bool made = true;
    struct paths paths;
    paths.training = path_make(job, arrays ? "x" : "path", true, &made);
    paths.y = path_make(job, "y", arrays, &made);
    paths.validation = path_make(job, arrays ? "validation_x" : "validation", apart, &made);
    paths.validation_y = path_make(job, "validation_y", arrays && apart, &made);
    const enum gm_status status =
        made ? data_import(out, &paths, err) : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(paths.training);
    gm_mem_free(paths.y);
    gm_mem_free(paths.validation);
    gm_mem_free(paths.validation_y);
    return status;
}

/* Refuses a default "seq" that damages many records. Whoever sets one has chosen that loss, as with
   the fixed default of version 1, and with "join": "none". */
static enum gm_status truncation_check(const struct gm_composed *out, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    const struct gm_text_facts *text = &out->text;
    const struct gm_seq_loss loss = {text->cut, text->dropped, text->documents};
    char phrase[GM_SEQ_LOSS_CHARS];
    if ((job->allowed & GM_CHECK_TRUNCATION) != 0 || !job->train.seq_open ||
        !job->traits->packs_steps || job->data.join == GM_JOIN_NONE ||
        !gm_check_share_exceeds(loss.truncated + loss.dropped, loss.records, GM_SEQ_LOSS_PERCENT))
        return GM_OK;
    (void)gm_json_fail(
        job->doc, "train.seq", GM_INVALID, err,
        "the default of %" PRIu64 " tokens %s, which is over %d %%; the longest has %" PRIu64
        " tokens, and the model's context %" PRIu32
        ". Set this field, shorten the records, or take a base with a longer context",
        job->train.seq, gm_seq_loss_text(phrase, loss), GM_SEQ_LOSS_PERCENT, text->longest,
        out->model->positions);
    return gm_check_refuse(GM_CHECK_TRUNCATION, err);
}

enum gm_status gm_compose_data_import(struct gm_composed *out, struct gm_error *err)
{
    /* The dataset came from an outline of the job. */
    const bool shared = out->dataset.field_count > 0;
    GM_TRY(shared ? blobs_list(out, err) : paths_import(out, err));
    if (!shared && out->job->data.kind == GM_DATA_TEXT)
        GM_TRY(truncation_check(out, err));
    if (out->text.spaced)
        gm_warn(&out->job->warnings,
                "tokenizer.json puts a space after every special token, and Gradmill follows it. "
                "AutoTokenizer of transformers 5 does not, so load the result's tokenizer with "
                "PreTrainedTokenizerFast, or it is prompted with other tokens than it has learned");
    return GM_OK;
}

static enum gm_status files_split(const struct gm_composed *out, struct gm_split *split,
                                  struct gm_error *err)
{
    const struct gm_job *job = out->job;
    const struct gm_dataset validation = {.field_count = out->dataset.field_count,
                                          .fields = {out->dataset.validation[0]}};
    /* rows_split has put the rows that are not held out first, and packing has left them out. */
    split->validation_first = job->data.packing ? 0 : out->split.unheld_count;
    split->validation_count =
        gm_dataset_sample_count(&validation, job->train.seq) - split->validation_first;
    if (split->validation_count > 0)
        return GM_OK;
    return gm_json_fail(job->doc, "data.validation", GM_INVALID, err,
                        "%s is too short for one sample of %" PRIu64 " tokens",
                        job->data.validation_path, job->train.seq + 1);
}

/* Explains why the job has too few samples for a batch. The cause may be that many were dropped. */
static enum gm_status too_few_samples_explain(const struct gm_composed *out, struct gm_error *err)
{
    if (out->job->data.packing)
        return gm_json_fail(out->job->doc, "train.batch", GM_INVALID, err,
                            "with packing it counts rows, and the %" PRIu64
                            " training samples fill only %" PRIu64 "; lower it, or \"seq\"",
                            out->text.packed, out->dataset.fields[0].desc.dims[0]);
    if (out->text.dropped == 0 && err != NULL) {
        const struct gm_error why = *err;
        return gm_error_set(err, GM_INVALID, "%s; add data%s%s", why.text,
                            out->job->train.batch > 1 ? ", or lower \"batch\" in \"train\"" : "",
                            out->job->data.validation > 0 ? ", or set \"validation\": 0 in \"data\""
                                                          : "");
    }
    return gm_error_at(err, GM_INVALID,
                       "%" PRIu64 " of %" PRIu64 " documents are dropped because the prompt alone "
                       "fills \"seq\": %" PRIu64,
                       out->text.dropped, out->text.documents, out->job->train.seq);
}

/* Shrinks the default batch to fit a small dataset. One sample is left for validation even if the
   job has no validation, because the hashes of existing jobs depend on that. */
static void batch_shrink(struct gm_job *job, uint64_t samples, bool apart)
{
    job->train.batch = apart || samples == 1 ? samples : samples - 1;
    if (job->train.batch < samples && job->data.validation == 0)
        gm_warn(&job->warnings,
                "a batch has %" PRIu64 " of the %" PRIu64 " samples; \"batch\": %" PRIu64
                " in \"train\" puts all of them into each step",
                job->train.batch, samples, samples);
}

static enum gm_status slices_fill(struct gm_composed *out, const struct gm_split *split,
                                  struct gm_error *err)
{
    const struct gm_job_train *train = &out->job->train;
    struct gm_recipe *recipe = &out->recipe;
    /* Only a stream of bytes or tokens is cut by `seq`. In other datasets, each row is one
       sample. */
    const uint64_t seq = out->dataset.field_count == 1 ? train->seq : 0;
    const bool evaluates = split->validation_count > 0;
    for (uint32_t field = 0; field < GM_RECIPE_DATA_FIELDS; field++) {
        recipe->train[field] =
            gm_dataset_slice(&out->dataset, split, seq, false, field, train->seed);
        recipe->evaluate[field] =
            gm_dataset_slice(&out->dataset, split, seq, evaluates, field, train->seed);
    }
    recipe->evaluate_every = evaluates ? (uint32_t)train->eval_every : 0;
    return evaluates ? gm_compose_evaluation_rows_split(out, split->validation_count, err) : GM_OK;
}

enum gm_status gm_compose_split(struct gm_composed *out, struct gm_error *err)
{
    struct gm_job *job = out->job;
    struct gm_split split;
    const bool apart = out->dataset.validation[0].desc.rank > 0;
    const uint64_t samples = gm_dataset_sample_count(&out->dataset, job->train.seq);
    if (job->train.batch_open && job->train.shards == 1 && samples > 0 &&
        samples <= job->train.batch)
        batch_shrink(job, samples, apart || job->data.packing);
    const uint64_t held_count = out->dataset.field_count == 1
                                    ? gm_compose_holdout_count(job, samples)
                                    : out->split.held_count;
    if (gm_split_make(samples, apart ? 0 : held_count, job->train.batch, &split, err) != GM_OK)
        return too_few_samples_explain(out, err);
    if (apart)
        GM_TRY(files_split(out, &split, err));
    gm_job_complete(job, split.train_count);
    return slices_fill(out, &split, err);
}
