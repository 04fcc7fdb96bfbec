#include "verification/pricing/policy_file.h"

#include <stddef.h>

#include "foundations/base/text.h"

/* The file's top level. */
struct parts {
    struct gm_price_policy policy;
    const json_t *command;
    const char *limit, *proof_age;
};

static enum gm_status command_read(struct gm_price_file *file, const json_t *command,
                                   struct gm_error *err)
{
    size_t count = json_is_array(command) ? json_array_size(command) : 0;
    if (count == 0 || count > GM_PRICE_HOOK_ARGS_MAX)
        return gm_json_fail(file->doc, "command", GM_INVALID, err,
                            "expected an array of 1 to %d texts: a program and its arguments",
                            GM_PRICE_HOOK_ARGS_MAX);
    for (size_t i = 0; i < count; i++) {
        file->command[i] = json_string_value(json_array_get(command, i));
        if (file->command[i] == NULL || (i == 0 && file->command[i][0] == '\0'))
            return gm_json_fail(file->doc, "command", GM_INVALID, err,
                                "expected texts: a program and its arguments");
    }
    return GM_OK;
}

static enum gm_status limit_read(struct gm_price_file *file, const char *text, struct gm_error *err)
{
    if (text == NULL)
        return GM_OK;
    if (gm_text_duration("time_limit", text, &file->limit_ms, NULL) == GM_OK &&
        file->limit_ms > 0 && file->limit_ms <= GM_PRICE_HOOK_MS)
        return GM_OK;
    return gm_json_fail(file->doc, "time_limit", GM_INVALID, err,
                        "\"%.40s\": expected a duration up to %d s, as \"500ms\"", text,
                        GM_PRICE_HOOK_MS / 1000);
}

static enum gm_status proof_age_read(struct gm_price_file *file, const char *text,
                                     struct gm_error *err)
{
    if (text == NULL ||
        (gm_text_duration("proof_age_max", text, &file->proof_age_ms_max, NULL) == GM_OK &&
         file->proof_age_ms_max > 0))
        return GM_OK;
    return gm_json_fail(file->doc, "proof_age_max", GM_INVALID, err,
                        "\"%.40s\": expected a duration, as \"30d\"", text);
}

static enum gm_status parts_read(struct gm_price_file *file, struct gm_error *err)
{
    struct parts parts = {.policy = gm_price_standard()};
    struct gm_field fields[GM_PRICE_CONSTANT_COUNT + 3] = {
        {.name = "command", .kind = GM_FIELD_NODE, .offset = offsetof(struct parts, command)},
        {.name = "time_limit", .kind = GM_FIELD_TEXT, .offset = offsetof(struct parts, limit)},
        {.name = "proof_age_max",
         .kind = GM_FIELD_TEXT,
         .offset = offsetof(struct parts, proof_age)},
    };
    for (int i = 0; i < GM_PRICE_CONSTANT_COUNT; i++) {
        struct gm_field *field = &fields[i + 3];
        field->name = gm_price_constant_name((enum gm_price_constant)i);
        field->kind = GM_FIELD_REAL;
        field->offset = offsetof(struct parts, policy.constants) + (size_t)i * sizeof(double);
        gm_price_constant_bounds((enum gm_price_constant)i, &field->low, &field->high);
    }
    GM_TRY(gm_json_read(file->doc, file->doc->root, "", fields, sizeof fields / sizeof *fields,
                        &parts, err));
    file->policy = parts.policy;
    GM_TRY(proof_age_read(file, parts.proof_age, err));
    GM_TRY(limit_read(file, parts.limit, err));
    if (parts.command != NULL)
        return command_read(file, parts.command, err);
    if (parts.limit != NULL)
        return gm_json_fail(file->doc, "time_limit", GM_INVALID, err,
                            "has no use without \"command\"");
    return GM_OK;
}

enum gm_status gm_price_file_read(struct gm_price_file *file, const char *path,
                                  struct gm_error *err)
{
    *file = (struct gm_price_file){.policy = gm_price_standard(), .limit_ms = GM_PRICE_HOOK_MS};
    if (path == NULL)
        return GM_OK;
    GM_TRY(gm_json_load(path, &file->doc, err));
    enum gm_status status = parts_read(file, err);
    if (status != GM_OK)
        gm_price_file_fini(file);
    return status;
}

void gm_price_file_fini(struct gm_price_file *file)
{
    gm_json_free(file->doc);
    *file = (struct gm_price_file){.limit_ms = 0};
}
