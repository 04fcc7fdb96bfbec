/* A disk as blobs meet it: a file written from memory and synced, then read again once its pages
   have left the cache. A file system in memory gives memory's speed; that is what work in it
   would get. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "training/hw/bench/bench_impl.h"

enum { PIECE = 1 << 20 };

struct disk {
    struct gm_file *file;
    const char *folder;
    uint8_t *piece;
    uint64_t size_bytes;
    const struct gm_bench_calls *calls;
};

/* Bytes that no file system makes smaller. */
static void piece_fill(uint8_t *piece)
{
    uint64_t x = UINT64_C(0x9e3779b97f4a7c15);
    for (size_t i = 0; i < PIECE; i += 8) {
        x ^= x << 13;
        x ^= x >> 7;
        x ^= x << 17;
        gm_store_u64(piece + i, x);
    }
}

/* A file that has no name any more: the system takes it back whatever happens. */
static enum gm_status file_make(struct disk *disk, struct gm_error *err)
{
    char *path = gm_path_join(disk->folder, ".gradmill-bench-XXXXXX");
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = gm_file_open_unique(path, disk->folder, &disk->file, err);
    if (status == GM_OK)
        gm_path_discard(path);
    gm_mem_free(path);
    return gm_error_reword(err, status, disk->folder, "cannot create a file in it");
}

static enum gm_status piece_move(const struct disk *disk, bool write_it, uint64_t at,
                                 struct gm_error *err)
{
    size_t got = PIECE;
    const enum gm_status status =
        write_it ? gm_file_write_at(disk->file, at, disk->piece, PIECE, err)
                 : gm_file_read_at(disk->file, at, disk->piece, PIECE, &got, err);
    if (status == GM_OK && got < PIECE)
        return gm_error_set(err, GM_IO, "%s: cannot read it again: Input/output error",
                            disk->folder);
    return gm_error_reword(err, status, disk->folder,
                           write_it ? "cannot write a file in it" : "cannot read it again");
}

static enum gm_status pass(const struct disk *disk, bool write_it, uint64_t *ns,
                           struct gm_error *err)
{
    const char *what = gm_figure_kind_name(write_it ? GM_FIGURE_DISK_WRITE : GM_FIGURE_DISK_READ);
    if (!write_it)
        gm_file_cache_drop(disk->file);
    double start = gm_bench_now_s();
    for (uint64_t at = 0; at < disk->size_bytes; at += PIECE) {
        GM_TRY(gm_bench_next(disk->calls, what, err));
        GM_TRY(piece_move(disk, write_it, at, err));
    }
    if (write_it)
        GM_TRY(gm_error_reword(err, gm_file_sync(disk->file, err), disk->folder,
                               "cannot sync a file in it"));
    *ns = gm_bench_ns(gm_bench_now_s() - start);
    return GM_OK;
}

static enum gm_status passes(const struct disk *disk, uint32_t count, struct gm_figure pair[2],
                             struct gm_error *err)
{
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0) /* writing over is another thing */
            GM_TRY(gm_error_reword(err, gm_file_resize(disk->file, 0, err), disk->folder,
                                   "cannot shorten a file in it"));
        GM_TRY(pass(disk, true, &pair[0].samples_ns[i], err));
        GM_TRY(pass(disk, false, &pair[1].samples_ns[i], err));
    }
    return GM_OK;
}

enum gm_status gm_bench_disk(const char *folder, const struct gm_bench_options *options,
                             const struct gm_bench_calls *calls, struct gm_report_figures *out,
                             struct gm_error *err)
{
    struct disk disk = {
        .folder = folder, .size_bytes = UINT64_C(1) << (options->quick ? 25 : 29), .calls = calls};
    struct gm_figure pair[2] = {{.kind = GM_FIGURE_DISK_WRITE}, {.kind = GM_FIGURE_DISK_READ}};
    uint32_t count = 3;
    GM_TRY(file_make(&disk, err));
    disk.piece = gm_mem_new(PIECE, 1);
    enum gm_status status = GM_OK;
    if (disk.piece == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "no memory to write a file from");
    else
        piece_fill(disk.piece);
    if (status == GM_OK)
        status = passes(&disk, count, pair, err);
    gm_file_close(&disk.file);
    gm_mem_free(disk.piece);
    for (int i = 0; status == GM_OK && i < 2; i++) {
        struct gm_figure *place = gm_report_figure_add(out);
        pair[i].profile = GM_PROFILE_END;
        pair[i].work = disk.size_bytes;
        pair[i].sample_count = count;
        (void)snprintf(pair[i].name, sizeof pair[i].name, "%" PRIu64 " MiB", disk.size_bytes >> 20);
        if (place != NULL)
            *place = pair[i];
    }
    return status;
}
