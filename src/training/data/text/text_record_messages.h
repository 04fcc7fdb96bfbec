/* Brings messages and tools from the formats of datasets (transformers', OpenAI's, ShareGPT) into
   the one that chat templates take. The record is not changed. */
#ifndef GM_DATA_TEXT_RECORD_MESSAGES_H
#define GM_DATA_TEXT_RECORD_MESSAGES_H

#include "foundations/text/chat_template.h"

struct gm_record_messages {
    const struct gm_chat_template *template;
    /* The text of the end-of-turn token, which is stripped from an answer's end; may be empty. */
    struct gm_bytes turn_end;
    json_t *list;
    struct gm_buf learned; /* one byte per message, set if it counts in the loss */
    bool turn_end_removed;
    /* Read as earlier releases did, to resume their runs (model/job/job_source.h). */
    bool as_released;
};

/* Appends `value`, which is a list of messages, one message, or a string that becomes a message of
   `role`. With `learns`, the assistant's messages count in the loss unless their weight is 0. */
enum gm_status gm_record_messages_add(struct gm_record_messages *messages, json_t *value,
                                      const char *role, bool learns,
                                      struct gm_error *err) GM_MUST_USE;

bool gm_record_text_is_blank(struct gm_bytes text);
/* Whether a message that is learned has neither text, nor reasoning, nor a tool call. */
bool gm_record_messages_have_blank_answer(const struct gm_record_messages *messages);
/* Whether a user's message contains the end-of-turn token. */
bool gm_record_messages_quote_turn_end(const struct gm_record_messages *messages);

/* Whether a message, in any of the formats, has this role. */
bool gm_record_message_is_of(const json_t *message, const char *role);
/* Returns a copy of the message with "role" and "content" in place of ShareGPT's "from" and
   "value", or beside them with `keeps_keys`. Returns NULL if out of memory. */
json_t *gm_record_message_standardize(json_t *message, bool keeps_keys);

/* Puts `system` first as the system message. Returns GM_INVALID if there already is a different
   one. */
enum gm_status gm_record_system_add(struct gm_record_messages *messages, json_t *system,
                                    struct gm_error *err) GM_MUST_USE;

/* Adds `reasoning` to the last message, which must be the assistant's and have no other
   reasoning. */
enum gm_status gm_record_reasoning_add(struct gm_record_messages *messages, json_t *reasoning,
                                       struct gm_error *err) GM_MUST_USE;

/* Sets *out to a new reference to the field `key`, parsed if it is a string of JSON, or to NULL if
   the field is missing or empty. Returns GM_INVALID unless it has `type`, JSON_ARRAY or
   JSON_OBJECT. */
enum gm_status gm_record_json_get(const json_t *record, const char *key, json_type type,
                                  json_t **out, struct gm_error *err) GM_MUST_USE;

/* Adds the record's "tools", "functions" and "chat_template_kwargs" to the chat template's
   `variables`. */
enum gm_status gm_record_variables_get(const json_t *record, json_t *variables,
                                       struct gm_error *err) GM_MUST_USE;

/* Names the value's JSON type for an error message, such as "a number" or "a list". */
const char *gm_record_type_name(const json_t *value);

#endif
