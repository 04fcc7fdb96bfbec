#include "features/eval/baseline.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "training/model/adapter.h"
#include "training/model/fingerprint.h"
#include "training/trainer/result/provenance_inputs.h"

struct choice {
    struct gm_eval *eval;
    const struct gm_pretrained *result;
    uint32_t *positions;
    struct gm_baseline *out;
};

static void path_set(char out[static GM_PATH_MAX], const char *path)
{
    (void)snprintf(out, GM_PATH_MAX, "%s", path != NULL ? path : "");
}

/* ---- opening ---- */

static bool is_adapter(const char *path)
{
    char *folder = gm_result_locate(path);
    const bool found = folder != NULL && gm_pretrained_has(folder, gm_adapter_config_file);
    gm_mem_free(folder);
    return found;
}

const char *gm_baseline_adapter_base_path(const struct gm_args *args, const char *model)
{
    const char *base = gm_args_value(args, "--base");
    return base != NULL && is_adapter(model) && !is_adapter(base) ? base : NULL;
}

/* Opens an adapter on the given base model. Fails if that is not the base that the adapter was
   trained on, since the combination would be a different model. */
static enum gm_status adapter_open_on_base(const char *adapter, const char *base,
                                           struct gm_pretrained *out, struct gm_error *err)
{
    GM_TRY(gm_result_open(adapter, base, out, err));
    char *located = gm_result_locate(adapter);
    const enum gm_status status =
        located != NULL ? gm_fingerprint_compare(out->weights, base, located, NULL, err)
                        : gm_error_no_memory(err);
    gm_mem_free(located);
    if (status != GM_OK)
        gm_pretrained_close(out);
    return status;
}

enum gm_status gm_baseline_result_open(struct gm_call *call, const char *model,
                                       struct gm_pretrained *out, struct gm_error *err)
{
    const char *base = gm_baseline_adapter_base_path(&call->args, model);
    if (base == NULL && gm_args_has(&call->args, "--base") && gm_args_has(&call->args, "--against"))
        return gm_error_set(err, GM_USAGE,
                            "--base and --against both name a model to compare with; give one");
    if (base == NULL)
        return gm_result_open(model, NULL, out, err);
    const enum gm_status status = adapter_open_on_base(model, base, out, err);
    if (status == GM_INVALID)
        gm_text_append(err->text, sizeof err->text,
                       "; --base says where an adapter's own base is, and --against names a model "
                       "to compare with");
    return status;
}

enum gm_status gm_eval_tokenizer_open(const struct gm_pretrained *source, const char *name,
                                      struct gm_token_io *out, struct gm_error *err)
{
    if (!source->model->tokens)
        return gm_error_set(err, GM_UNSUPPORTED, "%s: not a model of text", name);
    char *adapter = source->adapted != NULL ? gm_result_locate(name) : NULL;
    const enum gm_status status =
        source->adapted == NULL || adapter != NULL
            ? gm_token_io_open(source->folder, adapter, source->model->vocab, out, err)
            : gm_error_no_memory(err);
    gm_mem_free(adapter);
    return status;
}

/* Checks that both models use the same tokenizer, since losses are comparable only over the same
   tokens. Also lowers the vocabulary and context to what both support. */
static enum gm_status tokens_check(const struct choice *choice, const struct gm_pretrained *other,
                                   const char *path, struct gm_error *err)
{
    struct gm_example_source *source = &choice->eval->source;
    struct gm_token_io speech = {0};
    enum gm_status status = gm_eval_tokenizer_open(other, path, &speech, err);
    if (status == GM_OK &&
        (speech.kind != source->speech->kind ||
         (speech.kind == GM_TOKEN_IO_WORDS &&
          !gm_tokenizer_equal(speech.voice.tokenizer, source->speech->voice.tokenizer))))
        status = gm_error_set(err, GM_INVALID,
                              "%s has another tokenizer than %s, so their figures cannot be paired",
                              path, choice->eval->folder);
    gm_token_io_close(&speech);
    GM_TRY(status);
    source->vocab = (uint32_t)gm_u64_min(source->vocab, other->model->vocab);
    *choice->positions = (uint32_t)gm_u64_min(*choice->positions, other->model->kept_positions);
    return GM_OK;
}

