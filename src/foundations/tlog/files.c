#include "foundations/tlog/files.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/http/client/get.h"

char *gm_tlog_tile_path(char out[GM_TLOG_PATH_SIZE], int level, uint64_t index, unsigned width)
{
    uint64_t thousands = 1;
    int at = level == GM_TLOG_ENTRIES ? snprintf(out, GM_TLOG_PATH_SIZE, "tile/entries/")
                                      : snprintf(out, GM_TLOG_PATH_SIZE, "tile/%d/", level);
    while (index / thousands >= 1000)
        thousands *= 1000;
    for (; thousands > 1; thousands /= 1000)
        at += snprintf(out + at, GM_TLOG_PATH_SIZE - (size_t)at, "x%03u/",
                       (unsigned)(index / thousands % 1000));
    at += snprintf(out + at, GM_TLOG_PATH_SIZE - (size_t)at, "%03u", (unsigned)(index % 1000));
    if (width < GM_MERKLE_TILE)
        (void)snprintf(out + at, GM_TLOG_PATH_SIZE - (size_t)at, ".p/%u", width);
    return out;
}

enum gm_status gm_tlog_file_read(const char *folder, const char *name, struct gm_buf *out,
                                 struct gm_error *err)
{
    char *path = gm_path_join(folder, name);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
    /* Avoid a double slash in the path, since a web server does not treat it as a single one. */
    const size_t length = strlen(folder);
    if (length > 0 && folder[length - 1] == '/')
        memmove(path + length, path + length + 1, strlen(name) + 1);
    enum gm_status status =
        gm_http_is_url(folder) ? gm_http_get(path, out, err) : gm_file_read(path, out, err);
    if (status == GM_LIMIT)
        status = gm_error_set(err, GM_INVALID, "%s: longer than such a file can be", path);
    gm_mem_free(path);
    return status;
}

enum gm_status gm_tlog_vkey_read(const char *folder, struct gm_vkey *out, struct gm_error *err)
{
    struct gm_buf text;
    gm_buf_init(&text, GM_VKEY_TEXT_SIZE);
    enum gm_status status = gm_tlog_file_read(folder, "vkey", &text, err);
    if (status == GM_OK && (text.size_bytes == 0 || text.data[text.size_bytes - 1] != '\n'))
        status = gm_error_set(err, GM_INVALID, "not a line of text");
    if (status == GM_OK) {
        text.data[text.size_bytes - 1] = '\0';
        status = gm_vkey_parse(out, (const char *)text.data, err);
    }
    gm_buf_fini(&text);
    return status == GM_INVALID ? gm_error_at(err, status, "%s/vkey", folder) : status;
}

enum gm_status gm_tlog_vkey_write(const char *folder, const struct gm_vkey *vkey,
                                  struct gm_error *err)
{
    char text[GM_VKEY_TEXT_SIZE], line[sizeof text + 1];
    int chars = snprintf(line, sizeof line, "%s\n", gm_vkey_text(text, vkey));
    char *path = gm_path_join(folder, "vkey");
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
    enum gm_status status =
        gm_file_write(path, 0644, (struct gm_bytes){(const uint8_t *)line, (size_t)chars}, err);
    gm_mem_free(path);
    return status;
}

enum gm_status gm_tlog_checkpoint_read(const char *folder, const struct gm_vkey *log,
                                       struct gm_buf *note, struct gm_checkpoint *out,
                                       struct gm_error *err)
{
    GM_TRY(gm_tlog_file_read(folder, "checkpoint", note, err));
    enum gm_status status = gm_checkpoint_open(out, gm_buf_view(note), log, err);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "%s/checkpoint", folder);
}

/* ---- tiles ---- */

/* The name of a tile's file, and how many hashes or leaves it must contain. */
struct tile_file {
    char name[GM_TLOG_PATH_SIZE];
    unsigned count;
};

static enum gm_status tile_file_read(const char *folder, int level, uint64_t index, unsigned width,
                                     struct gm_buf *out, struct tile_file *file,
                                     struct gm_error *err)
{
    file->count = width;
    enum gm_status status =
        gm_tlog_file_read(folder, gm_tlog_tile_path(file->name, level, index, width), out, err);
    if (status != GM_NOT_FOUND || width == GM_MERKLE_TILE)
        return status;
    struct tile_file full = {.count = GM_MERKLE_TILE};
    if (gm_tlog_file_read(folder, gm_tlog_tile_path(full.name, level, index, GM_MERKLE_TILE), out,
                          NULL) != GM_OK)
        return status;
    *file = full;
    return GM_OK;
}

enum gm_status gm_tlog_tile_read(const char *folder, unsigned level, uint64_t index, unsigned width,
                                 struct gm_hash *out, struct gm_error *err)
{
    struct gm_buf hashes;
    struct tile_file file;
    gm_buf_init(&hashes, GM_MERKLE_TILE * GM_HASH_SIZE);
    enum gm_status status = tile_file_read(folder, (int)level, index, width, &hashes, &file, err);
    if (status == GM_OK && hashes.size_bytes != file.count * sizeof *out)
        status = gm_error_set(err, GM_INVALID, "%s/%s: %zu bytes, not %zu", folder, file.name,
                              hashes.size_bytes, file.count * sizeof *out);
    if (status == GM_OK)
        memcpy(out, hashes.data, width * sizeof *out);
    gm_buf_fini(&hashes);
    return status;
}

