/* Witness of a transparency log (c2sp.org/tlog-cosignature): it cosigns a checkpoint only if the
   log has grown, append-only, from the checkpoint that it cosigned last. Its state folder holds:
     witness.key, vkey   its own keys, made at the first start
     checkpoint          what it signed last, with the log's signature */
#ifndef GM_TLOG_WITNESS_H
#define GM_TLOG_WITNESS_H

#include "foundations/base/text.h"
#include "foundations/tlog/checkpoint.h"

struct gm_witness {
    /* The public key for this witness's cosignatures. The other fields are private. */
    struct gm_vkey self;
    struct gm_key key;
    const char *log, *state; /* the log's folder and the witness's state folder; not owned */
    struct gm_vkey vkey;     /* the log's public key */
    struct gm_buf note;      /* the log's newest signed checkpoint */
    struct gm_checkpoint now, before;
    char when[GM_TEXT_TIME_CHARS]; /* the time at which this witness cosigned `before` */
    bool checked;                  /* `note` has passed the check, and may be cosigned. */
};

/* Opens a witness. The folder `state` must exist, and the caller keeps other processes out of it.
   Close the witness even if this fails. */
enum gm_status gm_witness_open(struct gm_witness *witness, const char *state,
                               struct gm_error *err) GM_MUST_USE;
void gm_witness_close(struct gm_witness *witness);

/* Checks that the log in the folder `log` is consistent with the checkpoint cosigned last. Returns
   GM_UNTRUSTED if its history was rewritten or truncated, and GM_NOT_FOUND if one of its files does
   not exist yet. */
enum gm_status gm_witness_check(struct gm_witness *witness, const char *log,
                                const struct gm_vkey *vkey, bool *grown,
                                struct gm_error *err) GM_MUST_USE;
/* Cosigns the checkpoint that has just passed the check. The signed note is saved to disk before it
   is returned, so that a crash cannot make the witness forget a signature. *out is valid until the
   next check. */
enum gm_status gm_witness_sign(struct gm_witness *witness, uint64_t unix_s, struct gm_bytes *out,
                               struct gm_error *err) GM_MUST_USE;

#endif
