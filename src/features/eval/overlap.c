/* Finds the examples that are not new: those that repeat an earlier one, and those that are in the
   training data. Examples are compared by digests of their tokens, so it does not matter how a
   file stores them or which further columns it has. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/eval/eval.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/data/files.h"
#include "training/data/text/text_record_prompt.h"
#include "training/model/private_folder.h"
#include "training/trainer/result/provenance_inputs.h"

/* Larger training data is searched only with --training-data, since tokenizing it takes minutes. */
enum { SEARCHED_BYTES_MAX = 128 << 20 };

static struct gm_eval_mark *overlap_marks(const struct gm_eval *eval)
{
    return (struct gm_eval_mark *)(void *)eval->marks.data;
}

static size_t overlap_mark_count(const struct gm_eval *eval)
{
    return eval->marks.size_bytes / sizeof(struct gm_eval_mark);
}

const struct gm_eval_mark *gm_eval_overlap_mark_at(const struct gm_eval *eval, uint64_t index)
{
    return index < overlap_mark_count(eval) ? &overlap_marks(eval)[index] : NULL;
}

/* ---- digests ---- */

static uint64_t digest_add(uint64_t digest, const uint8_t *data, size_t size_bytes)
{
    struct gm_blake3 hasher;
    gm_blake3_init(&hasher);
    gm_blake3_update(&hasher, &digest, sizeof digest);
    gm_blake3_update(&hasher, data, size_bytes);
    return gm_load_u64(gm_blake3_final(&hasher).bytes);
}

/* Returns whether only prompts are compared with the training data. Reinforcement learning sees
   only prompts, and so does an evaluation by rewards alone. */
static bool compares_prompts(const struct gm_eval *eval)
{
    return eval->source.kind == GM_SURVEY_PROMPTS || gm_eval_objective_is(eval, "grpo");
}

static uint64_t trained_tokens_hash(const struct gm_eval *eval, const struct gm_example *example)
{
    const struct gm_sample_tokens *sample = example->sides[0];
    if (!compares_prompts(eval))
        return digest_add(0, sample->ids.data, sample->ids.size_bytes);
    if (example->prompt == NULL)
        return digest_add(0, sample->ids.data,
                          gm_record_prompt_token_count(sample) * sizeof(uint32_t));
    return digest_add(0, example->prompt->tokens.ids.data, example->prompt->tokens.ids.size_bytes);
}

static enum gm_status example_wording_add(struct gm_eval *eval, const struct gm_example *example,
                                          struct gm_error *err)
{
    if (eval->wording == NULL && (eval->wording = gm_mem_new(1, sizeof *eval->wording)) == NULL)
        return gm_error_no_memory(err);
    gm_wording_add(eval->wording, example->record);
    return GM_OK;
}

enum gm_status gm_eval_example_hash_add(struct gm_eval *eval, const struct gm_example *example,
                                        struct gm_error *err)
{
    struct gm_eval_mark mark = {.lesson = trained_tokens_hash(eval, example),
                                .index = overlap_mark_count(eval)};
    mark.digest = mark.lesson;
    for (int i = 0; i < 2 && example->sides[i] != NULL; i++) {
        const struct gm_sample_tokens *side = example->sides[i];
        mark.digest = digest_add(mark.digest, side->ids.data, side->ids.size_bytes);
        mark.digest = digest_add(mark.digest, side->learned.data, side->learned.size_bytes);
    }
    gm_buf_append(&eval->marks, &mark, sizeof mark);
    return eval->marks.status == GM_OK ? example_wording_add(eval, example, err)
                                       : gm_error_no_memory(err);
}

