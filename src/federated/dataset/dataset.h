/* A site's private datasets. In the folder of a worker:
     private/blobs          their bytes, which no task can name and nobody else is sent
     private/sets/NAME      what belongs to one: its policy, a secret that its noise comes from, and
                            what has joined it since (federated/dataset/appended.h)
     private/budgets/NAME   what was spent (federated/privacy/budget_log.h)
     private/key            the site's, where its results are hidden (federated/privacy/secagg.h) */
#ifndef GM_FEDERATED_DATASET_DATASET_H
#define GM_FEDERATED_DATASET_DATASET_H

#include "base/log.h"
#include "data/dataset.h"
#include "federated/policy.h"

enum { GM_SITE_SECRET_BYTES = 32 };

struct gm_site_dataset {
    char *folder;
    struct gm_card card;
    struct gm_hash root; /* gm_card_root */
    struct gm_site_policy policy;
    uint8_t secret[GM_SITE_SECRET_BYTES];
    struct gm_dataset data;
    uint32_t people;
    uint32_t *first, *order; /* rows by person (gm_people_order) */
};

/* Takes what is in the folder `path`: x.npy and y.npy, a row for each record, and people.txt, which
   says on a line for each record whose it is, in any words; or the table `path`
   (federated/dataset/table.h). If the folder also has graph.json, the arrays are laid out for that
   exported model. The same name again replaces what it stood for; budgets stay. */
enum gm_status gm_site_dataset_add(const char *private_dir, const char *name, const char *path,
                                   const char *policy_path, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_site_dataset_open(const char *private_dir, const char *name,
                                    struct gm_blob_store *store, struct gm_site_dataset *out,
                                    struct gm_error *err) GM_MUST_USE;
void gm_site_dataset_close(struct gm_site_dataset *set);
/* Its data goes from the disk; what was spent stays. */
enum gm_status gm_site_dataset_remove(const char *private_dir, const char *name,
                                      struct gm_error *err) GM_MUST_USE;

/* From now on the dataset refuses version 1 of secure aggregation. Its data, secret, root and
   budget stay as they are. */
enum gm_status gm_site_dataset_upgrade(const char *private_dir, const char *name,
                                       struct gm_error *err) GM_MUST_USE;
/* Whether it still allows that version; then `out` says how to end it. `dir` is the worker's. */
enum { GM_SITE_WARNING_SIZE = 1024 };
bool gm_site_dataset_warning(const struct gm_site_dataset *set, const char *dir,
                             char out[static GM_SITE_WARNING_SIZE]);

/* Names each dataset that there is, sorted; what `take` returns but GM_OK ends it. */
typedef enum gm_status gm_site_take(void *ctx, const char *name, struct gm_error *err);
enum gm_status gm_site_datasets_list(const char *private_dir, gm_site_take *take, void *ctx,
                                     struct gm_error *err) GM_MUST_USE;

/* The same for each budget that the folder ever had. */
enum gm_status gm_site_budgets_list(const char *private_dir, gm_site_take *take, void *ctx,
                                    struct gm_error *err) GM_MUST_USE;

/* The site's key; makes it if need be. */
enum gm_status gm_site_key(const char *private_dir, struct gm_key *out,
                           struct gm_error *err) GM_MUST_USE;

/* "private_dir/kind/name"; NULL without memory. */
char *gm_site_path(const char *private_dir, const char *kind, const char *name) GM_MUST_USE;

/* Why a task failed is told to the broker, and a fault in reading data names blobs, sizes and rows.
   So it goes to the site's own log, and `err` says no more than that `what` cannot be read. */
enum gm_status gm_site_fault_keep(const struct gm_log *log, enum gm_status status,
                                  const struct gm_error *fault, const char *what,
                                  struct gm_error *err) GM_MUST_USE;

#endif
