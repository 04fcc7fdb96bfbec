#include "training/data/record_survey.h"

#include <strings.h>

#include "foundations/text/chat_json.h"
#include "training/data/records.h"
#include "training/data/text/text_record_columns.h"
#include "training/data/text/text_record_fields.h"
#include "training/data/text/text_record_values.h"

enum {
    /* Several records are tried, since the first ones may be empty or individually invalid. */
    RECORDS_TRIED = 32,
    /* This many records are searched for columns that training would ignore. */
    RECORDS_SEARCHED = 256
};

struct surveying {
    const struct gm_text_rules *rules;
    enum gm_survey_kind wanted;
    const char *path;
    enum gm_text_format format;
};

/* Returns up to `count` of the file's first records. It stops at one that cannot be read, and sets
   `err` unless that is NULL. */
static json_t *records_read(const struct surveying *s, const json_t *columns, size_t count,
                            struct gm_error *err)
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
           gm_records_next(&records, &record, &line, err) == GM_OK &&
           json_array_append_new(list, record) == 0)
        continue;
    gm_records_fini(&records);
    gm_text_file_close(&file);
    return list;
}

/* Returns whether the record is a prompt without an answer. A text prompt beside an unknown column
   is not, since that column may be the answer. Messages beside one are, since GRPO prompts are
   published that way. */
static bool is_prompt_only(const json_t *record)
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

static bool has_loss_tokens(const struct gm_sample_tokens *tokens)
{
    const struct gm_buf *learned = &tokens->learned;
    return learned->size_bytes > 0 && memchr(learned->data, 1, learned->size_bytes) != NULL;
}

static enum gm_status reader_open(const struct surveying *s, enum gm_survey_kind kind,
                                  const json_t *columns, struct gm_record_reader **out,
                                  struct gm_error *err)
{
    const struct gm_record_options options = {.model = s->rules->model,
                                              .vocab = s->rules->vocab,
                                              .columns = columns,
                                              .preference = kind == GM_SURVEY_PAIRS,
                                              .prompts = kind == GM_SURVEY_PROMPTS,
                                              .defaults = s->rules->defaults,
                                              .allowed = s->rules->allowed};
    return gm_record_reader_new(&options, out, err);
}

/* Reads the first records as `kind`, and sets *out to the first that is usable that way, if any. */
static enum gm_status usable_record_find(const struct surveying *s, enum gm_survey_kind kind,
                                         const json_t *columns, json_t **out, struct gm_error *err)
{
    struct gm_record_reader *reader;
    if (s->rules->model->tokenizer == NULL)
        return GM_OK;
    GM_TRY(reader_open(s, kind, columns, &reader, err));
    json_t *records = records_read(s, columns, RECORDS_TRIED, NULL);
    for (size_t i = 0; *out == NULL && i < json_array_size(records); i++) {
        json_t *record = json_array_get(records, i);
        const struct gm_text_record *read;
        struct gm_error why;
        if (gm_record_reader_encode(reader, record, &read, &why) == GM_OK &&
            (kind == GM_SURVEY_PROMPTS ? s->wanted == kind || is_prompt_only(record)
                                       : has_loss_tokens(&read->tokens)))
            *out = json_incref(record);
    }
    json_decref(records);
    gm_record_reader_free(reader);
    return GM_OK;
}

/* ---- finding the columns that training would ignore ---- */

/* Returns whether the value contains text. Numeric strings do not count, since all CSV cells are
   strings. */
static bool has_text(const json_t *value)
{
    const char *key, *text = json_string_value(value);
    json_t *member;
    size_t i;
    bool found = text != NULL && text[strspn(text, "0123456789+-. ")] != '\0';
    json_object_foreach((json_t *)value, key, member) found = found || has_text(member);
    json_array_foreach(value, i, member) found = found || has_text(member);
    return found && !gm_record_is_not_text(value);
}

static bool is_identifier(const char *column)
{
    const size_t size = strlen(column);
    return strcasecmp(column, "id") == 0 || strcasecmp(column, "uuid") == 0 ||
           (size > 3 && strcasecmp(column + size - 3, "_id") == 0);
}

