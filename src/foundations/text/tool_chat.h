/* A conversation with tools is sampled as one sequence of tokens, which only ever grows. It cannot
   be rendered anew after each turn, since templates rewrite earlier turns, and since a model's own
   tokens need not be those that the tokenizer would choose.

   This module therefore reads the calls in a turn, and makes just the tokens that the template puts
   between that turn and the next. They equal TRL's, except that the text of a result never becomes
   a control token: a special token, or an added one such as <tool_response> that the template uses.

   Threads: any may read turns, but only one at a time may make a reply. */
#ifndef GM_TEXT_TOOL_CHAT_H
#define GM_TEXT_TOOL_CHAT_H

#include <jansson.h>

#include "foundations/text/model_files.h"

struct gm_tool_chat;

/* `variables` are the template's variables, with the tools' schemas in "tools". They and `model`
   must outlive the chat. Returns GM_UNSUPPORTED, with the reason, if the template is unsuitable. */
enum gm_status gm_tool_chat_open(const struct gm_model_files *model, json_t *variables,
                                 struct gm_tool_chat **out, struct gm_error *err) GM_MUST_USE;
void gm_tool_chat_free(struct gm_tool_chat *chat); /* NULL is allowed. */

/* Returns the token that ends an assistant's turn that contains tool calls. */
uint32_t gm_tool_chat_call_end_token(const struct gm_tool_chat *chat);

struct gm_token_run {
    const uint32_t *tokens;
    size_t count;
};

/* Parses a generated turn, given without its end token, into the assistant's message. Returns NULL
   without memory. The tokens `before` it may have opened a reasoning section, in which nothing
   counts as a call. The list `calls` gets each call, or a null for a malformed one, whose text
   stays in the message's content. */
json_t *gm_tool_chat_turn_read(const struct gm_tool_chat *chat, struct gm_token_run before,
                               struct gm_token_run turn, json_t *calls) GM_MUST_USE;

/* Replaces `ids` by the little-endian token ids that follow a turn's end token: the tool results in
   `messages`, each with the strings "name" and "content", and the start of the next turn. */
enum gm_status gm_tool_chat_results_encode(struct gm_tool_chat *chat, json_t *variables,
                                           const json_t *messages, struct gm_buf *ids,
                                           struct gm_error *err) GM_MUST_USE;

#endif
