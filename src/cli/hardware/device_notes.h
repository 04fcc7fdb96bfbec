/* For verbs that open devices themselves. */
#ifndef GM_CLI_HARDWARE_DEVICE_NOTES_H
#define GM_CLI_HARDWARE_DEVICE_NOTES_H

#include "api/device.h"

/* Notes go to standard error. */
struct gm_device_notes gm_cli_device_notes(const struct gm_args *args);

#endif
