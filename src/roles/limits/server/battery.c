#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "roles/limits/server/read.h"

enum { TEXT_BYTES = 64 };

/* Returns whether a power supply's sysfs file holds just this word. */
static bool supply_file_equals(const char *folder, const char *supply, const char *file,
                               const char *word)
{
    char path[GM_READ_PATH_SIZE];
    struct gm_buf text;
    (void)snprintf(path, sizeof path, "%s/%s/%s", folder, supply, file);
    gm_buf_init(&text, TEXT_BYTES);
    const size_t length = strlen(word);
    const bool same = gm_file_read(path, &text, NULL) == GM_OK && text.size_bytes >= length &&
                      memcmp(text.data, word, length) == 0 &&
                      (text.size_bytes == length || text.data[length] == '\n');
    gm_buf_fini(&text);
    return same;
}

/* The machine is on battery if a battery is discharging and no charger is plugged in. The batteries
   of peripherals, such as a mouse, do not count. */
enum gm_limits_answer gm_battery_read(const char *root)
{
    char folder[GM_READ_PATH_SIZE / 2];
    bool empties = false, plugged = false;
    (void)snprintf(folder, sizeof folder, "%s/sys/class/power_supply", root);
    struct gm_names supplies;
    if (gm_dir_list(folder, &supplies, NULL) != GM_OK)
        return GM_LIMITS_UNKNOWN;
    for (size_t i = 0; i < supplies.count; i++) {
        const char *name = supplies.names[i];
        if (name[0] == '.' || strlen(name) > TEXT_BYTES)
            continue;
        if (supply_file_equals(folder, name, "type", "Battery"))
            empties = empties || (supply_file_equals(folder, name, "status", "Discharging") &&
                                  !supply_file_equals(folder, name, "scope", "Device"));
        else
            plugged = plugged || supply_file_equals(folder, name, "online", "1");
    }
    gm_names_fini(&supplies);
    return empties && !plugged ? GM_LIMITS_YES : GM_LIMITS_NO;
}
