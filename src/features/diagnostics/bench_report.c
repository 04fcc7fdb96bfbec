/* Loads signed benchmark reports from files. */
#include "features/diagnostics/bench.h"
#include "foundations/base/file.h"

enum gm_status gm_bench_load_hashed(const char *path, struct gm_report **out, struct gm_hash *hash,
                                    struct gm_error *err)
{
    struct gm_buf file;
    gm_buf_init(&file, GM_REPORT_BYTES_MAX);
    enum gm_status status = gm_file_read(path, &file, err);
    if (status == GM_LIMIT) /* The size limit is the format's, so a larger file is invalid. */
        status =
            gm_error_set(err, GM_INVALID, "longer than any report, %d bytes", GM_REPORT_BYTES_MAX);
    if (status == GM_OK)
        status = gm_report_open(gm_buf_view(&file), out, err);
    if (status == GM_OK && hash != NULL)
        *hash = gm_report_hash(gm_buf_view(&file));
    if (status == GM_INVALID || status == GM_UNTRUSTED)
        (void)gm_error_at(err, status, "%s", path);
    gm_buf_fini(&file);
    return status;
}

enum gm_status gm_bench_load(const char *path, struct gm_report **out, struct gm_error *err)
{
    return gm_bench_load_hashed(path, out, NULL, err);
}
