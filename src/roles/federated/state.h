/* The state of a site, shared by the files of this layer. */
#ifndef GM_FEDERATED_STATE_H
#define GM_FEDERATED_STATE_H

#include <pthread.h>

#include "roles/federated/dataset/appended.h"
#include "roles/federated/dataset/dataset.h"
#include "roles/federated/dataset/texts.h"
#include "roles/federated/privacy/budget_log.h"
#include "roles/federated/site.h"

struct gm_site_budget {
    char name[GM_CARD_NAME_SIZE];
    struct gm_budget_log ledger;
};

enum { GM_SITE_TEXTS_MAX = 16 /* One for each device that a worker may have. */ };

struct gm_site {
    char *dir;
    struct gm_blob_store *store;
    struct gm_key key; /* The site's key for secure aggregation. */
    size_t set_count, budget_count;
    struct gm_site_dataset sets[GM_SITE_DATASETS_MAX];
    struct gm_hash roots[GM_SITE_DATASETS_MAX];
    struct gm_site_budget budgets[GM_SITE_DATASETS_MAX];
    /* The read-only logs of budgets that no dataset uses any more. They are needed because they
       also record the rounds of secure aggregation that this site has unmasked. */
    struct gm_budget_log *retired;
    size_t retired_count;
    struct gm_buf told;   /* The public description of the datasets, which gm_site_told returns. */
    pthread_mutex_t lock; /* Guards the budget logs. */
    struct gm_site_texts texts[GM_SITE_TEXTS_MAX];
    pthread_mutex_t texts_lock; /* Guards `texts`, and is held while a dataset is tokenized. */
};

/* The parameters of one DP-SGD step. */
struct gm_site_step {
    struct gm_hash name; /* The step's name in the budget log (step_name.h). */
    /* The appended records that existed when the task first arrived. */
    struct gm_site_appended joined;
    uint64_t expected; /* The expected number of people in the sample. */
    uint64_t slots;    /* The fixed number of per-record runs, which hides the sample's size. */
    uint64_t deviation;
    bool seeded;
    struct gm_rdp_step cost;
};

/* Returns the number of DP-SGD steps in a task, each of which needs its own noise. */
static inline uint64_t gm_site_step_count(const struct gm_task *task)
{
    return task->local.count > 0 ? task->local.count : 1;
}

/* Checks the task against the dataset's policy, and charges it to the privacy budget unless it was
   charged before. `seeded` says that the task's program reads its random seed. The caller must
   release out->joined with gm_site_appended_fini, even after a failure. */
enum gm_status gm_site_task_admit(struct gm_site *site, const struct gm_site_dataset *set,
                                  const struct gm_task *task, bool seeded, const struct gm_log *log,
                                  struct gm_site_step *out, struct gm_error *err) GM_MUST_USE;
/* Returns GM_REFUSED if the dataset's policy forbids the task, regardless of the budget left. */
enum gm_status gm_site_policy_check(const struct gm_site_dataset *set, const struct gm_task *task,
                                    struct gm_error *err) GM_MUST_USE;
/* Returns the log of the named privacy budget, or NULL if no dataset uses that budget. */
struct gm_budget_log *gm_site_budget_log_find(struct gm_site *site, const char *name);
/* Runs a task of secure aggregation's HELP or TAKE phase, which unmask the sum. `set` is NULL if
   the dataset is not here, and HELP then reveals no shares. */
enum gm_status gm_site_secagg_run(struct gm_site *site, const struct gm_site_dataset *set,
                                  const struct gm_site_place *place, const struct gm_task *task,
                                  struct gm_task_result *out, struct gm_error *err) GM_MUST_USE;
/* Appends a tensor to the task's outputs. out->outputs must have room for it. */
enum gm_status gm_site_output_store(const struct gm_site_place *place,
                                    const struct gm_tensor *tensor, struct gm_task_result *out,
                                    struct gm_error *err) GM_MUST_USE;

/* Returns a text dataset tokenized for the task's model. Release it with gm_site_texts_release. */
enum gm_status gm_site_texts_acquire(struct gm_site *site, const struct gm_site_dataset *set,
                                     const struct gm_task *task, const struct gm_site_place *place,
                                     struct gm_site_texts **out, struct gm_error *err) GM_MUST_USE;
void gm_site_texts_release(struct gm_site *site, struct gm_site_texts *texts); /* NULL is allowed */

/* Waits until the dataset's witness, if it has one, has countersigned the budget log. */
enum gm_status gm_site_witness_await(struct gm_site *site, const struct gm_site_dataset *set,
                                     const struct gm_device *device,
                                     struct gm_error *err) GM_MUST_USE;

#endif
