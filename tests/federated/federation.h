/* Three real sites with secure aggregation, and the broker's side of a job over them. */
#ifndef GM_TESTS_SITE_FEDERATION_H
#define GM_TESTS_SITE_FEDERATION_H

#include "hospital.h"

enum { SITES = 3, PEOPLE = 10, EVERYBODY = 7 };

#define ALLOW_V1 ", \"allow_secagg_v1\": true"

struct federation {
    struct gm_folder folder;
    char cards[SITES][GM_CARD_TEXT_SIZE];
    struct hospital house;
    struct gm_site *sites[SITES];
    struct gm_task_result hidden[SITES], help[SITES];
    struct gm_error err; /* of the last task */
};

/* Each site has a dataset "a"; `more` is added to its policy. */
void federation_open(struct federation *f, const char *more);
void federation_close(struct federation *f);
/* Starts the sites anew, which then read what changed in their folders. */
void federation_restart(struct federation *f);
/* A path in the site's folder "private". */
const char *federation_path(const struct federation *f, int site, const char *name);
/* Adds the data to a site, whose policy names the others and `strangers` further keys. */
void federation_dataset_add(struct federation *f, int site, const char *name, int strangers,
                            const char *more, char card[static GM_CARD_TEXT_SIZE]);

/* As an honest broker makes it, from the results in `f`. Level 0 hides, level 1 helps. */
struct gm_task federation_task(const struct federation *f, uint32_t step, uint32_t level,
                               uint32_t site);
/* Ends the task. `site` NULL: the house runs it. */
enum gm_status federation_task_run(struct federation *f, struct gm_site *site, struct gm_task task,
                                   struct gm_task_result *out);
/* Bit i: site i comes. The house says of the others that they gave nothing. */
void federation_level_run(struct federation *f, uint32_t step, uint32_t level, unsigned come);

/* The house takes the sum; returns of how many people it is. */
enum { WEIGHTS = HOSPITAL_INPUTS * 8 + 8 + 8 * 2 + 2 };
uint32_t federation_sum(struct federation *f, uint32_t step, float out[static WEIGHTS]);
/* Copies `count` outputs, one behind the other, which must have this size. */
void federation_outputs_read(const struct federation *f, const struct gm_task_output *outputs,
                             uint32_t count, void *out, size_t size_bytes);

#endif
