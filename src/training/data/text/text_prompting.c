#include "training/data/text/text_prompting.h"

#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "foundations/text/chat_json.h"

/* Returns a message's text. For templates that need it, rendering has wrapped the text in a list of
   one part. */
static json_t *content_text(json_t *content)
{
    return json_array_size(content) == 1 ? json_object_get(json_array_get(content, 0), "text")
                                         : content;
}

json_t *gm_conversation_settings(const json_t *messages, json_t *variables)
{
    const json_t *first = json_array_get(messages, 0);
    json_t *settings = variables != NULL ? json_copy(variables) : json_object();
    if (gm_json_has_role(first, "system"))
        (void)json_object_set(settings, "system", content_text(json_object_get(first, "content")));
    return settings;
}

void gm_prompting_tally_add(struct gm_prompting_tally *tally, json_t *settings, bool plain)
{
    const char *name;
    json_t *value;
    void *next;
    tally->plain_count += plain;
    if (settings == NULL)
        return;
    if (tally->conversation_count++ == 0)
        tally->shared = json_deep_copy(settings);
    json_object_foreach_safe(tally->shared, next, name, value)
    {
        if (!json_equal(value, json_object_get(settings, name)))
            (void)json_object_del(tally->shared, name);
    }
}

void gm_prompting_tally_end(struct gm_prompting_tally *tally, const char *system,
                            const json_t *variables, struct gm_text_prompting *out)
{
    const char *name;
    json_t *value, *given = variables != NULL ? json_deep_copy(variables) : json_object();
    json_t *shared =
        tally->conversation_count > 1 && tally->plain_count == 0 ? tally->shared : NULL;
    (void)json_object_set_new(given, "system", json_string(system));
    out->plain = tally->plain_count > 0 && tally->conversation_count == 0;
    out->others[0] = out->system[0] = '\0';
    json_object_foreach(shared, name, value)
    {
        if (json_is_null(value) || json_equal(value, json_object_get(given, name)))
            continue;
        const size_t size = json_string_length(value);
        if (strcmp(name, "system") == 0 && size > 0 && size < sizeof out->system &&
            strlen(json_string_value(value)) == size)
            memcpy(out->system, json_string_value(value), size + 1);
        else
            gm_text_append(out->others, sizeof out->others, "%s\"%.40s\"",
                           out->others[0] != '\0' ? ", " : "", name);
    }
    gm_plain_text(out->others);
    json_decref(given);
    json_decref(tally->shared);
    tally->shared = NULL;
}
