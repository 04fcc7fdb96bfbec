/* A whole log, from its files: every hash is computed again from the leaves. */
#ifndef GM_TLOG_SCAN_H
#define GM_TLOG_SCAN_H

#include "tlog/files.h"

/* The leaves in their order. What it returns but GM_OK is told when the files are right: else it is
   their fault. */
typedef enum gm_status gm_tlog_take(void *ctx, uint64_t index, struct gm_bytes leaf,
                                    struct gm_error *err);

/* GM_UNTRUSTED names a file that is not what the log signed, GM_INVALID one that is cut or torn. */
enum gm_status gm_tlog_scan(const char *folder, const struct gm_checkpoint *checkpoint,
                            gm_tlog_take *take, void *ctx, struct gm_error *err) GM_MUST_USE;

#endif
