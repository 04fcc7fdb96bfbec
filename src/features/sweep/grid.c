#include "features/sweep/grid.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "foundations/base/text.h"

enum { NAME_CHARS = 64, NUMBER_CHARS = sizeof "32_" - 1 };

static const char name_characters[] =
    "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz._-";

/* ---- values ---- */

/* A comma inside a JSON list, object or string belongs to the value. */
static size_t value_length(const char *text)
{
    size_t length = 0, depth = 0;
    for (bool quoted = false; text[length] != '\0'; length++) {
        const char c = text[length];
        if (quoted && c == '\\' && text[length + 1] != '\0')
            length++;
        else if (c == '"')
            quoted = !quoted;
        else if (!quoted && (c == '[' || c == '{'))
            depth++;
        else if (!quoted && (c == ']' || c == '}') && depth > 0)
            depth--;
        else if (!quoted && c == ',' && depth == 0)
            break;
    }
    return length;
}

static enum gm_status values_read(const char *text, json_t *values, struct gm_error *err)
{
    for (;; text++) {
        const size_t length = value_length(text);
        if (length == 0)
            return gm_error_set(err, GM_USAGE, "a value is missing");
        /* The caller will reject the grid as too large. */
        if (json_array_size(values) > GM_SWEEP_JOBS_MAX)
            return GM_OK;
        json_t *value = json_stringn(text, length);
        if (value == NULL)
            return gm_error_set(err, GM_USAGE, "a value is not UTF-8");
        GM_TRY(gm_json_append(values, value, err));
        for (size_t i = 0; i + 1 < json_array_size(values); i++) {
            if (json_equal(json_array_get(values, i), value))
                return gm_error_set(err, GM_USAGE, "%s is given twice", json_string_value(value));
        }
        text += length;
        if (*text == '\0')
            return GM_OK;
    }
}

/* `axes` maps each field to the list of its values. */
static enum gm_status axis_add(json_t *axes, const char *text, struct gm_error *err)
{
    const size_t length = strcspn(text, "=");
    if (length == 0 || text[length] != '=')
        return gm_error_set(err, GM_USAGE,
                            "expected FIELD=VALUES, such as train.optimizer.lr=1e-4,3e-4");
    if (strncmp(text, "name=", length + 1) == 0)
        return gm_error_set(err, GM_USAGE, "the jobs of a sweep are named by their values");
    if (json_object_getn(axes, text, length) != NULL)
        return gm_error_set(err, GM_USAGE, "another --sweep has this field");
    json_t *values = json_array();
    if (json_object_setn_new(axes, text, length, values) != 0)
        return gm_error_set(err, GM_USAGE, "the field is not UTF-8");
    return values_read(text + length + 1, values, err);
}

/* ---- names ---- */

static const char *after_last(const char *text, char separator)
{
    const char *last = strrchr(text, separator);
    return last != NULL && strpbrk(last, name_characters) != NULL ? last + 1 : text;
}

/* Appends `text` to a folder name. Each run of disallowed characters becomes one dash, and the name
   never begins with a dot or dash. */
static void sanitized_name_append(char *name, size_t size, const char *text)
{
    for (bool first = true; *(text += strcspn(text, name_characters)) != '\0'; first = false) {
        const size_t length = strspn(text, name_characters);
        const size_t skipped = name[0] == '\0' ? strspn(text, ".-") : 0;
        gm_text_append(name, size, "%s%.*s", first || name[0] == '\0' ? "" : "-",
                       (int)(length - skipped), text + skipped);
        text += length;
    }
}

/* Makes a job's name from its swept values, such as "lr-1e-4_rank-8". A value that is a path
   contributes only its last component. */
static void name_make(json_t *values, char name[static NAME_CHARS + 1])
{
    const size_t size = NAME_CHARS - NUMBER_CHARS + 1;
    const char *field;
    json_t *value;
    name[0] = '\0';
    json_object_foreach(values, field, value)
    {
        gm_text_append(name, size, "%s", name[0] != '\0' ? "_" : "");
        sanitized_name_append(name, size, after_last(field, '.'));
        gm_text_append(name, size, "%s", name[0] != '\0' ? "-" : "_");
        sanitized_name_append(name, size, after_last(json_string_value(value), '/'));
    }
}

/* Names all jobs. If any two names are equal ignoring case, as on some file systems, every name
   gets a numeric prefix. */
static enum gm_status names_add(json_t *jobs, struct gm_error *err)
{
    char names[GM_SWEEP_JOBS_MAX][NAME_CHARS + 1];
    bool numbered = false;
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        name_make(json_object_get(json_array_get(jobs, i), "values"), names[i]);
        for (size_t j = 0; j < i; j++)
            numbered = numbered || strcasecmp(names[i], names[j]) == 0;
    }
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        json_t *name = numbered ? json_sprintf("%zu_%s", i + 1, names[i]) : json_string(names[i]);
        if (json_object_set_new(json_array_get(jobs, i), "name", name) != 0)
            return gm_error_no_memory(err);
    }
    return GM_OK;
}

