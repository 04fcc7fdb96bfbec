/* The one list of backends. */
#ifndef GM_BACKENDS_REGISTRY_H
#define GM_BACKENDS_REGISTRY_H

#include "backends/common/backend.h"

/* Appends the devices of one backend. GM_NOT_FOUND: there is no such backend; anything else says
   why it has no device, "cuda: no libcuda.so.1 was found". */
enum gm_status gm_backend_probe(const char *name, struct gm_device_list *list,
                                struct gm_error *err) GM_MUST_USE;
/* Every device of every backend; a backend whose probe fails contributes nothing, and its reason is
   appended to `notes`, one line each, when that is not NULL. */
enum gm_status gm_backend_probe_all(struct gm_device_list *list, struct gm_buf *notes,
                                    struct gm_error *err) GM_MUST_USE;
/* The backends in the order of preference, which is also that of the devices in a list: of two that
   offer one device the first is taken. NULL: beyond the last. */
const struct gm_backend *gm_backend_at(uint32_t index);
/* NULL: no such backend. */
const struct gm_backend *gm_backend_find(const char *name);
/* Opens a device that was found, and tests it (backends/common/selftest/selftest.h): what it fails
   at it is not offered for. A device on which the test cannot run, as one that is lost, is not
   opened. */
enum gm_status gm_device_open_info(const struct gm_device_info *info,
                                   const struct gm_device_options *options, struct gm_device **out,
                                   struct gm_error *err) GM_MUST_USE;
/* Without the test, for whoever tests it in another way. */
enum gm_status gm_device_open_untested(const struct gm_device_info *info,
                                       const struct gm_device_options *options,
                                       struct gm_device **out, struct gm_error *err) GM_MUST_USE;
/* As gm_device_open_info, for a piece of hardware, through whichever backend: where **info, of the
   list, cannot be opened, as with a driver too old for the kernels, those after it that offer the
   same hardware are tried, and *info becomes the one that opened. `passed` then says why the first
   did not, and is "" otherwise. When none opens, the fault is the first one's. */
enum gm_status gm_device_open_hardware(const struct gm_device_list *list,
                                       const struct gm_device_info **info,
                                       const struct gm_device_options *options,
                                       struct gm_device **out, struct gm_error *passed,
                                       struct gm_error *err) GM_MUST_USE;
/* Opens the first device of the named backend ("cpu"), or of any when `name` is NULL, likewise. */
enum gm_status gm_device_open(const char *name, const struct gm_device_options *options,
                              struct gm_device **out, struct gm_error *err) GM_MUST_USE;

#endif
