/* Templates skip what they have no place for without a word. This finds out what a rendering has
   lost of its conversation. */
#ifndef GM_TEXT_CHAT_CHECK_H
#define GM_TEXT_CHAT_CHECK_H

#include <jansson.h>

#include "base/bytes.h"

struct gm_chat_losses {
    bool reasoning; /* of an earlier turn */
    bool answer;    /* a part of the last one */
    bool opening;   /* the end of the generation prompt, before the last answer */
};

struct gm_chat_check {
    const json_t *messages;
    const json_t *variables; /* that the template was given */
    json_t *reads;           /* an object, which gm_chat_check_on_read fills */
    bool out_of_memory;
    bool writes_reasoning; /* the template does, at least in the last turn */
};

/* For gm_jinja_output, with the check as `ctx`. */
void gm_chat_check_on_read(void *ctx, const json_t *object, const char *key);

/* GM_UNSUPPORTED names what `text` lacks. Reasoning before the last user message may be missing,
   because models are meant to see their history without it. *out says so, and whether single
   words of an answer after that message are missing. */
enum gm_status gm_chat_check_text(const struct gm_chat_check *check, struct gm_bytes text,
                                  struct gm_chat_losses *out, struct gm_error *err) GM_MUST_USE;

/* Adds to the object `unread` a key for each other field of a message that was not read. */
enum gm_status gm_chat_check_unread(const struct gm_chat_check *check, json_t *unread,
                                    struct gm_error *err) GM_MUST_USE;

#endif
