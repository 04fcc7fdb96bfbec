#include "training/model/wrapper.h"

#include <stdio.h>
#include <string.h>

#include "training/model/bitsandbytes.h"
#include "training/model/families/family.h"

/* The prefixes that checkpoints use for tensors of the text model and of its output head. */
static const struct spelling {
    const char *text, *head;
} spellings[] = {
    {"model.language_model.", "lm_head."},
    /* Gemma 3 is published with these names. */
    {"language_model.model.", "language_model.lm_head."},
    {"model.", "lm_head."}, /* A text model that was loaded alone has these. */
};
enum { SPELLINGS = sizeof spellings / sizeof *spellings };

/* Returns the length of `start` if the name begins with it, and otherwise 0. */
static size_t prefix_match_length(const char *name, const char *start)
{
    return strncmp(name, start, strlen(start)) == 0 ? strlen(start) : 0;
}

bool gm_wrapper_is_multimodal(const struct gm_model *model)
{
    return model->family->table != NULL &&
           prefix_match_length(model->family->table, spellings[0].text) > 0;
}

static const char *name_prefix_replace(char out[static GM_SAFETENSORS_NAME_MAX + 1],
                                       const struct gm_model *model, const char *name,
                                       const struct spelling *to)
{
    const size_t peft = prefix_match_length(name, "base_model.model.");
    const size_t text = prefix_match_length(name + peft, model->family->prefix);
    const size_t head = prefix_match_length(name + peft, spellings[0].head);
    (void)snprintf(out, GM_SAFETENSORS_NAME_MAX + 1, "%.*s%s%s", (int)peft, name,
                   text > 0   ? to->text
                   : head > 0 ? to->head
                              : "",
                   name + peft + text + head);
    return out;
}

const struct gm_safetensors_entry *gm_wrapper_find(const struct gm_model *model,
                                                   const struct gm_safetensors *file,
                                                   const char *name)
{
    char other[GM_SAFETENSORS_NAME_MAX + 1];
    const struct gm_safetensors_entry *entry = gm_safetensors_find(file, name);
    for (size_t i = 0; i < SPELLINGS && entry == NULL && model->family->tower != NULL; i++)
        entry = gm_safetensors_find(file, name_prefix_replace(other, model, name, &spellings[i]));
    return entry;
}

void gm_wrapper_tensor_name(char out[static GM_SAFETENSORS_NAME_MAX + 1],
                            const struct gm_model *model, const struct gm_safetensors *file,
                            const char *name)
{
    size_t i = SPELLINGS - 1;
    while (i > 0 && gm_safetensors_find(file, name_prefix_replace(out, model, model->family->table,
                                                                  &spellings[i])) == NULL)
        i--;
    (void)name_prefix_replace(out, model, name, &spellings[i]);
}

bool gm_wrapper_bnb_skips(const struct gm_model *model, const json_t *config, const char *layer)
{
    char other[GM_SAFETENSORS_NAME_MAX + 1];
    bool skips = gm_bnb_config_skips(config, layer);
    for (size_t i = 0; i < SPELLINGS && !skips && model->family->tower != NULL; i++)
        skips =
            gm_bnb_config_skips(config, name_prefix_replace(other, model, layer, &spellings[i]));
    return skips;
}

bool gm_wrapper_in_tower(const struct gm_model *model, const char *name)
{
    for (const char *at = model->family->tower; at != NULL && *at != '\0'; at += *at == '|') {
        const size_t size = strcspn(at, "|");
        if (strncmp(name, at, size) == 0)
            return true;
        at += size;
    }
    return false;
}
