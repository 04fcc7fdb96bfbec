/* Advises whether DiLoCo would speed up a job on a broker's devices, and with how many replicas and
   inner steps. These functions do no I/O. */
#ifndef GM_CLIENT_ADVICE_H
#define GM_CLIENT_ADVICE_H

#include <jansson.h>

#include "roles/client/estimate.h"

enum gm_advice_verdict {
    /* The job already uses DiLoCo, has already begun, or is of a kind that cannot use it. */
    GM_ADVICE_NONE,
    GM_ADVICE_FASTER,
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
    uint32_t replicas, inner_steps; /* the best DiLoCo settings that were tried, or 0 if none */
    /* The job needs this batch size and shard count for those settings; 0 means no change. */
    uint32_t batch, shards;
    uint32_t device_count;         /* the number of devices that would run replicas */
    double seconds, plain_seconds; /* the job's estimated time with DiLoCo, and without it */
    /* The estimate assumes that unmeasured links are as slow as home connections. */
    bool assumes_links;
    /* For GM_ADVICE_NO_TRUSTED, this is the memory that a trusted worker needs for DiLoCo's outer
       step. */
    uint64_t trusted_bytes;
};

struct gm_advice gm_advice_make(const struct gm_estimate_job *job,
                                const struct gm_estimate_market *market);

/* Formats the advice as lines for the user, each ending in a newline. The text is empty for
   GM_ADVICE_NONE. */
enum { GM_ADVICE_TEXT_SIZE = 768 };
const char *gm_advice_text(const struct gm_advice *advice, char out[static GM_ADVICE_TEXT_SIZE]);
/* Returns the advice as JSON, which is null for GM_ADVICE_NONE. Returns NULL if out of memory. */
json_t *gm_advice_json(const struct gm_advice *advice);

#endif
