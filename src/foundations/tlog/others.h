/* Cross-logging between brokers that share a market: at each day's end each log notes the
   checkpoints of the others, so that none can be rewritten unless all are. */
#ifndef GM_TLOG_OTHERS_H
#define GM_TLOG_OTHERS_H

#include "foundations/tlog/checkpoint.h"

enum { GM_TLOG_OTHERS_MAX = 16 };

/* The other brokers' logs that are available for comparison. Start with a zeroed struct. */
struct gm_tlog_others {
    struct {
        const char *folder;
        struct gm_vkey vkey;
        struct gm_checkpoint checkpoint;
    } logs[GM_TLOG_OTHERS_MAX];
    size_t count;
    uint64_t noted, compared;
};

/* Adds the log whose public files are in `folder`. The string is not copied, and must stay
   valid. */
enum gm_status gm_tlog_other_log_add(struct gm_tlog_others *others, const char *folder,
                                     struct gm_error *err) GM_MUST_USE;
/* Checks another log's checkpoint, as recorded in a leaf of this log. Returns GM_UNTRUSTED if that
   log is among `others` and its history no longer matches. */
enum gm_status gm_tlog_other_checkpoint_check(struct gm_tlog_others *others, struct gm_bytes text,
                                              struct gm_error *err) GM_MUST_USE;

#endif
