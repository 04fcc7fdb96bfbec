/* Runs the tasks of an evaluation on several devices. Their results are a few numbers, which the
   caller stores by task, so the loss does not depend on how the tasks are divided. */
#include "training/trainer/parallel/state.h"

struct sharing {
    struct gm_data_parallel *all;
    const struct gm_step *step;
    struct gm_parallel_tasks tasks;
    /* The remaining fields are protected by `all->lock`. */
    uint32_t next;
    uint32_t failed; /* the first task that has failed, or the number of tasks if none has */
    struct gm_error error;
};

struct helper {
    struct sharing *sharing;
    struct gm_parallel_member *member;
    pthread_t thread;
    bool started;
};

/* Tasks are taken in order, so all those before a failed one are still run. */
static bool next_task_claim(struct sharing *sharing, uint32_t *task)
{
    (void)pthread_mutex_lock(&sharing->all->lock);
    const bool taken = sharing->next < sharing->failed;
    *task = sharing->next;
    sharing->next += taken;
    (void)pthread_mutex_unlock(&sharing->all->lock);
    return taken;
}

static void failure_note(struct sharing *sharing, uint32_t task, enum gm_status status,
                         const struct gm_error *error)
{
    (void)pthread_mutex_lock(&sharing->all->lock);
    if (task < sharing->failed) {
        sharing->failed = task;
        (void)gm_error_set(&sharing->error, status, "%s", error->text);
    }
    (void)pthread_mutex_unlock(&sharing->all->lock);
}

static void tasks_run(struct sharing *sharing, struct gm_parallel_member *member)
{
    struct gm_step step = *sharing->step;
    step.executor = member->executor;
    for (uint32_t task; next_task_claim(sharing, &task);) {
        struct gm_error error = {.text = ""};
        enum gm_status status = gm_parallel_params_receive(sharing->all, member, &error);
        if (status == GM_OK)
            status = sharing->tasks.run(sharing->tasks.ctx, &step, task, &error);
        status = gm_parallel_member_error_record(member, status, &error);
        if (status != GM_OK)
            failure_note(sharing, task, status, &error);
    }
}

static void *helper_main(void *arg)
{
    struct helper *helper = arg;
    gm_guest_enter(helper->member->guest);
    tasks_run(helper->sharing, helper->member);
    return NULL;
}

enum gm_status gm_data_parallel_evaluate(struct gm_data_parallel *all, const struct gm_step *step,
                                         struct gm_parallel_tasks tasks, struct gm_error *err)
{
    if (!gm_data_parallel_is_multi_device(all) || tasks.count == 1) {
        for (uint32_t task = 0; task < tasks.count; task++)
            GM_TRY(tasks.run(tasks.ctx, step, task, err));
        return GM_OK;
    }
    struct sharing sharing = {.all = all, .step = step, .tasks = tasks, .failed = tasks.count};
    struct helper helpers[GM_DEVICES_MAX];
    const uint32_t count = all->count;
    GM_TRY(gm_parallel_params_send(all, step, err));
    for (uint32_t i = 1; i < count; i++) {
        helpers[i] = (struct helper){.sharing = &sharing, .member = all->members[i]};
        helpers[i].started =
            gm_parallel_member_is_like_main(all->members[i], step) &&
            pthread_create(&helpers[i].thread, NULL, helper_main, &helpers[i]) == 0;
    }
    tasks_run(&sharing, all->members[0]);
    for (uint32_t i = 1; i < count; i++) {
        if (helpers[i].started)
            (void)pthread_join(helpers[i].thread, NULL);
    }
    return sharing.failed == tasks.count
               ? GM_OK
               : gm_error_set(err, sharing.error.status, "%s", sharing.error.text);
}
