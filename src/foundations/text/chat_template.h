/* Renders conversations with a model's chat template, as transformers' apply_chat_template does.
   Only one thread at a time may use a template. */
#ifndef GM_TEXT_CHAT_TEMPLATE_H
#define GM_TEXT_CHAT_TEMPLATE_H

#include <jansson.h>

#include "foundations/text/chat_check.h"
#include "foundations/text/model_files.h"

struct gm_chat_template;

struct gm_conversation {
    /* Objects with a "role" and a "content", which is a string or a list of text parts. Reasoning
       is in "reasoning_content", and the "arguments" of "tool_calls" are objects. Rendering changes
       the messages to the form that the template takes. */
    json_t *messages;
    json_t *variables; /* "tools" and the template's other variables, or NULL */
    /* For each message, whether it counts in the loss. With NULL, none does. */
    const uint8_t *learned;
    /* If set, only built-in templates compute a loss mask; with others, the caller does it. */
    bool only_built_in_mask;
    /* An optional object that gets a key for each field that the template ignores. */
    json_t *unread;
    struct gm_chat_losses losses; /* receives what the template leaves out */
};

/* `model` must outlive the template. Returns GM_NOT_FOUND if the model has no chat template. */
enum gm_status gm_chat_template_open(const struct gm_model_files *model,
                                     struct gm_chat_template **out,
                                     struct gm_error *err) GM_MUST_USE;
void gm_chat_template_free(struct gm_chat_template *template); /* NULL is allowed */

/* Returns the special token that closes an assistant's turn, or GM_TOKEN_NONE. */
uint32_t gm_chat_template_turn_end(const struct gm_chat_template *template);

/* Whether a message's content must be a list of parts, and cannot be a string. */
bool gm_chat_template_needs_parts(const struct gm_chat_template *template);

/* Returns whether `name` occurs anywhere in the template's source text. */
bool gm_chat_template_mentions(const struct gm_chat_template *template, const char *name);

/* Renders the conversation into `out`, with its loss mask. Returns GM_UNSUPPORTED if the template
   leaves out part of the conversation, or if the mask is ambiguous. */
enum gm_status gm_chat_template_write(struct gm_chat_template *template,
                                      struct gm_conversation *conversation,
                                      struct gm_text_sample *out, struct gm_error *err) GM_MUST_USE;

/* Appends the token ids of the first `count` messages and the generation prompt. */
enum gm_status gm_chat_template_prompt(struct gm_chat_template *template,
                                       struct gm_conversation *conversation, size_t count,
                                       struct gm_buf *ids, struct gm_error *err) GM_MUST_USE;
/* Renders the first `count` messages and the generation prompt as text, which is valid until the
   template's next use. */
enum gm_status gm_chat_template_prompt_text(struct gm_chat_template *template,
                                            struct gm_conversation *conversation, size_t count,
                                            struct gm_bytes *text,
                                            struct gm_error *err) GM_MUST_USE;
/* Renders all messages without the generation prompt. The text is valid until the template's next
   use. */
enum gm_status gm_chat_template_text(struct gm_chat_template *template,
                                     struct gm_conversation *conversation, struct gm_bytes *text,
                                     struct gm_error *err) GM_MUST_USE;

#endif