bool gm_tlog_bundle_next(struct gm_bytes *rest, struct gm_bytes *leaf)
{
    if (rest->size_bytes < 2)
        return false;
    size_t size_bytes = (size_t)rest->data[0] << 8 | rest->data[1];
    if (rest->size_bytes - 2 < size_bytes)
        return false;
    *leaf = (struct gm_bytes){rest->data + 2, size_bytes};
    *rest = (struct gm_bytes){leaf->data + size_bytes, rest->size_bytes - 2 - size_bytes};
    return true;
}

enum gm_status gm_tlog_bundle_read(const char *folder, uint64_t index, unsigned width,
                                   struct gm_buf *out, struct gm_error *err)
{
    struct tile_file file;
    struct gm_bytes leaf;
    size_t wanted_bytes = 0;
    GM_TRY(tile_file_read(folder, GM_TLOG_ENTRIES, index, width, out, &file, err));
    struct gm_bytes rest = gm_buf_view(out);
    for (unsigned i = 0; i < file.count; i++) {
        if (!gm_tlog_bundle_next(&rest, &leaf))
            return gm_error_set(err, GM_INVALID, "%s/%s: ends within leaf %u of %u", folder,
                                file.name, i + 1, file.count);
        if (i < width)
            wanted_bytes = out->size_bytes - rest.size_bytes;
    }
    if (rest.size_bytes > 0)
        return gm_error_set(err, GM_INVALID, "%s/%s: %zu bytes too many", folder, file.name,
                            rest.size_bytes);
    out->size_bytes = wanted_bytes;
    return GM_OK;
}

/* Reads the root of the subtree of 2^bits leaves that starts at `begin`, a multiple of 2^bits. The
   hashes that it is computed from lie side by side in one tile. */
static enum gm_status subtree_read(const char *folder, uint64_t size, uint64_t begin, unsigned bits,
                                   struct gm_hash *out, struct gm_error *err)
{
    struct gm_hash hashes[GM_MERKLE_TILE];
    unsigned level = bits / 8;
    uint64_t index = gm_merkle_last_tile_index(begin, level);
    unsigned width = index < gm_merkle_last_tile_index(size, level)
                         ? GM_MERKLE_TILE
                         : gm_merkle_last_tile_width(size, level);
    GM_TRY(gm_tlog_tile_read(folder, level, index, width, hashes, err));
    *out = gm_merkle_hashes_root(hashes + gm_merkle_last_tile_width(begin, level),
                                 (size_t)1 << bits % 8);
    return GM_OK;
}

enum gm_status gm_tlog_range_read(const char *folder, uint64_t size, struct gm_merkle_range range,
                                  struct gm_hash *out, struct gm_error *err)
{
    struct gm_hash parts[GM_MERKLE_PROOF_MAX]; /* roots of complete subtrees, largest first */
    size_t count = 0;
    assert(range.begin < range.end && range.end <= size);
    for (uint64_t at = range.begin; at < range.end;) {
        unsigned bits = 63 - (unsigned)__builtin_clzll(range.end - at);
        GM_TRY(subtree_read(folder, size, at, bits, &parts[count++], err));
        at += UINT64_C(1) << bits;
    }
    while (--count > 0)
        parts[count - 1] = gm_merkle_hashes_root(&parts[count - 1], 2);
    *out = parts[0];
    return GM_OK;
}

/* Computes the root that the log had at `size` leaves from its tiles, and checks by a consistency
   proof that they also lead to the root that it signs now. */
enum gm_status gm_tlog_old_root_read(const char *folder, const struct gm_checkpoint *now,
                                     uint64_t size, struct gm_hash *out, struct gm_error *err)
{
    struct gm_merkle_range ranges[GM_MERKLE_PROOF_MAX];
    struct gm_hash hashes[GM_MERKLE_PROOF_MAX];
    *out = now->root;
    if (size == 0 || size > now->size)
        return gm_error_set(err, GM_UNTRUSTED, "%s: has %" PRIu64 " leaves, and never had %" PRIu64,
                            folder, now->size, size);
    const size_t count = gm_merkle_consistency_ranges(size, now->size, ranges);
    for (size_t i = 0; i < count; i++)
        GM_TRY(gm_tlog_range_read(folder, now->size, ranges[i], &hashes[i], err));
    const struct gm_hash root = gm_merkle_proof_root(ranges, hashes, count, out);
    return gm_hash_equal(&root, &now->root)
               ? GM_OK
               : gm_error_set(err, GM_UNTRUSTED,
                              "%s: its tiles are not what its checkpoint signs: a bad copy? "
                              "gradmill log verify names the file",
                              folder);
}
