/* How often tests repeat themselves with other seeds or sizes. `./run check` and `.ci/run` set
   GM_TRIALS=few in the environment. Under a sanitizer, which needs each path only once, CI sets
   GM_TRIALS=least. */
#ifndef GM_TRIALS_H
#define GM_TRIALS_H

#include <stdlib.h>
#include <string.h>

/* Returns the argument that the environment variable GM_TRIALS names, or `all` by default. */
static inline unsigned gm_trials(unsigned all, unsigned few, unsigned least)
{
    const char *trials = getenv("GM_TRIALS");
    if (trials != NULL && strcmp(trials, "least") == 0)
        return least;
    return trials != NULL && strcmp(trials, "few") == 0 ? few : all;
}

static inline bool gm_trials_few(void)
{
    return gm_trials(false, true, true);
}

static inline bool gm_trials_least(void)
{
    return gm_trials(false, false, true);
}

#endif
