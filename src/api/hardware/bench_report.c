/* Reports from files, and what in an older one a result is compared with. */
#include <string.h>

#include "api/hardware/bench.h"
#include "base/file.h"

enum gm_status gm_bench_load(const char *path, struct gm_report **out, struct gm_error *err)
{
    struct gm_buf file;
    gm_buf_init(&file, GM_REPORT_BYTES_MAX);
    enum gm_status status = gm_file_read(path, &file, err);
    if (status == GM_LIMIT) /* not this machine's limit but the format's */
        status =
            gm_error_set(err, GM_INVALID, "longer than any report, %d bytes", GM_REPORT_BYTES_MAX);
    if (status == GM_OK)
        status = gm_report_open(gm_buf_view(&file), out, err);
    if (status == GM_INVALID || status == GM_UNTRUSTED)
        (void)gm_error_at(err, status, "%s", path);
    gm_buf_fini(&file);
    return status;
}

const struct gm_report_device *gm_bench_match(const struct gm_report *old,
                                              const struct gm_report_device *device)
{
    const struct gm_report_device *named = NULL, *labelled = NULL;
    for (uint32_t i = 0; i < old->device_count; i++) {
        const struct gm_report_device *at = &old->devices[i];
        if (strcmp(at->info.id, device->info.id) == 0)
            return at;
        if (named == NULL && strcmp(at->info.name, device->info.name) == 0)
            named = at;
        if (labelled == NULL && strcmp(at->label, device->label) == 0)
            labelled = at;
    }
    return named != NULL ? named : labelled;
}

const struct gm_figure *gm_bench_match_figure(const struct gm_report_figures *old,
                                              const struct gm_figure *figure)
{
    for (uint32_t i = 0; i < old->count; i++) {
        if (gm_figure_same(&old->list[i], figure))
            return &old->list[i];
    }
    return NULL;
}
