/* A site with data in a folder, and tasks of a job about it. */
#ifndef GM_TESTS_SITE_HOSPITAL_H
#define GM_TESTS_SITE_HOSPITAL_H

#include "federated/site.h"
#include "gm_folder.h"
#include "job/card.h"
#include "train/compose/compose.h"

enum { HOSPITAL_PEOPLE = 40, HOSPITAL_RECORDS = 10, HOSPITAL_INPUTS = 4 };

/* Writes x.npy, y.npy and people.txt into "folder/name": the first person has HOSPITAL_RECORDS
   records, all others have one. The first number of the first record is `first`. */
void hospital_data_write(const struct gm_folder *folder, const char *name, float first);
/* Adds it to the worker "folder/worker" under the name, with this policy. */
void hospital_dataset_add(const struct gm_folder *folder, const char *name, const char *policy);
/* The same of another worker's folder; `card` gets the line that jobs name it by. */
void hospital_dataset_add_at(const struct gm_folder *folder, const char *worker, const char *name,
                             const char *policy, char card[static GM_CARD_TEXT_SIZE]);

struct hospital {
    struct gm_blob_store *store;
    struct gm_composed job;
    struct gm_device *device;
    struct gm_executor *executor; /* has the weights */
    struct gm_task_result weights;
    struct gm_site *site;
};

/* A job over the data set of that name, and the site. */
void hospital_open(struct hospital *hospital, const struct gm_folder *folder, const char *name);
/* With more in the job's "train", as ", \"rounds\": {...}". */
void hospital_open_with(struct hospital *hospital, const struct gm_folder *folder, const char *name,
                        const char *more);
/* A job over several data sets, ten people of each in a step, and no site. */
void hospital_open_sets(struct hospital *hospital, const struct gm_folder *folder,
                        char cards[][GM_CARD_TEXT_SIZE], int count, const char *more);
void hospital_close(struct hospital *hospital);
struct gm_task hospital_task(const struct hospital *hospital, uint32_t step);
struct gm_site_place hospital_place(struct hospital *hospital);

#endif
