/* Manages the private datasets of a federated site. They are stored in the worker's folder:

     private/blobs: the data, which no task can name and which is never sent to anybody
     private/sets/NAME: one dataset's policy, the secret that seeds its noise, and its appended
         records (federated/dataset/appended.h)
     private/budgets/NAME: the log of a privacy budget (federated/privacy/budget_log.h)
     private/changing: exists while a dataset is added or removed (federated/dataset/change.h)
     private/key: the site's key for secure aggregation (federated/privacy/secagg.h) */
#ifndef GM_FEDERATED_DATASET_DATASET_H
#define GM_FEDERATED_DATASET_DATASET_H

#include "foundations/base/log.h"
#include "roles/federated/policy.h"
#include "training/data/dataset.h"

enum { GM_SITE_SECRET_BYTES = 32 };

struct gm_site_dataset {
    char *folder;
    struct gm_card card;
    struct gm_hash root; /* The hash by which tasks refer to the dataset (gm_card_root). */
    struct gm_site_policy policy;
    uint8_t secret[GM_SITE_SECRET_BYTES];
    struct gm_dataset data;
    uint32_t people;
    uint32_t *first, *order; /* The rows grouped by person, as gm_people_rows_group returns them. */
};

/* Imports a private dataset from `path`, which is a table (federated/dataset/table.h) or a folder.
   A folder holds x.npy and y.npy, with a row for each record, and people.txt, with a line of any
   text for each record that identifies its person. If it also has graph.json, the arrays are laid
   out for that exported model. Reusing a name replaces that dataset, but keeps the privacy
   budgets. A failure leaves none of the new records, and so does GM_CANCELLED, which is returned
   once *stop is set. `stop` may be NULL. */
enum gm_status gm_site_dataset_add(const char *private_dir, const char *name, const char *path,
                                   const char *policy_path, const atomic_bool *stop,
                                   struct gm_error *err) GM_MUST_USE;
enum gm_status gm_site_dataset_open(const char *private_dir, const char *name,
                                    struct gm_blob_store *store, struct gm_site_dataset *out,
                                    struct gm_error *err) GM_MUST_USE;
void gm_site_dataset_close(struct gm_site_dataset *set);
/* Returns GM_NOT_FOUND unless the dataset exists. */
enum gm_status gm_site_dataset_require(const char *private_dir, const char *name,
                                       struct gm_error *err) GM_MUST_USE;
/* Replaces the buyers that a dataset's policy names. Its records, card and budget stay. */
enum gm_status gm_site_dataset_buyers_set(const char *private_dir, const char *name,
                                          const struct gm_key_public *buyers, size_t count,
                                          struct gm_error *err) GM_MUST_USE;
/* Deletes a dataset's data from the disk. The log of its spent privacy budget is kept. */
enum gm_status gm_site_dataset_remove(const char *private_dir, const char *name,
                                      struct gm_error *err) GM_MUST_USE;

/* gm_site_datasets_list calls this with each dataset's name, in sorted order. Any status other than
   GM_OK ends the listing. */
typedef enum gm_status gm_site_take(void *ctx, const char *name, struct gm_error *err);
enum gm_status gm_site_datasets_list(const char *private_dir, gm_site_take *take, void *ctx,
                                     struct gm_error *err) GM_MUST_USE;

/* Calls `take` with the name of each privacy budget that the folder has ever had. */
enum gm_status gm_site_budgets_list(const char *private_dir, gm_site_take *take, void *ctx,
                                    struct gm_error *err) GM_MUST_USE;

/* Calls `take` with each valid name in the folder "private_dir/kind", which need not exist. */
enum gm_status gm_site_names_list(const char *private_dir, const char *kind, gm_site_take *take,
                                  void *ctx, struct gm_error *err) GM_MUST_USE;

/* Loads the site's key for secure aggregation, and generates it if there is none. */
enum gm_status gm_site_key_load(const char *private_dir, struct gm_key *out,
                                struct gm_error *err) GM_MUST_USE;

/* Returns the allocated path "private_dir/kind/name", or NULL if memory runs out. */
char *gm_site_path(const char *private_dir, const char *kind, const char *name) GM_MUST_USE;

/* Keeps the details of a read error private. A task's error is sent to the broker, but `fault` may
   name blobs, sizes and rows. It therefore goes to the site's own log, and `err` says only that
   `what` cannot be read. */
enum gm_status gm_site_error_redact(const struct gm_log *log, enum gm_status status,
                                    const struct gm_error *fault, const char *what,
                                    struct gm_error *err) GM_MUST_USE;

#endif
