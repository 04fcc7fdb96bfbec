/* What can be missing although everything, or most, of what was looked at was right. Pure. */
#ifndef GM_PROOF_CONFIDENCE_H
#define GM_PROOF_CONFIDENCE_H

#include <stdint.h>

/* The share p of wrong ones for which at most `wrong` of so many independent draws being wrong had
   a chance of 5 %. With 95 % confidence fewer are wrong. 1 when all were, or nothing was drawn. */
double gm_confidence_share(uint64_t wrong, uint64_t drawn);

/* The same when none was: (1 - p)^right = 0.05. */
double gm_confidence_missing(uint64_t right);

#endif
