#include "features/pool/private.h"

#include <string.h>

#include "features/buying/calls.h"
#include "features/pool/keys.h"
#include "features/pool/ssh/link.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"

static void log_line_forward(void *call, enum gm_log_level level, const char *text)
{
    gm_call_log(call, level, "%s", text);
}

static struct gm_log forwarding_log_make(struct gm_call *call)
{
    return (struct gm_log){.level = GM_LOG_INFO, .take = log_line_forward, .take_ctx = call};
}

enum gm_status gm_hosts_survey(struct gm_call *call, struct gm_host_devices *out, size_t *count,
                               struct gm_error *err)
{
    const struct gm_log log = forwarding_log_make(call);
    struct gm_hosts_config config = {.log = &log, .stop = call->cancelled};
    struct gm_hosts *hosts;
    gm_hosts_config_from_args(&config, &call->args);
    enum gm_status status = gm_hosts_open(&config, &hosts, err);
    if (status == GM_OK)
        status = gm_hosts_check(hosts, NULL, err);
    for (*count = 0; status == GM_OK && *count < config.count; ++*count)
        out[*count] = *gm_hosts_devices(hosts, *count);
    gm_hosts_close(hosts, GM_HOSTS_DONE);
    gm_hosts_free(hosts);
    return status;
}

/* Opens the pool's folder and sets its broker's options. Jobs always run in segments, so that the
   hosts compute the steps even if this machine would be faster. They never expire, so a stopped run
   can resume at any time. */
static enum gm_status folder_open(struct gm_private_pool *pool, const char *folder,
                                  struct gm_error *err)
{
    pool->is_open = true;
    GM_TRY(gm_pool_open_private(&pool->pool, folder, pool->is_temporary, err));
    pool->is_ours = true;
    json_t *options = json_pack("{s:[s], s:[s], s:[s]}", "--listen", "tcp://127.0.0.1:0",
                                "--segments", "always", "--keep-jobs", "0");
    return json_object_update_new(pool->pool.options, options) == 0
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

/* The supervisor thread also stops the pool's processes, since those that it has restarted would be
   killed when it exits. */
static void *supervisor_main(void *arg)
{
    struct gm_private_pool *pool = arg;
    if (gm_pool_supervise(&pool->processes, &pool->failure) == GM_OK)
        (void)gm_error_set(&pool->failure, GM_PEER, "the pool's broker was stopped");
    if (!atomic_load(&pool->closing)) {
        atomic_store(&pool->has_failed, true);
        gradmill_context_cancel(pool->first_context);
        gradmill_context_cancel(pool->last_context);
    }
    gm_pool_stop(&pool->processes);
    return NULL;
}

static enum gm_status broker_dial(struct gm_private_pool *pool, struct gm_error *err)
{
    char key[sizeof "key=" + GM_PATH_MAX] = "";
    gm_text_append(key, sizeof key, "key=%s/broker.key", pool->pool.keys);
    const char *const options[] = {key, "proxy=none", NULL};
    GM_TRY(gm_private_pool_status_convert(
        pool, gm_broker_open_call(pool->context, pool->processes.line, options, &pool->broker),
        err));
    gm_buyer_pool_wording_enable(pool->broker);
    return GM_OK;
}

static enum gm_status broker_start(struct gm_private_pool *pool, struct gm_error *err)
{
    pool->processes = (struct gm_pool_processes){.pool = &pool->pool,
                                                 .stop = pool->call->cancelled,
                                                 .log = &pool->log,
                                                 .is_private = true,
                                                 .is_idle = pool->hosts == NULL,
                                                 .hosts = pool->hosts};
    GM_TRY(gm_pool_start(&pool->processes, err));
    /* Ctrl-C no longer stops the broker, since the workers must still upload their steps. */
    pool->processes.stop = &pool->closing;
    GM_TRY(broker_dial(pool, err));
    pool->has_supervisor = pthread_create(&pool->supervisor, NULL, supervisor_main, pool) == 0;
    return pool->has_supervisor ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "cannot start a thread");
}

static void context_cancel(void *context)
{
    gradmill_context_cancel(context);
}

