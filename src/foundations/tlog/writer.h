/* Writes a transparency log into a folder:

     log.key   the secret key, made at the first start; whoever has it can rewrite the log
     public/   the files that anybody may read (tlog/files.h); serve only this folder

   Leaves are added and then published. Their files reach the disk before the new checkpoint
   replaces the old one, so after a crash at any point the writer resumes from the last checkpoint.
   Leaves that no checkpoint covers must then be added again. Memory use does not grow with the log.

   Only one process and one thread may use a log at a time. After a failure the writer publishes
   nothing more: close it, reopen it, and add the leaves again from its reported size on. */
#ifndef GM_TLOG_WRITER_H
#define GM_TLOG_WRITER_H

#include "foundations/tlog/leaf.h"

struct gm_tlog_writer;

/* Opens or creates the log. Returns GM_UNTRUSTED or GM_INVALID if its newest files do not match the
   last checkpoint. */
enum gm_status gm_tlog_writer_open(const char *dir, struct gm_tlog_writer **out,
                                   struct gm_error *err) GM_MUST_USE;
/* NULL is allowed. */
void gm_tlog_writer_close(struct gm_tlog_writer *writer);

/* Returns the number of leaves, including those not yet published. */
uint64_t gm_tlog_writer_size(const struct gm_tlog_writer *writer);
/* Adds a leaf of at most GM_LEAF_BYTES_MAX bytes. It occasionally writes to disk, and a failure is
   reported by the next gm_tlog_writer_publish. */
void gm_tlog_writer_add(struct gm_tlog_writer *writer, struct gm_bytes leaf);
/* Publishes a signed checkpoint of all added leaves. Without new leaves, the fresh timestamp
   attests that the log has not grown. */
enum gm_status gm_tlog_writer_publish(struct gm_tlog_writer *writer, uint64_t unix_ms,
                                      struct gm_error *err) GM_MUST_USE;

/* Returns the hash (gm_merkle_leaf in tlog/merkle.h) of the leaf at `index`. Sequential calls are
   fast, because the last tile read is cached. */
enum gm_status gm_tlog_writer_leaf_hash(struct gm_tlog_writer *writer, uint64_t index,
                                        struct gm_hash *out, struct gm_error *err) GM_MUST_USE;

#endif