static int ignored_columns_note(const json_t *record, const json_t *columns, const json_t *unread,
                                json_t *out)
{
    const char *field;
    json_t *value;
    int failed = 0;
    json_object_foreach((json_t *)record, field, value)
    {
        const char *column = gm_record_column_name(columns, field);
        if (json_object_get(unread, column) != NULL && has_text(value) && !is_identifier(column))
            failed |= json_object_set_new_nocheck(out, column, json_null());
    }
    return failed;
}

static enum gm_status samples_describe(const struct surveying *s, struct gm_survey *out,
                                       struct gm_error *err)
{
    const json_t *columns = out->columns != NULL ? out->columns : s->rules->columns;
    struct gm_record_reader *reader;
    GM_TRY(reader_open(s, out->kind, columns, &reader, err));
    json_t *records = records_read(s, columns, RECORDS_SEARCHED, NULL), *record;
    size_t i;
    int failed = (out->left_out = json_object()) == NULL;
    json_array_foreach(records, i, record)
    {
        const struct gm_text_record *read;
        struct gm_error why;
        if (gm_record_reader_encode(reader, record, &read, &why) == GM_OK)
            failed |= ignored_columns_note(record, columns, gm_record_reader_unused_fields(reader),
                                           out->left_out);
    }
    out->chats = gm_record_reader_turn_end_token(reader) != GM_TOKEN_NONE;
    json_decref(records);
    gm_record_reader_free(reader);
    return failed == 0 ? GM_OK : gm_error_no_memory(err);
}

/* ---- reasoning ---- */

bool gm_chat_templates_contain(const struct gm_model_files *model, const char *name)
{
    const char *key;
    json_t *source;
    json_object_foreach(model->templates, key, source)
    {
        if (json_is_string(source) && strstr(json_string_value(source), name) != NULL)
            return true;
    }
    return false;
}

/* Returns whether the text has a non-empty <think> block, or the /think switch of SmolLM3 and
   Qwen3. */
static bool text_has_reasoning(const char *text)
{
    for (const char *end = text; (end = strstr(end, "</think>")) != NULL; end++) {
        const char *last = end;
        while (last > text && (unsigned char)last[-1] <= ' ')
            last--;
        const size_t size = strlen("<think>");
        if ((size_t)(last - text) < size || strncmp(last - size, "<think>", size) != 0)
            return true;
    }
    return strncmp(text, "/think", strlen("/think")) == 0 || strstr(text, " /think") != NULL ||
           strstr(text, "\n/think") != NULL;
}

static bool value_has_reasoning(const char *key, const json_t *value)
{
    static const char *const keys[] = {"reasoning", "reasoning_content", "thinking", "thought"};
    const char *inner;
    json_t *member;
    size_t i;
    bool found = (json_is_string(value) && text_has_reasoning(json_string_value(value))) ||
                 (strcmp(key, "enable_thinking") == 0 && json_is_true(value));
    for (i = 0; i < sizeof keys / sizeof *keys; i++)
        found = found || (strcmp(key, keys[i]) == 0 && json_string_length(value) > 0);
    json_object_foreach((json_t *)value, inner, member) found =
        found || value_has_reasoning(inner, member);
    json_array_foreach(value, i, member) found = found || value_has_reasoning("", member);
    return found;
}

static bool file_has_reasoning(const char *path, const json_t *columns, const atomic_bool *stop)
{
    const enum gm_text_format format = gm_text_format_of(path, columns, stop);
    struct gm_text_file file;
    struct gm_records records;
    json_t *record;
    uint64_t line;
    bool found = false;
    if (format == GM_FORMAT_PLAIN || gm_text_file_open(&file, path, NULL) != GM_OK)
        return false;
    file.stop = stop;
    gm_records_init(&records, &file, format, columns);
    while (!found && gm_records_next(&records, &record, &line, NULL) == GM_OK && record != NULL) {
        found = value_has_reasoning("", record);
        json_decref(record);
    }
    gm_records_fini(&records);
    gm_text_file_close(&file);
    return found;
}

