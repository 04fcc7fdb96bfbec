/* Brings messages and tools from the formats of datasets (transformers', OpenAI's, ShareGPT) into
   the one that chat templates take. The record is not changed. */
#ifndef GM_DATA_TEXT_RECORD_MESSAGES_H
#define GM_DATA_TEXT_RECORD_MESSAGES_H

#include "text/chat_template.h"

struct gm_record_messages {
    const struct gm_chat_template *template;
    struct gm_bytes turn_end; /* its name, which is taken off the end of an answer; may be empty */
    json_t *list;
    struct gm_buf learned; /* a flag for each of the list */
    bool turn_end_removed;
    bool as_released; /* as in model/job/job_source.h */
};

/* Appends `value`: a list of messages, one message, or a string that `role` says. With `learns`,
   the assistant's messages are learned unless their weight is 0. */
enum gm_status gm_record_messages_add(struct gm_record_messages *messages, json_t *value,
                                      const char *role, bool learns,
                                      struct gm_error *err) GM_MUST_USE;

/* Whether a message, in any of the formats, has this role. */
bool gm_record_message_is_of(const json_t *message, const char *role);
/* Returns a copy with "role" and "content" in place of ShareGPT's keys, or beside them. It returns
   NULL if memory is short. */
json_t *gm_record_message_standardize(json_t *message, bool keeps_keys);

/* Begins the messages with this string. GM_INVALID: they have another system message. */
enum gm_status gm_record_system_add(struct gm_record_messages *messages, json_t *system,
                                    struct gm_error *err) GM_MUST_USE;

/* Gives the last message, which must be an answer without any, this reasoning. */
enum gm_status gm_record_reasoning_add(struct gm_record_messages *messages, json_t *reasoning,
                                       struct gm_error *err) GM_MUST_USE;

/* *out is a new reference to the field `key`, parsed if it is a string of JSON, or NULL if the
   field is missing or empty. GM_INVALID: it is not of `type`, an array or an object. */
enum gm_status gm_record_json_get(const json_t *record, const char *key, json_type type,
                                  json_t **out, struct gm_error *err) GM_MUST_USE;

/* Sets the object `variables` from "tools", "functions" and "chat_template_kwargs". */
enum gm_status gm_record_variables_get(const json_t *record, json_t *variables,
                                       struct gm_error *err) GM_MUST_USE;

/* For messages: "a number", "a list". */
const char *gm_record_type_name(const json_t *value);

#endif
