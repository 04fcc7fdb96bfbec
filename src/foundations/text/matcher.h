/* Internal to this folder: finds the longest added token that begins at each byte of a text, in
   time linear in the text. It is an Aho-Corasick automaton of the reversed names, which reads the
   text from its end to its start. */
#ifndef GM_TEXT_MATCHER_H
#define GM_TEXT_MATCHER_H

#include "foundations/text/vocab.h"

/* A state of the automaton. It represents a suffix of some token's name; state 0 is the empty
   one. */
struct gm_matcher_node {
    uint32_t children; /* the index of the first child; the others follow, sorted by byte */
    uint32_t fallback; /* the state for the longest proper prefix of this suffix that has one */
    uint32_t id;       /* the token id of the longest name that this suffix begins with */
    uint32_t size;     /* the length of that token's name, or 0 if there is none */
    uint16_t child_count;
    uint8_t byte;
};

struct gm_matcher {
    struct gm_matcher_node *nodes;
    /* The children of state 0 by byte, since most bytes are read in that state. */
    uint32_t first[256];
};

/* Builds the automaton from the tokens' names, none of which may be empty. */
enum gm_status gm_matcher_init(struct gm_matcher *matcher,
                               const struct gm_vocab *names) GM_MUST_USE;
void gm_matcher_fini(struct gm_matcher *matcher);
/* Returns the state after reading `byte`. The text is read backwards, so `state` is the state at
   the following byte. */
uint32_t gm_matcher_step(const struct gm_matcher *matcher, uint32_t state, uint8_t byte);

#endif
