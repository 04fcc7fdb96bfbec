/* Several requests to the broker on their way at a time: the line does not wait for the broker, nor
   the broker for the line. */
#ifndef GM_TRANSFER_WAYS_H
#define GM_TRANSFER_WAYS_H

#include <stdint.h>

#include "foundations/base/status.h"

enum { GM_TRANSFER_WAYS = 4 };

/* Part `index` of the whole; `way` is below GM_TRANSFER_WAYS and nobody else's meanwhile. */
typedef enum gm_status gm_transfer_part_fn(void *ctx, uint32_t way, uint64_t index,
                                           struct gm_error *err);

/* Begins the parts in order, up to GM_TRANSFER_WAYS at a time on as many threads, and blocks until
   all that were begun have ended. After a failure none is begun any more; it is what is returned.
 */
enum gm_status gm_transfer_each(uint64_t count, gm_transfer_part_fn *part, void *ctx,
                                struct gm_error *err) GM_MUST_USE;

#endif
