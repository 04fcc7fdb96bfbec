#include "data/record_survey.h"

#include "data/records.h"
#include "data/text/text_record_format.h"

static bool is_readable(const json_t *record, const json_t *columns, bool preference)
{
    const struct gm_record_options options = {
        .model = &(struct gm_model_files){0}, .columns = columns, .preference = preference};
    bool noted[GM_NOTE_COUNT] = {false};
    struct gm_record_format format;
    struct gm_error why;
    const bool readable = gm_record_format_find(record, &options, noted, &format, &why) == GM_OK;
    gm_record_format_fini(&format);
    return readable;
}

/* A prompt beside another column may be a sample whose answer has an unusual name. Such a record is
   taken for a prompt only if the column is TRL's "solution". */
static enum gm_survey record_survey(const json_t *record, const json_t *columns)
{
    if (is_readable(record, columns, true))
        return GM_SURVEY_PAIRS;
    const size_t others = json_object_size(record) - (json_object_get(record, "solution") != NULL);
    return json_object_get(record, "prompt") != NULL && others == 1 &&
                   !is_readable(record, columns, false)
               ? GM_SURVEY_PROMPTS
               : GM_SURVEY_SAMPLES;
}

static enum gm_status first_read(const char *path, const json_t *columns, json_t **out,
                                 struct gm_error *err)
{
    const enum gm_text_format format = gm_text_format_of(path, columns, NULL);
    struct gm_text_file file;
    struct gm_records records;
    uint64_t line;
    if (format == GM_FORMAT_PLAIN)
        return GM_OK;
    GM_TRY(gm_text_file_open(&file, path, err));
    gm_records_init(&records, &file, format, columns);
    const enum gm_status status = gm_records_next(&records, out, &line, err);
    gm_records_fini(&records);
    gm_text_file_close(&file);
    return status;
}

enum gm_status gm_records_survey(const char *pattern, const json_t *columns, enum gm_survey *out,
                                 struct gm_error *err)
{
    struct gm_files files;
    json_t *record = NULL;
    enum gm_status status = GM_OK;
    GM_TRY(gm_files_find(pattern, &files, err));
    for (size_t i = 0; i < files.count && status == GM_OK && record == NULL; i++)
        status = first_read(files.paths[i], columns, &record, err);
    gm_files_fini(&files);
    GM_TRY(status);
    *out = json_is_object(record) ? record_survey(record, columns) : GM_SURVEY_SAMPLES;
    json_decref(record);
    return GM_OK;
}
