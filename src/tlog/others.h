/* Cross-logging between brokers that share a market: at each day's end each log notes the
   checkpoints of the others, so that none can be rewritten unless all are. */
#ifndef GM_TLOG_OTHERS_H
#define GM_TLOG_OTHERS_H

#include "tlog/checkpoint.h"

enum { GM_TLOG_OTHERS_MAX = 16 };

/* Begins as zeros. */
struct gm_tlog_others {
    struct {
        const char *folder;
        struct gm_vkey vkey;
        struct gm_checkpoint checkpoint;
    } logs[GM_TLOG_OTHERS_MAX];
    size_t count;
    uint64_t noted, compared;
};

/* `folder` holds another log's public files; it is not copied. */
enum gm_status gm_tlog_others_add(struct gm_tlog_others *others, const char *folder,
                                  struct gm_error *err) GM_MUST_USE;
/* A leaf's note. GM_UNTRUSTED: that log is here, and was another one then. */
enum gm_status gm_tlog_others_check(struct gm_tlog_others *others, struct gm_bytes text,
                                    struct gm_error *err) GM_MUST_USE;

#endif
