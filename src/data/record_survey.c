#include "data/record_survey.h"

#include "data/records.h"
#include "data/text/text_record_columns.h"
#include "data/text/text_record_fields.h"
#include "text/chat_json.h"

enum { RECORDS_TRIED = 32 }; /* the first ones may be empty, or be refused for their own sake */

struct surveying {
    const struct gm_text_rules *rules;
    enum gm_survey_kind wanted;
    const char *path;
    enum gm_text_format format;
};

/* The file's first records, as far as they can be read. The job will explain any error. */
static json_t *records_read(const struct surveying *s, const json_t *columns, size_t count)
{
    struct gm_text_file file;
    struct gm_records records;
    json_t *list = json_array(), *record;
    uint64_t line;
    if (s->format == GM_FORMAT_PLAIN || gm_text_file_open(&file, s->path, NULL) != GM_OK)
        return list;
    gm_records_init(&records, &file, s->format, columns);
    records.json.big_integers = true;
    while (json_array_size(list) < count &&
           gm_records_next(&records, &record, &line, NULL) == GM_OK &&
           json_array_append_new(list, record) == 0)
        continue;
    gm_records_fini(&records);
    gm_text_file_close(&file);
    return list;
}

/* A text beside an unknown column may be a sample whose answer has an unusual name. Messages beside
   one are how prompts for GRPO are published. */
static bool only_asks(const json_t *record)
{
    static const char *const beside[] = {"system", "solution", "ground_truth", "id"};
    const json_t *prompt = gm_json_field(record, "prompt");
    const json_t *messages = prompt != NULL ? prompt : gm_json_field(record, "messages");
    size_t known = prompt != NULL || gm_json_field(record, "instruction") != NULL;
    if (json_is_array(messages))
        return gm_json_has_role(json_array_get(messages, json_array_size(messages) - 1), "user") &&
               gm_json_field(record, "response") == NULL && gm_json_field(record, "output") == NULL;
    for (size_t i = 0; known > 0 && i < sizeof beside / sizeof *beside; i++)
        known += json_object_get(record, beside[i]) != NULL;
    return known > 0 && known == json_object_size(record);
}

static bool teaches(const struct gm_sample_tokens *tokens)
{
    const struct gm_buf *learned = &tokens->learned;
    return learned->size_bytes > 0 && memchr(learned->data, 1, learned->size_bytes) != NULL;
}

/* *out becomes the first of the records that gives something of this kind, if one does. */
static enum gm_status reading_try(const struct surveying *s, enum gm_survey_kind kind,
                                  const json_t *columns, json_t **out, struct gm_error *err)
{
    const struct gm_record_options options = {.model = s->rules->model,
                                              .vocab = s->rules->vocab,
                                              .columns = columns,
                                              .preference = kind == GM_SURVEY_PAIRS,
                                              .prompts = kind == GM_SURVEY_PROMPTS,
                                              .defaults = s->rules->defaults};
    struct gm_record_reader *reader;
    if (options.model->tokenizer == NULL)
        return GM_OK;
    GM_TRY(gm_record_reader_new(&options, &reader, err));
    json_t *records = records_read(s, columns, RECORDS_TRIED);
    for (size_t i = 0; *out == NULL && i < json_array_size(records); i++) {
        json_t *record = json_array_get(records, i);
        const struct gm_text_record *read;
        struct gm_error why;
        if (gm_record_reader_encode(reader, record, &read, &why) == GM_OK &&
            (options.prompts ? s->wanted == kind || only_asks(record) : teaches(&read->tokens)))
            *out = json_incref(record);
    }
    json_decref(records);
    gm_record_reader_free(reader);
    return GM_OK;
}

static bool is_document(const json_t *record)
{
    return json_is_string(json_object_get(record, "text")) && !gm_record_has_answer(record) &&
           gm_json_field(record, "messages") == NULL && gm_json_field(record, "prompt") == NULL;
}

/* `first` has the file's own names. Pairs come first, since they often have samples in them. */
static enum gm_status file_survey(const struct surveying *s, const json_t *first,
                                  struct gm_survey *out, struct gm_error *err)
{
    static const struct {
        enum gm_survey_kind kind;
        bool renames;
    } ways[] = {{GM_SURVEY_PAIRS, false},   {GM_SURVEY_PAIRS, true},   {GM_SURVEY_SAMPLES, false},
                {GM_SURVEY_PROMPTS, false}, {GM_SURVEY_SAMPLES, true}, {GM_SURVEY_PROMPTS, true}};
    const json_t *given = s->rules->columns;
    json_t *record = NULL;
    for (size_t i = 0; record == NULL && i < sizeof ways / sizeof *ways; i++) {
        const enum gm_survey_kind kind = ways[i].kind;
        if (s->wanted != GM_SURVEY_ANY && s->wanted != kind)
            continue;
        json_decref(out->columns);
        out->columns = ways[i].renames && given == NULL
                           ? gm_record_columns_plain(first, kind == GM_SURVEY_SAMPLES)
                           : NULL;
        if (!ways[i].renames || out->columns != NULL)
            GM_TRY(reading_try(s, kind, ways[i].renames ? out->columns : given, &record, err));
        out->kind = record != NULL ? kind : out->kind;
    }
    out->unreadable = record == NULL;
    if (record == NULL) {
        json_decref(out->columns);
        out->columns = NULL;
    }
    if (record == NULL && s->wanted == GM_SURVEY_ANY)
        out->kind = gm_json_field(first, "rejected") != NULL ? GM_SURVEY_PAIRS
                    : only_asks(first)                       ? GM_SURVEY_PROMPTS
                                                             : GM_SURVEY_SAMPLES;
    if (out->kind == GM_SURVEY_SAMPLES && given == NULL && (record == NULL || is_document(record)))
        out->labels = gm_record_columns_labelled(first);
    json_decref(record);
    return GM_OK;
}

enum gm_status gm_records_survey(const char *pattern, const struct gm_text_rules *rules,
                                 enum gm_survey_kind wanted, struct gm_survey *out,
                                 struct gm_error *err)
{
    struct surveying s = {.rules = rules, .wanted = wanted};
    struct gm_files files;
    *out = (struct gm_survey){.kind = wanted != GM_SURVEY_ANY ? wanted : GM_SURVEY_SAMPLES};
    GM_TRY(gm_files_find(pattern, &files, err));
    json_t *none = json_object(), *first = NULL; /* with no columns, a table may have any header */
    for (size_t i = 0; i < files.count && json_array_size(first) == 0; i++) {
        s.path = files.paths[i];
        s.format = gm_text_format_of(s.path, rules->columns, NULL);
        json_decref(first);
        first = records_read(&s, rules->columns != NULL ? rules->columns : none, 1);
    }
    const enum gm_status status =
        json_array_size(first) > 0 ? file_survey(&s, json_array_get(first, 0), out, err) : GM_OK;
    json_decref(first);
    json_decref(none);
    gm_files_fini(&files);
    return status;
}

void gm_survey_fini(struct gm_survey *survey)
{
    json_decref(survey->columns);
    json_decref(survey->labels);
}
