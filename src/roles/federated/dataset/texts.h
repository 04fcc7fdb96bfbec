/* Tokenizes a private text dataset into the rows that a job's model reads. This is done with the
   job's tokenizer when its first task arrives, and is cached for later tasks. */
#ifndef GM_FEDERATED_DATASET_TEXTS_H
#define GM_FEDERATED_DATASET_TEXTS_H

#include "roles/federated/dataset/dataset.h"

/* While a dataset is tokenized, this folder inside its own holds a copy of its text. */
#define GM_SITE_READING_FOLDER "reading"

struct gm_site_texts {
    struct gm_hash set, reader;
    uint64_t seq;
    uint32_t users; /* The reference count, guarded by the site's `texts_lock`. */
    struct gm_dataset data;
    uint32_t *first, *order; /* The rows grouped by person, as gm_people_rows_group returns them. */
};

/* Tokenizes the dataset. `files` is the job's bundle of model files, which contains the tokenizer
   (trainer/result/result_files.h). */
enum gm_status gm_site_texts_make(const struct gm_site_dataset *set, struct gm_bytes files,
                                  uint64_t seq, const struct gm_log *log, struct gm_site_texts *out,
                                  struct gm_error *err) GM_MUST_USE;
void gm_site_texts_fini(struct gm_site_texts *texts);

/* Reads a JSON Lines file into `text`, and each record's person into `who`. `person` is the name of
   the field that identifies the person. *chat says whether the records are conversations. */
enum gm_status gm_site_texts_read(const char *path, const char *person, struct gm_buf *who,
                                  struct gm_buf *text, bool *chat,
                                  struct gm_error *err) GM_MUST_USE;
#endif