bool gm_records_have_reasoning(const char *pattern, const json_t *columns, const atomic_bool *stop)
{
    struct gm_files files;
    bool found = false;
    if (gm_files_find(pattern, &files, NULL) != GM_OK)
        return false;
    for (size_t i = 0; i < files.count && !found; i++)
        found = file_has_reasoning(files.paths[i], columns, stop);
    gm_files_fini(&files);
    return found;
}

/* ---- the survey ---- */

/* Proposes a "columns" mapping. A column of reasoning is included only if the model's chat template
   can render it. */
static json_t *columns_propose(const struct surveying *s, const json_t *first, bool answered)
{
    const char *thought = gm_record_reasoning_column(first);
    json_t *columns = gm_record_columns_infer(first, answered);
    if (columns != NULL && answered && thought != NULL &&
        gm_chat_templates_contain(s->rules->model, "reasoning_content"))
        (void)json_object_set_new(columns, "reasoning", json_string(thought));
    return columns;
}

static bool is_document(const json_t *record)
{
    return json_is_string(json_object_get(record, "text")) && !gm_record_has_answer(record) &&
           gm_json_field(record, "messages") == NULL && gm_json_field(record, "prompt") == NULL;
}

/* Tries each interpretation of the file until one works. `first` is its first record, with the
   original field names. Preference pairs are tried first, since they can often be read as plain
   samples too. */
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
                           ? columns_propose(s, first, kind == GM_SURVEY_SAMPLES)
                           : NULL;
        if (!ways[i].renames || out->columns != NULL)
            GM_TRY(
                usable_record_find(s, kind, ways[i].renames ? out->columns : given, &record, err));
        out->kind = record != NULL ? kind : out->kind;
    }
    out->unreadable = record == NULL;
    if (record == NULL) {
        json_decref(out->columns);
        out->columns = NULL;
    }
    if (record == NULL && s->wanted == GM_SURVEY_ANY)
        out->kind = gm_json_field(first, "rejected") != NULL ? GM_SURVEY_PAIRS
                    : is_prompt_only(first)                  ? GM_SURVEY_PROMPTS
                                                             : GM_SURVEY_SAMPLES;
    if (out->kind == GM_SURVEY_SAMPLES && given == NULL && (record == NULL || is_document(record)))
        out->labels = gm_record_label_columns_guess(first);
    json_decref(record);
    return out->unreadable ? GM_OK : samples_describe(s, out, err);
}

enum gm_status gm_records_survey(const char *pattern, const struct gm_text_rules *rules,
                                 enum gm_survey_kind wanted, struct gm_survey *out,
                                 struct gm_error *err)
{
    struct surveying s = {.rules = rules, .wanted = wanted};
    struct gm_files files;
    *out = (struct gm_survey){.kind = wanted != GM_SURVEY_ANY ? wanted : GM_SURVEY_SAMPLES};
    GM_TRY(gm_files_find(pattern, &files, err));
    /* With an empty "columns" mapping, the CSV reader accepts any header. */
    json_t *none = json_object(), *first = NULL;
    struct gm_error why = {.status = GM_OK};
    for (size_t i = 0; i < files.count && json_array_size(first) == 0 && why.status == GM_OK; i++) {
        s.path = files.paths[i];
        s.format = gm_text_format_of(s.path, rules->columns, NULL);
        json_decref(first);
        first = records_read(&s, rules->columns != NULL ? rules->columns : none, 1, &why);
    }
    /* Without a first record no columns are guessed, and the job would blame the header. */
    enum gm_status status = GM_OK;
    if (json_array_size(first) > 0)
        status = file_survey(&s, json_array_get(first, 0), out, err);
    else if (why.status != GM_OK && rules->columns == NULL)
        status = gm_error_set(err, why.status, "%s", why.text);
    json_decref(first);
    json_decref(none);
    gm_files_fini(&files);
    return status;
}

void gm_survey_fini(struct gm_survey *survey)
{
    json_decref(survey->columns);
    json_decref(survey->labels);
    json_decref(survey->left_out);
}
