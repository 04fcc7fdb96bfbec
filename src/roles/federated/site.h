/* A site of federated learning: a worker's private datasets, and the tasks that may be computed
   from them (docs/reference/privacy.md). A task releases only a noisy sum over a secret random
   sample of people, after its cost has been charged to their privacy budget. Repeating a task
   always gives the same bytes.

   Threads: several threads may call gm_site_run at once. */
#ifndef GM_FEDERATED_SITE_H
#define GM_FEDERATED_SITE_H

#include "foundations/base/log.h"
#include "training/executor/executor.h"

enum { GM_SITE_DATASETS_MAX = 16 /* A worker can announce no more to a broker. */ };

struct gm_site;

/* Opens the private datasets in the worker's folder `dir`, whose lock the caller holds. *out is
   NULL if there are none. */
enum gm_status gm_site_open(const char *dir, struct gm_site **out,
                            struct gm_error *err) GM_MUST_USE;
void gm_site_close(struct gm_site *site); /* NULL is allowed */
/* Returns the hashes by which tasks refer to the datasets, at most GM_SITE_DATASETS_MAX. */
const struct gm_hash *gm_site_roots(const struct gm_site *site, size_t *count);

/* Returns the public description of the datasets. Each has one line with its dataset card
   (job/card.h), a space, and a summary of its policy. */
struct gm_bytes gm_site_told(const struct gm_site *site);

/* Returns GM_REFUSED if the task reads a dataset whose policy does not name `buyer`, the key in hex
   that the broker gives as the job's owner. Call it before gm_site_run. `site` may be NULL. */
enum gm_status gm_site_buyer_check(const struct gm_site *site, const struct gm_task *task,
                                   const char *buyer, struct gm_error *err) GM_MUST_USE;

/* The device and executor on which a site runs a task. */
struct gm_site_place {
    struct gm_device *device;
    struct gm_task_source source; /* Supplies the task's program and tensors. */
    struct gm_executor *executor; /* Receives the outputs, as if it had run the task itself. */
    const struct gm_log *log;     /* Receives messages that only the data's owner may see. */
};
/* Runs a task on a private dataset. Returns GM_REFUSED if the policy or the privacy budget forbids
   it. If the dataset is not here, the result is all zeros with a count of 0; a trusted worker uses
   that to stand in for absent sites. `site` may be NULL. */
enum gm_status gm_site_run(struct gm_site *site, const struct gm_site_place *place,
                           const struct gm_task *task, struct gm_task_result *out,
                           struct gm_error *err) GM_MUST_USE;

#endif
