#include "hub/part.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"

enum { SHA1_DIGITS = 2 * GM_SHA1_SIZE, SHA256_DIGITS = 2 * crypto_hash_sha256_BYTES };

bool gm_hub_is_hash(const char *text)
{
    size_t length = strspn(text, "0123456789abcdef");
    return text[length] == '\0' && (length == SHA1_DIGITS || length == SHA256_DIGITS);
}

/* ---- the hash ---- */

/* git puts the length before the bytes. */
static void hash_begin(struct gm_hub_part *part)
{
    char head[32];
    int length = snprintf(head, sizeof head, "blob %llu", (unsigned long long)part->size_bytes);
    part->done_bytes = 0;
    (void)crypto_hash_sha256_init(&part->sha256);
    gm_sha1_init(&part->sha1);
    gm_sha1_update(&part->sha1, head, (size_t)length + 1);
}

static void hash_add(struct gm_hub_part *part, const void *data, size_t size_bytes)
{
    if (strlen(part->hash) == SHA1_DIGITS)
        gm_sha1_update(&part->sha1, data, size_bytes);
    else
        (void)crypto_hash_sha256_update(&part->sha256, data, size_bytes);
    part->done_bytes += size_bytes;
}

static bool hash_is_right(struct gm_hub_part *part)
{
    uint8_t hash[crypto_hash_sha256_BYTES];
    char hex[SHA256_DIGITS + 1];
    bool short_one = strlen(part->hash) == SHA1_DIGITS;
    if (short_one)
        gm_sha1_final(&part->sha1, hash);
    else
        (void)crypto_hash_sha256_final(&part->sha256, hash);
    gm_hex_encode(hex, hash, short_one ? GM_SHA1_SIZE : sizeof hash);
    return strcmp(hex, part->hash) == 0;
}

bool gm_hub_file_matches(const char *path, const char *hash, uint64_t size_bytes,
                         bool (*stopped)(void *ctx), void *ctx)
{
    uint8_t piece[65536];
    struct gm_hub_part whole = {.hash = hash, .size_bytes = size_bytes};
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t got = -1;
    if (fd < 0)
        return false;
    hash_begin(&whole);
    while (!stopped(ctx) && (got = read(fd, piece, sizeof piece)) > 0)
        hash_add(&whole, piece, (size_t)got);
    (void)close(fd);
    return got == 0 && whole.done_bytes == size_bytes && hash_is_right(&whole);
}

/* ---- the file ---- */

static enum gm_status start_anew(struct gm_hub_part *part, struct gm_error *err)
{
    hash_begin(part);
    return ftruncate(part->fd, 0) == 0 ? GM_OK
                                       : gm_error_errno(err, errno, part->path, "cannot write");
}

static enum gm_status found_read(struct gm_hub_part *part, struct gm_error *err)
{
    uint8_t piece[65536];
    hash_begin(part);
    for (;;) {
        ssize_t got = pread(part->fd, piece, sizeof piece, (off_t)part->done_bytes);
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return gm_error_errno(err, errno, part->path, "cannot read");
        if (got == 0)
            return GM_OK;
        if ((uint64_t)got > part->size_bytes - part->done_bytes)
            return start_anew(part, err);
        hash_add(part, piece, (size_t)got);
    }
}

/* The previous holder may have renamed it meanwhile. */
static enum gm_status part_take_over(struct gm_hub_part *part, const char *blob,
                                     struct gm_error *err)
{
    struct stat info;
    if (flock(part->fd, LOCK_EX | LOCK_NB) != 0) {
        part->done_bytes = fstat(part->fd, &info) == 0 ? (uint64_t)info.st_size : 0;
        return gm_error_set(err, GM_BUSY, "%s: another program is fetching it", part->path);
    }
    if (access(blob, F_OK) == 0) {
        (void)unlink(part->path);
        return gm_error_set(err, GM_EXISTS, "%s: exists already", blob);
    }
    return found_read(part, err);
}

static const char ending[] = ".gradmill.incomplete";

uint64_t gm_hub_part_bytes(const char *blob)
{
    char path[PATH_MAX];
    struct stat info;
    (void)snprintf(path, sizeof path, "%s%s", blob, ending);
    return stat(path, &info) == 0 ? (uint64_t)info.st_size : 0;
}

enum gm_status gm_hub_part_open(struct gm_hub_part *part, const char *blob, const char *hash,
                                uint64_t size_bytes, struct gm_error *err)
{
    size_t size = strlen(blob) + sizeof ending;
    *part = (struct gm_hub_part){.fd = -1, .hash = hash, .size_bytes = size_bytes};
    part->path = gm_mem_new(size, 1);
    if (part->path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    (void)snprintf(part->path, size, "%s%s", blob, ending);
    enum gm_status status = GM_OK;
    part->fd = open(part->path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (part->fd < 0)
        status = gm_error_errno(err, errno, part->path, "cannot create");
    else
        status = part_take_over(part, blob, err);
    if (status != GM_OK)
        gm_hub_part_close(part);
    return status;
}

enum gm_status gm_hub_part_take(void *ctx, uint64_t offset, const void *data, size_t size_bytes,
                                struct gm_error *err)
{
    struct gm_hub_part *part = ctx;
    if (offset != part->done_bytes)
        GM_TRY(start_anew(part, err));
    if (offset != part->done_bytes || size_bytes > part->size_bytes - part->done_bytes)
        return gm_error_set(err, GM_PEER,
                            "%s: the server sent a different byte range than was requested",
                            part->path);
    for (size_t at = 0; at < size_bytes;) {
        ssize_t put =
            pwrite(part->fd, (const uint8_t *)data + at, size_bytes - at, (off_t)(offset + at));
        if (put < 0 && errno == EINTR)
            continue;
        if (put < 0)
            return gm_error_errno(err, errno, part->path, "cannot write");
        at += (size_t)put;
    }
    hash_add(part, data, size_bytes);
    return GM_OK;
}

enum gm_status gm_hub_part_commit(struct gm_hub_part *part, const char *blob, struct gm_error *err)
{
    if (part->done_bytes < part->size_bytes)
        return gm_error_set(err, GM_PEER, "%s: the download is incomplete", part->path);
    if (!hash_is_right(part)) {
        GM_TRY(start_anew(part, err));
        return gm_error_set(err, GM_UNTRUSTED, "%s: the download does not match its hash",
                            part->path);
    }
    if (fsync(part->fd) != 0)
        return gm_error_errno(err, errno, part->path, "cannot sync");
    if (rename(part->path, blob) != 0)
        return gm_error_errno(err, errno, part->path, "cannot rename into place");
    return GM_OK;
}

void gm_hub_part_close(struct gm_hub_part *part)
{
    if (part->fd >= 0)
        (void)close(part->fd);
    gm_mem_free(part->path);
    part->fd = -1;
    part->path = NULL;
}