/* Makes the model at `path`, which will be loaded separately from the result, the baseline. `base`
   is NULL unless that model is an adapter. */
static enum gm_status baseline_select(const struct choice *choice, enum gm_baseline_kind kind,
                                      const char *path, const char *base, struct gm_error *err)
{
    struct gm_pretrained other;
    struct gm_baseline taken = {.kind = kind};
    GM_TRY(base != NULL ? adapter_open_on_base(path, base, &other, err)
                        : gm_result_open(path, NULL, &other, err));
    gm_call_warn(choice->eval->call, &other.warnings);
    const enum gm_status status = tokens_check(choice, &other, path, err);
    gm_pretrained_close(&other);
    path_set(taken.path, path);
    path_set(taken.base, base);
    if (status == GM_OK)
        *choice->out = taken;
    return status;
}

/* ---- finding the job's inputs ---- */

static bool is_input(const struct gm_eval *eval, const char *role, const char *path)
{
    const atomic_bool *cancelled = eval->call->cancelled;
    if (strcmp(role, "weights") != 0)
        return gm_path_is_folder(path) &&
               gm_result_job_has_input_folder(&eval->made, role, path, cancelled);
    char *pattern = gm_pattern_escape(path);
    const bool found = pattern != NULL &&
                       gm_input_find(eval->made.record.inputs, role, pattern, cancelled) != NULL;
    gm_mem_free(pattern);
    return found;
}

/* Searches for an input of the training job, and accepts only files with the recorded digests. The
   path stays relative if it can, which is easier to read in messages. */
static bool input_find(const struct gm_eval *eval, const char *role, const char *named,
                       char out[static GM_PATH_MAX])
{
    const char *const names[] = {named, gm_path_last_part(named)};
    char path[GM_PATH_MAX];
    for (int i = 0; i < (names[1] != named ? 2 : 1); i++) {
        for (enum gm_eval_place place = 0; place < GM_PLACE_COUNT; place++) {
            if (!is_input(eval, role, gm_eval_candidate_path(eval, place, names[i], path)))
                continue;
            if (gm_path_is_same(path, named))
                path_set(out, named);
            else if (gm_path_resolve(path, out, NULL) != GM_OK)
                path_set(out, path);
            return true;
        }
    }
    return false;
}

/* Looks for a folder with the base model's name, the best guess when no digests match. */
static bool base_guess(const struct gm_eval *eval, const char *named, char out[static GM_PATH_MAX])
{
    char path[GM_PATH_MAX];
    for (enum gm_eval_place place = 0; place <= GM_PLACE_CURRENT; place++) {
        if (gm_pretrained_has(gm_eval_candidate_path(eval, place, named, path), "config.json") &&
            !gm_path_is_same(path, eval->folder) && gm_path_resolve(path, out, NULL) == GM_OK)
            return true;
    }
    return false;
}

/* Takes a base model from the Hub cache as the baseline, preferring the commit that the job
   recorded. */
static enum gm_status hub_base_select(const struct choice *choice, const char *named,
                                      struct gm_error *err)
{
    const char *pinned = choice->eval->made.pinned;
    if (gm_path_is_same(named, choice->eval->folder))
        return gm_error_set(err, GM_NOT_FOUND, "it had the same name as the result");
    if (pinned[0] != '\0' && baseline_select(choice, GM_BASELINE_BASE, pinned, NULL, err) == GM_OK)
        return GM_OK;
    GM_TRY(baseline_select(choice, GM_BASELINE_BASE, named, NULL, err));
    if (pinned[0] != '\0')
        gm_call_log(choice->eval->call, GM_LOG_WARN,
                    "the result was trained from another commit of its base than the one that is "
                    "here; `gradmill pull %s` fetches the right one",
                    pinned);
    return GM_OK;
}

/* Finds the base model of a result that is not an adapter. If it is not found, this only warns, and
   the result is evaluated alone. */
