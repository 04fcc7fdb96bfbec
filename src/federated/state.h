/* The state of a site, shared by the files of this layer. */
#ifndef GM_FEDERATED_STATE_H
#define GM_FEDERATED_STATE_H

#include <pthread.h>

#include "federated/dataset/appended.h"
#include "federated/dataset/dataset.h"
#include "federated/dataset/texts.h"
#include "federated/privacy/budget_log.h"
#include "federated/site.h"

struct gm_site_budget {
    char name[GM_CARD_NAME_SIZE];
    struct gm_budget_log ledger;
};

enum { GM_SITE_TEXTS_MAX = 16 /* one for each device that a worker may have */ };

struct gm_site {
    char *dir;
    struct gm_blob_store *store;
    struct gm_key key; /* where results are hidden */
    size_t set_count, budget_count;
    struct gm_site_dataset sets[GM_SITE_DATASETS_MAX];
    struct gm_hash roots[GM_SITE_DATASETS_MAX];
    struct gm_site_budget budgets[GM_SITE_DATASETS_MAX];
    /* Budgets that no dataset has any more, read only: they record help, too. */
    struct gm_budget_log *retired;
    size_t retired_count;
    struct gm_buf told;   /* gm_site_told */
    pthread_mutex_t lock; /* guards the ledgers */
    struct gm_site_texts texts[GM_SITE_TEXTS_MAX];
    pthread_mutex_t texts_lock; /* guards these; held while some are made */
};

/* How one step is done. */
struct gm_site_step {
    struct gm_hash name;            /* step_name.h */
    struct gm_site_appended joined; /* as they were when the task came first */
    uint64_t expected;              /* people */
    uint64_t slots;                 /* runs, whoever is drawn */
    uint64_t deviation;
    bool seeded;
    struct gm_rdp_step cost;
};

/* Sums with noise that a task needs. */
static inline uint64_t gm_site_steps(const struct gm_task *task)
{
    return task->local.count > 0 ? task->local.count : 1;
}

/* The policy allows it, and it is paid for, now or before. out->joined is to be ended, after
   failure too. `seeded` says that the task's program reads its seed. */
enum gm_status gm_site_admit(struct gm_site *site, const struct gm_site_dataset *set,
                             const struct gm_task *task, bool seeded, const struct gm_log *log,
                             struct gm_site_step *out, struct gm_error *err) GM_MUST_USE;
/* GM_REFUSED: the dataset's policy does not allow the task, whatever is left of the budget. */
enum gm_status gm_site_policy_check(const struct gm_site_dataset *set, const struct gm_task *task,
                                    struct gm_error *err) GM_MUST_USE;
/* The ledger of a budget that one of the datasets has, or NULL. */
struct gm_budget_log *gm_site_ledger(struct gm_site *site, const char *name);
/* HELP and TAKE of a sum. `set` is NULL where the data is not, which helps nobody. */
enum gm_status gm_site_secagg_run(struct gm_site *site, const struct gm_site_dataset *set,
                                  const struct gm_site_place *place, const struct gm_task *task,
                                  struct gm_task_result *out, struct gm_error *err) GM_MUST_USE;
/* One output more; `out` has room. */
enum gm_status gm_site_output_put(const struct gm_site_place *place, const struct gm_tensor *tensor,
                                  struct gm_task_result *out, struct gm_error *err) GM_MUST_USE;

/* The rows of a set of texts for the task's model, until they are given back. */
enum gm_status gm_site_texts_take(struct gm_site *site, const struct gm_site_dataset *set,
                                  const struct gm_task *task, const struct gm_site_place *place,
                                  struct gm_site_texts **out, struct gm_error *err) GM_MUST_USE;
void gm_site_texts_give(struct gm_site *site, struct gm_site_texts *texts); /* NULL is allowed */

/* Returns when the set's witness has signed what was paid, if it has one. */
enum gm_status gm_site_witness_await(struct gm_site *site, const struct gm_site_dataset *set,
                                     const struct gm_device *device,
                                     struct gm_error *err) GM_MUST_USE;

#endif
