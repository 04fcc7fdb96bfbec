/* What a log signs (c2sp.org/tlog-checkpoint): its name, how many leaves it has, and their root.
   It signs twice with one key: as a log, and as a witness of its own, which says when. */
#ifndef GM_TLOG_CHECKPOINT_H
#define GM_TLOG_CHECKPOINT_H

#include "tlog/note.h"

struct gm_checkpoint {
    uint64_t size; /* leaves */
    struct gm_hash root;
    uint64_t unix_s; /* when the log signed it; 0 before the first publication */
};

/* The three lines that are signed, read again. `name` is the log's; false: they are something else.
 */
bool gm_checkpoint_parse(struct gm_checkpoint *out, char name[static GM_VKEY_NAME_SIZE],
                         struct gm_bytes text);

void gm_checkpoint_sign(struct gm_buf *note, const struct gm_checkpoint *checkpoint,
                        const struct gm_vkey *log, const struct gm_key *key);
enum gm_status gm_checkpoint_open(struct gm_checkpoint *out, struct gm_bytes note,
                                  const struct gm_vkey *log, struct gm_error *err) GM_MUST_USE;

#endif