static void base_model_find(const struct choice *choice, const char *named)
{
    struct gm_eval *eval = choice->eval;
    struct gm_error why;
    char path[GM_PATH_MAX];
    const bool certain = input_find(eval, "base", named, path);
    const bool local = certain || base_guess(eval, named, path);
    if ((local ? baseline_select(choice, GM_BASELINE_BASE, path, NULL, &why)
               : hub_base_select(choice, named, &why)) != GM_OK)
        gm_call_log(eval->call, GM_LOG_WARN, "the base is left out (--base names its place): %s",
                    why.text);
    else if (local)
        gm_call_log(eval->call, certain ? GM_LOG_INFO : GM_LOG_WARN,
                    "the job calls the base only \"%.200s\", so %.400s is taken for it; %s", named,
                    path,
                    certain ? "it has the recorded digests"
                            : "no recorded digests confirm that, and --base names another");
}

/* ---- choosing ---- */

static enum gm_status parent_open(const struct gm_model *adapted, const char *parent,
                                  struct gm_weights **out, struct gm_error *err)
{
    char *path = gm_path_join(parent, gm_adapter_weights_file);
    const enum gm_status status =
        path != NULL ? gm_weights_open(adapted, path, out, err) : gm_error_no_memory(err);
    gm_mem_free(path);
    return status;
}

/* Makes the adapter that the job continued the baseline. It has the same shape as the result, so
   its weights can be put on the result's own base, quantized as in the job. */
static bool parent_adapter_select(const struct choice *choice, const char *parent)
{
    struct gm_baseline *out = choice->out;
    struct gm_weights *weights = NULL;
    if (choice->result->adapted == NULL)
        return baseline_select(choice, GM_BASELINE_PARENT, parent, out->path, NULL) == GM_OK;
    if (parent_open(choice->result->adapted, parent, &weights, NULL) != GM_OK)
        return false;
    gm_weights_close(weights);
    out->kind = GM_BASELINE_PARENT;
    path_set(out->path, parent);
    return true;
}

/* Changes the baseline from the base model to the adapter that the job continued, unless the caller
   has named the base with --base. */
static void parent_adapter_find(const struct choice *choice, const char *named)
{
    struct gm_eval *eval = choice->eval;
    char path[GM_PATH_MAX];
    const bool keeps = gm_args_has(&eval->call->args, "--base");
    if (!keeps && input_find(eval, "parent", named, path) && parent_adapter_select(choice, path))
        return;
    choice->out->misses_start = true;
    gm_call_log(eval->call, GM_LOG_WARN,
                "the job continued the adapter %.200s, %s; a comparison with the bare base does "
                "not judge the last stage, so name that adapter with --against",
                named,
                keeps ? "but --base names the base"
                      : "which was not found with its recorded digests");
}

static void starting_weights_find(const struct choice *choice)
{
    struct gm_eval *eval = choice->eval;
    const char *named = json_string_value(gm_result_job_field(&eval->made, "model", "weights"));
    char path[GM_PATH_MAX];
    if (named == NULL || !input_find(eval, "weights", named, path) ||
        baseline_select(choice, GM_BASELINE_START, path, NULL, NULL) != GM_OK)
        gm_call_log(eval->call, GM_LOG_INFO,
                    "%s is evaluated alone; --against or --base names a model to compare it with",
                    eval->folder);
}

/* Takes the model that the user named as the baseline. If it is an adapter whose base is not found,
   the result's base is tried, since both may have moved together. */
static enum gm_status named_baseline_select(const struct choice *choice, const char *path,
                                            struct gm_error *err)
{
    const enum gm_status status = baseline_select(choice, GM_BASELINE_NAMED, path, NULL, err);
    if (status != GM_NOT_FOUND || choice->result->adapted == NULL || !is_adapter(path))
        return status;
    return baseline_select(choice, GM_BASELINE_NAMED, path, choice->result->folder, err);
}

/* Sets how the verdict refers to the baseline. The verdict goes into JSON, so a path that is not
   UTF-8 is sanitized. */
