/* The loss mask of a rendered conversation: which bytes of it the assistant wrote. */
#ifndef GM_TEXT_CHAT_MASK_H
#define GM_TEXT_CHAT_MASK_H

#include <jansson.h>

#include "text/sample.h"

struct gm_chat_rendering {
    const json_t *messages;
    const uint8_t *learned; /* a flag for each message */
    struct gm_bytes text;   /* of all messages */
    /* What closes an assistant's turn before another message, and at the end of the text. Each is a
       word without white space, or empty. */
    struct gm_bytes end_mark, last_mark;
    /* The {% generation %} blocks as pairs of size_t; NULL if the template has none. */
    const struct gm_buf *generations;
    /* Replaces `text` by the rendering of other messages. `asks` adds the generation prompt. */
    enum gm_status (*render)(void *ctx, json_t *messages, bool asks, struct gm_buf *text,
                             struct gm_error *err);
    void *ctx;
    bool *opening_lost; /* is set if the last turn lacks the end of the generation prompt */
};

/* Appends the text to `out`. GM_UNSUPPORTED: the template leaves it open where a turn lies. */
enum gm_status gm_chat_mask(const struct gm_chat_rendering *rendering, struct gm_text_sample *out,
                            struct gm_error *err) GM_MUST_USE;

#endif
