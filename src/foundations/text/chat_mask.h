/* The loss mask of a rendered conversation: which bytes of it the assistant wrote. */
#ifndef GM_TEXT_CHAT_MASK_H
#define GM_TEXT_CHAT_MASK_H

#include <jansson.h>

#include "foundations/text/sample.h"

struct gm_chat_rendering {
    const json_t *messages;
    const uint8_t *learned; /* for each message, whether it counts in the loss */
    struct gm_bytes text;   /* the rendering of all messages */
    /* The markers that close an assistant's turn before another message, and at the end of the
       text. Each is a word without white space, or empty. */
    struct gm_bytes end_mark, last_mark;
    /* The {% generation %} blocks as pairs of size_t; NULL if the template has none. */
    const struct gm_buf *generations;
    /* Renders other `messages` into `text`, replacing it. `asks` adds the generation prompt. */
    enum gm_status (*render)(void *ctx, json_t *messages, bool asks, struct gm_buf *text,
                             struct gm_error *err);
    void *ctx;
    bool *opening_lost; /* Receives whether the last turn lacks the end of the generation prompt. */
};

/* Appends the text with its loss mask to `out`. Returns GM_UNSUPPORTED if the template makes a
   turn's boundaries ambiguous. */
enum gm_status gm_chat_mask(const struct gm_chat_rendering *rendering, struct gm_text_sample *out,
                            struct gm_error *err) GM_MUST_USE;

#endif
