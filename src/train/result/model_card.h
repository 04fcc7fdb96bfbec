/* The README.md of a result: a model card with the metadata of the Hugging Face Hub. It is made
   when the result is written and is no part of the job. Its last line has a hash of the others, so
   that a card which somebody wrote or edited is recognized and left alone. */
#ifndef GM_TRAIN_MODEL_CARD_H
#define GM_TRAIN_MODEL_CARD_H

#include "job/best.h"
#include "model/job/job_file.h"
#include "rollout/reward_history.h"
#include "trust/blake3/blake3.h"

/* What is known of the run that made a result. */
struct gm_run_facts {
    const struct gm_job *job; /* NULL: the job file is not at hand, as in `fetch` */
    const char *name;
    enum gm_profile profile;
    bool doubtful;         /* a worker who was later banned had a part in the weights */
    const char *assurance; /* of a broker's job: who checked its steps, a sentence on each line */
    bool unconfirmed;      /* by that account, somebody may have forged a step */
    bool rewarded;         /* of a broker's job: it is one of GRPO */
    struct gm_hash job_hash, params;
    uint64_t step, step_count;                    /* the weights are those after `step` */
    struct gm_diloco diloco;                      /* with replicas, those two count rounds */
    float loss_first, loss_last, loss_validation; /* NAN: not known */
    float loss_start;    /* the validation loss before the first step, or NAN */
    struct gm_best best; /* of GRPO, its loss is the negated validation reward */
    const struct gm_reward_history *rewards; /* of GRPO; NULL: not known */
    bool merge, half;                        /* what is done to the weights */
};

/* The best of the evaluations in a history, which may be NULL. */
struct gm_best gm_run_best_reward(const struct gm_reward_history *rewards);

enum { GM_RUN_DECLINE_CHARS = 256 };
/* Whether the weights are worse than those that the run started from; `text` then says how much. */
bool gm_run_decline(const struct gm_run_facts *run, char text[static GM_RUN_DECLINE_CHARS]);

/* Whether the folder has a card of ours, unedited: any, of a fine-tuned model, or of a merged one.
 */
enum gm_card_kind { GM_CARD_ANY, GM_CARD_TUNED, GM_CARD_MERGED };
bool gm_model_card_says(const char *folder, enum gm_card_kind kind);

/* Returns the job file as a card shows it, on the heap, or NULL without memory. Absolute paths are
   `shortened` to their last part, since results get published. */
char *gm_model_card_job(const struct gm_job *job, bool *shortened) GM_MUST_USE;
/* Returns the job file that the folder's card shows, or NULL. */
json_t *gm_model_card_job_read(const char *folder) GM_MUST_USE;

/* The card of a run's result, whose config is in the folder. An adapter must still be there. */
enum gm_status gm_model_card_write(const char *folder, const struct gm_run_facts *run,
                                   struct gm_error *err) GM_MUST_USE;
/* The card of what was merged from the folder `adapter`, with what our card there says of its
   training. `base`: as gm_pretrained_open takes it. */
enum gm_status gm_model_card_derive(const char *folder, const char *adapter, const char *base,
                                    struct gm_error *err) GM_MUST_USE;

#endif
