#include "roles/federated/dataset/record.h"

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/cbor/cbor.h"

/* Versions 1 and 2 have the same fields, but their cards do not state the form of texts. */
enum { VERSION = 3, RECORD_BYTES_MAX = 4096 };

enum gm_status gm_site_record_write(const struct gm_site_record *record, const char *folder,
                                    struct gm_error *err)
{
    struct gm_buf bytes;
    char *path = gm_path_join(folder, "set");
    gm_buf_init(&bytes, RECORD_BYTES_MAX);
    gm_cbor_put_array(&bytes, 6);
    gm_cbor_put_u64(&bytes, VERSION);
    gm_cbor_put_bytes(&bytes, record->secret, sizeof record->secret);
    gm_cbor_put_text(&bytes, record->card);
    gm_slice_encode(&record->x, &bytes);
    gm_slice_encode(&record->y, &bytes);
    gm_cbor_put_bytes(&bytes, record->people.bytes, GM_HASH_SIZE);
    enum gm_status status = path != NULL && bytes.status == GM_OK
                                ? gm_file_write(path, 0600, gm_buf_view(&bytes), err)
                                : gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
    gm_buf_fini(&bytes);
    gm_mem_free(path);
    return status;
}

static enum gm_status record_decode(struct gm_bytes bytes, struct gm_site_record *out,
                                    struct gm_error *err)
{
    struct gm_cbor_reader reader;
    uint64_t version;
    gm_cbor_reader_init(&reader, bytes, err);
    GM_TRY(gm_cbor_array_begin(&reader, "dataset", NULL));
    GM_TRY(gm_cbor_read_u64_max(&reader, "version", VERSION, &version));
    GM_TRY(gm_cbor_read_exact(&reader, "secret", out->secret, sizeof out->secret));
    GM_TRY(gm_cbor_read_string(&reader, "card", out->card, sizeof out->card));
    GM_TRY(gm_slice_decode(&reader, &out->x));
    GM_TRY(gm_slice_decode(&reader, &out->y));
    GM_TRY(gm_cbor_read_exact(&reader, "people", out->people.bytes, GM_HASH_SIZE));
    GM_TRY(gm_cbor_end(&reader));
    GM_TRY(gm_cbor_read_done(&reader));
    GM_TRY(gm_slice_check(&out->x, err));
    return gm_slice_check(&out->y, err);
}

enum gm_status gm_site_record_read(const char *folder, struct gm_site_record *out,
                                   struct gm_error *err)
{
    struct gm_buf bytes;
    char *path = gm_path_join(folder, "set");
    gm_buf_init(&bytes, RECORD_BYTES_MAX);
    enum gm_status status = path != NULL
                                ? gm_file_read(path, &bytes, err)
                                : gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
    if (status == GM_OK)
        status = record_decode(gm_buf_view(&bytes), out, err);
    gm_buf_fini(&bytes);
    gm_mem_free(path);
    return status;
}
