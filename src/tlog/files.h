/* A log's public files, in a folder that any web server may serve (c2sp.org/tlog-tiles):
     checkpoint             signed
     vkey                   the key that signs it, as a line of text
     tile/LEVEL/NNN         256 hashes of a level; tile/LEVEL/NNN.p/W: the W that there are so far
     tile/entries/NNN       the leaves behind those of level 0
   Where a function only reads, `folder` may be the http or https URL of such a folder. */
#ifndef GM_TLOG_FILES_H
#define GM_TLOG_FILES_H

#include "tlog/checkpoint.h"
#include "tlog/merkle.h"

enum { GM_TLOG_PATH_SIZE = 64, GM_TLOG_ENTRIES = -1, GM_TLOG_NOTE_BYTES_MAX = 65536 };

/* "tile/0/x001/x234/067.p/17". `level` may be GM_TLOG_ENTRIES; `width` is 1 to 256. */
char *gm_tlog_path(char out[GM_TLOG_PATH_SIZE], int level, uint64_t index, unsigned width);

/* Appends a file of the folder; one that is too long for the buffer is GM_INVALID. */
enum gm_status gm_tlog_file_read(const char *folder, const char *name, struct gm_buf *out,
                                 struct gm_error *err) GM_MUST_USE;
enum gm_status gm_tlog_vkey_read(const char *folder, struct gm_vkey *out,
                                 struct gm_error *err) GM_MUST_USE;
enum gm_status gm_tlog_vkey_write(const char *folder, const struct gm_vkey *vkey,
                                  struct gm_error *err) GM_MUST_USE;
/* `note` receives the file. */
enum gm_status gm_tlog_checkpoint_read(const char *folder, const struct gm_vkey *log,
                                       struct gm_buf *note, struct gm_checkpoint *out,
                                       struct gm_error *err) GM_MUST_USE;

/* The first `width` hashes or leaves of a tile, from the full one where the partial one is gone. */
enum gm_status gm_tlog_tile_read(const char *folder, unsigned level, uint64_t index, unsigned width,
                                 struct gm_hash *out, struct gm_error *err) GM_MUST_USE;
/* `out` is empty, of GM_TLOG_BUNDLE_BYTES_MAX; each leaf stands behind its size. */
enum { GM_TLOG_BUNDLE_BYTES_MAX = GM_MERKLE_TILE * (2 + 65535) };
enum gm_status gm_tlog_bundle_read(const char *folder, uint64_t index, unsigned width,
                                   struct gm_buf *out, struct gm_error *err) GM_MUST_USE;
/* Takes the first leaf off `rest`; false: there is none, or not all of it. */
bool gm_tlog_bundle_next(struct gm_bytes *rest, struct gm_bytes *leaf);

/* The hash of a proof's range in a log of `size` leaves. */
enum gm_status gm_tlog_range_read(const char *folder, uint64_t size, struct gm_merkle_range range,
                                  struct gm_hash *out, struct gm_error *err) GM_MUST_USE;

/* The root that the first `size` leaves had. GM_UNTRUSTED: the tiles are not what `now` signs, or
   there were never so many. */
enum gm_status gm_tlog_old_root_read(const char *folder, const struct gm_checkpoint *now,
                                     uint64_t size, struct gm_hash *out,
                                     struct gm_error *err) GM_MUST_USE;

#endif
