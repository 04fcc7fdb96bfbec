#include "foundations/tlog/writer.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/scratch.h"
#include "foundations/tlog/files.h"

struct gm_tlog_writer {
    char *folder; /* the folder of the log's public files */
    struct gm_key key;
    struct gm_vkey vkey;
    uint64_t published; /* the number of leaves in the last published checkpoint */
    struct gm_merkle_tree tree;
    struct gm_buf bundle;   /* the leaves of the last, partial tile */
    struct gm_error failed; /* the first failure; its status is GM_OK until there is one */
    uint64_t full_index;    /* 1 + the index of the tile that is cached in `full`, or 0 */
    struct gm_hash full[GM_MERKLE_TILE];
};

static enum gm_status file_put(const struct gm_tlog_writer *writer, const char *name,
                               struct gm_bytes content, struct gm_error *err)
{
    char *path = gm_path_join(writer->folder, name);
    char *folder = path != NULL ? gm_path_folder(path) : NULL;
    enum gm_status status = folder != NULL
                                ? gm_dir_make(folder, 0755, err)
                                : gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", name);
    if (status == GM_OK)
        status = gm_file_write(path, 0644, content, err);
    gm_mem_free(folder);
    gm_mem_free(path);
    return status;
}

static enum gm_status tile_write(const struct gm_tlog_writer *writer, unsigned level,
                                 uint64_t index, unsigned width, struct gm_error *err)
{
    char name[GM_TLOG_PATH_SIZE];
    const struct gm_hash *tile = writer->tree.tiles[level];
    if (level == 0)
        GM_TRY(file_put(writer, gm_tlog_tile_path(name, GM_TLOG_ENTRIES, index, width),
                        gm_buf_view(&writer->bundle), err));
    return file_put(writer, gm_tlog_tile_path(name, (int)level, index, width),
                    (struct gm_bytes){tile->bytes, width * sizeof *tile}, err);
}

static enum gm_status checkpoint_write(const struct gm_tlog_writer *writer, uint64_t unix_s,
                                       struct gm_error *err)
{
    const struct gm_checkpoint checkpoint = {writer->tree.size, gm_merkle_tree_root(&writer->tree),
                                             unix_s};
    struct gm_buf note;
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    gm_checkpoint_sign(&note, &checkpoint, &writer->vkey, &writer->key);
    enum gm_status status = note.status == GM_OK
                                ? file_put(writer, "checkpoint", gm_buf_view(&note), err)
                                : gm_error_set(err, note.status, "not enough memory");
    gm_buf_fini(&note);
    return status;
}

/* ---- opening ---- */

