/* Witness of a transparency log (c2sp.org/tlog-cosignature): it cosigns a checkpoint only if the
   log has grown, append-only, from the checkpoint that it cosigned last. Its state folder holds:
     witness.key, vkey   its own keys, made at the first start
     checkpoint          what it signed last, with the log's signature */
#ifndef GM_TLOG_WITNESS_H
#define GM_TLOG_WITNESS_H

#include "base/text.h"
#include "tlog/checkpoint.h"

struct gm_witness {
    struct gm_vkey self; /* verifies its cosignatures; the other fields are private */
    struct gm_key key;
    const char *log, *state; /* folders; not owned */
    struct gm_vkey vkey;     /* the log's */
    struct gm_buf note;      /* the log's newest */
    struct gm_checkpoint now, before;
    char when[GM_TEXT_TIME_CHARS]; /* `before` was signed here */
    bool checked;                  /* `note` may be signed */
};

/* `state` exists, and the caller keeps other processes out of it. Close the witness even if this
   fails. */
enum gm_status gm_witness_open(struct gm_witness *witness, const char *state,
                               struct gm_error *err) GM_MUST_USE;
void gm_witness_close(struct gm_witness *witness);

/* Checks the consistency of the log in the folder `log` with what was signed last. GM_UNTRUSTED:
   history was rewritten or cut. GM_NOT_FOUND: a file of the log is not there yet. */
enum gm_status gm_witness_check(struct gm_witness *witness, const char *log,
                                const struct gm_vkey *vkey, bool *grown,
                                struct gm_error *err) GM_MUST_USE;
/* Cosigns the checkpoint that has just passed the check. The note is on the disk before it is
   returned, so that the witness never says what it could forget. It is valid until the next check.
 */
enum gm_status gm_witness_sign(struct gm_witness *witness, uint64_t unix_s, struct gm_bytes *out,
                               struct gm_error *err) GM_MUST_USE;

#endif
