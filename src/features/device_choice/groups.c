#include "features/device_choice/groups.h"

#include "backends/common/share.h"

bool gm_device_is_integrated(const struct gm_device_info *info)
{
    return !gm_device_is_processor(info) && !gm_device_is_cuda(info) && info->speed_rank == 0;
}

static void left_out_tell(const struct gm_device_list *list, const struct gm_device_info *info,
                          const char *why, struct gm_device_notes notes)
{
    char label[GM_DEVICE_LABEL_CHARS];
    gm_device_message_log(notes, "%s, %s, is left out: %s", gm_device_label(label, list, info),
                          info->name, why);
}

bool gm_device_ruled_out_tell(const struct gm_device_list *list, const struct gm_device_info *info,
                              struct gm_device_notes notes)
{
    if (info->ruled_out)
        left_out_tell(list, info, "it cannot compute exact results", notes);
    return info->ruled_out;
}

static bool is_usable_card(const struct gm_device_info *info)
{
    return !gm_device_is_processor(info) && !gm_device_is_integrated(info) && !info->ruled_out;
}

/* A GPU may have two drivers, of which only the first is ruled out. */
static const struct gm_device_info *best_driver_find(const struct gm_device_list *list,
                                                     const struct gm_device_info *first)
{
    for (const struct gm_device_info *info = first; info < list->devices + list->count; info++) {
        if (!info->ruled_out && gm_device_same(info, first))
            return info;
    }
    return first;
}

uint32_t gm_device_group_select(const struct gm_device_list *list, const char *group,
                                struct gm_device_notes notes,
                                const struct gm_device_info *out[static GM_DEVICES_MAX])
{
    const bool gpus = strcmp(group, "gpus") == 0;
    const uint32_t all_count = gm_device_select_all(list, out);
    uint32_t count = 0;
    bool has_card = false;
    for (uint32_t i = 0; i < list->count; i++)
        has_card = has_card || is_usable_card(&list->devices[i]);
    for (uint32_t i = 0; i < all_count; i++) {
        const struct gm_device_info *info = best_driver_find(list, out[i]);
        if ((gpus && gm_device_is_processor(info)) || gm_device_ruled_out_tell(list, info, notes))
            continue;
        if (gpus && has_card && gm_device_is_integrated(info))
            left_out_tell(list, info, "beside a card, an integrated GPU must be named", notes);
        else
            out[count++] = info;
    }
    return count;
}

bool gm_device_options_imply_cpu(const struct gm_args *args)
{
    return strcmp(gm_args_value(args, "--threads"), "0") != 0 ||
           strcmp(gm_args_value(args, "--level"), "best") != 0;
}

const char *gm_device_provider_default(const struct gm_args *args)
{
    const struct gm_device_info *gpus[GM_DEVICES_MAX];
    struct gm_device_list list;
    if (gm_device_options_imply_cpu(args) || gm_backend_probe_all(&list, NULL, NULL) != GM_OK)
        return "cpu";
    return gm_device_group_select(&list, "gpus", GM_DEVICE_NO_NOTES, gpus) > 0 ? "gpus" : "cpu";
}