/* Saves the key atomically, since gm_key_save leaves half a file if the process is killed. */
static enum gm_status key_save_atomically(const struct gm_key *key, const char *path,
                                          struct gm_error *err)
{
    const size_t size = strlen(path) + sizeof ".new";
    char *draft = gm_mem_new(size, 1);
    if (draft == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    (void)snprintf(draft, size, "%s.new", path);
    gm_path_discard(draft);
    enum gm_status status = gm_key_save(key, draft, err);
    if (status == GM_OK)
        status = gm_error_reword(err, gm_path_rename(draft, path, err), path, "cannot create");
    gm_mem_free(draft);
    return status == GM_OK ? gm_path_name_sync(path, err) : status;
}

/* Creates a new log. The key is written last, so a key implies a checkpoint, and a lost checkpoint
   cannot be mistaken for a first start. */
static enum gm_status log_begin(struct gm_tlog_writer *writer, const char *key_path,
                                struct gm_error *err)
{
    char *tiles = gm_path_join(writer->folder, "tile");
    const bool is_old = tiles == NULL || gm_path_exists(tiles);
    gm_mem_free(tiles);
    if (is_old)
        return gm_error_set(err, GM_NOT_FOUND,
                            "%s: gone, but %s has what it signed: restore the key from a backup, "
                            "or move that folder aside to publish the log under a new key",
                            key_path, writer->folder);
    GM_TRY(gm_key_generate(&writer->key, err));
    gm_vkey_make_named(&writer->vkey, GM_VKEY_LOG, &writer->key.public_key);
    GM_TRY(gm_tlog_vkey_write(writer->folder, &writer->vkey, err));
    GM_TRY(checkpoint_write(writer, 0, err));
    return key_save_atomically(&writer->key, key_path, err);
}

/* Reloads the leaves that follow the last full tile, and recomputes their hashes. */
static enum gm_status bundle_resume(struct gm_tlog_writer *writer, unsigned width,
                                    struct gm_error *err)
{
    struct gm_bytes leaf;
    GM_TRY(gm_tlog_bundle_read(writer->folder, gm_merkle_last_tile_index(writer->tree.size, 0),
                               width, &writer->bundle, err));
    struct gm_bytes rest = gm_buf_view(&writer->bundle);
    for (struct gm_hash *hash = writer->tree.tiles[0]; gm_tlog_bundle_next(&rest, &leaf); hash++)
        *hash = gm_merkle_leaf(leaf);
    return GM_OK;
}

static enum gm_status log_resume(struct gm_tlog_writer *writer, struct gm_error *err)
{
    struct gm_checkpoint last;
    struct gm_buf note;
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    enum gm_status status =
        gm_tlog_checkpoint_read(writer->folder, &writer->vkey, &note, &last, err);
    gm_buf_fini(&note);
    GM_TRY(status);
    writer->published = writer->tree.size = last.size;
    for (unsigned level = 0; level < GM_MERKLE_LEVELS; level++) {
        unsigned width = gm_merkle_last_tile_width(last.size, level);
        if (width > 0)
            GM_TRY(level == 0 ? bundle_resume(writer, width, err)
                              : gm_tlog_tile_read(writer->folder, level,
                                                  gm_merkle_last_tile_index(last.size, level),
                                                  width, writer->tree.tiles[level], err));
    }
    const struct gm_hash root = gm_merkle_tree_root(&writer->tree);
    if (!gm_hash_equal(&root, &last.root))
        return gm_error_set(err, GM_UNTRUSTED,
                            "%s: the newest files are not what the checkpoint signs",
                            writer->folder);
    return GM_OK;
}

static enum gm_status log_open(struct gm_tlog_writer *writer, const char *key_path,
                               struct gm_error *err)
{
    GM_TRY(gm_dir_make(writer->folder, 0755, err));
    const enum gm_status status = gm_key_load(&writer->key, key_path, err);
    if (status == GM_NOT_FOUND)
        return log_begin(writer, key_path, err);
    GM_TRY(status);
    gm_vkey_make_named(&writer->vkey, GM_VKEY_LOG, &writer->key.public_key);
    return log_resume(writer, err);
}

enum gm_status gm_tlog_writer_open(const char *dir, struct gm_tlog_writer **out,
                                   struct gm_error *err)
{
    struct gm_tlog_writer *writer = *out = gm_mem_new(1, sizeof *writer);
    if (writer == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", dir);
    char *key_path = gm_path_join(dir, "log.key");
    gm_buf_init(&writer->bundle, GM_TLOG_BUNDLE_BYTES_MAX);
    writer->folder = gm_path_join(dir, "public");
    const enum gm_status status =
        key_path != NULL && writer->folder != NULL
            ? log_open(writer, key_path, err)
            : gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", dir);
    gm_mem_free(key_path);
    if (status != GM_OK) {
        gm_tlog_writer_close(writer);
        *out = NULL;
    }
    return status;
}

void gm_tlog_writer_close(struct gm_tlog_writer *writer)
{
    if (writer == NULL)
        return;
    gm_key_wipe(&writer->key);
    gm_buf_fini(&writer->bundle);
    gm_mem_free(writer->folder);
    gm_mem_free(writer);
}

/* ---- writing ---- */

uint64_t gm_tlog_writer_size(const struct gm_tlog_writer *writer)
{
    return writer->tree.size;
}

void gm_tlog_writer_add(struct gm_tlog_writer *writer, struct gm_bytes leaf)
{
    const uint8_t size[] = {(uint8_t)(leaf.size_bytes >> 8), (uint8_t)leaf.size_bytes};
    const struct gm_hash hash = gm_merkle_leaf(leaf);
    const uint64_t index = writer->tree.size;
    assert(leaf.size_bytes <= GM_LEAF_BYTES_MAX);
    gm_buf_append(&writer->bundle, size, sizeof size);
    gm_buf_append(&writer->bundle, leaf.data, leaf.size_bytes);
    unsigned full = gm_merkle_tree_add(&writer->tree, &hash);
    if (writer->bundle.status != GM_OK)
        (void)gm_error_set(&writer->failed, GM_NO_MEMORY, "not enough memory for the log");
    for (unsigned level = 0; level < full && writer->failed.status == GM_OK; level++)
        (void)tile_write(writer, level, gm_merkle_last_tile_index(index, level), GM_MERKLE_TILE,
                         &writer->failed);
    if (full > 0)
        writer->bundle.size_bytes = 0;
}

/* Removes a tile's partial files, once a published checkpoint relies on the full tile. */
static void partial_tiles_remove(const struct gm_tlog_writer *writer, int level, uint64_t index)
{
    char name[GM_TLOG_PATH_SIZE];
    char *file = gm_path_join(writer->folder, gm_tlog_tile_path(name, level, index, 1));
    char *path = file != NULL ? gm_path_folder(file) : NULL;
    gm_mem_free(file);
    if (path != NULL)
        gm_tree_remove(path);
    gm_mem_free(path);
}

static enum gm_status publish(struct gm_tlog_writer *writer, uint64_t unix_s, struct gm_error *err)
{
    const uint64_t old = writer->published, size = writer->tree.size;
    for (unsigned level = 0; level < GM_MERKLE_LEVELS; level++) {
        unsigned width = gm_merkle_last_tile_width(size, level);
        if (width > 0 && old >> 8 * level != size >> 8 * level)
            GM_TRY(tile_write(writer, level, gm_merkle_last_tile_index(size, level), width, err));
    }
    GM_TRY(checkpoint_write(writer, unix_s, err));
    writer->published = size;
    for (unsigned level = 0; level < GM_MERKLE_LEVELS; level++) {
        uint64_t index = gm_merkle_last_tile_index(old, level);
        if (gm_merkle_last_tile_width(old, level) == 0 ||
            index == gm_merkle_last_tile_index(size, level))
            continue;
        partial_tiles_remove(writer, (int)level, index);
        if (level == 0)
            partial_tiles_remove(writer, GM_TLOG_ENTRIES, index);
    }
    return GM_OK;
}

enum gm_status gm_tlog_writer_publish(struct gm_tlog_writer *writer, uint64_t unix_ms,
                                      struct gm_error *err)
{
    if (writer->failed.status == GM_OK)
        writer->failed.status = publish(writer, unix_ms / 1000, &writer->failed);
    if (writer->failed.status != GM_OK)
        return gm_error_set(err, writer->failed.status, "%s", writer->failed.text);
    return GM_OK;
}

enum gm_status gm_tlog_writer_leaf_hash(struct gm_tlog_writer *writer, uint64_t index,
                                        struct gm_hash *out, struct gm_error *err)
{
    const uint64_t tile = gm_merkle_last_tile_index(index, 0);
    const struct gm_hash *hashes = writer->tree.tiles[0];
    assert(index < writer->tree.size);
    if (tile < gm_merkle_last_tile_index(writer->tree.size, 0)) {
        if (writer->full_index != tile + 1)
            GM_TRY(gm_tlog_tile_read(writer->folder, 0, tile, GM_MERKLE_TILE, writer->full, err));
        writer->full_index = tile + 1;
        hashes = writer->full;
    }
    *out = hashes[gm_merkle_last_tile_width(index, 0)];
    return GM_OK;
}
