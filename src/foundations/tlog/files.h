/* A transparency log's public files, which any web server may serve (c2sp.org/tlog-tiles):

     checkpoint          the signed size and Merkle root
     vkey                the public key that verifies the checkpoint, as a line of text
     tile/LEVEL/NNN      256 hashes of a level; a partial tile of W is tile/LEVEL/NNN.p/W
     tile/entries/NNN    the leaves whose hashes are in the same tile of level 0

   For a function that only reads, `folder` may be the http or https URL of such a folder. */
#ifndef GM_TLOG_FILES_H
#define GM_TLOG_FILES_H

#include "foundations/tlog/checkpoint.h"
#include "foundations/tlog/merkle.h"

enum { GM_TLOG_PATH_SIZE = 64, GM_TLOG_ENTRIES = -1, GM_TLOG_NOTE_BYTES_MAX = 65536 };

/* Writes a tile's path, such as "tile/0/x001/x234/067.p/17". `level` may be GM_TLOG_ENTRIES, and
   `width` is 1 to 256. */
char *gm_tlog_tile_path(char out[GM_TLOG_PATH_SIZE], int level, uint64_t index, unsigned width);

/* Appends the contents of the file `name`. Returns GM_INVALID if it is too long for the buffer. */
enum gm_status gm_tlog_file_read(const char *folder, const char *name, struct gm_buf *out,
                                 struct gm_error *err) GM_MUST_USE;
enum gm_status gm_tlog_vkey_read(const char *folder, struct gm_vkey *out,
                                 struct gm_error *err) GM_MUST_USE;
enum gm_status gm_tlog_vkey_write(const char *folder, const struct gm_vkey *vkey,
                                  struct gm_error *err) GM_MUST_USE;
/* Reads the log's checkpoint and verifies its signatures. `note` receives the file's raw text. */
enum gm_status gm_tlog_checkpoint_read(const char *folder, const struct gm_vkey *log,
                                       struct gm_buf *note, struct gm_checkpoint *out,
                                       struct gm_error *err) GM_MUST_USE;

/* Reads the first `width` hashes of a tile. If the partial tile has been deleted, it reads them
   from the full one. */
enum gm_status gm_tlog_tile_read(const char *folder, unsigned level, uint64_t index, unsigned width,
                                 struct gm_hash *out, struct gm_error *err) GM_MUST_USE;
/* A bundle holds one tile's leaves, each preceded by its 2-byte length. gm_tlog_bundle_read needs
   an empty `out` with the limit GM_TLOG_BUNDLE_BYTES_MAX. */
enum { GM_TLOG_BUNDLE_BYTES_MAX = GM_MERKLE_TILE * (2 + 65535) };
enum gm_status gm_tlog_bundle_read(const char *folder, uint64_t index, unsigned width,
                                   struct gm_buf *out, struct gm_error *err) GM_MUST_USE;
/* Takes the first leaf off `rest`. Returns false if no complete leaf is left. */
bool gm_tlog_bundle_next(struct gm_bytes *rest, struct gm_bytes *leaf);

/* Computes the Merkle hash of a range of leaves for a proof, from the tiles of a log of `size`
   leaves. */
enum gm_status gm_tlog_range_read(const char *folder, uint64_t size, struct gm_merkle_range range,
                                  struct gm_hash *out, struct gm_error *err) GM_MUST_USE;

/* Computes the Merkle root that the log had at `size` leaves. Returns GM_UNTRUSTED if the tiles do
   not match the checkpoint `now`, or if the log never had that size. */
enum gm_status gm_tlog_old_root_read(const char *folder, const struct gm_checkpoint *now,
                                     uint64_t size, struct gm_hash *out,
                                     struct gm_error *err) GM_MUST_USE;

#endif
