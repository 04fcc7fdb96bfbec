/* Reads a whole log from its files, and recomputes every hash from the leaves. */
#ifndef GM_TLOG_SCAN_H
#define GM_TLOG_SCAN_H

#include "foundations/tlog/files.h"

/* A callback that receives the leaves in order. Its error is reported only if the log's files
   verify; otherwise the files' error is reported, as the likely cause. */
typedef enum gm_status gm_tlog_take(void *ctx, uint64_t index, struct gm_bytes leaf,
                                    struct gm_error *err);

/* Passes every leaf to `take`. GM_UNTRUSTED names a file that does not match the signed checkpoint,
   and GM_INVALID one that is truncated or malformed. */
enum gm_status gm_tlog_scan(const char *folder, const struct gm_checkpoint *checkpoint,
                            gm_tlog_take *take, void *ctx, struct gm_error *err) GM_MUST_USE;

#endif