static void baseline_description_set(struct gm_baseline *baseline)
{
    static const char *const roles[] = {[GM_BASELINE_PARENT] = "the adapter that it began with",
                                        [GM_BASELINE_START] = "the weights that it began with",
                                        [GM_BASELINE_NAMED] = NULL};
    const char *words =
        baseline->kind == GM_BASELINE_NAMED ? baseline->path : roles[baseline->kind];
    if (words != NULL)
        gm_plain_copy(baseline->words, sizeof baseline->words,
                      (struct gm_bytes){(const uint8_t *)words, strlen(words)});
}

enum gm_status gm_baseline_choose(struct gm_eval *eval, const struct gm_pretrained *result,
                                  uint32_t *positions, struct gm_baseline *out,
                                  struct gm_error *err)
{
    struct choice choice = {.eval = eval, .result = result, .out = out};
    const struct gm_args *args = &eval->call->args;
    const char *against = gm_args_value(args, "--against");
    const char *base = json_string_value(gm_result_job_field(&eval->made, "model", "base"));
    const char *parent = json_string_value(gm_result_job_field(&eval->made, "adapter", "from"));
    choice.positions = positions;
    *out = (struct gm_baseline){.kind = GM_BASELINE_NONE};
    if (against == NULL && gm_baseline_adapter_base_path(args, eval->folder) == NULL)
        against = gm_args_value(args, "--base");
    if (against != NULL) {
        GM_TRY(named_baseline_select(&choice, against, err));
    } else if (result->adapted != NULL) {
        *out = (struct gm_baseline){.kind = GM_BASELINE_BASE, .shares_base = true};
        path_set(out->path, result->folder);
    } else if (base != NULL) {
        base_model_find(&choice, base);
    } else {
        starting_weights_find(&choice);
    }
    if (out->kind == GM_BASELINE_BASE && parent != NULL)
        parent_adapter_find(&choice, parent);
    if (!gm_args_has(args, "--base") || gm_args_has(args, "--against"))
        baseline_description_set(out);
    return GM_OK;
}

const char *gm_baseline_kind_name(const struct gm_baseline *baseline)
{
    static const char *const names[] = {[GM_BASELINE_BASE] = "base",
                                        [GM_BASELINE_PARENT] = "parent",
                                        [GM_BASELINE_START] = "weights",
                                        [GM_BASELINE_NAMED] = "named"};
    return names[baseline->kind];
}

/* ---- loading ---- */

static enum gm_status parameter_load(struct gm_writer *writer, const struct gm_weights *weights,
                                     uint32_t index, struct gm_error *err)
{
    const uint64_t size_bytes = gm_tensor_size_bytes(&writer->model->params[index].desc);
    void *values = gm_mem_new(size_bytes, 1);
    enum gm_status status =
        values != NULL ? gm_weights_read(weights, index, values, err) : gm_error_no_memory(err);
    if (status == GM_OK)
        status = writer->device->ops->write(writer->weights[index], 0, values, size_bytes, err);
    gm_mem_free(values);
    return status;
}

static enum gm_status parent_load(const char *parent, struct gm_writer *writer,
                                  struct gm_error *err)
{
    struct gm_weights *weights;
    enum gm_status status = GM_OK;
    GM_TRY(parent_open(writer->model, parent, &weights, err));
    for (uint32_t i = 0; status == GM_OK && i < writer->model->param_count; i++)
        status = parameter_load(writer, weights, i, err);
    gm_weights_close(weights);
    return status;
}

enum gm_status gm_baseline_load(const struct gm_baseline *baseline, struct gm_writer *writer,
                                struct gm_scoring *scoring, struct gm_error *err)
{
    if (baseline->shares_base && baseline->kind == GM_BASELINE_PARENT)
        return parent_load(baseline->path, writer, err);
    /* The base model's weights come after the adapter's in the array. */
    if (baseline->shares_base) {
        scoring->weights += scoring->model->param_count;
        scoring->model = scoring->model->base;
        return GM_OK;
    }
    gm_writer_close(writer);
    GM_TRY(gm_writer_open_apart(baseline->path, baseline->base[0] != '\0' ? baseline->base : NULL,
                                0, scoring->device, scoring->stop, writer, err));
    scoring->model = writer->model;
    scoring->weights = writer->weights;
    return GM_OK;
}
