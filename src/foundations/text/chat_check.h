/* Chat templates silently skip fields that they do not support. This module detects which parts of
   a conversation are missing from its rendered text. */
#ifndef GM_TEXT_CHAT_CHECK_H
#define GM_TEXT_CHAT_CHECK_H

#include <jansson.h>

#include "foundations/base/bytes.h"

struct gm_chat_losses {
    bool reasoning; /* The reasoning of an earlier turn was dropped. */
    bool answer;    /* Part of the last answer was dropped. */
    bool opening;   /* The last answer is not preceded by the end of the generation prompt. */
};

struct gm_chat_check {
    const json_t *messages;
    const json_t *variables; /* the variables that were passed to the template */
    json_t *reads; /* the set of fields that the template read, filled by gm_chat_check_on_read */
    bool out_of_memory;
    bool writes_reasoning; /* The template renders reasoning, at least in the last turn. */
};

/* Records that the template read a field. This is a callback for gm_jinja_output, with the check as
   `ctx`. */
void gm_chat_check_on_read(void *ctx, const json_t *object, const char *key);

/* Returns GM_UNSUPPORTED, and names the missing part, if the rendered `text` lacks part of the
   conversation. Reasoning before the last user message may be missing, because models are meant to
   see their history without it. *out reports that, and whether single words of an answer after that
   message are missing. */
enum gm_status gm_chat_check_text(const struct gm_chat_check *check, struct gm_bytes text,
                                  struct gm_chat_losses *out, struct gm_error *err) GM_MUST_USE;

/* Adds a key to the object `unread` for each message field that the template never read and that
   gm_chat_check_text does not cover. */
enum gm_status gm_chat_check_unread_keys_count(const struct gm_chat_check *check, json_t *unread,
                                               struct gm_error *err) GM_MUST_USE;

#endif
