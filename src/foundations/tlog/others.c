#include "foundations/tlog/others.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/tlog/files.h"

enum gm_status gm_tlog_other_log_add(struct gm_tlog_others *others, const char *folder,
                                     struct gm_error *err)
{
    struct gm_buf note;
    if (others->count == GM_TLOG_OTHERS_MAX)
        return gm_error_set(err, GM_USAGE, "--beside: at most %d logs", GM_TLOG_OTHERS_MAX);
    others->logs[others->count].folder = folder;
    GM_TRY(gm_tlog_vkey_read(folder, &others->logs[others->count].vkey, err));
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    const enum gm_status status =
        gm_tlog_checkpoint_read(folder, &others->logs[others->count].vkey, &note,
                                &others->logs[others->count].checkpoint, err);
    gm_buf_fini(&note);
    others->count++;
    return status;
}

enum gm_status gm_tlog_other_checkpoint_check(struct gm_tlog_others *others, struct gm_bytes text,
                                              struct gm_error *err)
{
    struct gm_checkpoint then;
    struct gm_hash root;
    char name[GM_VKEY_NAME_SIZE];
    if (!gm_checkpoint_parse(&then, name, text))
        return gm_error_set(err, GM_INVALID, "not the text of another log's checkpoint");
    others->noted++;
    for (size_t i = 0; i < others->count; i++) {
        if (strcmp(others->logs[i].vkey.name, name) != 0 || then.size == 0)
            continue;
        others->compared++;
        GM_TRY(gm_tlog_old_root_read(others->logs[i].folder, &others->logs[i].checkpoint, then.size,
                                     &root, err));
        if (!gm_hash_equal(&root, &then.root))
            return gm_error_set(err, GM_UNTRUSTED,
                                "%s: HISTORY WAS REWRITTEN: its first %" PRIu64
                                " leaves are not those that this log has noted",
                                others->logs[i].folder, then.size);
    }
    return GM_OK;
}