static int u64_compare(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int indices_compare(const void *left, const void *right)
{
    const struct gm_eval_mark *a = left, *b = right;
    return u64_compare(a->index, b->index);
}

static int trained_hashes_compare(const void *left, const void *right)
{
    const struct gm_eval_mark *a = left, *b = right;
    return u64_compare(a->lesson, b->lesson);
}

/* Sorts by `lesson`, the hash of the trained tokens, and then by `digest`. Duplicates agree in
   both, so one order serves to find duplicates and to look up training examples. */
static int marks_compare(const void *left, const void *right)
{
    const struct gm_eval_mark *a = left, *b = right;
    if (a->lesson != b->lesson)
        return trained_hashes_compare(a, b);
    return a->digest != b->digest ? u64_compare(a->digest, b->digest) : indices_compare(a, b);
}

/* ---- finding the training files ---- */

struct search {
    const struct gm_eval *eval;
    size_t listed; /* The count and total size of the data files that the job's record lists. */
    uint64_t size_bytes;
    /* The set of recorded files that were found, keyed by the address of their name. */
    json_t *found;
    struct gm_buf pattern; /* A file pattern that matches the files found. */
};

/* Returns the name of an input in the job's record if it is a training data file, or else NULL. */
static const char *training_file_name(json_t *input, json_int_t *size_bytes)
{
    const char *name, *role;
    return json_unpack(input, "{s:s, s:{s:s, s:I}}", "name", &name, "annotations", "role", &role,
                       "bytes", size_bytes) == 0 &&
                   strcmp(role, "data") == 0
               ? name
               : NULL;
}

static void file_add_if_training_data(struct search *search, const char *path)
{
    const struct gm_eval *eval = search->eval;
    char key[32];
    char *pattern =
        json_object_size(search->found) < search->listed ? gm_pattern_escape(path) : NULL;
    const char *name = pattern != NULL ? gm_input_find(eval->made.record.inputs, "data", pattern,
                                                       eval->call->cancelled)
                                       : NULL;
    (void)snprintf(key, sizeof key, "%p", (const void *)name);
    if (name != NULL && json_object_get(search->found, key) == NULL &&
        json_object_set_new(search->found, key, json_null()) == 0) {
        gm_buf_append(&search->pattern, "\n", search->pattern.size_bytes > 0);
        gm_buf_append(&search->pattern, pattern, strlen(pattern));
    }
    gm_mem_free(pattern);
}

static void pattern_matches_search(struct search *search, const char *pattern)
{
    struct gm_files files;
    if (gm_files_find(pattern, &files, NULL) != GM_OK)
        return;
    for (size_t i = 0; i < files.count; i++)
        file_add_if_training_data(search, files.paths[i]);
    gm_files_fini(&files);
}

/* Looks for the training files under `folder`. The job's patterns are untrusted, so those with
   "**", which would walk a whole tree, are skipped. */
static void folder_training_files_search(struct search *search, const char *folder)
{
    const struct gm_result_job *made = &search->eval->made;
    const json_t *paths = gm_result_job_field(made, "data", "path");
    char *escaped = gm_pattern_escape(folder), path[GM_PATH_MAX];
    json_int_t size_bytes;
    for (size_t i = 0; escaped != NULL && i < gm_u64_max(1, json_array_size(paths)); i++) {
        const char *given =
            json_string_value(json_is_array(paths) ? json_array_get(paths, i) : paths);
        if (given == NULL || strstr(given, "**") != NULL || strchr(given, '\n') != NULL)
            continue;
        (void)snprintf(path, sizeof path, "%s/%s", escaped, given);
        pattern_matches_search(search, path);
    }
    gm_mem_free(escaped);
    for (size_t i = 0; i < json_array_size(made->record.inputs); i++) {
        const char *name = training_file_name(json_array_get(made->record.inputs, i), &size_bytes);
        if (name != NULL && snprintf(path, sizeof path, "%s/%s", folder, name) > 0)
            file_add_if_training_data(search, path);
    }
}

/* Searches the usual places for the training files, and also around the evaluation's data, since
   they are often stored together. */
static void files_search(struct search *search)
{
    const struct gm_eval *eval = search->eval;
    struct gm_files files;
    char path[GM_PATH_MAX], rows[GM_PATH_MAX];
    for (enum gm_eval_place place = 0; place < GM_PLACE_COUNT; place++) {
        const char *candidate = gm_eval_candidate_path(eval, place, ".", path);
        folder_training_files_search(search, candidate);
        if (gm_private_folder_find(candidate, rows))
            folder_training_files_search(search, rows);
    }
    if (gm_files_find(eval->pattern, &files, NULL) != GM_OK)
        return;
    char *folder = gm_path_folder(files.paths[0]);
    for (int up = 0; folder != NULL && up < 2; up++) {
        (void)snprintf(path, sizeof path, "%s%s", folder, up > 0 ? "/.." : "");
        folder_training_files_search(search, path);
    }
    gm_mem_free(folder);
    gm_files_fini(&files);
    pattern_matches_search(search, eval->pattern);
}

/* Returns an allocated pattern of the training files that match the recorded digests, or NULL. */
static char *training_files_find(const struct gm_eval *eval)
{
    const json_t *inputs = eval->made.record.inputs;
    struct search search = {.eval = eval, .found = json_object()};
    json_int_t size_bytes;
    for (size_t i = 0; i < json_array_size(inputs); i++) {
        if (training_file_name(json_array_get(inputs, i), &size_bytes) == NULL)
            continue;
        search.listed++;
        search.size_bytes += gm_u64_min((uint64_t)size_bytes, UINT32_MAX);
    }
    gm_buf_init(&search.pattern, SIZE_MAX);
    if (search.listed > 0 && search.size_bytes <= SEARCHED_BYTES_MAX)
        files_search(&search);
    const size_t found = json_object_size(search.found);
    if (found < search.listed)
        gm_call_log(eval->call, GM_LOG_INFO,
                    "%s, so records that were trained on may go unnoticed; --training-data names "
                    "the files to search",
                    search.size_bytes > SEARCHED_BYTES_MAX ? "the training data is large"
                    : found > 0 ? "only a part of the training data is at hand"
                                : "the training data is not at hand");
    gm_buf_append(&search.pattern, "", 1);
    char *pattern = found > 0 && search.pattern.status == GM_OK
                        ? gm_mem_copy_text((const char *)search.pattern.data)
                        : NULL;
    gm_buf_fini(&search.pattern);
    json_decref(search.found);
    return pattern;
}

/* ---- reading the training files ---- */

static enum gm_status trained_example_mark(void *ctx, const struct gm_example *example,
                                           struct gm_error *err)
{
    struct gm_eval *eval = ctx;
    const struct gm_eval_mark key = {.lesson = trained_tokens_hash(eval, example)};
    struct gm_eval_mark *marks = overlap_marks(eval), *end = marks + overlap_mark_count(eval);
    struct gm_eval_mark *at =
        bsearch(&key, marks, overlap_mark_count(eval), sizeof key, trained_hashes_compare);
    (void)err;
    if (at == NULL || at->trained)
        return GM_OK;
    while (at > marks && at[-1].lesson == key.lesson)
        at--;
    for (; at < end && at->lesson == key.lesson; at++, eval->counts.trained++)
        at->trained = true;
    return GM_OK;
}

/* Reads the training data and marks the examples that occur in it. It is read with the training
   job's columns, but with the evaluation's prompt settings. */
static enum gm_status trained_examples_mark(struct gm_eval *eval, const char *pattern,
                                            struct gm_error *err)
{
    const struct gm_example_source *own = &eval->source;
    const bool known = eval->made.source != GM_RESULT_UNKNOWN, prompts = compares_prompts(eval);
    const bool pairs = known ? gm_eval_objective_is(eval, "dpo") : own->kind == GM_SURVEY_PAIRS;
    const json_t *columns = gm_result_job_field(&eval->made, "data", "columns");
    const struct gm_subset subset = {
        (uint64_t)json_integer_value(gm_result_job_field(&eval->made, "data", "sample")),
        (uint64_t)json_integer_value(gm_result_job_field(&eval->made, "data", "sample_seed"))};
    const struct gm_example_source source = {.pattern = pattern,
                                             .speech = own->speech,
                                             .vocab = own->vocab,
                                             .columns = !known ? own->columns
                                                        : gm_examples_columns_are_valid(columns)
                                                            ? columns
                                                            : NULL,
                                             .subset = subset,
                                             .defaults = own->defaults,
                                             .kind = prompts ? GM_SURVEY_PROMPTS
                                                     : pairs ? GM_SURVEY_PAIRS
                                                             : GM_SURVEY_SAMPLES,
                                             .asks = prompts,
                                             .rewarded = own->rewarded,
                                             .seq = own->seq,
                                             .document_seq = own->document_seq,
                                             .wording = eval->wording,
                                             .stop = own->stop};
    GM_TRY(gm_examples_read(&source, trained_example_mark, eval, NULL, err));
    eval->counts.searched = true;
    return GM_OK;
}

/* Searches the training data for overlap. An error is fatal only if the user named the files. */
static enum gm_status training_overlap_search(struct gm_eval *eval, struct gm_error *err)
{
    const char *given = gm_args_value(&eval->call->args, "--training-data");
    struct gm_error why;
    if (given != NULL) {
        const enum gm_status status = trained_examples_mark(eval, given, err);
        return status == GM_OK ? GM_OK : gm_error_at(err, status, "--training-data");
    }
    char *pattern = training_files_find(eval);
    const enum gm_status status =
        pattern != NULL ? trained_examples_mark(eval, pattern, &why) : GM_OK;
    gm_mem_free(pattern);
    if (status == GM_CANCELLED)
        return gm_error_set(err, status, "%s", why.text);
    if (status != GM_OK)
        gm_call_log(eval->call, GM_LOG_INFO, "the training data could not be searched: %s",
                    why.text);
    return GM_OK;
}

/* ---- warnings ---- */

/* `paths` is a job's pattern, or its list of them. A record keeps only the last part of an absolute
   path, so a wildcard without a folder may be about any folder, and says nothing about this one.
   NOLINTNEXTLINE(misc-no-recursion): as deep as the parser */
static void same_file_names_warn(const struct gm_eval *eval, const json_t *paths)
{
    const char *trained = json_string_value(paths);
    if (trained != NULL && (strchr(trained, '/') != NULL || strpbrk(trained, "*?[") == NULL) &&
        gm_dataset_files_apart(eval->pattern, trained, NULL) == GM_INVALID)
        gm_call_log(eval->call, GM_LOG_WARN,
                    "the job's data was named %.200s too; if the model has learned these records, "
                    "a gain on them means little",
                    trained);
    for (size_t i = 0; i < json_array_size(paths); i++)
        same_file_names_warn(eval, json_array_get(paths, i));
}

/* Warns if the model was trained on the evaluation's data. File names are compared only as a
   fallback, when the training data itself could not be searched. */
static void training_overlap_warn(const struct gm_eval *eval)
{
    const struct gm_eval_counts *counts = &eval->counts;
    const char *file =
        gm_input_find(eval->made.record.inputs, "data", eval->pattern, eval->call->cancelled);
    /* A job with "data.sample" has trained on only some records of its files. */
    const bool is_part =
        counts->searched && gm_result_job_field(&eval->made, "data", "sample") != NULL;
    if (file != NULL && !is_part)
        gm_call_log(eval->call, GM_LOG_WARN,
                    "the model was trained on %.200s, so a gain on it means little", file);
    else if (counts->trained > 0)
        gm_call_log(eval->call, GM_LOG_WARN,
                    "%llu of the %llu records %s in the data that the model was trained on, so a "
                    "gain on them means little",
                    (unsigned long long)counts->trained, (unsigned long long)counts->examples,
                    counts->trained == 1 ? "is" : "are");
    else if (!counts->searched)
        same_file_names_warn(eval, gm_result_job_field(&eval->made, "data", "path"));
}

enum gm_status gm_eval_overlap_find(struct gm_eval *eval, struct gm_error *err)
{
    struct gm_eval_mark *marks = overlap_marks(eval);
    struct gm_eval_counts *counts = &eval->counts;
    qsort(marks, overlap_mark_count(eval), sizeof *marks, marks_compare);
    for (size_t i = 0; i < overlap_mark_count(eval); i++) {
        const bool repeats = i > 0 && marks[i].digest == marks[i - 1].digest;
        marks[i].first = repeats ? marks[i - 1].first : marks[i].index;
        counts->repeated += repeats;
    }
    GM_TRY(training_overlap_search(eval, err));
    qsort(marks, overlap_mark_count(eval), sizeof *marks, indices_compare);
    training_overlap_warn(eval);
    if (counts->repeated > 0)
        gm_call_log(eval->call, GM_LOG_WARN,
                    "%llu of the %llu records repeat%s an earlier one; the intervals count each "
                    "record once",
                    (unsigned long long)counts->repeated, (unsigned long long)counts->examples,
                    counts->repeated == 1 ? "s" : "");
    return GM_OK;
}
