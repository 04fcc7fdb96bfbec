/* The built-in chat templates: those of the best-known models, recognised by their hash and written
   here by hand, for conversations of text alone. Federated sites use no others, so that no
   stranger's program runs on private records. chat_template.h renders any template. */
#ifndef GM_TEXT_CHAT_H
#define GM_TEXT_CHAT_H

#include "text/sample.h"

struct gm_chat_format;

/* NULL: nobody here knows the template. */
const struct gm_chat_format *gm_chat_find(struct gm_bytes template);

/* The text without the white space around it. */
struct gm_bytes gm_chat_trim(struct gm_bytes text);

enum gm_role { GM_ROLE_SYSTEM, GM_ROLE_USER, GM_ROLE_ASSISTANT };
/* False: "tool" and others, which no format here has. */
bool gm_role_find(const char *name, enum gm_role *out);

struct gm_chat_message {
    enum gm_role role;
    struct gm_bytes text;
    bool learned;
};

/* Appends the conversation. `asks`: the text ends where the model's answer begins. GM_UNSUPPORTED
   says what the model's conversations do not have. */
enum gm_status gm_chat_write(const struct gm_chat_format *format,
                             const struct gm_chat_message *messages, size_t count, bool asks,
                             struct gm_text_sample *out, struct gm_error *err) GM_MUST_USE;

#endif
