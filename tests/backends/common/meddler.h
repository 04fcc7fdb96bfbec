/* A device that goes wrong on command: it loses bits, memory or itself. */
#ifndef GM_TESTS_BACKEND_MEDDLER_H
#define GM_TESTS_BACKEND_MEDDLER_H

#include "backends/common/backend.h"

struct meddler_faults {
    /* Every buffer_new whose number (from 1) is a multiple of this fails; 0: none. */
    uint32_t memory_every;
    /* From the call of this number (from 1) on, of all that may fail, the device is gone; 0: it
       stays. */
    uint32_t lost_at;
    /* Called on what the host reads, on what it writes; NULL: nothing is changed. */
    void (*on_read)(uint32_t *words, uint64_t count);
    void (*on_write)(uint32_t *words, uint64_t count);
    /* The last root of every trace is another; the last bit of every kept value. */
    bool wrong_root;
    bool wrong_kept;
};

/* Meddles with an open device until meddler_stop; one at a time. */
void meddler_start(struct gm_device *device, const struct meddler_faults *faults);
/* Gives the device its own operations back; it can then be closed. */
void meddler_stop(void);

#endif