/* ---- the grid ---- */

static enum gm_status job_add(json_t *axes, size_t index, size_t count, json_t *jobs,
                              struct gm_error *err)
{
    const char *field;
    json_t *axis, *values = json_object();
    GM_TRY(gm_json_append(jobs, json_pack("{s:n, s:o}", "name", "values", values), err));
    json_object_foreach(axes, field, axis)
    {
        count /= json_array_size(axis);
        if (json_object_set(values, field, json_array_get(axis, index / count)) != 0)
            return gm_error_no_memory(err);
        index %= count;
    }
    return GM_OK;
}

static enum gm_status grid_fill(const struct gm_args *args, json_t *axes, json_t *jobs,
                                struct gm_error *err)
{
    const char *text;
    size_t count = 1;
    for (size_t at = 0; (text = gm_args_next(args, "--sweep", &at)) != NULL;) {
        const enum gm_status status = axis_add(axes, text, err);
        if (status != GM_OK)
            return gm_error_at(err, status, "--sweep %.200s", text);
        count *= json_array_size(json_object_getn(axes, text, strcspn(text, "=")));
        if (count > GM_SWEEP_JOBS_MAX)
            return gm_error_set(err, GM_USAGE, "--sweep: the values give more than %d jobs",
                                GM_SWEEP_JOBS_MAX);
    }
    for (size_t i = 0; i < count; i++)
        GM_TRY(job_add(axes, i, count, jobs, err));
    return names_add(jobs, err);
}

enum gm_status gm_sweep_grid_read(const struct gm_args *args, json_t **jobs, struct gm_error *err)
{
    json_t *axes = json_object();
    *jobs = json_array();
    const enum gm_status status =
        axes != NULL && *jobs != NULL ? grid_fill(args, axes, *jobs, err) : gm_error_no_memory(err);
    json_decref(axes);
    if (status != GM_OK) {
        json_decref(*jobs);
        *jobs = NULL;
    }
    return status;
}

/* ---- one job's file ---- */

static enum gm_status setting_add(struct gm_sweep_source *source, json_t *setting,
                                  struct gm_error *err)
{
    GM_TRY(gm_json_append(source->texts, setting, err));
    if (source->job.setting_count == GM_JOB_SETTINGS_MAX)
        return gm_error_set(err, GM_USAGE, "--set and --sweep give too many settings");
    source->job.settings[source->job.setting_count++] = json_string_value(setting);
    return GM_OK;
}

/* Sets the job's name, prefixed with the name in the job file if that fits. The prefix tells two
   sweeps apart at the broker. */
static enum gm_status name_set(struct gm_sweep_source *source, const char *name,
                               struct gm_error *err)
{
    struct gm_json *file;
    GM_TRY(gm_job_source_load(&source->job, &file, err));
    const char *own = json_string_value(json_object_get(file->root, "name"));
    json_t *setting = own != NULL && strlen(own) + strlen(name) < NAME_CHARS
                          ? json_sprintf("name=%s_%s", own, name)
                          : json_sprintf("name=%s", name);
    gm_json_free(file);
    return setting_add(source, setting, err);
}

static bool job_source_is_loadable(const struct gm_job_source *source)
{
    struct gm_json *file;
    if (gm_job_source_load(source, &file, NULL) != GM_OK)
        return false;
    gm_json_free(file);
    return true;
}

/* Adds the setting FIELD=VALUE. The value null removes the field, and is skipped if the job file
   already lacks it. A misspelt field is still rejected through its other values. */
static enum gm_status value_set(struct gm_sweep_source *source, const char *field,
                                const char *value, struct gm_error *err)
{
    const bool removes = strcmp(value, "null") == 0 && job_source_is_loadable(&source->job);
    GM_TRY(setting_add(source, json_sprintf("%s=%s", field, value), err));
    if (removes && !job_source_is_loadable(&source->job))
        source->job.setting_count--;
    return GM_OK;
}

enum gm_status gm_sweep_source_make(const struct gm_job_source *shared, json_t *job,
                                    struct gm_sweep_source *out, struct gm_error *err)
{
    const char *field;
    json_t *value;
    *out = (struct gm_sweep_source){*shared, json_array()};
    json_object_foreach(json_object_get(job, "values"), field, value)
    {
        GM_TRY(value_set(out, field, json_string_value(value), err));
    }
    return name_set(out, json_string_value(json_object_get(job, "name")), err);
}
