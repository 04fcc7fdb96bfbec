#include "backends/common/tuning.h"

#include <string.h>

struct gm_tuning_gpu gm_tuning_gpu_find(const struct gm_tuning_gpu_row *rows,
                                        const char *device_name)
{
    while (strncmp(device_name, rows->name, strlen(rows->name)) != 0)
        rows++;
    return rows->gpu;
}
