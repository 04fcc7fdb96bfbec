/* Writes a log into a folder:
     log.key   its secret key, made at the first start; who has it can rewrite the log
     public/   the files that anybody may read (tlog/files.h): serve this folder, and no other

   Leaves are added, then published: what they need is on the disk before the checkpoint that signs
   them takes the place of the last one. Killed at any point it goes on from that last one; leaves
   that no checkpoint signed have to be added again. Memory does not grow with the log.

   One process at a time, one thread at a time. After a failure publishes nothing more: close it,
   open it anew, and add again from its size on. */
#ifndef GM_TLOG_WRITER_H
#define GM_TLOG_WRITER_H

#include "tlog/leaf.h"

struct gm_tlog_writer;

/* GM_UNTRUSTED, GM_INVALID: the newest files are not what the last checkpoint signs. */
enum gm_status gm_tlog_writer_open(const char *dir, struct gm_tlog_writer **out,
                                   struct gm_error *err) GM_MUST_USE;
/* NULL is allowed. */
void gm_tlog_writer_close(struct gm_tlog_writer *writer);

/* Leaves that were published or added. */
uint64_t gm_tlog_writer_size(const struct gm_tlog_writer *writer);
/* At most GM_LEAF_BYTES_MAX. Writes to the disk now and then; a failure is told by the next
   publication. */
void gm_tlog_writer_add(struct gm_tlog_writer *writer, struct gm_bytes leaf);
/* Signs all that was added; without new leaves it says that there are none until now. */
enum gm_status gm_tlog_writer_publish(struct gm_tlog_writer *writer, uint64_t unix_ms,
                                      struct gm_error *err) GM_MUST_USE;

/* gm_merkle_leaf (tlog/merkle.h) of the leaf that lies there; quick from one to the next. */
enum gm_status gm_tlog_writer_leaf_hash(struct gm_tlog_writer *writer, uint64_t index,
                                        struct gm_hash *out, struct gm_error *err) GM_MUST_USE;

#endif
