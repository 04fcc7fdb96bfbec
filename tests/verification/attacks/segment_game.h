/* Calculates what an optimal cheater gains in a segment (consecutive steps on one worker), by
   backward induction over the real audit probabilities.
   Before each step, it either ends the segment and takes the pay so far, or skips any fraction of
   the step and risks an audit. If an audit would expose it, it leaves. That costs only this
   segment's pay, as if it had nothing in escrow and could make new keys for free. */
#ifndef GM_TESTS_ATTACKS_SEGMENT_GAME_H
#define GM_TESTS_ATTACKS_SEGMENT_GAME_H

#include "verification/segment/segment.h"

struct segment_game {
    uint32_t first, count, audit_ppm;
    uint32_t evaluate_every;
    double evaluation; /* the cost of an evaluation, in training steps */
    double found;      /* An audit detects a skipped fraction f with probability f * found. */
    bool constant;     /* Audits every step at the flat rate audit_ppm, which is too weak. */
};

/* Returns the best cheater's expected pay minus its expected work, in steps. Honest work gains
   0. */
double segment_game_gain(const struct segment_game *game);
/* Returns a cheater's largest gain over many segment lengths, minimum audit rates and evaluation
   costs. */
double segment_game_worst(double found);

#endif
