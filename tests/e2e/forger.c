/* Somebody who makes one machine of several reports, or of one report several times over:

     forger KEY OUT REPORT...

   writes a report of all their devices and proofs, signed by the key that signed them. */
#include <stdio.h>

#include "foundations/base/file.h"
#include "training/hw/report.h"

static enum gm_status add(struct gm_report *all, const char *path, struct gm_error *err)
{
    struct gm_buf bytes;
    struct gm_report *one = NULL;
    gm_buf_init(&bytes, GM_REPORT_BYTES_MAX);
    enum gm_status status = gm_file_read(path, &bytes, err);
    if (status == GM_OK)
        status = gm_report_open(gm_buf_view(&bytes), &one, err);
    gm_buf_fini(&bytes);
    GM_TRY(status);
    for (uint32_t i = 0; i < one->proof_count && all->proof_count < GM_REPORT_PROOFS_MAX; i++) {
        all->proofs[all->proof_count] = one->proofs[i];
        all->proofs[all->proof_count++].device += all->device_count;
    }
    for (uint32_t i = 0; i < one->device_count && all->device_count < GM_DEVICES_MAX; i++)
        all->devices[all->device_count++] = one->devices[i];
    gm_report_free(one);
    return GM_OK;
}

static enum gm_status forge(struct gm_report *all, char **arguments, struct gm_error *err)
{
    struct gm_key key;
    struct gm_buf bytes;
    GM_TRY(gm_key_load(&key, arguments[1], err));
    for (char **path = &arguments[3]; *path != NULL; path++)
        GM_TRY(add(all, *path, err));
    gm_buf_init(&bytes, GM_REPORT_BYTES_MAX);
    enum gm_status status = gm_report_sign(all, &key, &bytes, err);
    if (status == GM_OK)
        status = gm_file_write(arguments[2], 0644, gm_buf_view(&bytes), err);
    gm_buf_fini(&bytes);
    return status;
}

int main(int count, char **arguments)
{
    struct gm_error err = {.text = "expected KEY OUT REPORT..."};
    struct gm_report *all = gm_report_new();
    enum gm_status status = GM_USAGE;
    if (all != NULL && count > 3)
        status = forge(all, arguments, &err);
    gm_report_free(all);
    if (status != GM_OK)
        (void)fprintf(stderr, "forger: %s\n", err.text);
    return status == GM_OK ? 0 : 1;
}
