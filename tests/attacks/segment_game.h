/* What the best liar gains in a segment, by backward induction over the real chances of an audit.

   Before each step it either ends the segment and takes the pay for the steps so far, or skips any
   share of the step and waits for the draw. If an audit would show the lie, it leaves: that costs
   this segment's pay and nothing else, as if it had nothing in escrow and keys were free. */
#ifndef GM_TESTS_ATTACKS_SEGMENT_GAME_H
#define GM_TESTS_ATTACKS_SEGMENT_GAME_H

#include "segment/segment.h"

struct segment_game {
    uint32_t first, count, audit_ppm;
    uint32_t evaluate_every;
    double evaluation; /* its cost, in steps */
    double found;      /* an audit finds a skipped share f with chance f times this */
    bool constant;     /* steps are drawn with audit_ppm alone, which is not enough */
};

/* Expected pay less expected work, in steps. Honest work gains 0. */
double segment_game_gain(const struct segment_game *game);
/* The largest gain over segments of many lengths, floors and evaluations. */
double segment_game_worst(double found);

#endif
