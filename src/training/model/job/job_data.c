/* The section "data" of a job file. */
#include "training/model/job/job_sections.h"

#include <string.h>

enum { PRIVATE_SETS_MAX = 4096, COLUMNS_MAX = 64 };

/* Parses the settings of private data, which stays at its sites, and refuses those that would need
   the data here. */
static enum gm_status private_data_settings_parse(struct gm_job *job, const json_t *object,
                                                  struct gm_error *err)
{
    static const char *const useless[] = {"validation", "join"};
    struct gm_job_data *data = &job->data;
    const size_t count = json_array_size(data->sets);
    for (size_t i = 0; i < GM_FIELD_COUNT(useless); i++) {
        char path[GM_JSON_PATH_CHARS];
        if (json_object_get(object, useless[i]) != NULL)
            return gm_json_fail(job->doc, gm_json_path(path, "data", useless[i]), GM_INVALID, err,
                                "does not fit this kind of data (expected sets, and x and y, or "
                                "path)");
    }
    if (data->path != NULL && (job->model.base == NULL || data->x != NULL))
        return gm_json_fail(job->doc, "data.path", GM_INVALID, err,
                            "is for texts, and needs \"base\" in \"model\"");
    if (count == 0 || count > PRIVATE_SETS_MAX)
        return gm_json_fail(
            job->doc, "data.sets", GM_INVALID, err,
            "expected 1 to %d lines that \"gradmill data show\" prints at the sites",
            PRIVATE_SETS_MAX);
    if ((data->x == NULL) != (data->y == NULL))
        return gm_json_fail(job->doc, data->x == NULL ? "data.x" : "data.y", GM_INVALID, err,
                            "is missing: both are, or none");
    if (job->profile != GM_PROFILE_EXACT)
        return gm_json_fail(
            job->doc,
            json_object_get(job->doc->root, "precision") != NULL ? "precision" : "profile",
            GM_INVALID, err, "private data has a profile of its own; leave this out");
    job->profile = GM_PROFILE_PRIVATE;
    job->train.shards = count;
    return GM_OK;
}

static enum gm_status validation_share_parse(struct gm_job *job, const json_t *object,
                                             struct gm_error *err)
{
    struct share {
        double share;
        bool shuffle;
    } read = {.share = 0.05, .shuffle = true};
    static const struct gm_field fields[] = {GM_REAL(share, struct share, 0, 0.5),
                                             GM_FLAG(shuffle, struct share)};
    GM_TRY(gm_json_read(job->doc, object, "data.validation", fields, GM_FIELD_COUNT(fields), &read,
                        err));
    job->data.validation = read.share;
    job->data.held_out = read.shuffle ? GM_HELD_OUT_SHUFFLED : GM_HELD_OUT_TAIL_CHOSEN;
    if (read.shuffle && job->data.kind != GM_DATA_TEXT && job->data.kind != GM_DATA_ARRAYS)
        return gm_json_fail(job->doc, "data.validation.shuffle", GM_INVALID, err,
                            "only text and arrays can be shuffled; name a validation file, or "
                            "give the share as a number to hold out the end");
    return GM_OK;
}

/* Validates a list of file patterns, and sets *first to the first of them. */
static enum gm_status patterns_parse(const struct gm_job *job, const json_t *list, const char *path,
                                     const char **first, struct gm_error *err)
{
    bool named = json_array_size(list) > 0;
    for (size_t i = 0; i < json_array_size(list); i++)
        named = named && json_string_length(json_array_get(list, i)) > 0;
    *first = json_string_value(json_array_get(list, 0));
    return named ? GM_OK
                 : gm_json_fail(job->doc, path, GM_INVALID, err,
                                "expected a file, a pattern, or a list of one or more of those");
}

/* Parses "validation" if it is an object, a path or a list. A number is read by the table of fields
   instead. */
static enum gm_status validation_parse(struct gm_job *job, const json_t *value,
                                       struct gm_error *err)
{
    const char *path = json_string_value(value);
    if (json_is_object(value))
        return validation_share_parse(job, value, err);
    if (json_is_array(value))
        GM_TRY(patterns_parse(job, value, "data.validation", &path, err));
    if (path == NULL)
        return GM_OK;
    if (path[strspn(path, "0123456789.% ")] == '\0')
        return gm_json_fail(job->doc, "data.validation", GM_INVALID, err,
                            "\"%.40s\" is no file name; write a share as a number, such as 0.1",
                            path);
    if (job->data.kind == GM_DATA_ARRAYS)
        return gm_json_fail(job->doc, "data.validation", GM_INVALID, err,
                            "arrays have no validation file; give a share, such as 0.1, or "
                            "\"validation_x\" and \"validation_y\"");
    job->data.held_out = GM_HELD_OUT_FILES;
    job->data.validation_path = path;
    return GM_OK;
}

/* Arrays come as a pair of files, so their validation data has the two fields "validation_x" and
   "validation_y". */
