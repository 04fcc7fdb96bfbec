/* Hand-written equivalents of the best-known models' chat templates, recognised by the template's
   hash, for text-only conversations. Federated learning sites use only these, so that no untrusted
   template program runs on private records. chat_template.h renders any template. */
#ifndef GM_TEXT_CHAT_H
#define GM_TEXT_CHAT_H

#include "foundations/text/sample.h"

struct gm_chat_format;

/* Returns the built-in format for this Jinja source, or NULL if the template is not a known one. */
const struct gm_chat_format *gm_chat_format_find(struct gm_bytes template);

/* Returns the text without leading and trailing white space. */
struct gm_bytes gm_chat_trim(struct gm_bytes text);

enum gm_role { GM_ROLE_SYSTEM, GM_ROLE_USER, GM_ROLE_ASSISTANT };
/* Looks up a role by name. Returns false for "tool" and other roles that no built-in format has. */
bool gm_role_find(const char *name, enum gm_role *out);

struct gm_chat_message {
    enum gm_role role;
    struct gm_bytes text;
    bool learned;
};

/* Appends the rendered conversation. If `asks` is set, the text ends with the generation prompt.
   Returns GM_UNSUPPORTED if the format cannot express the messages, and `err` says why. */
enum gm_status gm_chat_write(const struct gm_chat_format *format,
                             const struct gm_chat_message *messages, size_t count, bool asks,
                             struct gm_text_sample *out, struct gm_error *err) GM_MUST_USE;

#endif
