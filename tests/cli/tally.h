/* What a device is asked for while a job runs: memory, and runs over buffers that no run of the
   same program had before, in the same places. */
#ifndef GM_TESTS_CLI_TALLY_H
#define GM_TESTS_CLI_TALLY_H

#include "backends/common/backend.h"

struct tally {
    uint64_t buffers; /* made */
    uint64_t runs;
    uint64_t new_sets; /* runs over such buffers */
};

/* Counts from now on, until tally_stop; one device at a time. */
void tally_start(struct gm_device *device);
struct tally tally_now(void);
/* Gives the device its own operations back; it can then be closed. */
void tally_stop(void);

#endif
