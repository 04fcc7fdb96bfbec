/* Which of the devices that were found somebody means. Pure: works on the list alone. */
#ifndef GM_BACKENDS_COMMON_SELECT_H
#define GM_BACKENDS_COMMON_SELECT_H

#include "backends/common/backend.h"

enum { GM_DEVICE_LABEL_CHARS = 32 };

/* By, in this order: the id ("GPU-" may be left out or be "MIG-", and so may the backend where the
   id begins with it; case does not matter), the name of a backend (its first device, the machine's
   processor last), "cuda:1" (counted from 0), the PCI address ("0000:65:00.0", "65:00.0"), or the
   first characters of one id alone, at least 4. Where two backends offer one device, the one that
   stands first in the list is meant. `out` points into the list. GM_NOT_FOUND and GM_USAGE (more
   than one device is meant) say what there is. */
enum gm_status gm_device_select(const struct gm_device_list *list, const char *text,
                                const struct gm_device_info **out,
                                struct gm_error *err) GM_MUST_USE;

/* Whether both are one piece of hardware: by id or PCI address, or both the machine's processor. */
bool gm_device_same(const struct gm_device_info *a, const struct gm_device_info *b);

/* Every device once, through the backend that stands first. Returns the number. */
uint32_t gm_device_select_all(const struct gm_device_list *list,
                              const struct gm_device_info *out[GM_DEVICES_MAX]);

/* "cuda:1": backend and number, the shortest text that selects it; returns `out`. The device must
   be of the list. */
char *gm_device_label(char out[GM_DEVICE_LABEL_CHARS], const struct gm_device_list *list,
                      const struct gm_device_info *device);

/* What the device is known by to others, beside the key that offers it: a hash of backend and id,
   and of the number of threads, since a processor with fewer of them is not as fast. */
enum { GM_DEVICE_MARK_BYTES = 16 };
void gm_device_mark(const struct gm_device_info *info, uint8_t out[static GM_DEVICE_MARK_BYTES]);

#endif
