/* Where a record's prompt ends and its answer begins, for the readers that want only the prompt. */
#ifndef GM_DATA_TEXT_RECORD_PROMPT_H
#define GM_DATA_TEXT_RECORD_PROMPT_H

#include "foundations/text/chat_template.h"
#include "training/data/text/text_record.h"

/* How many of the messages, in any format, come before the answer that ends them. */
size_t gm_record_prompt_message_count(const json_t *messages);
/* Returns how many tokens precede the last stretch that counts in the loss, or the total if none
   do. */
size_t gm_record_prompt_token_count(const struct gm_sample_tokens *tokens);

/* Sets *out to a new list of the messages in `given` that precede the answer. A string becomes a
   user's message. */
enum gm_status gm_record_prompt_make(json_t *given, json_t **out, struct gm_error *err) GM_MUST_USE;
/* Takes the answer off a record of token ids, and sets its `prompt`. */
enum gm_status gm_record_prompt_ids_cut(struct gm_text_record *record,
                                        struct gm_error *err) GM_MUST_USE;

/* Returns GM_UNSUPPORTED if the conversation would pass an oversized integer (data/json_records.h)
   to the chat template. */
enum gm_status gm_record_prompt_integers_check(const struct gm_conversation *conversation,
                                               struct gm_error *err) GM_MUST_USE;

/* Whether an assistant's message at the end of the field "prompt" is known to be a whole answer, as
   in a ShareGPT file. Otherwise it may be a beginning that the model is meant to continue. */
bool gm_record_prompt_is_answered(const json_t *messages, const json_t *columns);
/* Returns whether the field "text" contains the record's question and then its answer, as given by
   its instruction or conversation. */
bool gm_record_text_is_answered(const json_t *record);
/* Whether the text ends with what another field of the record gives as its answer. */
bool gm_record_prompt_ends_in_answer(const json_t *record, const json_t *text);

#endif
