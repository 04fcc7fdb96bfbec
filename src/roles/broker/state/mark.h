/* Dirty marks record which of the broker's objects an event has changed, so that storing the
   changes need not scan all objects (flush.c). Internal to this folder. */
#ifndef GM_BROKER_STATE_MARK_H
#define GM_BROKER_STATE_MARK_H

#include "roles/broker/state/records/entry.h"

struct gm_broker_job;

/* The list of marks that are set, oldest first. All zeros is an empty list. */
struct gm_broker_marks {
    struct gm_broker_mark *first, *last;
};

/* A dirty mark. It is embedded in its object, which must not move in memory. */
struct gm_broker_mark {
    /* The broker's list, or NULL if the object belongs to no broker. */
    struct gm_broker_marks *all;
    enum gm_entry_kind kind;
    const void *object;
    /* The job that owns the object, or NULL if the broker itself does. */
    const struct gm_broker_job *job;
    struct gm_broker_mark *before, *next;
};

/* Initializes the mark of a new object, and sets it, since the object has yet to be stored. */
void gm_broker_mark_init(struct gm_broker_mark *mark, struct gm_broker_marks *all,
                         enum gm_entry_kind kind, const void *object,
                         const struct gm_broker_job *job);
void gm_broker_mark_set(struct gm_broker_mark *mark);
/* Removes the mark from its list. This must also be called before the object is freed. */
void gm_broker_mark_clear(struct gm_broker_mark *mark);
void gm_broker_marks_clear(struct gm_broker_marks *all);

#endif
