/* A fixture for federated learning: one site with a dataset in a folder, and the tasks of a job on
   it. */
#ifndef GM_TESTS_SITE_HOSPITAL_H
#define GM_TESTS_SITE_HOSPITAL_H

#include "gm_folder.h"
#include "roles/federated/site.h"
#include "training/job/card.h"
#include "training/trainer/compose/compose.h"

enum { HOSPITAL_PEOPLE = 40, HOSPITAL_RECORDS = 10, HOSPITAL_INPUTS = 4 };

/* Writes x.npy, y.npy and people.txt into "folder/name". The first person has HOSPITAL_RECORDS
   records, and all others have one. The first value of the first record is `first`. */
void hospital_data_write(const struct gm_folder *folder, const char *name, float first);
/* Writes the key of the buyer that is added to every policy below. */
char *hospital_buyer(char out[static GM_KEY_HEX_SIZE]);
/* Adds the data in "folder/name" to the worker in "folder/worker", as a dataset with this
   policy. */
void hospital_dataset_add(const struct gm_folder *folder, const char *name, const char *policy);
/* Like hospital_add(), for the worker in another folder. `card` receives the text by which jobs
   refer to the dataset. */
void hospital_dataset_add_at(const struct gm_folder *folder, const char *worker, const char *name,
                             const char *policy, char card[static GM_CARD_TEXT_SIZE]);

struct hospital {
    struct gm_blob_store *store;
    struct gm_composed job;
    struct gm_device *device;
    struct gm_executor *executor; /* This executor holds the model's weights. */
    struct gm_task_result weights;
    struct gm_site *site;
};

/* Opens the site, and composes a job on the dataset `name`. */
void hospital_open(struct hospital *hospital, const struct gm_folder *folder, const char *name);
/* Like hospital_open(), but appends `more` to the job's "train" object, as in ", \"rounds\":
   {...}". */
void hospital_open_with(struct hospital *hospital, const struct gm_folder *folder, const char *name,
                        const char *more);
/* Composes a job on several datasets, with ten people from each per step, and opens no site. */
void hospital_open_sets(struct hospital *hospital, const struct gm_folder *folder,
                        char cards[][GM_CARD_TEXT_SIZE], int count, const char *more);
void hospital_close(struct hospital *hospital);
struct gm_task hospital_task(const struct hospital *hospital, uint32_t step);
struct gm_site_place hospital_place(struct hospital *hospital);

#endif
