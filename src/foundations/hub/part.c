#include "foundations/hub/part.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/sha256.h"

enum { SHA1_DIGITS = 2 * SHA1_DIGEST_LENGTH, SHA256_DIGITS = 2 * crypto_hash_sha256_BYTES };

bool gm_hub_is_hash(const char *text)
{
    size_t length = strspn(text, "0123456789abcdef");
    return text[length] == '\0' && (length == SHA1_DIGITS || length == SHA256_DIGITS);
}

/* ---- the hash ---- */

/* Starts the hashes. A git blob id covers a header with the length, and then the content. */
static void hash_begin(struct gm_hub_part *part)
{
    char head[32];
    int length = snprintf(head, sizeof head, "blob %llu", (unsigned long long)part->size_bytes);
    part->done_bytes = 0;
    (void)crypto_hash_sha256_init(&part->sha256);
    SHA1Init(&part->sha1);
    SHA1Update(&part->sha1, (const uint8_t *)head, (size_t)length + 1);
}

static void hash_add(struct gm_hub_part *part, const void *data, size_t size_bytes)
{
    if (strlen(part->hash) == SHA1_DIGITS)
        SHA1Update(&part->sha1, data, size_bytes);
    else
        gm_sha256_update(&part->sha256, (struct gm_bytes){data, size_bytes});
    part->done_bytes += size_bytes;
}

static bool hash_is_right(struct gm_hub_part *part)
{
    uint8_t hash[crypto_hash_sha256_BYTES];
    char hex[SHA256_DIGITS + 1];
    bool short_one = strlen(part->hash) == SHA1_DIGITS;
    if (short_one)
        SHA1Final(hash, &part->sha1);
    else
        (void)crypto_hash_sha256_final(&part->sha256, hash);
    gm_hex_encode(hex, hash, short_one ? SHA1_DIGEST_LENGTH : sizeof hash);
    return strcmp(hex, part->hash) == 0;
}

bool gm_hub_file_matches(const char *path, const char *hash, uint64_t size_bytes,
                         bool (*stopped)(void *ctx), void *ctx)
{
    uint8_t piece[65536];
    struct gm_hub_part whole = {.hash = hash, .size_bytes = size_bytes};
    struct gm_file *file;
    bool ended = false;
    size_t got;
    if (gm_file_open(path, GM_FILE_READ, &file, NULL) != GM_OK)
        return false;
    hash_begin(&whole);
    while (!ended && !stopped(ctx) &&
           gm_file_read_some(file, piece, sizeof piece, &got, NULL) == GM_OK) {
        ended = got == 0;
        if (!ended)
            hash_add(&whole, piece, got);
    }
    gm_file_close(&file);
    return ended && whole.done_bytes == size_bytes && hash_is_right(&whole);
}

/* ---- the file ---- */

static enum gm_status partial_file_reset(struct gm_hub_part *part, struct gm_error *err)
{
    hash_begin(part);
    return gm_file_resize(part->file, 0, err);
}

static enum gm_status existing_bytes_hash(struct gm_hub_part *part, struct gm_error *err)
{
    uint8_t piece[65536];
    hash_begin(part);
    for (;;) {
        size_t got;
        GM_TRY(gm_file_read_at(part->file, part->done_bytes, piece, sizeof piece, &got, err));
        if (got == 0)
            return GM_OK;
        if (got > part->size_bytes - part->done_bytes)
            return partial_file_reset(part, err);
        hash_add(part, piece, got);
    }
}

/* Locks the partial file and hashes what it holds. The process that held the lock before may have
   finished the download meanwhile. */
static enum gm_status partial_file_lock_and_hash(struct gm_hub_part *part, const char *blob,
                                                 struct gm_error *err)
{
    struct gm_file_info info;
    if (gm_file_try_lock(part->file, NULL) != GM_OK) {
        part->done_bytes = gm_file_info(part->file, &info, NULL) == GM_OK ? info.size_bytes : 0;
        return gm_error_set(err, GM_BUSY, "%s: another program is fetching it", part->path);
    }
    if (gm_path_exists(blob)) {
        gm_path_discard(part->path);
        return gm_error_set(err, GM_EXISTS, "%s: exists already", blob);
    }
    return existing_bytes_hash(part, err);
}

static const char ending[] = ".gradmill.incomplete";

uint64_t gm_hub_part_bytes(const char *blob)
{
    char path[GM_PATH_MAX];
    (void)snprintf(path, sizeof path, "%s%s", blob, ending);
    return gm_path_size_bytes(path);
}

enum gm_status gm_hub_part_open(struct gm_hub_part *part, const char *blob, const char *hash,
                                uint64_t size_bytes, struct gm_error *err)
{
    size_t size = strlen(blob) + sizeof ending;
    *part = (struct gm_hub_part){.hash = hash, .size_bytes = size_bytes};
    part->path = gm_mem_new(size, 1);
    if (part->path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    (void)snprintf(part->path, size, "%s%s", blob, ending);
    enum gm_status status =
        gm_file_open(part->path, GM_FILE_READ | GM_FILE_WRITE | GM_FILE_CREATE, &part->file, err);
    if (gm_error_reword(err, status, part->path, "cannot create") == GM_OK)
        status = partial_file_lock_and_hash(part, blob, err);
    if (status != GM_OK)
        gm_hub_part_close(part);
    return status;
}

enum gm_status gm_hub_part_write(void *ctx, uint64_t offset, const void *data, size_t size_bytes,
                                 struct gm_error *err)
{
    struct gm_hub_part *part = ctx;
    if (offset != part->done_bytes)
        GM_TRY(partial_file_reset(part, err));
    if (offset != part->done_bytes || size_bytes > part->size_bytes - part->done_bytes)
        return gm_error_set(err, GM_PEER,
                            "%s: the server sent a different byte range than was requested",
                            part->path);
    GM_TRY(gm_file_write_at(part->file, offset, data, size_bytes, err));
    hash_add(part, data, size_bytes);
    return GM_OK;
}

enum gm_status gm_hub_part_commit(struct gm_hub_part *part, const char *blob, struct gm_error *err)
{
    if (part->done_bytes < part->size_bytes)
        return gm_error_set(err, GM_PEER, "%s: the download is incomplete", part->path);
    if (!hash_is_right(part)) {
        GM_TRY(partial_file_reset(part, err));
        return gm_error_set(err, GM_UNTRUSTED, "%s: the download does not match its hash",
                            part->path);
    }
    GM_TRY(gm_file_sync(part->file, err));
    return gm_error_reword(err, gm_path_rename(part->path, blob, err), part->path,
                           "cannot rename into place");
}

void gm_hub_part_close(struct gm_hub_part *part)
{
    gm_file_close(&part->file);
    gm_mem_free(part->path);
    part->path = NULL;
}