static enum gm_status validation_arrays_parse(struct gm_job *job, const json_t *object,
                                              struct gm_error *err)
{
    static const char *const names[] = {"validation_x", "validation_y"};
    if (json_object_get(object, names[0]) == NULL && json_object_get(object, names[1]) == NULL)
        return GM_OK;
    for (size_t i = 0; i < GM_FIELD_COUNT(names); i++) {
        char path[GM_JSON_PATH_CHARS];
        const char *why = job->data.kind != GM_DATA_ARRAYS ? "is for \"arrays\" alone"
                          : json_object_get(object, "validation") != NULL
                              ? "cannot be combined with \"validation\"; leave one of them out"
                          : json_string_length(json_object_get(object, names[i])) == 0
                              ? "expected a .npy file, since x and y come as a pair"
                              : NULL;
        if (why != NULL)
            return gm_json_fail(job->doc, gm_json_path(path, "data", names[i]), GM_INVALID, err,
                                "%s", why);
    }
    job->data.held_out = GM_HELD_OUT_FILES;
    job->data.validation_path = json_string_value(json_object_get(object, names[0]));
    return GM_OK;
}

static bool column_used_twice(const json_t *columns, const json_t *column)
{
    const char *field;
    json_t *other;
    json_object_foreach((json_t *)columns, field, other)
    {
        if (other != column && json_equal(other, column))
            return true;
    }
    return false;
}

static enum gm_status columns_check(const struct gm_job *job, struct gm_error *err)
{
    const struct gm_job_data *data = &job->data;
    const char *field;
    json_t *column;
    if (data->columns == NULL)
        return GM_OK;
    if (data->kind != GM_DATA_TEXT && (data->kind != GM_DATA_PRIVATE || data->path == NULL))
        return gm_json_fail(job->doc, "data.columns", GM_INVALID, err, "is for \"text\" alone");
    if (json_object_size(data->columns) == 0 || json_object_size(data->columns) > COLUMNS_MAX)
        return gm_json_fail(job->doc, "data.columns", GM_INVALID, err,
                            "expected an object such as {\"prompt\": \"question\", "
                            "\"completion\": \"answer\"}");
    json_object_foreach((json_t *)data->columns, field, column)
    {
        char path[GM_JSON_PATH_CHARS];
        (void)gm_json_path(path, "data.columns", field);
        if (!json_is_null(column) && json_string_length(column) == 0)
            return gm_json_fail(job->doc, path, GM_INVALID, err,
                                "expected the name of a column, or null");
        if (column_used_twice(data->columns, column))
            return gm_json_fail(job->doc, path, GM_INVALID, err,
                                "the column \"%.100s\" is named twice", json_string_value(column));
    }
    return GM_OK;
}

static enum gm_status texts_check(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    static const char *const names[] = {"chat", "system", "chat_template_kwargs", "sample",
                                        "sample_seed"};
    const json_t *variables = job->data.chat_template_kwargs;
    for (size_t i = 0; i < GM_FIELD_COUNT(names); i++) {
        char path[GM_JSON_PATH_CHARS];
        if (json_object_get(object, names[i]) != NULL && job->data.kind != GM_DATA_TEXT)
            return gm_json_fail(job->doc, gm_json_path(path, "data", names[i]), GM_INVALID, err,
                                "is for \"text\" alone");
    }
    if (variables != NULL && !json_is_object(variables))
        return gm_json_fail(job->doc, "data.chat_template_kwargs", GM_INVALID, err,
                            "expected an object such as {\"enable_thinking\": false}");
    job->data.chat_template_kwargs = json_object_size(variables) > 0 ? variables : NULL;
    return GM_OK;
}

static enum gm_status packing_check(const struct gm_job *job, const json_t *object,
                                    struct gm_error *err)
{
    const char *join = json_string_value(json_object_get(object, "join"));
    const char *why = job->data.kind == GM_DATA_PRIVATE
                          ? "is not for federated jobs, where each person's record is clipped alone"
                      : job->data.kind != GM_DATA_TEXT ? "is for \"text\" alone"
                      : job->objective == GM_OBJECTIVE_DPO
                          ? "is not supported with DPO; \"version\": 3 packs pairs"
                      : join != NULL && strcmp(join, "all") == 0
                          ? "replaces \"join\": \"all\"; leave that out"
                          : NULL;
    if (job->data.packing && why != NULL)
        return gm_json_fail(job->doc, "data.packing", GM_INVALID, err, "%s", why);
    return GM_OK;
}

/* From version 2 on, a job's samples are packed wherever possible. GRPO does not come here, since
   it packs its answers in every version. */
static void batching_choose(struct gm_job *job, const json_t *object)
{
    struct gm_job_data *data = &job->data;
    const char *join = json_string_value(json_object_get(object, "join"));
    const char *why = NULL;
    if (data->kind == GM_DATA_PRIVATE)
        why = "in a federated job, each person's record is clipped alone";
    else if (data->kind != GM_DATA_TEXT)
        why = "this kind of data has no padding";
    else if (join != NULL && strcmp(join, "all") == 0)
        why = "\"join\": \"all\" fills the rows instead";
    else if (json_is_false(json_object_get(object, "packing")))
        why = "the job says \"packing\": false";
    /* Do not warn about arrays or a stream of bytes, which nobody expects to be packed. */
    const bool expected = data->kind == GM_DATA_TEXT || data->packing ||
                          (data->kind == GM_DATA_PRIVATE && job->model.base != NULL);
    if (why != NULL && expected)
        gm_warn(&job->warnings, "the samples are not packed: %s", why);
    data->batched = why == NULL;
    data->packing = false;
    if (data->kind == GM_DATA_TEXT || data->kind == GM_DATA_ARRAYS)
        data->held_out = GM_HELD_OUT_SHUFFLED;
}

