/* Drills: lies that a worker tells on purpose. Never used outside of tests and demonstrations. */
#ifndef GM_DRILL_LIE_H
#define GM_DRILL_LIE_H

#include <stddef.h>

#include "executor/executor.h"

/* The last line of a worker's log under GM_LIE_CRASH. */
#define GM_LIE_CRASH_TEXT "--lie crash kills this worker, which holds a lease"

enum gm_lie {
#define GM_LIE(NAME, name, text) GM_LIE_##NAME,
#include "drill/lie.def"
#undef GM_LIE
    GM_LIE_COUNT,
    GM_LIE_SEGMENT_FIRST = GM_LIE_STEPS /* from here on, single tasks are honest */
};

const char *gm_lie_name(enum gm_lie lie);
const char *gm_lie_text(enum gm_lie lie);
/* GM_NOT_FOUND: no such drill. */
enum gm_status gm_lie_find(const char *name, size_t length, enum gm_lie *out) GM_MUST_USE;

/* From now on every task of the executor is lied about. What an auditor must catch. SILENT,
   SELECTIVE, DELIVERED and ANSWER are left to who speaks with the broker. */
void gm_lie_set(struct gm_executor *executor, enum gm_lie lie);
/* Switches POISON on or off. It is meant for PACK alone, so gm_lie_set leaves it off. */
void gm_lie_poison(struct gm_executor *executor, bool on);

#endif
