/* Whether DiLoCo would make a job faster on a broker's devices, and with which numbers. Pure. */
#ifndef GM_CLIENT_ADVICE_H
#define GM_CLIENT_ADVICE_H

#include <jansson.h>

#include "client/estimate.h"

enum gm_advice_verdict {
    GM_ADVICE_NONE, /* the job has replicas, has begun, or is of a kind that cannot have any */
    GM_ADVICE_FASTER,
    GM_ADVICE_OLD_BROKER,
    GM_ADVICE_UNKNOWN_SPEED,
    GM_ADVICE_FEW_WORKERS,
    GM_ADVICE_NO_TRUSTED,
    GM_ADVICE_BATCH,
    GM_ADVICE_SHORT_JOB,
    GM_ADVICE_FAST_LINKS,
    GM_ADVICE_LITTLE_GAIN,
    GM_ADVICE_UNEQUAL,
};

struct gm_advice {
    enum gm_advice_verdict verdict;
    uint32_t replicas, inner_steps; /* the best that were tried; 0: none */
    uint32_t batch, shards;         /* that the job needs for them; 0: it keeps its own */
    uint32_t device_count;          /* that would get replicas */
    double seconds, plain_seconds;  /* with replicas, and without */
    bool assumes_links;             /* that are not measured yet, to be home connections */
    uint64_t trusted_bytes;         /* of NO_TRUSTED: the memory for the outer step */
};

struct gm_advice gm_advice_make(const struct gm_estimate_job *job,
                                const struct gm_estimate_market *market);

/* Lines for people, each with its line feed; none for GM_ADVICE_NONE. */
enum { GM_ADVICE_TEXT_SIZE = 768 };
const char *gm_advice_text(const struct gm_advice *advice, char out[static GM_ADVICE_TEXT_SIZE]);
/* JSON's null for GM_ADVICE_NONE; NULL without memory. */
json_t *gm_advice_json(const struct gm_advice *advice);

#endif
