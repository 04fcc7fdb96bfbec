#include "training/data/text/text_record_ids.h"

#include <inttypes.h>

#include "foundations/text/chat_json.h"
#include "training/data/text/text_record_messages.h"

enum { LABEL_IGNORED = -100 };

/* Clears *set if the record's mask or label list `key` excludes token `index`. A missing list
   excludes nothing. */
static enum gm_status mask_read(const json_t *record, const char *key, size_t index, bool *set,
                                struct gm_error *err)
{
    const json_t *list = gm_json_field(record, key), *ids = json_object_get(record, "input_ids");
    const json_t *item = json_array_get(list, index), *id = json_array_get(ids, index);
    const json_int_t value = json_is_boolean(item) ? json_is_true(item) : json_integer_value(item);
    if (list == NULL)
        return GM_OK;
    if (json_array_size(list) != json_array_size(ids))
        return gm_error_set(err, GM_INVALID, "\"%s\" has %zu items, but \"input_ids\" has %zu", key,
                            json_array_size(list), json_array_size(ids));
    const bool labels = strcmp(key, "labels") == 0;
    if (labels && !json_equal(item, id) && value != LABEL_IGNORED)
        return gm_error_set(err, GM_INVALID,
                            "labels[%zu] is neither -100 nor input_ids[%zu]; as in transformers, "
                            "labels are not shifted",
                            index, index);
    if (!labels && (!(json_is_integer(item) || json_is_boolean(item)) || value < 0 || value > 1))
        return gm_error_set(err, GM_INVALID, "%s[%zu] is neither 0 nor 1", key, index);
    *set = *set && value != (labels ? LABEL_IGNORED : 0);
    return GM_OK;
}

/* Decides whether token `index` counts in the loss. Versions of TRL differ in whether masks
   override "labels", so the two must agree. */
static enum gm_status loss_mask_read(const json_t *record, size_t index, bool *learned,
                                     struct gm_error *err)
{
    static const char *const masks[] = {"completion_mask", "assistant_masks", "loss_mask"};
    GM_TRY(mask_read(record, "labels", index, learned, err));
    const bool labelled = *learned && gm_json_field(record, "labels") != NULL;
    for (size_t i = 0; i < sizeof masks / sizeof *masks; i++) {
        GM_TRY(mask_read(record, masks[i], index, learned, err));
        if (labelled && !*learned)
            return gm_error_set(err, GM_INVALID,
                                "%s[%zu] is 0, but labels[%zu] is not -100; set the one that "
                                "should not count to null in \"columns\"",
                                masks[i], index, index);
    }
    return GM_OK;
}

enum gm_status gm_record_ids_read(const json_t *record, uint32_t vocab,
                                  struct gm_sample_tokens *out, struct gm_error *err)
{
    const json_t *ids = json_object_get(record, "input_ids"), *id;
    size_t i, next = 0; /* the index after the last token that is not padding */
    if (!json_is_array(ids))
        return gm_error_set(err, GM_INVALID, "\"input_ids\" is %s, expected a list of token ids",
                            gm_record_type_name(ids));
    json_array_foreach(ids, i, id)
    {
        bool attended = true, learned = true;
        GM_TRY(mask_read(record, "attention_mask", i, &attended, err));
        if (!attended)
            continue;
        GM_TRY(loss_mask_read(record, i, &learned, err));
        if (next > 0 && next < i)
            return gm_error_set(err, GM_UNSUPPORTED,
                                "attention_mask[%zu] is 0 between tokens; only padding at either "
                                "end is supported",
                                next);
        next = i + 1;
        if (!json_is_integer(id) || json_integer_value(id) < 0 || json_integer_value(id) >= vocab)
            return gm_error_set(err, GM_INVALID,
                                "input_ids[%zu] is not a token id from 0 to %" PRIu32
                                "; was it made with this model's tokenizer?",
                                i, vocab - 1);
        gm_sample_tokens_add(out, (uint32_t)json_integer_value(id), learned);
    }
    return GM_OK;
}

static bool stops_at(const struct gm_sample_tokens *tokens, size_t index,
                     const struct gm_model_files *model)
{
    const uint32_t id = gm_load_u32(tokens->ids.data + sizeof id * index);
    for (size_t i = 0; i < model->stop_count; i++) {
        if (model->stops[i] == id)
            return true;
    }
    return id == model->end;
}

bool gm_record_ids_mask_stop(const struct gm_sample_tokens *tokens,
                             const struct gm_model_files *model)
{
    size_t end = tokens->learned.size_bytes;
    while (end > 0 && tokens->learned.data[end - 1] == 0)
        end--;
    bool masked = tokens->ids.status == GM_OK && end < tokens->learned.size_bytes &&
                  stops_at(tokens, end, model);
    /* A template may write a line break after the token that ends a turn. */
    for (size_t back = 1; back <= 2 && masked; back++)
        masked = end >= back && !stops_at(tokens, end - back, model);
    return masked;
}
