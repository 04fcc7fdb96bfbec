/* Checks that the job file's JSON Schema has exactly the parser's fields, with their types, ranges
   and choices. A linker wrapper lets this file see the parser's tables of fields. */
#include "gm_test.h"

#include <math.h>

#include "foundations/base/text.h"
#include "training/model/job/job_file.h"

#define BASE "'name': 'a', 'model': {'base': 'b'}, "
#define TEXT "'data': {'path': 'p'}, "

/* Together, these job files make the parser use every table of fields, and the widest form of each
   range. */
static const char *const jobs[] = {
    "{'$schema': 'job.schema.json', " BASE TEXT "'adapter': {}, 'verify': {},"
    " 'train': {'optimizer': {'lr': 100}, 'diloco': {'replicas': 2, 'inner_steps': 1}}}",
    "{" BASE "'objective': {'name': 'dpo'}, 'data': {'path': 'p', 'validation': {}},"
    " 'train': {'optimizer': {'name': 'sgd', 'lr': 1}}}",
    "{" BASE TEXT "'objective': {'name': 'grpo'}}",
    "{" BASE TEXT "'objective': {'name': 'generate'}}",
    "{" BASE TEXT "'profile': {'tensor25/2': 1, 'tensor24/2': 1}}",
    "{" BASE TEXT "'profile': {'tensor25/1': 1, 'tensor24/1': 1}}",
    "{" BASE "'data': {'kind': 'private', 'sets': ['s']},"
    " 'train': {'steps': 1, 'rounds': {'lr': 1}}}",
};

/* The schema, in which each field that the parser knows is marked with the member "parsed". */
static json_t *schema;

static bool has_type(const json_t *node, const char *type)
{
    const char *own = json_string_value(json_object_get(node, "type"));
    return own != NULL ? strcmp(own, type) == 0
                       : strcmp(type, "enum") == 0 && json_object_get(node, "enum") != NULL;
}

/* Returns the schema node, or its "anyOf" alternative, that has this type. Returns NULL if none
   has. */
static json_t *alternative_of_type(json_t *node, const char *type)
{
    const json_t *forms = json_object_get(node, "anyOf");
    for (size_t i = 0; i < json_array_size(forms); i++) {
        if (has_type(json_array_get(forms, i), type))
            return json_array_get(forms, i);
    }
    return has_type(node, type) ? node : NULL;
}

static json_t *properties_at(const char *path)
{
    json_t *properties = json_object_get(schema, "properties");
    for (size_t size; (size = strcspn(path, ".")) > 0; path += size + (path[size] == '.'))
        properties = json_object_get(
            alternative_of_type(json_object_getn(properties, path, size), "object"), "properties");
    return properties;
}

static void schema_range_widen(json_t *form, double low, double high)
{
    const json_t *seen = json_object_get(form, "range");
    if (seen != NULL) {
        low = fmin(low, json_number_value(json_array_get(seen, 0)));
        high = fmax(high, json_number_value(json_array_get(seen, 1)));
    }
    cr_assert_eq(json_object_set_new(form, "range", json_pack("[f, f]", low, high)), 0);
}

static void choices_check(const json_t *form, const char *choices)
{
    const json_t *list = json_object_get(form, "enum");
    char joined[256] = "";
    for (size_t i = 0; i < json_array_size(list); i++)
        gm_text_append(joined, sizeof joined, "%s%s", i > 0 ? "|" : "",
                       json_string_value(json_array_get(list, i)));
    cr_assert_str_eq(joined, choices);
}

static void field_check(const char *path, const struct gm_field *field)
{
    static const char *const types[GM_FIELD_IGNORED + 1] = {[GM_FIELD_U64] = "integer",
                                                            [GM_FIELD_REAL] = "number",
                                                            [GM_FIELD_BOOL] = "boolean",
                                                            [GM_FIELD_CHOICE] = "enum",
                                                            [GM_FIELD_TEXT] = "string"};
    json_t *node = json_object_get(properties_at(path), field->name);
    cr_assert_not_null(node, "the schema lacks %s in \"%s\"", field->name, path);
    cr_assert_eq(json_object_set_new(node, "parsed", json_true()), 0);
    if (types[field->kind] == NULL || (field->kind == GM_FIELD_TEXT && has_type(node, "enum")))
        return;
    json_t *form = alternative_of_type(node, types[field->kind]);
    cr_assert_not_null(form, "%s in \"%s\" is of the type %s", field->name, path,
                       types[field->kind]);
    if (field->kind == GM_FIELD_U64)
        schema_range_widen(form, (double)field->min, (double)field->max);
    if (field->kind == GM_FIELD_REAL)
        schema_range_widen(form, field->low, field->high);
    if (field->kind == GM_FIELD_CHOICE)
        choices_check(form, field->choices);
}

/* NOLINTBEGIN(bugprone-reserved-identifier, cert-dcl37-c, cert-dcl51-cpp): the linker's names */
typeof(gm_json_read) __real_gm_json_read, __wrap_gm_json_read;

enum gm_status __wrap_gm_json_read(const struct gm_json *doc, const json_t *object,
                                   const char *path, const struct gm_field *fields,
                                   size_t field_count, void *target, struct gm_error *err)
{
    for (size_t i = 0; i < field_count; i++)
        field_check(path, &fields[i]);
    return __real_gm_json_read(doc, object, path, fields, field_count, target, err);
}
/* NOLINTEND(bugprone-reserved-identifier, cert-dcl37-c, cert-dcl51-cpp) */

/* Checks a schema node recursively, and returns the number of fields in and below it. */
static size_t node_check(const char *name, json_t *node)
{
    const json_t *range = json_object_get(node, "range");
    const json_t *properties = json_object_get(node, "properties");
    const char *inner;
    json_t *value;
    size_t count = 0, i;
    for (i = 0; i < json_array_size(range); i++) {
        const json_t *bound = json_object_get(node, i == 0 ? "minimum" : "maximum");
        cr_assert(bound != NULL &&
                      json_number_value(bound) == json_number_value(json_array_get(range, i)),
                  "%s has the bound %g", name, json_number_value(json_array_get(range, i)));
    }
    cr_assert(properties == NULL || json_is_false(json_object_get(node, "additionalProperties")));
    json_object_foreach((json_t *)properties, inner, value)
    {
        cr_assert_not_null(json_object_get(value, "parsed"), "the parser lacks %s", inner);
        cr_assert_not_null(json_object_get(value, "description"), "%s is not described", inner);
        count += 1 + node_check(inner, value);
    }
    json_array_foreach(json_object_get(node, "anyOf"), i, value) count += node_check(name, value);
    return count;
}

Test(job_schema, has_the_fields_of_the_parser)
{
    schema = json_load_file(GM_SOURCE_FOLDER "/docs/reference/job.schema.json",
                            JSON_REJECT_DUPLICATES, NULL);
    cr_assert_not_null(schema);
    for (size_t i = 0; i < sizeof jobs / sizeof *jobs; i++) {
        uint8_t text[512];
        const size_t size = strlen(jobs[i]);
        struct gm_error err;
        struct gm_job *job;
        for (size_t k = 0; k < size; k++)
            text[k] = jobs[i][k] == '\'' ? '"' : (uint8_t)jobs[i][k];
        cr_assert_eq(gm_job_parse("job.json", (struct gm_bytes){text, size}, &job, &err), GM_OK,
                     "%s", err.text);
        gm_job_free(job);
    }
    cr_assert_gt(node_check("the job", schema), 80);
    json_decref(schema);
}
