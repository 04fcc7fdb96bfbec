/* Inside the engine. */
#ifndef GM_SEGMENT_ENGINE_STATE_H
#define GM_SEGMENT_ENGINE_STATE_H

#include "segment/engine/engine.h"
#include "segment/manifest.h"
#include "train/step.h"

/* ---- state_copy.c ---- */

/* Makes the copies of one job's state and takes their memory back, since fresh pages cost more than
   the copy itself. It lives until its owner and all its copies have freed it. */
struct gm_state_pool;

enum gm_status gm_state_pool_new(const struct gm_program *update, uint32_t count,
                                 struct gm_state_pool **out, struct gm_error *err) GM_MUST_USE;
void gm_state_pool_free(struct gm_state_pool *pool); /* NULL is allowed */
/* Copies a state that is held on the device. */
enum gm_status gm_state_pool_copy(struct gm_state_pool *pool, struct gm_executor *executor,
                                  const struct gm_hash *roots, struct gm_state_copy **out,
                                  struct gm_error *err) GM_MUST_USE;
/* The same without a pool, of the first `count` outputs of any program. */
enum gm_status gm_state_copy_new(const struct gm_program *program, uint32_t count,
                                 struct gm_executor *executor, const struct gm_hash *roots,
                                 struct gm_state_copy **out, struct gm_error *err) GM_MUST_USE;
/* Row-major. */
struct gm_tensor gm_state_copy_tensor(const struct gm_state_copy *copy, uint32_t tensor);

/* ---- engine.c ---- */

struct gm_engine {
    struct gm_engine_config config;
    struct gm_state_pool *pool;
    struct gm_segment_head head;
    struct gm_hash *state;         /* the roots that the next manifest begins with */
    uint32_t count;                /* of those that are the state's own tensors */
    uint32_t root_count;           /* as gm_engine_root_count gives it */
    struct gm_state_copy *weights; /* of DiLoCo's round */
    bool on_device;                /* the state is held there; if not, there is a copy */
    struct gm_state_copy *copy;    /* of the state; NULL: none has been needed yet */
    struct gm_state_copy *newest;  /* the last copy that was made, after `newest_count` steps */
    uint32_t newest_count;
    double step_ms, copy_ms;    /* of the last ones; 0: unknown */
    struct gm_step_input input; /* of a fed job's next step */
    struct gm_decode_device decoder;
    struct gm_segment_cost cost;
    struct gm_attestation next; /* all that the next attestation has in common with the others */
};

struct gm_held_step {
    struct gm_recipe recipe;     /* the step's: a view of that of the engine that made it */
    struct gm_manifest manifest; /* of these, and that engine's programs */
    /* Of a fed step: the blob of its answers, and one like it with the tokens that it has read. */
    uint8_t *answers, *given;
    uint8_t *lengths; /* Its feed points to these, once they are counted. */
    struct gm_step_commit commit;
    struct gm_state_copy *input; /* NULL: the step cannot be queried */
    uint32_t input_age;          /* the steps that lead from that state to this step's input */
    bool skipped;                /* by fault injection */
    uint64_t size_bytes;         /* without the input */
    struct gm_hash *roots, *attestations;
    uint8_t *evaluations; /* the manifest's */
    struct gm_buf tokens; /* in the order in which the tasks ran */
    struct gm_held_token {
        size_t at, size_bytes;
    } * places; /* of each task's token */
};

/* Holds the first `count` tensors of a state on the device, all or none. What is missing comes from
   `copy`, or without one from the executor's source. GM_UNTRUSTED: the copy's bytes have
   changed. */
enum gm_status gm_engine_hold(struct gm_engine *engine, const struct gm_hash *roots, uint32_t count,
                              const struct gm_state_copy *copy, struct gm_error *err) GM_MUST_USE;
void gm_engine_release(struct gm_engine *engine, const struct gm_hash *roots, uint32_t count);
/* Drops the result, except for its first `count` outputs: these stay held, and go into `roots`. */
void gm_engine_adopt(struct gm_engine *engine, struct gm_task_result *result, uint32_t count,
                     struct gm_hash *roots);
/* Moves the running state to the host. The next step brings it back. */
enum gm_status gm_engine_evict(struct gm_engine *engine, struct gm_error *err) GM_MUST_USE;
/* GM_CANCELLED once the engine has been told to stop. */
enum gm_status gm_engine_stop_check(const struct gm_engine *engine,
                                    struct gm_error *err) GM_MUST_USE;

/* ---- round.c ---- */

/* Makes the first state of a replica or an evaluation; `state` begins with the weights' roots. */
enum gm_status gm_engine_round_begin(struct gm_engine *engine, struct gm_error *err) GM_MUST_USE;

/* ---- rollouts.c ---- */

struct gm_engine_pass;

/* Makes room for a new fed step's answers, and fetches those that it is to check. */
enum gm_status gm_engine_answers_begin(struct gm_engine *engine, struct gm_held_step *step,
                                       struct gm_error *err) GM_MUST_USE;
/* The rollout tasks of a pass, with the parameters in `step`. A new step decodes before them. */
enum gm_status gm_engine_rollouts_run(const struct gm_engine_pass *pass, const struct gm_step *step,
                                      struct gm_error *err) GM_MUST_USE;

/* ---- step.c ---- */

/* Before (`begins`) and after INIT, APPLY or PACK. Only faults that are meant for it touch
   these. */
void gm_engine_faults(const struct gm_engine *engine, enum gm_task_kind kind, bool begins);

/* One pass over the tasks of a step, whose input state is held. */
struct gm_engine_pass {
    struct gm_engine *engine;
    const struct gm_recipe *recipe; /* the step's */
    uint32_t step;
    const struct gm_hash *state;
    const struct gm_held_step *held; /* a fed step, for its answers */
    const struct gm_query *query;    /* what it runs again for; NULL: it is new */
    bool evaluates; /* it runs the tasks of evaluations: all, or those that the query asks about */
    bool packs;
    const struct gm_task_id *alone; /* a gradient that takes the place of all tasks, or NULL */
    /* After each task, while that is the executor's last run. */
    enum gm_status (*visit)(void *ctx, uint32_t index, const struct gm_task *task,
                            const struct gm_task_result *result, struct gm_error *err);
    void *ctx;
};
/* Whether evidence for the query needs the task to run again. */
bool gm_engine_is_asked(const struct gm_query *query, uint32_t task);
/* On success the caller drops the result: the update's, PACK's, that of `alone`, or none. */
enum gm_status gm_engine_pass_run(const struct gm_engine_pass *pass, struct gm_task_result *update,
                                  struct gm_error *err) GM_MUST_USE;
/* Fills in a new step by running it, or under fault injection by making it up. */
enum gm_status gm_engine_step_fill(struct gm_engine *engine, struct gm_held_step *step,
                                   struct gm_task_result *update, struct gm_error *err) GM_MUST_USE;

#endif
