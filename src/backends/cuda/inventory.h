/* The devices that the driver shows. CUDA_VISIBLE_DEVICES is the driver's own business. */
#ifndef GM_CUDA_INVENTORY_H
#define GM_CUDA_INVENTORY_H

#include "backends/common/backend.h"
#include "backends/cuda/api/api_driver.h"

enum gm_status gm_cuda_device_count(const struct gm_cuda_driver *driver, int *out,
                                    struct gm_error *err) GM_MUST_USE;
/* Describes device `ordinal` of the driver. `version` is that of the driver, "" where unknown. */
enum gm_status gm_cuda_describe(const struct gm_cuda_driver *driver, int ordinal,
                                const char *version, struct gm_device_info *out,
                                struct gm_error *err) GM_MUST_USE;

#endif
