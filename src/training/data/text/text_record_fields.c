#include "training/data/text/text_record_fields.h"

#include <stdio.h>

#include "foundations/text/chat_json.h"
#include "training/data/dataset.h"
#include "training/data/text/text_record.h"
#include "training/data/text/text_record_templates.h"

static bool has_field(const json_t *record, const char *key)
{
    return gm_json_field(record, key) != NULL;
}

/* The record formats. A record may have fields of several, and then one is chosen. */
enum family { ANY, TEXT, MESSAGES, SHAREGPT, COMPLETION, ALPACA, IDS, FAMILY_COUNT };

static const struct field {
    const char *name;
    enum family family;
    bool leads; /* An object with this field is recognized as a record. */
    bool list;
} fields[] = {{"text", TEXT, true, false},
              {"messages", MESSAGES, true, true},
              {"conversations", SHAREGPT, true, true},
              {"prompt", COMPLETION, true, false},
              {"completion", COMPLETION, false, false},
              {"instruction", ALPACA, true, false},
              {"output", ALPACA, false, false},
              {"response", ALPACA, false, false},
              {"input", ANY, false, false},
              {"context", ANY, false, false},
              {"history", ANY, false, true},
              {"input_ids", IDS, true, true},
              {"labels", ANY, false, true},
              {"attention_mask", ANY, false, true},
              {"completion_mask", ANY, false, true},
              {"assistant_masks", ANY, false, true},
              {"loss_mask", ANY, false, true},
              {"chosen", ANY, true, false},
              {"rejected", ANY, false, false},
              {"preferred_output", ANY, true, true},
              {"non_preferred_output", ANY, false, true},
              {"system", ANY, false, false},
              {"reasoning", ANY, false, false},
              {"tools", ANY, false, true},
              {"functions", ANY, false, true},
              {"documents", ANY, false, false},
              {"chat_template_kwargs", ANY, false, false}};
enum { FIELD_COUNT = sizeof fields / sizeof *fields };

static const struct field *field_find(const char *name)
{
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        if (strcmp(name, fields[i].name) == 0)
            return &fields[i];
    }
    return NULL;
}

bool gm_dataset_field_known(const char *name)
{
    return field_find(name) != NULL;
}

bool gm_text_record_field_is_list(const char *name)
{
    const struct field *field = field_find(name);
    return field != NULL && field->list;
}

bool gm_text_record_known(const json_t *record)
{
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        if (fields[i].leads && json_object_get(record, fields[i].name) != NULL)
            return true;
    }
    return false;
}

bool gm_record_has_answer(const json_t *record)
{
    return gm_json_is_filled(json_object_get(record, "conversations")) ||
           (gm_json_is_filled(json_object_get(record, "instruction")) &&
            (gm_json_field(record, "output") != NULL || gm_json_field(record, "response") != NULL));
}

bool gm_record_is_raw_text(const json_t *record, uint32_t allowed, bool has_template)
{
    const bool answered = (allowed & GM_CHECK_RAW_TEXT) == 0 && gm_record_has_answer(record) &&
                          (has_template || !has_field(record, "conversations"));
    return has_field(record, "text") && !has_field(record, "prompt") && !answered;
}

const char *gm_record_leading_field(const json_t *record)
{
    const char *found = NULL;
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        if (!fields[i].leads || !has_field(record, fields[i].name))
            continue;
        if (found != NULL)
            return NULL;
        found = fields[i].name;
    }
    return found;
}

const char *gm_record_column_name(const json_t *columns, const char *field)
{
    const json_t *column = json_object_get(columns, field);
    return json_is_string(column) && !gm_column_is_template(column) ? json_string_value(column)
                                                                    : field;
}

enum gm_status gm_record_fields_choose(const json_t *record, const json_t *columns, json_t **out,
                                       struct gm_error *err)
{
    enum { FILLED = 1, MAPPED = 2 };
    int ranks[FAMILY_COUNT] = {0}, best = 0;
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        const json_t *value = json_object_get(record, fields[i].name);
        int *rank = &ranks[fields[i].family];
        if (value == NULL || fields[i].family == ANY)
            continue;
        *rank |= has_field(columns, fields[i].name) ? MAPPED : 0;
        *rank |= gm_json_is_filled(value) || json_is_array(value) ? FILLED : 0;
        best = *rank > best ? *rank : best;
    }
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        const char *name = fields[i].name;
        const bool aliased = (strcmp(name, "output") == 0 && has_field(columns, "response")) ||
                             (strcmp(name, "input") == 0 && has_field(columns, "context"));
        const bool loses = (fields[i].family != ANY && ranks[fields[i].family] < best) ||
                           (aliased && !has_field(columns, name));
        if (!loses || !has_field(record, name))
            continue;
        if (*out == NULL && (*out = json_copy((json_t *)record)) == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        (void)json_object_del(*out, name);
    }
    return GM_OK;
}

enum gm_status gm_record_fields_refuse(const json_t *record, const char *expected,
                                       const char *columns, struct gm_error *err)
{
    char names[160] = "";
    size_t at = 0;
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)record, name, value)
    {
        if (at < sizeof names - 60)
            at += (size_t)snprintf(names + at, sizeof names - at, "%s\"%.40s\"%s",
                                   at > 0 ? ", " : "", name, json_is_null(value) ? " (null)" : "");
    }
    return gm_error_set(
        err, GM_INVALID,
        "expected %s, found %s; \"columns\" in \"data\" can rename fields, as in %s", expected,
        at > 0 ? names : "an empty object", columns);
}
