/* A worker is a guest on its owner's machine: it can run at idle priority, and be paused. These
   settings apply only to the threads that have called gm_guest_enter, which are one worker's own,
   and not to the rest of the process. */
#ifndef GM_BASE_GUEST_H
#define GM_BASE_GUEST_H

#include <stdatomic.h>

struct gm_guest {
    /* If set, compute threads run only when the CPU is otherwise idle. Other threads keep their
       priority, because the broker treats a worker that stops responding as dead. */
    bool idle;
    atomic_bool held; /* If set, compute threads pause before their next piece of work. */
    /* For a single device's guest, this is the whole worker's guest, whose pause also applies.
       Otherwise it is NULL. */
    const struct gm_guest *whole;
};

/* Applies the priority and pause settings of `guest`, which must outlive the thread, to the calling
   thread. NULL means none, which is how every thread starts. */
void gm_guest_enter(const struct gm_guest *guest);
/* Returns the calling thread's guest, so that the threads it starts can enter the same one. */
const struct gm_guest *gm_guest_current(void);
/* Lowers the calling thread to idle priority if its guest asks for that. Each compute thread calls
   this when it starts, and cannot rely on undoing it. */
void gm_guest_compute(void);
/* Whether the guest is paused. Returns false for NULL. */
bool gm_guest_is_paused(const struct gm_guest *guest);
/* Blocks while the calling thread's guest is paused, or until *stop is true. Call it between pieces
   of work. `stop` may be NULL. */
void gm_guest_wait(const atomic_bool *stop);

#endif
