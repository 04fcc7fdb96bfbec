/* Compares a device's matmuls under the int8 profiles with the reference in int8_spec.h. Any
   difference fails the test. */
#ifndef GM_TESTS_BACKEND_INT8_PRODUCTS_H
#define GM_TESTS_BACKEND_INT8_PRODUCTS_H

#include "backends/common/backend.h"

/* Checks every weight type, transposed or not, at sizes that leave partial tiles. */
void int8_products_check(struct gm_device *device);
/* Checks what int8/2 adds: weights' gradients, with one and with several segments, and the three
   passes of convolutions. */
void int8_gradients_check(struct gm_device *device);
/* Checks a matmul whose K is too long for one summation segment, as in the gradient of a large
   vocabulary. */
void int8_segments_check(struct gm_device *device);

#endif
