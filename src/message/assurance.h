/* What is known of a job's weights, and the sentences in which every report says it. */
#ifndef GM_MESSAGE_ASSURANCE_H
#define GM_MESSAGE_ASSURANCE_H

#include <stdbool.h>

#include "message/job.h"

enum { GM_ASSURANCE_CHARS = 2048, GM_UNREACHED_RESOLUTION_PPM = 1000 };

/* All counts are of steps, or under DiLoCo of rounds. A step is in at most one of `trusted`,
   `confirmed`, `unrecorded` and `single`, and a doubtful one is in none of the first three. */
struct gm_assurance {
    uint64_t stored;     /* the newest weights follow from so many steps */
    uint64_t ahead;      /* further steps are committed, but their state has not arrived */
    uint64_t trusted;    /* trusted workers computed or repeated all of their results */
    uint64_t confirmed;  /* two keys signed each of their results */
    uint64_t unrecorded; /* an earlier release counted them as checked, without saying by whom */
    uint64_t single;     /* some result rests on one untrusted key; UINT64_MAX: not known */
    uint64_t moved;      /* so many of the single steps came from another broker */
    uint64_t repeated;   /* an unbanned key repeated them in a second run of a segment */
    uint64_t doubtful, disputed;
    uint64_t disputes; /* the number of open ones */
    enum gm_second_choice second;
    bool rounds, fed;
    struct gm_unreached unreached;
};

/* Appends one sentence on each line. */
void gm_assurance_append(const struct gm_assurance *known, char out[static GM_ASSURANCE_CHARS]);
/* Appends those about the work that audits cannot reach, if that is known. */
void gm_unreached_append(const struct gm_unreached *unreached, char out[static GM_ASSURANCE_CHARS]);

#endif
