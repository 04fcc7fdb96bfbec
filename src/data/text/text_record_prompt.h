/* Where a record's prompt ends and its answer begins, for the readers that want only the prompt. */
#ifndef GM_DATA_TEXT_RECORD_PROMPT_H
#define GM_DATA_TEXT_RECORD_PROMPT_H

#include "data/text/text_record.h"
#include "text/chat_template.h"

/* How many of the messages, in any format, come before the answer that ends them. */
size_t gm_record_prompt_messages(const json_t *messages);
/* How many tokens come before the last run of learned ones; all, if none does. */
size_t gm_record_prompt_tokens(const struct gm_sample_tokens *tokens);

/* *out becomes a new list of the messages before the answer; a string is the user's message. */
enum gm_status gm_record_prompt_make(json_t *given, json_t **out, struct gm_error *err) GM_MUST_USE;
/* Takes the answer off a record of token ids, and sets its `prompt`. */
enum gm_status gm_record_prompt_ids_cut(struct gm_text_record *record,
                                        struct gm_error *err) GM_MUST_USE;

/* GM_UNSUPPORTED: the template would be given a big integer (data/json_records.h). */
enum gm_status gm_record_prompt_integers_check(const struct gm_conversation *conversation,
                                               struct gm_error *err) GM_MUST_USE;

/* Whether an assistant's message at the end of the field "prompt" is known to be a whole answer, as
   in a ShareGPT file. Otherwise it may be a beginning that the model is meant to continue. */
bool gm_record_prompt_is_answered(const json_t *messages, const json_t *columns);
/* Whether "text" has the answer of the record's instruction or conversation after its question. */
bool gm_record_text_is_answered(const json_t *record);
/* Whether the text ends with what another field of the record gives as its answer. */
bool gm_record_prompt_is_solved(const json_t *record, const json_t *text);

#endif
