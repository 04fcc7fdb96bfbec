/* A device that is lost on command: everything it is asked goes to a real one until then, and is
   answered with GM_UNAVAILABLE from then on. What was made can still be freed. The host cannot see
   its memory. */
#ifndef GM_WORKER_FRAIL_H
#define GM_WORKER_FRAIL_H

#include <stdatomic.h>

#include "backends/common/backend.h"

/* One at a time. `broken` is read at every call, from any thread. */
struct gm_device *frail_open(struct gm_device *inner, const atomic_bool *broken);
/* Closes the real one as well; it asserts that nothing of it is left. */
void frail_close(struct gm_device *device);

#endif
