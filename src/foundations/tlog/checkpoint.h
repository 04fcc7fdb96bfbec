/* A checkpoint is what a transparency log signs (c2sp.org/tlog-checkpoint): its name, its number of
   leaves, and their Merkle root. The log signs twice with one key: once as a log, and once as its
   own witness, which adds a timestamp. */
#ifndef GM_TLOG_CHECKPOINT_H
#define GM_TLOG_CHECKPOINT_H

#include "foundations/tlog/note.h"

struct gm_checkpoint {
    uint64_t size; /* the number of leaves */
    struct gm_hash root;
    uint64_t unix_s; /* when the log signed it; 0 before the first publication */
};

/* Parses the three signed lines of a checkpoint, and stores the log's name in `name`. Returns false
   if the text is anything else. */
bool gm_checkpoint_parse(struct gm_checkpoint *out, char name[static GM_VKEY_NAME_SIZE],
                         struct gm_bytes text);

void gm_checkpoint_sign(struct gm_buf *note, const struct gm_checkpoint *checkpoint,
                        const struct gm_vkey *log, const struct gm_key *key);
enum gm_status gm_checkpoint_open(struct gm_checkpoint *out, struct gm_bytes note,
                                  const struct gm_vkey *log, struct gm_error *err) GM_MUST_USE;

#endif
