/* What is known about the training run that made a result. The result's provenance record is made
   from these facts, and its model card from the record. */
#ifndef GM_TRAINER_RESULT_RUN_FACTS_H
#define GM_TRAINER_RESULT_RUN_FACTS_H

#include "foundations/trust/blake3/blake3.h"
#include "training/job/best.h"
#include "training/model/job/job_file.h"
#include "training/rollout/reward_history.h"

struct gm_run_facts {
    const struct gm_job *job; /* NULL if the job file is not available, as in `fetch` */
    const char *name;
    enum gm_profile profile;
    bool rewarded; /* set if a job that ran at a broker used GRPO */
    struct gm_hash job_hash, params;
    uint64_t step, step_count; /* The weights are those after `step` of `step_count` steps. */
    uint64_t lost_rounds;    /* `step` leaves out these federated rounds, which trained nothing. */
    struct gm_diloco diloco; /* Under DiLoCo, `step` and `step_count` count rounds. */
    float loss_first, loss_last, loss_validation; /* NAN if unknown */
    float loss_start; /* the validation loss before the first step, or NAN */
    /* the best evaluation; for GRPO, its loss is the negated validation reward */
    struct gm_best best;
    const struct gm_reward_history *rewards; /* GRPO's rewards; NULL if unknown */
    const char *rewards_folder;              /* the folder with rollouts.jsonl, or NULL */
    const struct gm_recipe *recipe;          /* NULL unless the weights come from a broker */
    const struct gm_recipe *federated;       /* the recipe of a federated job; otherwise NULL */
    bool merge, half; /* whether to merge the adapter, and to round to bf16 */

    const char *release; /* the version of Gradmill that writes the result */
    json_t *origin;      /* from gm_origin_record_make; NULL if unknown */
    json_t *states;      /* a list of {"step": N, "root": HEX}, or NULL */
    /* NULL, or the broker's report: the id of its "job", the "date", its "assurance" with a
       sentence on each line, and the flags "doubtful", "disputed" and "unconfirmed". */
    json_t *broker;
};

bool gm_run_is_rewarded(const struct gm_run_facts *run);
/* Returns the evaluation with the best reward in a history, which may be NULL. */
struct gm_best gm_run_best_reward(const struct gm_reward_history *rewards);

enum { GM_RUN_DECLINE_CHARS = 256 };
/* Whether the weights are worse than those that the run started from; `text` then says how much. */
bool gm_run_got_worse(const struct gm_run_facts *run, char text[static GM_RUN_DECLINE_CHARS]);

#endif
