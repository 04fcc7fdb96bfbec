#include "training/hw/report.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/machine.h"

struct gm_report *gm_report_new(void)
{
    return gm_mem_new(1, sizeof(struct gm_report));
}

void gm_report_free(struct gm_report *report)
{
    if (report == NULL)
        return;
    gm_mem_free((void *)(size_t)report->topology.data); /* ours, const to readers alone */
    gm_mem_free(report);
}

enum gm_status gm_report_topology_set(struct gm_report *report, struct gm_bytes xml,
                                      struct gm_error *err)
{
    if (xml.size_bytes > GM_REPORT_TOPOLOGY_MAX)
        return gm_error_set(err, GM_LIMIT, "topology: %zu bytes of XML, expected at most %d",
                            xml.size_bytes, GM_REPORT_TOPOLOGY_MAX);
    uint8_t *copy = gm_mem_new(xml.size_bytes, 1);
    if (copy == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for the machine's topology");
    if (xml.size_bytes > 0)
        memcpy(copy, xml.data, xml.size_bytes);
    gm_mem_free((void *)(size_t)report->topology.data);
    report->topology = (struct gm_bytes){copy, xml.size_bytes};
    return GM_OK;
}

static void text_set(char *out, size_t size, const char *text)
{
    (void)snprintf(out, size, "%s", text);
    for (char *c = out; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~')
            *c = '?';
    }
}

void gm_report_device_set(struct gm_report_device *out, const char *label,
                          const struct gm_device_info *info, const bool profiles[GM_PROFILE_COUNT],
                          const char *reason)
{
    out->info = *info;
    text_set(out->label, sizeof out->label, label);
    text_set(out->info.id, sizeof out->info.id, info->id);
    text_set(out->info.backend, sizeof out->info.backend, info->backend);
    text_set(out->info.name, sizeof out->info.name, info->name);
    text_set(out->info.driver, sizeof out->info.driver, info->driver);
    text_set(out->info.pci, sizeof out->info.pci, info->pci);
    memcpy(out->profiles, profiles, sizeof out->profiles);
    text_set(out->reason, sizeof out->reason, reason);
}

struct gm_figure *gm_report_figure_add(struct gm_report_figures *figures)
{
    if (figures->count == GM_REPORT_FIGURES_MAX)
        return NULL;
    struct gm_figure *figure = &figures->list[figures->count++];
    *figure = (struct gm_figure){.profile = GM_PROFILE_COUNT};
    return figure;
}

void gm_report_system(char out[GM_REPORT_TEXT_SIZE])
{
    struct gm_machine_names name;
    char text[GM_REPORT_TEXT_SIZE] = "";
    gm_machine_names_read(&name);
    if (name.system[0] != '\0')
        (void)snprintf(text, sizeof text, "%.31s %.63s %.30s", name.system, name.release,
                       name.architecture);
    text_set(out, GM_REPORT_TEXT_SIZE, text);
}
