/* Counts how well each step behind a job's weights was verified, and writes the sentences with
   which every report says so. */
#ifndef GM_MESSAGE_ASSURANCE_H
#define GM_MESSAGE_ASSURANCE_H

#include "networking/message/job.h"

enum { GM_ASSURANCE_CHARS = 2048, GM_UNREACHED_RESOLUTION_PPM = 1000 };

/* All counts are of steps, or under DiLoCo of rounds. A step is in at most one of `trusted`,
   `confirmed`, `vouched`, `unrecorded` and `single`, and a doubtful one is in none of the first
   four. */
struct gm_assurance {
    uint64_t stored; /* The newest stored weights result from this many steps. */
    /* This many further steps are committed, but their weights have not been uploaded yet. */
    uint64_t ahead;
    uint64_t trusted;   /* Trusted workers computed or repeated all results of this many steps. */
    uint64_t confirmed; /* Two different workers' keys signed each result of this many steps. */
    uint64_t vouched;   /* In this many steps, some result rests on a vouched key alone. */
    /* An earlier release counted this many steps as checked, without recording by whom. */
    uint64_t unrecorded;
    /* In this many steps, some result rests on a single untrusted worker. */
    uint64_t single;
    uint64_t moved; /* This many of the `single` steps migrated from another broker. */
    /* A worker that is not banned recomputed this many steps in a second run of their segment. */
    uint64_t repeated;
    uint64_t withheld; /* This many of the last stored steps wait for a second key. */
    uint64_t doubtful, disputed;
    uint64_t disputes; /* This many disputes are open. */
    enum gm_second_choice second;
    bool rounds, fed, twins;
    struct gm_unreached unreached;
};

/* What can be done for a job that cannot get a second key. */
#define GM_TWIN_WAYS_OUT                                                                           \
    "connect a worker by another invitation, have the operator vouch for one (gradmill members "   \
    "add KEY --vouch), or accept spot checks alone (--set verify.replicate=0)"

/* Appends sentences that describe how well the weights were verified, one on each line. */
void gm_assurance_text_append(const struct gm_assurance *known,
                              char out[static GM_ASSURANCE_CHARS]);
/* Appends sentences on the share of the work that audits cannot check, if that share is known. */
void gm_unreached_text_append(const struct gm_unreached *unreached,
                              char out[static GM_ASSURANCE_CHARS]);

#endif
