/* gradmill_devices: what there is to compute on, and what each device is offered for. */
#ifndef GM_API_HARDWARE_DEVICES_H
#define GM_API_HARDWARE_DEVICES_H

#include "api/args.h"

/* clang-format off */
#define GM_DEVICES_LIST_OPTIONS                                                                    \
    {"--no-test", NULL, "list the devices without opening and testing them", NULL}
/* clang-format on */

extern const struct gm_option gm_devices_options[];

#endif
