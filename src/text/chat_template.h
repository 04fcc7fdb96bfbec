/* Renders conversations with a model's chat template, as transformers' apply_chat_template does.

   Threads: one at a time. */
#ifndef GM_TEXT_CHAT_TEMPLATE_H
#define GM_TEXT_CHAT_TEMPLATE_H

#include <jansson.h>

#include "text/chat_check.h"
#include "text/model_files.h"

struct gm_chat_template;

struct gm_conversation {
    /* Objects with a "role" and a "content", which is a string or a list of text parts. Reasoning
       is in "reasoning_content", and the "arguments" of "tool_calls" are objects. Rendering changes
       the messages to the form that the template takes. */
    json_t *messages;
    json_t *variables;       /* NULL, or "tools" and the other variables for the template */
    const uint8_t *learned;  /* a flag for each message; NULL: nothing is marked */
    bool only_built_in_mask; /* under other templates nothing is marked: the caller does that */
    json_t *unread; /* NULL, or an object that gets a key for each field that is not read */
    struct gm_chat_losses losses; /* is set to what the template leaves out */
};

/* `model` outlives the template. GM_NOT_FOUND: it has none. */
enum gm_status gm_chat_template_open(const struct gm_model_files *model,
                                     struct gm_chat_template **out,
                                     struct gm_error *err) GM_MUST_USE;
void gm_chat_template_free(struct gm_chat_template *template); /* NULL is allowed */

/* The special token that closes an assistant's turn, or GM_TOKEN_NONE. */
uint32_t gm_chat_template_turn_end(const struct gm_chat_template *template);

/* Whether a message's content must be a list of parts, and cannot be a string. */
bool gm_chat_template_needs_parts(const struct gm_chat_template *template);

/* Whether the template's source has this name, in any meaning. */
bool gm_chat_template_mentions(const struct gm_chat_template *template, const char *name);

/* Sets `out` to the conversation with its mask. GM_UNSUPPORTED: the template leaves out a part of
   it, or the mask is ambiguous. */
enum gm_status gm_chat_template_write(struct gm_chat_template *template,
                                      struct gm_conversation *conversation,
                                      struct gm_text_sample *out, struct gm_error *err) GM_MUST_USE;

/* Appends the ids of the first `count` messages and the generation prompt. */
enum gm_status gm_chat_template_prompt(struct gm_chat_template *template,
                                       struct gm_conversation *conversation, size_t count,
                                       struct gm_buf *ids, struct gm_error *err) GM_MUST_USE;
/* The same as text, which lasts until the template is used again. */
enum gm_status gm_chat_template_prompt_text(struct gm_chat_template *template,
                                            struct gm_conversation *conversation, size_t count,
                                            struct gm_bytes *text,
                                            struct gm_error *err) GM_MUST_USE;
/* The text of all messages without the generation prompt, which lasts as long. */
enum gm_status gm_chat_template_text(struct gm_chat_template *template,
                                     struct gm_conversation *conversation, struct gm_bytes *text,
                                     struct gm_error *err) GM_MUST_USE;

#endif
