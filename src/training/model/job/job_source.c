#include "training/model/job/job_source.h"

#include <stdio.h>
#include <string.h>

#include "training/model/job/job_paths.h"
#include "training/model/job/job_traits.h"

static bool is_key(const char *setting, const char *key)
{
    return strncmp(setting, key, strlen(key)) == 0 && setting[strlen(key)] == '=';
}

static json_t *setting_value_parse(const char *setting, const char *text)
{
    /* A job's name stays a string even if it looks like a number. */
    json_t *value = is_key(setting, "name")
                        ? NULL
                        : json_loads(text, JSON_DECODE_ANY | JSON_REJECT_DUPLICATES, NULL);
    return value != NULL ? value : json_string(text);
}

/* Returns the object that holds a dotted setting's last field, creating objects as needed, and
   advances `*name` to that field. Returns NULL if the path runs into another kind of value. */
static json_t *setting_parent_find_or_add(json_t *object, const char **name)
{
    for (size_t size; (*name)[size = strcspn(*name, ".=")] == '.'; *name += size + 1) {
        json_t *child = json_object_getn(object, *name, size);
        /* "objective": "dpo" is short for "objective": {"name": "dpo"}. */
        const bool named = json_is_string(child) && strncmp(*name, "objective.", size + 1) == 0;
        if (child == NULL || named) {
            child = named ? json_pack("{s:O}", "name", child) : json_object();
            if (json_object_setn_new(object, *name, size, child) != 0)
                return NULL;
        }
        object = child;
    }
    return json_is_object(object) ? object : NULL;
}

static enum gm_status setting_apply(struct gm_json *doc, const char *setting, struct gm_error *err)
{
    const char *name = setting, *equals = strchr(setting, '=');
    if (equals == NULL || equals == setting)
        return gm_error_set(err, GM_USAGE,
                            "--set %.200s: expected FIELD=VALUE, such as train.epochs=2", setting);
    json_t *parent = setting_parent_find_or_add(doc->root, &name);
    if (parent == NULL)
        return gm_error_set(err, GM_USAGE, "--set %.200s: the job has no such object", setting);
    json_t *value = setting_value_parse(setting, equals + 1);
    const size_t size = (size_t)(equals - name);
    /* Under "model.config", null is stored instead, since it removes the field from the base
       model's config. */
    if (json_is_null(value) && strstr(setting, "model.config.") != setting) {
        if (json_object_deln(parent, name, size) != 0)
            return gm_error_set(err, GM_USAGE, "--set %.200s: the job has no such field", setting);
        return GM_OK;
    }
    if (json_object_setn_new(parent, name, size, value) != 0 ||
        (doc->set == NULL && (doc->set = json_object()) == NULL) ||
        json_object_setn(doc->set, setting, (size_t)(equals - setting), json_true()) != 0)
        return gm_error_set(err, GM_USAGE, "--set %.200s: is not UTF-8", setting);
    /* "epochs" and "steps" both give the job's length, so setting one removes the other. */
    if (is_key(setting, "train.epochs") || is_key(setting, "train.steps"))
        (void)json_object_del(parent, is_key(setting, "train.epochs") ? "steps" : "epochs");
    return GM_OK;
}

static bool field_is(const struct gm_json *doc, const char *name, const char *text)
{
    const char *value = json_string_value(json_object_get(doc->root, name));
    return value != NULL && strcmp(value, text) == 0;
}

/* "precision" and "profile" both give the job's arithmetic, so the one that is set replaces the
   file's other. The precision "int8" could mean the older profile, and so leaves int8/2 alone.
   The file's "f32_forward" belongs to its int8, and goes with it. */
static void arithmetic_replace(struct gm_json *doc)
{
    const bool precision = json_object_get(doc->set, "precision") != NULL;
    const bool agree = field_is(doc, "precision", "int8") && field_is(doc, "profile", "int8/2");
    if (precision == (json_object_get(doc->set, "profile") != NULL))
        return;
    (void)json_object_del(doc->root, precision && !agree ? "profile" : "precision");
    if (!field_is(doc, "precision", "int8") && !field_is(doc, "profile", "int8/2") &&
        json_object_get(doc->set, "f32_forward") == NULL)
        (void)json_object_del(doc->root, "f32_forward");
}

enum gm_status gm_job_source_load(const struct gm_job_source *source, struct gm_json **out,
                                  struct gm_error *err)
{
    if (source->text != NULL)
        GM_TRY(gm_json_parse(source->path,
                             (struct gm_bytes){(const uint8_t *)source->text, strlen(source->text)},
                             out, err));
    else
        GM_TRY(gm_json_load(source->path, out, err));
    enum gm_status status = GM_OK;
    for (size_t i = 0; i < source->setting_count && status == GM_OK; i++)
        status = setting_apply(*out, source->settings[i], err);
    arithmetic_replace(*out);
    if (status == GM_OK)
        status = gm_job_paths_import(*out, err);
    if (status != GM_OK) {
        gm_json_free(*out);
        *out = NULL;
    }
    return status;
}

/* ---- the rules ---- */

static bool source_lacks_version(const struct gm_job_source *source)
{
    struct gm_json *doc;
    if (gm_job_source_load(source, &doc, NULL) != GM_OK)
        return false;
    const bool lacks = json_object_get(doc->root, "version") == NULL;
    gm_json_free(doc);
    return lacks;
}

bool gm_job_source_step_back(struct gm_job_source *source)
{
    enum { EARLIER_DEFAULT = 3 };
    if (source->rules.version == 0 && source_lacks_version(source))
        source->rules.version = EARLIER_DEFAULT;
    else if (!source->rules.allows_all)
        source->rules.allows_all = true;
    else if (source->rules.version == EARLIER_DEFAULT && source_lacks_version(source))
        source->rules = gm_job_recorded_rules(NULL, "");
    else
        return false;
    return true;
}

enum gm_status gm_job_rules_add(const struct gm_job_source *source, struct gm_json *doc,
                                struct gm_error *err)
{
    if (source->rules.allows_all || source->as_released || source->uncorrected_prompts)
        (void)json_object_del(doc->root, "allow");
    else if (json_object_get(doc->root, "allow") == NULL &&
             json_object_set_new(doc->root, "allow", json_array()) != 0)
        return gm_error_no_memory(err);
    if (json_object_get(doc->root, "version") != NULL)
        return GM_OK;
    const uint64_t version =
        source->rules.version != 0 ? source->rules.version : gm_job_version_latest;
    json_t *root = json_pack("{s:I}", "version", (json_int_t)version);
    if (json_object_update(root, doc->root) != 0) {
        json_decref(root);
        return gm_error_no_memory(err);
    }
    json_decref(doc->root);
    doc->root = root;
    return GM_OK;
}

uint64_t gm_job_recorded_version(const json_t *stated)
{
    const json_int_t version = json_integer_value(stated);
    return version > 0 ? (uint64_t)version : 1;
}

struct gm_job_rules gm_job_recorded_rules(const json_t *record, const char *prefix)
{
    char version[32], allow[32];
    (void)snprintf(version, sizeof version, "%sversion", prefix);
    (void)snprintf(allow, sizeof allow, "%sallow", prefix);
    return (struct gm_job_rules){gm_job_recorded_version(json_object_get(record, version)),
                                 json_object_get(record, allow) == NULL};
}

void gm_job_recorded_version_add(json_t *recorded)
{
    if (json_is_object(recorded) && json_object_get(recorded, "version") == NULL)
        (void)json_object_set_new(recorded, "version",
                                  json_integer((json_int_t)gm_job_recorded_version(NULL)));
}
