/* A fixture with three real sites that use secure aggregation, and the broker's side of a federated
   job on their data. */
#ifndef GM_TESTS_SITE_FEDERATION_H
#define GM_TESTS_SITE_FEDERATION_H

#include "hospital.h"

enum { SITES = 3, PEOPLE = 10, EVERYBODY = 7 };

struct federation {
    struct gm_folder folder;
    char cards[SITES][GM_CARD_TEXT_SIZE];
    struct hospital house;
    struct gm_site *sites[SITES];
    struct gm_task_result hidden[SITES], help[SITES];
    struct gm_error err; /* The error of the last task that was run. */
};

/* Sets up three sites, each with a dataset "a". `more` is JSON to append to each dataset's
   policy. */
void federation_open(struct federation *f, const char *more);
void federation_close(struct federation *f);
/* Restarts the sites, so that they read what has changed in their folders. */
void federation_restart(struct federation *f);
/* Returns the path of `name` in the site's folder "private". */
const char *federation_path(const struct federation *f, int site, const char *name);
/* Adds a dataset to a site. Its policy lists as peers the other sites and `strangers` further
   keys. */
void federation_dataset_add(struct federation *f, int site, const char *name, int strangers,
                            const char *more, char card[static GM_CARD_TEXT_SIZE]);

/* Returns a site's task as an honest broker builds it from the results in `f`. Level 0 of secure
   aggregation masks the site's update, and level 1 helps to unmask the sum. */
struct gm_task federation_task(const struct federation *f, uint32_t step, uint32_t level,
                               uint32_t site);
/* Runs the task at `site`, or on the trusted worker if `site` is NULL, and frees the task. */
enum gm_status federation_task_run(struct federation *f, struct gm_site *site, struct gm_task task,
                                   struct gm_task_result *out);
/* Runs one level of secure aggregation. Site i takes part if bit i of `come` is set. For the
   others, the trusted worker produces an empty result. */
void federation_level_run(struct federation *f, uint32_t step, uint32_t level, unsigned come);

/* federation_sum() unmasks the sum of the sites' updates on the trusted worker, and returns how
   many people it covers. */
enum { WEIGHTS = HOSPITAL_INPUTS * 8 + 8 + 8 * 2 + 2 };
uint32_t federation_sum(struct federation *f, uint32_t step, float out[static WEIGHTS]);
/* Copies `count` output tensors back to back into `out`, which they must fill exactly. */
void federation_outputs_read(const struct federation *f, const struct gm_task_output *outputs,
                             uint32_t count, void *out, size_t size_bytes);

#endif
