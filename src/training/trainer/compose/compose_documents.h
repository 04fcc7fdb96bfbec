/* Reads and tokenizes the text of a job that packs its samples. A job shares the result with its
   variants (gm_compose_variant), so the text is tokenized only once. */
#ifndef GM_TRAINER_COMPOSE_COMPOSE_DOCUMENTS_H
#define GM_TRAINER_COMPOSE_COMPOSE_DOCUMENTS_H

#include "training/data/documents.h"
#include "training/trainer/compose/compose.h"

struct gm_job_documents {
    uint32_t holds;
    struct gm_text_facts facts; /* statistics of the text, except those that depend on "seq" */
    struct gm_documents training, validation;
};

/* Reads the job's documents, unless it shares those of another job. `validation_pattern` may be
   NULL. */
enum gm_status gm_compose_documents_read(struct gm_composed *out, const char *training_pattern,
                                         const char *validation_pattern,
                                         struct gm_error *err) GM_MUST_USE;
void gm_job_documents_release(struct gm_job_documents *documents); /* NULL is allowed */

/* Gets a dataset of tokens that includes the samples which the dry run shows (`batches.shown`). It
   reads the text again if too few tokens were kept. */
enum gm_status gm_composed_preview_read(const struct gm_composed *composed,
                                        const struct gm_dataset **out,
                                        struct gm_error *err) GM_MUST_USE;

/* How many of the records a sequence length would truncate, and how many it would drop. */
struct gm_seq_loss {
    uint64_t truncated, dropped, records;
};
struct gm_seq_loss gm_composed_seq_loss(const struct gm_composed *composed, uint64_t seq);
/* No "seq" that the user has not set may truncate or drop a larger share of the records. */
enum { GM_SEQ_LOSS_PERCENT = 1 };
enum { GM_SEQ_LOSS_CHARS = 128 };
/* Writes the loss as a phrase, such as "truncates 5 and drops 1 of 900 records". */
const char *gm_seq_loss_text(char out[static GM_SEQ_LOSS_CHARS], struct gm_seq_loss loss);

#endif
