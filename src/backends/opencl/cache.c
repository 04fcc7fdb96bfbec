#include "backends/opencl/cache.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/machine.h"
#include "foundations/trust/blake3/blake3.h"

/* magic, key, hash of the program, program */
static const char MAGIC[8] = {'G', 'M', 'C', 'L', 0, 0, 0, 1};
enum { KEY_AT = 8, HASH_AT = KEY_AT + GM_HASH_SIZE, PROGRAM_AT = HASH_AT + GM_HASH_SIZE };

static bool is_ours_alone(const char *folder)
{
    struct gm_file_info info;
    return gm_path_link_info(folder, &info, NULL) == GM_OK && info.kind == GM_KIND_FOLDER &&
           info.is_ours && !info.others_write;
}

char *gm_opencl_cache_open(void)
{
    char base[GM_PATH_MAX];
    char *folder =
        gm_user_folder(GM_USER_CACHE, base) == GM_OK ? gm_path_join(base, "gradmill") : NULL;
    if (folder != NULL && gm_dir_make(folder, 0700, NULL) == GM_OK && is_ours_alone(folder))
        return folder;
    gm_mem_free(folder);
    return NULL;
}

static char *path_of(const char *folder, const struct gm_hash *key)
{
    char hex[GM_HASH_HEX_SIZE];
    char name[GM_HASH_HEX_SIZE + 16];
    snprintf(name, sizeof name, "opencl-%s.bin", gm_hash_hex(hex, key));
    return gm_path_join(folder, name);
}

static bool is_whole(struct gm_bytes file, const struct gm_hash *key)
{
    if (file.size_bytes <= PROGRAM_AT || memcmp(file.data, MAGIC, sizeof MAGIC) != 0 ||
        memcmp(file.data + KEY_AT, key->bytes, GM_HASH_SIZE) != 0)
        return false;
    struct gm_hash hash = gm_blake3(file.data + PROGRAM_AT, file.size_bytes - PROGRAM_AT);
    return memcmp(file.data + HASH_AT, hash.bytes, GM_HASH_SIZE) == 0;
}

bool gm_opencl_cache_get(const char *folder, const struct gm_hash *key, struct gm_buf *out)
{
    char *path = folder == NULL ? NULL : path_of(folder, key);
    if (path == NULL)
        return false;
    struct gm_buf file;
    gm_buf_init(&file, GM_OPENCL_CACHE_BYTES_MAX + PROGRAM_AT);
    bool good = gm_file_read(path, &file, NULL) == GM_OK && is_whole(gm_buf_view(&file), key);
    if (good)
        gm_buf_append(out, file.data + PROGRAM_AT, file.size_bytes - PROGRAM_AT);
    gm_buf_fini(&file);
    gm_mem_free(path);
    return good && out->status == GM_OK;
}

void gm_opencl_cache_put(const char *folder, const struct gm_hash *key, struct gm_bytes program)
{
    char *path = folder == NULL ? NULL : path_of(folder, key);
    if (path == NULL)
        return;
    struct gm_hash hash = gm_blake3(program.data, program.size_bytes);
    struct gm_buf file;
    gm_buf_init(&file, GM_OPENCL_CACHE_BYTES_MAX + PROGRAM_AT);
    gm_buf_append(&file, MAGIC, sizeof MAGIC);
    gm_buf_append(&file, key->bytes, GM_HASH_SIZE);
    gm_buf_append(&file, hash.bytes, GM_HASH_SIZE);
    gm_buf_append(&file, program.data, program.size_bytes);
    enum gm_status status = file.status;
    if (status == GM_OK)
        status = gm_file_write(path, 0600, gm_buf_view(&file), NULL);
    (void)status; /* it will be built again */
    gm_buf_fini(&file);
    gm_mem_free(path);
}
