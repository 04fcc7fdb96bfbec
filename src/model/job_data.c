/* The section "data" of a job file. */
#include "model/job_sections.h"

enum { PRIVATE_SETS_MAX = 4096 };

/* What cannot be said of data that nobody here has is refused. */
static enum gm_status private_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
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

enum gm_status gm_job_data_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        {.name = "kind",
         .kind = GM_FIELD_CHOICE,
         .offset = offsetof(struct gm_job_data, kind),
         .required = true,
         .choices = "bytes|tokens|arrays|text|private"}, /* in the order of enum gm_data_kind */
        GM_JOB_TEXT(path, struct gm_job_data, false),
        GM_JOB_TEXT(x, struct gm_job_data, false),
        GM_JOB_TEXT(y, struct gm_job_data, false),
        GM_NODE(sets, struct gm_job_data),
        GM_REAL(validation, struct gm_job_data, 0, 0.5),
        {.name = "join",
         .kind = GM_FIELD_CHOICE,
         .offset = offsetof(struct gm_job_data, join),
         .choices = "texts|all|none"},
    };
    _Static_assert(sizeof(enum gm_data_kind) == sizeof(uint32_t), "a choice is read into an enum");
    struct gm_job_data *data = &job->data;
    GM_TRY(gm_json_read(job->doc, object, "data", fields, GM_FIELD_COUNT(fields), data, err));
    if (data->kind == GM_DATA_PRIVATE)
        return private_parse(job, object, err);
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
    if (data->kind == GM_DATA_TEXT && job->model.base == NULL)
        return gm_json_fail(job->doc, "data.kind", GM_INVALID, err,
                            "\"text\" needs \"base\" in \"model\": a published model, whose "
                            "tokenizer reads it");
    if (data->kind != GM_DATA_TEXT && json_object_get(object, "join") != NULL)
        return gm_json_fail(job->doc, "data.join", GM_INVALID, err, "is for \"text\" alone");
    return GM_OK;
}
