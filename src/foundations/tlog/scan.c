#include "foundations/tlog/scan.h"

#include <inttypes.h>

#include "foundations/base/mem.h"

struct scan {
    const char *folder;
    gm_tlog_take *take;
    void *ctx;
    struct gm_error said; /* the first error that the `take` callback returned */
    struct gm_merkle_tree tree;
    /* Set if a hash in a tile differs from the one computed from the leaves. The members below
       locate the first such hash. */
    bool differs;
    unsigned level, width, at;
    uint64_t index;
};

static enum gm_status tile_compare(struct scan *scan, unsigned level, uint64_t index,
                                   unsigned width, struct gm_error *err)
{
    struct gm_hash there[GM_MERKLE_TILE];
    GM_TRY(gm_tlog_tile_read(scan->folder, level, index, width, there, err));
    for (unsigned at = 0; at < width && !scan->differs; at++) {
        if (gm_hash_equal(&there[at], &scan->tree.tiles[level][at]))
            continue;
        scan->differs = true;
        scan->level = level;
        scan->index = index;
        scan->width = width;
        scan->at = at;
    }
    return GM_OK;
}

static enum gm_status bundle_scan(struct scan *scan, unsigned width, struct gm_buf *bundle,
                                  struct gm_error *err)
{
    struct gm_bytes leaf;
    bundle->size_bytes = 0;
    GM_TRY(gm_tlog_bundle_read(scan->folder, gm_merkle_last_tile_index(scan->tree.size, 0), width,
                               bundle, err));
    struct gm_bytes rest = gm_buf_view(bundle);
    while (gm_tlog_bundle_next(&rest, &leaf)) {
        const uint64_t index = scan->tree.size;
        const struct gm_hash hash = gm_merkle_leaf(leaf);
        unsigned full = gm_merkle_tree_add(&scan->tree, &hash);
        for (unsigned level = 0; level < full; level++)
            GM_TRY(tile_compare(scan, level, gm_merkle_last_tile_index(index, level),
                                GM_MERKLE_TILE, err));
        if (scan->said.status == GM_OK)
            scan->said.status = scan->take(scan->ctx, index, leaf, &scan->said);
    }
    return GM_OK;
}

/* Reports which file of the log is wrong, if any. If the leaves give the signed root, a differing
   tile is at fault; otherwise the tile shows which leaf is wrong. */
static enum gm_status scan_result_check(const struct scan *scan,
                                        const struct gm_checkpoint *checkpoint,
                                        struct gm_error *err)
{
    char name[GM_TLOG_PATH_SIZE];
    const struct gm_hash root = gm_merkle_tree_root(&scan->tree);
    bool is_signed = gm_hash_equal(&root, &checkpoint->root);
    if (scan->differs && (is_signed || scan->level == 0))
        return gm_error_set(err, GM_UNTRUSTED, "%s/%s: %s %u in it is not what the log signed",
                            scan->folder,
                            gm_tlog_tile_path(name, is_signed ? (int)scan->level : GM_TLOG_ENTRIES,
                                              scan->index, scan->width),
                            is_signed ? "hash" : "leaf", scan->at + 1);
    if (!is_signed)
        return gm_error_set(err, GM_UNTRUSTED,
                            "%s/checkpoint: signs another root than that of these %" PRIu64
                            " leaves",
                            scan->folder, checkpoint->size);
    if (scan->said.status != GM_OK)
        return gm_error_set(err, scan->said.status, "%s", scan->said.text);
    return GM_OK;
}

enum gm_status gm_tlog_scan(const char *folder, const struct gm_checkpoint *checkpoint,
                            gm_tlog_take *take, void *ctx, struct gm_error *err)
{
    struct scan *scan = gm_mem_new(1, sizeof *scan);
    struct gm_buf bundle;
    enum gm_status status = GM_OK;
    if (scan == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
    scan->folder = folder;
    scan->take = take;
    scan->ctx = ctx;
    gm_buf_init(&bundle, GM_TLOG_BUNDLE_BYTES_MAX);
    while (status == GM_OK && scan->tree.size < checkpoint->size) {
        uint64_t left = checkpoint->size - scan->tree.size;
        status = bundle_scan(scan, left < GM_MERKLE_TILE ? (unsigned)left : GM_MERKLE_TILE, &bundle,
                             err);
    }
    for (unsigned level = 0; level < GM_MERKLE_LEVELS && status == GM_OK; level++) {
        unsigned width = gm_merkle_last_tile_width(checkpoint->size, level);
        if (width > 0)
            status = tile_compare(scan, level, gm_merkle_last_tile_index(checkpoint->size, level),
                                  width, err);
    }
    if (status == GM_OK)
        status = scan_result_check(scan, checkpoint, err);
    gm_buf_fini(&bundle);
    gm_mem_free(scan);
    return status;
}
