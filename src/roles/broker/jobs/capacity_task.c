#include "roles/broker/jobs/capacity_task.h"

#include "roles/broker/state/tokens.h"

enum gm_status gm_broker_capacity_work(const struct gm_broker_lease *lease, struct gm_hash *name,
                                       struct gm_program **program, struct gm_broker_work *out)
{
    GM_TRY(gm_capacity_program(&lease->chain, program, NULL));
    enum gm_status status = gm_program_hash(*program, name);
    if (status != GM_OK)
        gm_program_free(*program);
    *out = (struct gm_broker_work){*program, name, lease->chain.profile, 0, 0};
    return status;
}

enum gm_status gm_broker_capacity_task(const struct gm_broker *broker,
                                       const struct gm_broker_lease *lease,
                                       const struct gm_broker_work *work, struct gm_task *out)
{
    GM_TRY(gm_task_init(out, work->program->input_count));
    out->program = *work->name;
    out->profile = work->profile;
    out->seed = gm_capacity_seed(lease->nonce, &lease->key, &broker->config.key->public_key);
    return GM_OK;
}

enum gm_status gm_broker_prove_task(const struct gm_broker *broker,
                                    const struct gm_broker_lease *lease, struct gm_task *out)
{
    struct gm_hash name;
    struct gm_program *program;
    struct gm_broker_work work;
    GM_TRY(gm_broker_capacity_work(lease, &name, &program, &work));
    enum gm_status status = gm_broker_capacity_task(broker, lease, &work, out);
    gm_program_free(program);
    return status;
}
