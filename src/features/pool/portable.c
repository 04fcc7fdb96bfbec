#include "features/pool/portable.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/call/version.h"
#include "features/pool/executable.h"
#include "foundations/base/file.h"
#include "foundations/base/text.h"
#include "foundations/trust/blake3/blake3.h"

#define PROGRAM   "bin/gradmill"
#define LIBRARIES "lib/gradmill"

enum { FILE_BYTES_MAX = 1 << 30 };

static const char *path_make(const char *prefix, const char *name, char out[static GM_PATH_MAX])
{
    out[0] = '\0';
    gm_text_append(out, GM_PATH_MAX, "%s/%s", prefix, name);
    return out;
}

/* A portable build is recognized by the folder of its bundled libraries. */
static bool is_portable(const char *prefix)
{
    char path[GM_PATH_MAX];
    return gm_path_is_readable(path_make(prefix, PROGRAM, path)) &&
           gm_path_is_readable(path_make(prefix, LIBRARIES, path));
}

static bool prefix_find(char out[static GM_PATH_MAX])
{
    const char *cache = getenv("XDG_CACHE_HOME"), *home = getenv("HOME");
    out[0] = '\0';
    if (cache != NULL && cache[0] != '\0')
        gm_text_append(out, GM_PATH_MAX, "%s/gradmill/portable/%s", cache, gm_commit);
    else if (home != NULL)
        gm_text_append(out, GM_PATH_MAX, "%s/.cache/gradmill/portable/%s", home, gm_commit);
    if (out[0] != '\0' && is_portable(out))
        return true;
    if (gm_executable_find(out, NULL) != GM_OK)
        return false;
    *strrchr(out, '/') = '\0';
    gm_text_append(out, GM_PATH_MAX, "/..");
    return is_portable(out);
}

static enum gm_status file_add(struct gm_portable *portable, const char *prefix, const char *folder,
                               const char *name, struct gm_error *err)
{
    char path[GM_PATH_MAX];
    if (portable->count == GM_PORTABLE_FILES_MAX || strspn(name, GM_REMOTE_PLAIN) < strlen(name))
        return gm_error_set(err, GM_INVALID, "%s/%s%s does not belong to a portable build", prefix,
                            folder, name);
    struct gm_portable_file *file = &portable->files[portable->count++];
    gm_text_append(file->name, sizeof file->name, "%s%s", folder, name);
    gm_buf_init(&file->content, FILE_BYTES_MAX);
    GM_TRY(gm_file_read(path_make(prefix, file->name, path), &file->content, err));
    portable->size_bytes += file->content.size_bytes;
    return GM_OK;
}

enum gm_status gm_portable_read(struct gm_portable *out, struct gm_error *err)
{
    char prefix[GM_PATH_MAX], path[GM_PATH_MAX];
    struct gm_names libraries;
    struct gm_blake3 hasher;
    if (!prefix_find(prefix))
        return GM_OK;
    enum gm_status status = file_add(out, prefix, "", PROGRAM, err);
    (void)gm_dir_list(path_make(prefix, LIBRARIES, path), &libraries, NULL);
    for (size_t i = 0; i < libraries.count && status == GM_OK; i++) {
        if (libraries.names[i][0] != '.')
            status = file_add(out, prefix, LIBRARIES "/", libraries.names[i], err);
    }
    gm_names_fini(&libraries);
    gm_blake3_init(&hasher);
    for (size_t i = 0; i < out->count; i++)
        gm_blake3_update(&hasher, out->files[i].content.data, out->files[i].content.size_bytes);
    const struct gm_hash hash = gm_blake3_final(&hasher);
    gm_hex_encode(out->name, hash.bytes, GM_REMOTE_ID_BYTES);
    return status;
}

void gm_portable_fini(struct gm_portable *portable)
{
    for (size_t i = 0; i < portable->count; i++)
        gm_buf_fini(&portable->files[i].content);
    portable->count = 0;
}
