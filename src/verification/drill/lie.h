/* Drills: lies that a worker tells on purpose. Never used outside of tests and demonstrations. */
#ifndef GM_DRILL_LIE_H
#define GM_DRILL_LIE_H

#include <stddef.h>

#include "training/executor/executor.h"

/* The last line of a worker's log under GM_LIE_CRASH. */
#define GM_LIE_CRASH_TEXT "--lie crash kills this worker, which holds a lease"

enum gm_lie {
#define GM_LIE(NAME, name, text) GM_LIE_##NAME,
#include "verification/drill/lie.def"
#undef GM_LIE
    GM_LIE_COUNT,
    GM_LIE_SEGMENT_FIRST = GM_LIE_STEPS /* from here on, single tasks are honest */
};

/* In which of a slot's tasks the lie is told, given the number N of honest ones before it. */
enum gm_lie_span {
    GM_LIE_AFTER, /* in task N and all later ones */
    GM_LIE_ONLY,  /* in task N */
    GM_LIE_LAST,  /* in task N, and the worker is killed in the next one */
    GM_LIE_SPAN_COUNT
};
enum { GM_LIE_LAST_UPLOAD_MS = 500 }; /* The last result has this long to arrive. */
/* Returns the lie for a slot's task `number`, where `first` is N. */
enum gm_lie gm_lie_of_task(enum gm_lie lie, enum gm_lie_span span, uint64_t first, uint64_t number);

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
