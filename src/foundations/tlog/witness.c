#include "foundations/tlog/witness.h"

#include <assert.h>
#include <inttypes.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/tlog/files.h"

enum gm_status gm_witness_open(struct gm_witness *witness, const char *state, struct gm_error *err)
{
    *witness = (struct gm_witness){.state = state};
    gm_buf_init(&witness->note, GM_TLOG_NOTE_BYTES_MAX);
    char *key_path = gm_path_join(witness->state, "witness.key");
    enum gm_status status = key_path != NULL ? gm_key_load(&witness->key, key_path, err)
                                             : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const bool is_new = status == GM_NOT_FOUND;
    if (is_new)
        status = gm_key_generate(&witness->key, err);
    if (status == GM_OK)
        gm_vkey_make_named(&witness->self, GM_VKEY_WITNESS, &witness->key.public_key);
    if (status == GM_OK && is_new)
        status = gm_tlog_vkey_write(witness->state, &witness->self, err);
    if (status == GM_OK && is_new)
        status = gm_key_save(&witness->key, key_path, err);
    gm_mem_free(key_path);
    return status;
}

void gm_witness_close(struct gm_witness *witness)
{
    gm_key_wipe(&witness->key);
    gm_buf_fini(&witness->note);
}

/* Reads the checkpoint that the witness signed last. There is none at its first start. */
static enum gm_status last_signed_read(struct gm_witness *witness, struct gm_error *err)
{
    struct gm_buf note;
    struct gm_bytes text;
    uint64_t unix_s = 0;
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    enum gm_status status =
        gm_tlog_checkpoint_read(witness->state, &witness->vkey, &note, &witness->before, err);
    if (status == GM_OK)
        status = gm_note_open(gm_buf_view(&note), &witness->self, &text, &unix_s, err);
    (void)gm_text_from_time(witness->when, unix_s);
    gm_buf_fini(&note);
    return status == GM_NOT_FOUND ? GM_OK : status;
}

static enum gm_status history_rewritten_error(const struct gm_witness *witness,
                                              struct gm_error *err)
{
    return gm_error_set(err, GM_UNTRUSTED,
                        "%s: HISTORY WAS REWRITTEN: its first %" PRIu64
                        " leaves are not those that the log signed before %s. Keep this folder and "
                        "%s/checkpoint: both are signed",
                        witness->log, witness->before.size, witness->when, witness->state);
}

static enum gm_status append_only_check(const struct gm_witness *witness, struct gm_error *err)
{
    const struct gm_checkpoint *now = &witness->now, *before = &witness->before;
    struct gm_hash old_root;
    if (now->size < before->size)
        return gm_error_set(err, GM_UNTRUSTED,
                            "%s: %" PRIu64 " leaves, but %" PRIu64
                            " before %s: an old copy, or history was cut",
                            witness->log, now->size, before->size, witness->when);
    if (now->size == before->size && now->size > 0 && !gm_hash_equal(&now->root, &before->root))
        return history_rewritten_error(witness, err);
    if (now->size == 0)
        return GM_OK;
    GM_TRY(gm_tlog_old_root_read(witness->log, now, before->size > 0 ? before->size : now->size,
                                 &old_root, err));
    return before->size == 0 || gm_hash_equal(&old_root, &before->root)
               ? GM_OK
               : history_rewritten_error(witness, err);
}

enum gm_status gm_witness_check(struct gm_witness *witness, const char *log,
                                const struct gm_vkey *vkey, bool *grown, struct gm_error *err)
{
    witness->checked = false;
    witness->log = log;
    witness->vkey = *vkey;
    witness->note.size_bytes = 0;
    GM_TRY(last_signed_read(witness, err));
    GM_TRY(gm_tlog_checkpoint_read(log, vkey, &witness->note, &witness->now, err));
    GM_TRY(append_only_check(witness, err));
    witness->checked = true;
    *grown = witness->now.size != witness->before.size;
    return GM_OK;
}

enum gm_status gm_witness_sign(struct gm_witness *witness, uint64_t unix_s, struct gm_bytes *out,
                               struct gm_error *err)
{
    struct gm_bytes text;
    struct gm_buf *note = &witness->note;
    assert(witness->checked);
    witness->checked = false;
    GM_TRY(gm_note_open(gm_buf_view(note), &witness->vkey, &text, NULL, err));
    gm_note_sign(note, text, &witness->self, &witness->key, unix_s);
    char *path = gm_path_join(witness->state, "checkpoint");
    enum gm_status status = note->status == GM_OK && path != NULL
                                ? gm_file_write(path, 0644, gm_buf_view(note), err)
                                : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(path);
    GM_TRY(status);
    *out = gm_buf_view(note);
    return GM_OK;
}
