/* Finds the devices of a running worker by the names that the machine's owner types. The functions
   are pure. */
#ifndef GM_LENDING_DEVICE_NAMES_H
#define GM_LENDING_DEVICE_NAMES_H

#include "backends/common/select.h"

enum { GM_DEVICE_STABLE_NAME_SIZE = 64 };

/* Writes a name for the device that is safe in a file name, and does not change when other GPUs are
   added or removed. */
void gm_device_stable_name(char out[static GM_DEVICE_STABLE_NAME_SIZE],
                           const struct gm_device_info *info);

/* Returns the set of devices that one name of --device selects, with bit i for device i of the
   list. The set is empty if the name matches nothing or is ambiguous. The list has only the
   worker's devices, so `labels` gives their numbers on the machine, such as "cuda:1". */
uint64_t gm_device_name_find(const struct gm_device_list *list,
                             const char (*labels)[GM_DEVICE_LABEL_CHARS], const char *name);

#endif
