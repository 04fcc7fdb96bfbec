/* Matmuls under int8/1 on a device, against int8_spec.h. A difference ends the test. */
#ifndef GM_TESTS_BACKEND_INT8_PRODUCTS_H
#define GM_TESTS_BACKEND_INT8_PRODUCTS_H

#include "backend/backend.h"

/* Every type of weights, stored either way round, at ragged sizes. */
void int8_products_check(struct gm_device *device);
/* One of more terms than a segment has, as the gradient of a large vocabulary is. */
void int8_segments_check(struct gm_device *device);

#endif
