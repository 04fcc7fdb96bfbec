/* What is known of the run that made a result. Its provenance is made of this, and its model card
   of that. */
#ifndef GM_TRAIN_RUN_FACTS_H
#define GM_TRAIN_RUN_FACTS_H

#include "job/best.h"
#include "model/job/job_file.h"
#include "rollout/reward_history.h"
#include "trust/blake3/blake3.h"

struct gm_run_facts {
    const struct gm_job *job; /* NULL: the job file is not at hand, as in `fetch` */
    const char *name;
    enum gm_profile profile;
    bool rewarded; /* of a broker's job: it is one of GRPO */
    struct gm_hash job_hash, params;
    uint64_t step, step_count;                    /* the weights are those after `step` */
    struct gm_diloco diloco;                      /* with replicas, those two count rounds */
    float loss_first, loss_last, loss_validation; /* NAN: not known */
    float loss_start;    /* the validation loss before the first step, or NAN */
    struct gm_best best; /* of GRPO, its loss is the negated validation reward */
    const struct gm_reward_history *rewards; /* of GRPO; NULL: not known */
    const char *rewards_folder;              /* that has their record, or NULL */
    const struct gm_recipe *federated;       /* This is NULL unless sites trained it. */
    bool merge, half;                        /* what is done to the weights */

    const char *release; /* of the program that writes the result */
    json_t *origin;      /* as from gm_origin_make; NULL: not known */
    json_t *states;      /* a list of {"step": N, "root": HEX}, or NULL */
    /* NULL, or the broker's report: the id of its "job", the "date", its "assurance" with a
       sentence on each line, and the flags "doubtful", "disputed" and "unconfirmed". */
    json_t *broker;
};

bool gm_run_is_rewarded(const struct gm_run_facts *run);
/* The best of the evaluations in a history, which may be NULL. */
struct gm_best gm_run_best_reward(const struct gm_reward_history *rewards);

enum { GM_RUN_DECLINE_CHARS = 256 };
/* Whether the weights are worse than those that the run started from; `text` then says how much. */
bool gm_run_decline(const struct gm_run_facts *run, char text[static GM_RUN_DECLINE_CHARS]);

#endif
