/* Detects GPUs that the OS kernel knows of, even if no compute driver offers them. `root` is a
   prefix for /dev and /sys, and is "" except in tests. */
#ifndef GM_DEVICE_CHOICE_GPU_DETECTION_H
#define GM_DEVICE_CHOICE_GPU_DETECTION_H

#include "backends/common/backend.h"

/* Whether there is a device file through which a driver could reach a GPU. */
bool gm_gpu_node_exists(const char *root);

/* Whether the machine has a GPU that `list` lacks, or has without CUDA. If so, `why` gives the
   cause and the remedy. A GPU that the user has hidden with a variable is not missing. */
bool gm_gpu_is_missing(const char *root, const struct gm_device_list *list, struct gm_error *why);

#endif
