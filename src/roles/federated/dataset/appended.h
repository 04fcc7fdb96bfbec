/* Records that were appended to a dataset, for people who are already in it. They are kept in an
   append-only file, so that a worker can read it while another process writes. The dataset's folder
   has these files:

     names: the hash of each person's name, in the order of their numbers
     header: the first line of a CSV file, after its "sep=" line if it has one
     joined: the dataset's commitment, how far the table was read, and then the records */
#ifndef GM_FEDERATED_DATASET_APPENDED_H
#define GM_FEDERATED_DATASET_APPENDED_H

#include "foundations/base/os/file.h"
#include "roles/federated/dataset/people.h"
#include "roles/federated/dataset/table.h"

/* A snapshot of the appended records, which stays fixed for the whole of a training step. */
struct gm_site_appended {
    uint64_t count, row_bytes;
    struct gm_buf file;
    uint32_t *first,
        *order; /* The records grouped by person, as gm_people_rows_group returns them. */
};

/* The state of a process that appends records to a dataset. */
struct gm_site_appender {
    char *path;
    struct gm_file *lock, *file;
    uint64_t at_bytes;    /* How many bytes of the source table have been read. */
    uint32_t input_count; /* The number of input columns in a record. */
    struct gm_buf rows;   /* Records that are buffered but not yet written. */
};

/* Creates the files of a new dataset, with no appended records yet. `who` has the hash of each
   person's name once, in the order of their numbers. */
enum gm_status gm_site_appended_files_create(const char *folder, const struct gm_hash *commitment,
                                             uint64_t at_bytes, struct gm_bytes header,
                                             struct gm_bytes who, struct gm_error *err) GM_MUST_USE;

/* Reads at most `most` appended records, or none if the file is missing. `inputs` is the number of
   input columns in a record. */
enum gm_status gm_site_appended_read(const char *folder, const struct gm_hash *commitment,
                                     uint32_t people, uint64_t inputs, uint64_t most,
                                     struct gm_site_appended *out,
                                     struct gm_error *err) GM_MUST_USE;
void gm_site_appended_fini(struct gm_site_appended *joined);
/* Returns an appended record's inputs, which are followed by its target. */
const uint8_t *gm_site_appended_row(const struct gm_site_appended *joined, uint32_t row);

/* Opens a dataset for appending. Returns GM_NOT_FOUND if it was not added from a table, and GM_BUSY
   if another process is already appending. */
enum gm_status gm_site_appender_open(const char *folder, uint32_t input_count,
                                     struct gm_site_appender *out,
                                     struct gm_error *err) GM_MUST_USE;
void gm_site_appender_close(struct gm_site_appender *joiner);
void gm_site_appender_add(struct gm_site_appender *joiner, uint32_t person,
                          const struct gm_site_table *record);
/* Writes the buffered records and syncs them to disk. Returns GM_STALE if the dataset has been
   replaced or removed. */
enum gm_status gm_site_appender_write(struct gm_site_appender *joiner,
                                      struct gm_error *err) GM_MUST_USE;

#endif