static enum gm_status pool_contexts_and_folder_open(struct gm_private_pool *pool,
                                                    struct gm_call *call, const char *folder,
                                                    struct gm_error *err)
{
    pool->call = call;
    pool->log = forwarding_log_make(call);
    pool->context = pool->first_context = gm_call_context_new(call);
    pool->last_context = gm_call_context_new(call);
    if (pool->first_context == NULL || pool->last_context == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    GM_TRY(gm_call_cancel_hook_add(call, context_cancel, pool->context, err));
    return folder_open(pool, folder, err);
}

enum gm_status gm_private_pool_open_broker_only(struct gm_private_pool *pool, struct gm_call *call,
                                                const char *folder, bool only_looks,
                                                struct gm_error *err)
{
    const enum gm_status status = pool_contexts_and_folder_open(pool, call, folder, err);
    if (status != GM_BUSY)
        return status == GM_OK ? broker_start(pool, err) : status;
    if (!only_looks)
        return gm_error_set(err, status, "%s: a run is using this folder; stop it first", folder);
    pool->processes.pool = &pool->pool;
    GM_TRY(gm_pool_attach(&pool->processes, err));
    return broker_dial(pool, err);
}

enum gm_status gm_private_pool_open(struct gm_private_pool *pool, struct gm_call *call,
                                    const char *folder, const struct gm_host_need *need,
                                    struct gm_error *err)
{
    GM_TRY(pool_contexts_and_folder_open(pool, call, folder, err));
    struct gm_hosts_config config = {.folder = pool->pool.keys,
                                     .vouches = gm_args_has(&call->args, "--vouch"),
                                     .need = *need,
                                     .log = &pool->log,
                                     .stop = call->cancelled};
    gm_hosts_config_from_args(&config, &call->args);
    GM_TRY(gm_hosts_open(&config, &pool->hosts, err));
    for (size_t i = 0; i < config.count; i++)
        GM_TRY(gm_pool_host_remember(
            pool->pool.keys,
            gm_ssh_argument_make_absolute(config.names[i], (char[GM_SSH_TEXT_CHARS]){0}), err));
    GM_TRY(broker_start(pool, err));
    return gm_hosts_vouched_find(pool->hosts, pool->broker, err);
}

enum gm_status gm_private_pool_status_convert(struct gm_private_pool *pool, gradmill_status status,
                                              struct gm_error *err)
{
    if (status == GRADMILL_OK)
        return GM_OK;
    if (status == GRADMILL_CANCELLED && !atomic_load(pool->call->cancelled)) {
        if (pool->hosts != NULL && !pool->is_released)
            GM_TRY(gm_hosts_enough_check(pool->hosts, err));
        if (atomic_load(&pool->has_failed))
            return gm_error_set(err, pool->failure.status, "%s", pool->failure.text);
    }
    return gm_error_set(err, (enum gm_status)status, "%s", gradmill_context_error(pool->context));
}

bool gm_private_pool_hosts_release(struct gm_private_pool *pool, enum gm_hosts_end end)
{
    const bool has_broker = pool->has_supervisor && !atomic_load(&pool->has_failed);
    if (pool->call == NULL || pool->is_released)
        return has_broker;
    pool->is_released = true;
    gm_call_cancel_hook_remove(pool->call);
    gm_hosts_close(pool->hosts, has_broker || end == GM_HOSTS_PAUSE ? end : GM_HOSTS_DONE);
    pool->context = pool->last_context;
    if (has_broker)
        gm_buyer_fail_fast_enable(pool->broker);
    return has_broker;
}

/* The keys are removed last, since a pool that was left without them would block the next run. */
static void files_remove(const struct gm_pool *pool)
{
    if (pool->folder[0] != '\0')
        gm_tree_remove(pool->folder);
    if (pool->keys[0] != '\0')
        gm_tree_remove(pool->keys);
}

void gm_private_pool_close(struct gm_private_pool *pool, enum gm_hosts_end end)
{
    if (pool->call == NULL)
        return;
    (void)gm_private_pool_hosts_release(pool, end);
    atomic_store(&pool->closing, true);
    if (pool->has_supervisor)
        (void)pthread_join(pool->supervisor, NULL);
    else
        gm_pool_stop(&pool->processes);
    gm_hosts_free(pool->hosts);
    gm_buyer_close(pool->broker);
    gradmill_context_free(pool->first_context);
    gradmill_context_free(pool->last_context);
    if (pool->is_open)
        gm_pool_close(&pool->pool);
    if (pool->is_spent)
        files_remove(&pool->pool);
}
