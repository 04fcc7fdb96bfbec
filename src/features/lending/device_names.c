#include "features/lending/device_names.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "backends/common/share.h"
#include "foundations/base/text.h"

static_assert(GM_DEVICES_MAX <= 64, "a set of devices fits into 64 bits");

void gm_device_stable_name(char out[static GM_DEVICE_STABLE_NAME_SIZE],
                           const struct gm_device_info *info)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-";
    /* The "GPU-" UUID in the id is the same under every backend. */
    const char *uuid = strstr(info->id, "GPU-");
    (void)snprintf(out, GM_DEVICE_STABLE_NAME_SIZE, "%s", uuid != NULL ? uuid : info->id);
    for (char *at = out + strspn(out, plain); *at != '\0'; at += strspn(at, plain))
        *at = '-';
}

uint64_t gm_device_name_find(const struct gm_device_list *list,
                             const char (*labels)[GM_DEVICE_LABEL_CHARS], const char *name)
{
    char label[GM_DEVICE_LABEL_CHARS] = "";
    const struct gm_device_info *info;
    const char *colon = strchr(name, ':');
    uint64_t set = 0, number;
    /* Numbered names are matched against the labels, because gm_device_select would count only the
       worker's devices, and so mistake cuda:1 for cuda:0. */
    if (colon != NULL && gm_text_u64("", colon + 1, 0, GM_DEVICES_MAX - 1, &number, NULL) == GM_OK)
        (void)snprintf(label, sizeof label, "%.*s:%u", (int)(colon - name), name, (unsigned)number);
    if (strcmp(label, "cpu:0") == 0)
        (void)snprintf(label, sizeof label, "cpu");
    for (uint32_t i = 0; i < list->count; i++) {
        if (strcmp(name, "all") == 0 || strcmp(label, labels[i]) == 0 ||
            (strcmp(name, "gpus") == 0 && !gm_device_is_processor(&list->devices[i])))
            set |= UINT64_C(1) << i;
    }
    if (set == 0 && label[0] == '\0' && gm_device_select(list, name, &info, NULL) == GM_OK)
        set = UINT64_C(1) << (info - list->devices);
    return set;
}