static enum gm_status fields_read(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    const json_t *validation = json_object_get(object, "validation");
    const json_t *paths = json_object_get(object, "path");
    const struct gm_field path = GM_JOB_TEXT(path, struct gm_job_data, false);
    const struct gm_field share = GM_REAL(validation, struct gm_job_data, 0, 0.5);
    const struct gm_field other = GM_IGNORED("validation");
    const struct gm_field fields[] = {
        {.name = "kind",
         .kind = GM_FIELD_CHOICE,
         .offset = offsetof(struct gm_job_data, kind),
         .required = true,
         .choices = "bytes|tokens|arrays|text|private"}, /* in the order of enum gm_data_kind */
        json_is_array(paths) ? (struct gm_field)GM_IGNORED("path") : path,
        GM_JOB_TEXT(x, struct gm_job_data, false),
        GM_JOB_TEXT(y, struct gm_job_data, false),
        GM_IGNORED("validation_x"),
        GM_IGNORED("validation_y"),
        GM_NODE(sets, struct gm_job_data),
        GM_NODE(columns, struct gm_job_data),
        GM_COUNT(sample, struct gm_job_data, false, 1, UINT32_MAX),
        GM_COUNT(sample_seed, struct gm_job_data, false, 0, INT64_MAX),
        GM_FLAG(packing, struct gm_job_data),
        GM_FLAG(chat, struct gm_job_data),
        GM_JOB_TEXT(system, struct gm_job_data, false),
        GM_NODE(chat_template_kwargs, struct gm_job_data),
        json_is_object(validation) || json_is_string(validation) || json_is_array(validation)
            ? other
            : share,
        {.name = "join",
         .kind = GM_FIELD_CHOICE,
         .offset = offsetof(struct gm_job_data, join),
         .choices = "texts|all|none"},
    };
    static_assert(sizeof(enum gm_data_kind) == sizeof(uint32_t), "a choice is read into an enum");
    GM_TRY(gm_json_read(job->doc, object, "data", fields, GM_FIELD_COUNT(fields), &job->data, err));
    if (json_is_array(paths))
        GM_TRY(patterns_parse(job, paths, "data.path", &job->data.path, err));
    GM_TRY(columns_check(job, err));
    GM_TRY(texts_check(job, object, err));
    if (job->objective == GM_OBJECTIVE_GRPO)
        job->data.held_out = GM_HELD_OUT_SHUFFLED;
    if (job->traits->packs_steps && job->objective != GM_OBJECTIVE_GRPO)
        batching_choose(job, object);
    GM_TRY(packing_check(job, object, err));
    GM_TRY(validation_arrays_parse(job, object, err));
    return job->data.kind == GM_DATA_PRIVATE ? GM_OK : validation_parse(job, validation, err);
}

enum gm_status gm_job_data_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    struct gm_job_data *data = &job->data;
    GM_TRY(fields_read(job, object, err));
    if (data->kind == GM_DATA_PRIVATE)
        return private_data_settings_parse(job, object, err);
    if (data->sets != NULL)
        return gm_json_fail(job->doc, "data.sets", GM_INVALID, err, "is for \"private\" alone");
    const bool arrays = data->kind == GM_DATA_ARRAYS;
    const char *needed[] = {arrays ? "data.x" : "data.path", arrays ? "data.y" : "data.path"};
    const char *useless[] = {arrays ? "data.path" : "data.x", arrays ? "data.path" : "data.y"};
    const char *texts[] = {data->path, data->x, data->y};
    for (int i = 0; i < 2; i++) {
        if (texts[arrays ? i + 1 : 0] == NULL)
            return gm_json_fail(job->doc, needed[i], GM_INVALID, err, "is missing");
        if (texts[arrays ? 0 : i + 1] != NULL)
            return gm_json_fail(job->doc, useless[i], GM_INVALID, err,
                                "does not fit this kind of data (expected %s)",
                                arrays ? "x and y" : "path");
    }
    if (data->kind == GM_DATA_TEXT && job->model.base == NULL &&
        job->objective != GM_OBJECTIVE_GRPO)
        return gm_json_fail(job->doc, "data.kind", GM_INVALID, err,
                            "\"text\" needs \"base\" in \"model\": a published model, whose "
                            "tokenizer reads it");
    if (data->kind != GM_DATA_TEXT && json_object_get(object, "join") != NULL)
        return gm_json_fail(job->doc, "data.join", GM_INVALID, err, "is for \"text\" alone");
    return GM_OK;
}
