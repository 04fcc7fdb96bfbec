/* A Bloom filter of the wording of an evaluation's examples. Tokenizing takes most of the search
   for them in the training data, and a record whose question is worded like none of them need not
   be tokenized. */
#ifndef GM_EVAL_WORDING_H
#define GM_EVAL_WORDING_H

#include <jansson.h>

#include "foundations/base/bytes.h"

enum { GM_WORDING_BITS_LOG2 = 24 };

/* It begins as zeros. */
struct gm_wording {
    bool holds_all; /* An example has only tokens, whose wording is unknown. */
    uint8_t bits[1 << (GM_WORDING_BITS_LOG2 - 3)];
};

/* `record` is NULL for an example that has none. */
void gm_wording_add(struct gm_wording *wording, json_t *record);
/* Returns false only if the record's prompt or user's messages are in none of those records. */
bool gm_wording_may_hold(const struct gm_wording *wording, const json_t *record);

#endif
