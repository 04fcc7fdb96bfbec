/* Fuzzes the manifest of a published base model. An accepted manifest must have only one encoding,
   and its model's name must not allow path traversal on the Hugging Face Hub. */
#include <string.h>

#include "again.h"
#include "training/model/base_manifest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    const struct gm_bytes input = {data, size_bytes};
    struct gm_base_manifest manifest;
    struct gm_error err;
    const enum gm_status status = gm_base_manifest_decode(input, &manifest, &err);
    if (status == GM_OK) {
        struct gm_buf out;
        const char *name = manifest.model.name;
        assert(strpbrk(name, ":@?#%\\ \r\n") == NULL && strstr(name, "..") == NULL);
        assert(name[0] != '/' && strchr(name, '/') == strrchr(name, '/'));
        gm_buf_init(&out, GM_BASE_MANIFEST_BYTES_MAX);
        gm_base_manifest_encode(&manifest, &out);
        fuzz_same(GM_OK, &out, input);
    } else {
        fuzz_refused(status, &err);
    }
    gm_base_manifest_fini(&manifest);
    return 0;
}
