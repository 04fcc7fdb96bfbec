/* Decides whether another program needs a GPU, from each program's use of it.

   A game must get the card within seconds, even while it is paused, but the desktop uses the card
   all day and must not keep it from work. So each kind of program has its own limits for memory and
   load. Use above them must last before it counts, and the card returns to work only after a calm
   period. The decision is a pure function of its state, a sample of GPU use (a "look") and the
   monotonic time. */
#ifndef GM_LIMITS_YIELD_H
#define GM_LIMITS_YIELD_H

#include "roles/limits/limits.h"

enum { GM_YIELD_CALM_MS = 30000 };

enum gm_yield_kind {
    GM_YIELD_PROGRAM, /* This is a game, a renderer or any other program that has a name. */
    GM_YIELD_UNNAMED, /* This may be a game, but also the whole desktop taken together. */
    GM_YIELD_DESKTOP, /* This is a compositor or a browser. */
    GM_YIELD_KINDS
};

struct gm_yield_use {
    enum gm_yield_kind kind;
    uint64_t memory_bytes;
    /* The program kept the GPU busy for this share of the time since the last sample. */
    uint32_t percent;
    char name[GM_LIMITS_NAME_SIZE];
};

struct gm_yield_look {
    uint64_t now_ms;
    bool blind; /* No information about the GPU's use could be read. */
    /* These are the programs that use the GPU, not counting Gradmill's workers. */
    const struct gm_yield_use *uses;
    uint32_t count;
};

/* The initial state is all zeros. */
struct gm_yield_state {
    uint64_t looked_ms;
    /* For each kind of program, this time grows while one exceeds its GPU limits, and otherwise
       shrinks. The GPU is yielded when it reaches a threshold. */
    uint64_t pressure_ms[GM_YIELD_KINDS];
    bool unproven;    /* Some program has exceeded its GPU limits ever since sampling began. */
    uint64_t calm_ms; /* The GPU stays yielded to another program until this time. */
    char name[GM_LIMITS_NAME_SIZE];
};

/* Processes a sample of GPU use, about once a second, and answers whether another program needs the
   GPU. With YES, `state->name` is that program's name, or is empty. */
enum gm_limits_answer gm_yield_decision_update(struct gm_yield_state *state,
                                               const struct gm_yield_look *look);

#endif
