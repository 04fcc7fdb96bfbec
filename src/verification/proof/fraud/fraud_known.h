/* Blobs that a task names, on both sides of a fraud proof: while it is made, what is read of them
   is noted and then opened; while it is checked, what was opened is read. */
#ifndef GM_PROOF_FRAUD_KNOWN_H
#define GM_PROOF_FRAUD_KNOWN_H

#include "foundations/tensors/task.h"
#include "verification/proof/fraud/fraud_file.h"

/* ---- noting ---- */
struct gm_fraud_notes {
    const struct gm_audit_known *known;
    const struct gm_task *task;
    const struct gm_program *program;
    struct gm_fraud_blobs *list; /* it grows */
    /* Tensors that `known` has only these parts of, checked already; NULL: none. */
    const struct gm_fraud_blobs *opened;
};

/* `notes` must outlive it. */
struct gm_audit_known gm_fraud_noting(struct gm_fraud_notes *notes);
/* Opens what was noted: reads each blob wholly, or narrows its opening. Chunks and siblings are
   allocated: free them with gm_fraud_notes_drop. */
enum gm_status gm_fraud_notes_open(struct gm_fraud_notes *notes, struct gm_error *err) GM_MUST_USE;
void gm_fraud_notes_drop(struct gm_fraud_blobs *list);

/* ---- reading what was opened ---- */

/* Each blob is one that the task names, of its size, and is opened rightly. */
enum gm_status gm_fraud_blobs_check(const struct gm_fraud_blobs *list, const struct gm_task *task,
                                    const struct gm_program *program,
                                    struct gm_error *err) GM_MUST_USE;
/* GM_INVALID for bytes that are not there. `list` must outlive it. */
struct gm_audit_known gm_fraud_opened(const struct gm_fraud_blobs *list);

#endif
