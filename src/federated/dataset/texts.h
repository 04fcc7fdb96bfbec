/* A dataset of texts as the rows that a job's model reads: made when the job's first task comes,
   with the tokenizer that the job brings, and kept for the next ones. */
#ifndef GM_FEDERATED_DATASET_TEXTS_H
#define GM_FEDERATED_DATASET_TEXTS_H

#include "federated/dataset/dataset.h"

struct gm_site_texts {
    struct gm_hash set, reader;
    uint64_t seq;
    uint32_t users; /* who have it now; guarded as the list that it is in */
    struct gm_dataset data;
    uint32_t *first, *order; /* rows by person (gm_people_order) */
};

/* `files`: a result's files with the tokenizer inside (train/result/result_files.h). */
enum gm_status gm_site_texts_make(const struct gm_site_dataset *set, struct gm_bytes files,
                                  uint64_t seq, const struct gm_log *log, struct gm_site_texts *out,
                                  struct gm_error *err) GM_MUST_USE;
void gm_site_texts_fini(struct gm_site_texts *texts);

/* Reads a file of JSON objects: whose each is, into `who`, and the file's text. `person`: the field
   that says so. */
enum gm_status gm_site_texts_read(const char *path, const char *person, struct gm_buf *who,
                                  struct gm_buf *text, struct gm_error *err) GM_MUST_USE;
#endif
