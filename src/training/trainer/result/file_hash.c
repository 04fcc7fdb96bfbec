#include "training/trainer/result/file_hash.h"

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/sha256.h"
#include "training/data/files.h"

enum { READ_BYTES = 1 << 20 };

struct reader {
    struct gm_source_file file;
    const struct gm_file_digest *digest;
    uint8_t *room;
    enum gm_status status;
    struct gm_error *err;
};

static struct gm_bytes part_read(void *ctx)
{
    struct reader *reader = ctx;
    const struct gm_file_digest *digest = reader->digest;
    const uint64_t size_bytes = gm_u64_min(digest->size_bytes - reader->file.at_bytes, READ_BYTES);
    reader->status =
        digest->cancelled != NULL && atomic_load(digest->cancelled)
            ? gm_error_set(reader->err, GM_CANCELLED, "stopped")
            : gm_source_file_read(&reader->file, reader->room, size_bytes, reader->err);
    return (struct gm_bytes){reader->room, reader->status == GM_OK ? size_bytes : 0};
}

static struct gm_hash blake3_stream(struct reader *reader)
{
    struct gm_blake3 hasher;
    gm_blake3_init(&hasher);
    for (struct gm_bytes part; (part = part_read(reader)).size_bytes > 0;)
        gm_blake3_update(&hasher, part.data, part.size_bytes);
    return gm_blake3_final(&hasher);
}

enum gm_status gm_file_digest(const char *path, struct gm_file_digest *digest, struct gm_error *err)
{
    struct reader reader = {.digest = digest, .err = err};
    struct gm_file_info about;
    GM_TRY(gm_error_reword(err, gm_path_info(path, &about, err), path, "cannot open"));
    if (about.kind != GM_KIND_FILE)
        return gm_error_set(err, GM_INVALID, "%s: is not a regular file", path);
    GM_TRY(gm_source_file_open(&reader.file, path, err));
    digest->size_bytes = gm_u64_min(reader.file.size_bytes,
                                    digest->prefix_bytes > 0 ? digest->prefix_bytes : UINT64_MAX);
    reader.room = gm_mem_new(READ_BYTES, 1);
    if (reader.room == NULL)
        reader.status = gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    else
        digest->hash =
            digest->sha256 ? gm_sha256_stream(part_read, &reader) : blake3_stream(&reader);
    gm_mem_free(reader.room);
    gm_source_file_close(&reader.file);
    return reader.status;
}

enum gm_status gm_file_hash(const char *path, struct gm_hash *out, struct gm_error *err)
{
    struct gm_file_digest digest = {.sha256 = false};
    GM_TRY(gm_file_digest(path, &digest, err));
    *out = digest.hash;
    return GM_OK;
}
