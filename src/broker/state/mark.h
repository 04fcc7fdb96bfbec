/* Dirty marks: which of the broker's many objects a step has changed, so that its end need not look
   at the others (flush.c). Internal to this folder. */
#ifndef GM_BROKER_STATE_MARK_H
#define GM_BROKER_STATE_MARK_H

#include "broker/state/records/entry.h"

struct gm_broker_job;

/* Those that are set, the oldest first. Begins as zeros. */
struct gm_broker_marks {
    struct gm_broker_mark *first, *last;
};

/* Part of its object, which stays where it is. */
struct gm_broker_mark {
    struct gm_broker_marks *all; /* NULL: the object is no broker's */
    enum gm_entry_kind kind;
    const void *object;
    const struct gm_broker_job *job; /* whose part the object is; NULL: the broker's own */
    struct gm_broker_mark *before, *next;
};

/* Of an object that is new, and so is to be stored. */
void gm_broker_mark_init(struct gm_broker_mark *mark, struct gm_broker_marks *all,
                         enum gm_entry_kind kind, const void *object,
                         const struct gm_broker_job *job);
void gm_broker_mark_set(struct gm_broker_mark *mark);
/* Also before its object is freed. */
void gm_broker_mark_clear(struct gm_broker_mark *mark);
void gm_broker_marks_clear(struct gm_broker_marks *all);

#endif
