/* Says which devices "all" and "gpus" mean, and which of them a provider lends by default. */
#ifndef GM_DEVICE_CHOICE_GROUPS_H
#define GM_DEVICE_CHOICE_GROUPS_H

#include "features/device_choice/device.h"

/* Whether the device is a GPU that is seldom faster than the CPU whose memory it shares. */
bool gm_device_is_integrated(const struct gm_device_info *info);
/* Returns whether the device's driver has ruled it out, and tells `notes` if so. */
bool gm_device_ruled_out_tell(const struct gm_device_list *list, const struct gm_device_info *info,
                              struct gm_device_notes notes);

/* Writes the devices of a group, and returns their number. "all" is every device once, unless its
   driver has ruled it out. "gpus" lacks the CPU, and also integrated GPUs if there is a card.
   `notes` is told of each GPU that is left out. */
uint32_t gm_device_group_select(const struct gm_device_list *list, const char *group,
                                struct gm_device_notes notes,
                                const struct gm_device_info *out[static GM_DEVICES_MAX]);

/* Whether --threads or --level is set, which only the CPU can obey. */
bool gm_device_options_imply_cpu(const struct gm_args *args);
/* Returns the --device of a provider who names neither a device nor a backend. It is "gpus" if that
   selects any and no option implies the CPU, and otherwise "cpu". */
const char *gm_device_provider_default(const struct gm_args *args);

#endif
