#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/buying/calls.h"
#include "features/pool/calls.h"
#include "features/pool/host.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/random.h"

enum {
    NAP_MS = 20,
    ARRIVAL_POLL_MS = 100,
    BAN_POLL_MS = 1000,
    STRAGGLERS_MS = 10000,
    LATE_MS = 60000,
    SILENT_MS = 3000,
    LONE_MS = 5000
};

#define GROUP       "ssh-hosts" /* This group marks the hosts' keys among a pool's members. */
#define LONE_REMEDY "name another second host, or add --vouch if you trust this one"

void gm_host_log(const struct gm_host *host, enum gm_log_level level, const char *format, ...)
{
    char text[2 * GM_ERROR_TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    gm_log(host->hosts->config.log, level, "%s: %s", host->remote.link.name, text);
}

static enum gm_status error_prefix_with_host(const struct gm_host *host, enum gm_status status,
                                             struct gm_error *err)
{
    return status == GM_OK || status == GM_CANCELLED
               ? status
               : gm_error_at(err, status, "%s", host->remote.link.name);
}

enum gm_status gm_host_ban_check(const struct gm_host *host, struct gm_error *err)
{
    return atomic_load(&host->banned)
               ? gm_error_set(err, GM_UNTRUSTED,
                              "it is banned, and gets no new key; use another machine")
               : GM_OK;
}

static enum gm_status sleep_and_stop_check(const struct gm_hosts *hosts, struct gm_error *err)
{
    gm_clock_wait_ms(NAP_MS);
    return atomic_load(hosts->config.stop) ? gm_error_set(err, GM_CANCELLED, "stopped") : GM_OK;
}

/* ---- logging in ---- */

const char *gm_hosts_hub_url(void)
{
    const char *hub = getenv("HF_ENDPOINT");
    return hub != NULL && hub[0] != '\0' && strpbrk(hub, "@\n") == NULL ? hub
                                                                        : "https://huggingface.co";
}

void gm_hosts_config_from_args(struct gm_hosts_config *config, const struct gm_args *args)
{
    const char *name;
    for (size_t at = 0; (name = gm_args_next(args, "--ssh", &at)) != NULL;)
        config->names[config->count++] = name;
    for (size_t at = 0; (name = gm_args_next(args, "--device", &at)) != NULL;)
        gm_hosts_device_add(config, name);
    config->threads = gm_args_given(args, "--threads");
}

/* Returns the path of the file that stores the name which the user last gave to this key's host. */
static const char *host_name_file_path(const struct gm_hosts *hosts, const char *key,
                                       char out[static GM_PATH_MAX])
{
    out[0] = '\0';
    gm_text_append(out, GM_PATH_MAX, "%s/hosts/%s.name", hosts->config.folder, key);
    return out;
}

static enum gm_status host_name_store(const struct gm_host *host, struct gm_error *err)
{
    char key[GM_KEY_HEX_SIZE], path[GM_PATH_MAX];
    const char *name = host->remote.link.name;
    return gm_file_write(host_name_file_path(host->hosts, gm_key_public_hex(key, &host->key), path),
                         0600, (struct gm_bytes){(const uint8_t *)name, strlen(name)}, err);
}

/* Sets the path of the host's key file. `user` is empty for the key that all users at the host's
   address share. */
static void key_path_make(struct gm_host *host, const char *user)
{
    char place[GM_SSH_PLACE_CHARS + GM_SSH_NAME_CHARS] = "", name[GM_REMOTE_ID_CHARS];
    gm_text_append(place, sizeof place, "%s%s", host->remote.link.address, user);
    const struct gm_hash hash = gm_blake3(place, strlen(place));
    gm_hex_encode(name, hash.bytes, GM_REMOTE_ID_BYTES);
    host->key_path[0] = '\0';
    gm_text_append(host->key_path, sizeof host->key_path, "%s/hosts/%s.key",
                   host->hosts->config.folder, name);
}

/* Finds or creates the host's key. It is made on this machine and stored by the host's resolved
   address, so a host cannot get a second key, and a ban survives a reboot, another alias and
   another account. Only users that were named together at one address have separate keys, which
   they keep when named alone. */
static enum gm_status key_find(struct gm_host *host, struct gm_error *err)
{
    struct gm_key key;
    gm_random_fill(host->key.bytes, sizeof host->key.bytes);
    if (host->hosts->config.folder != NULL) {
        key_path_make(host, host->remote.link.user);
        if (!host->shares_address && !gm_path_exists(host->key_path))
            key_path_make(host, "");
        /* The worker of an interrupted command may still hold a lease, so its silence counts as an
           outage. */
        if (!host->hosts->config.tolerant && gm_path_exists(host->key_path))
            atomic_store(&host->heard_ms, 1);
        GM_TRY(gm_join_key_ensure(host->key_path, &key, err));
        host->key = key.public_key;
        gm_key_wipe(&key);
        GM_TRY(host_name_store(host, err));
    }
    gm_hex_encode(host->remote.id, host->key.bytes, GM_REMOTE_ID_BYTES);
    return GM_OK;
}

static void ssh_line_show(void *host, const char *line)
{
    gm_host_log(host, GM_LOG_INFO, "%s", line);
}

/* Warns if logging in again would need a prompt. ssh prompts on the terminal directly, so only a
   second login can show that. */
static void reconnection_try(const struct gm_host *host)
{
    char socket[GM_PATH_MAX] = "";
    struct gm_ssh_link trial = host->remote.link;
    struct gm_error err;
    gm_text_append(socket, sizeof socket, "%s/try", trial.folder);
    trial.socket = socket;
    trial.master.is_open = false;
    if (gm_ssh_login(&trial, NULL, NULL, &err) == GM_REFUSED)
        gm_host_log(host, GM_LOG_WARN,
                    "a login without a prompt is refused, so a cut link could not be restored: add "
                    "your key to an agent (ssh-add), or to the host (ssh-copy-id)");
    gm_ssh_logout(&trial);
}

enum gm_status gm_hosts_open(const struct gm_hosts_config *config, struct gm_hosts **out,
                             struct gm_error *err)
{
    struct gm_hosts *hosts = gm_mem_new(1, sizeof *hosts + config->count * sizeof *hosts->all);
    *out = hosts;
    if (hosts == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    hosts->config = *config;
    for (size_t i = 0; i < config->count; i++) {
        hosts->all[i].hosts = hosts;
        hosts->all[i].argument = config->names[i];
        hosts->all[i].remote.link.stop = config->stop;
        GM_TRY(gm_host_open(&hosts->all[i], err));
    }
    /* Keys are chosen only now, since a later host may share an earlier one's address. */
    for (size_t i = 0; i < config->count; i++)
        GM_TRY(key_find(&hosts->all[i], err));
    GM_TRY(gm_portable_read(&hosts->portable, err));
    for (struct gm_host *host = hosts->all; host < hosts->all + config->count; host++) {
        /* In a tolerant pool a failed login is ignored here, since the host's thread retries and
           reports it. */
        const enum gm_status status = gm_ssh_login(&host->remote.link, ssh_line_show, host, err);
        if (!config->tolerant || status == GM_CANCELLED)
            GM_TRY(error_prefix_with_host(host, status, err));
        if (status == GM_OK && config->folder != NULL && !config->tolerant)
            reconnection_try(host);
    }
    return GM_OK;
}

/* ---- checking ---- */

static enum gm_status host_failure_get(const struct gm_host *host, struct gm_error *err)
{
    if (gm_host_ban_check(host, err) == GM_OK)
        *err = host->failure;
    return error_prefix_with_host(host, err->status, err);
}

enum gm_status gm_hosts_check(struct gm_hosts *hosts, const char *line, struct gm_error *err)
{
    struct gm_host *end = hosts->all + hosts->config.count;
    if (line != NULL)
        GM_TRY(gm_join_line_parse(line, &hosts->line, err));
    for (struct gm_host *host = hosts->all; host < end; host++) {
        host->remote.link.stop = &hosts->ending;
        host->has_thread = pthread_create(&host->thread, NULL, gm_host_main, host) == 0;
        if (!host->has_thread)
            return gm_error_set(err, GM_NO_MEMORY, "cannot start a thread");
    }
    for (bool waits = !hosts->config.tolerant; waits;) {
        GM_TRY(sleep_and_stop_check(hosts, err));
        waits = false;
        for (const struct gm_host *host = hosts->all; host < end; host++) {
            const enum gm_host_phase phase = atomic_load(&host->phase);
            if (phase == GM_HOST_LOST)
                return host_failure_get(host, err);
            waits |= phase == GM_HOST_CHECKING;
        }
    }
    for (const struct gm_host *host = hosts->all; host < end && !hosts->config.tolerant; host++) {
        for (const struct gm_host *other = hosts->all; other < host; other++)
            GM_TRY(gm_host_compare(host, other, err));
    }
    return GM_OK;
}

const struct gm_host_devices *gm_hosts_devices(const struct gm_hosts *hosts, size_t index)
{
    return &hosts->all[index].devices;
}

enum gm_status gm_hosts_disks_check(const struct gm_hosts *hosts, const struct gm_host_need *need,
                                    struct gm_error *err)
{
    for (const struct gm_host *host = hosts->all; host < hosts->all + hosts->config.count; host++)
        GM_TRY(error_prefix_with_host(host, gm_host_disks_check(host, need, err), err));
    return GM_OK;
}

/* ---- the broker ---- */

static struct gm_host *host_with_key(struct gm_hosts *hosts, const char *hex)
{
    char key[GM_KEY_HEX_SIZE];
    for (struct gm_host *host = hosts->all; host < hosts->all + hosts->config.count; host++) {
        if (strcmp(gm_key_public_hex(key, &host->key), hex) == 0)
            return host;
    }
    return NULL;
}

static enum gm_status broker_members_request(struct gm_hosts *hosts, const char *action,
                                             const char *who, gradmill_options options,
                                             struct gm_error *err)
{
    gradmill_context *context = hosts->watch_context;
    const gradmill_status status =
        gm_broker_members_call(context, hosts->broker, action, who, options);
    return status == GRADMILL_OK
               ? GM_OK
               : gm_error_set(err, (enum gm_status)status, "%s", gradmill_context_error(context));
}

static void unused_host_warn(const struct gm_hosts *hosts, const char *key)
{
    char path[GM_PATH_MAX];
    struct gm_buf name;
    gm_buf_init(&name, GM_SSH_NAME_CHARS);
    if (gm_file_read(host_name_file_path(hosts, key, path), &name, NULL) == GM_OK)
        gm_log(hosts->config.log, GM_LOG_WARN,
               "%.*s is no longer used. It may keep the job's data for 12 hours, and if you rent "
               "it, the rent still runs",
               (int)name.size_bytes, (const char *)name.data);
    gm_buf_fini(&name);
}

/* Records which of the current hosts are banned, and removes the keys of hosts that are no longer
   used. */
static enum gm_status members_bans_sync_and_prune(struct gm_hosts *hosts, const json_t *rows,
                                                  struct gm_error *err)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const gradmill_record row = {.object = json_array_get(rows, i)};
        const char *key = gradmill_record_text(&row, "key");
        const bool is_banned = strcmp(gradmill_record_text(&row, "state"), "banned") == 0 ||
                               gradmill_record_number(&row, "proven_liar") == 1;
        struct gm_host *host = host_with_key(hosts, key);
        if (host != NULL && is_banned) {
            atomic_store(&host->banned, true);
            gm_host_log(host, GM_LOG_WARN, "it is left out, because it is banned");
        } else if (host == NULL && !is_banned &&
                   strcmp(gradmill_record_text(&row, "groups.0"), GROUP) == 0) {
            unused_host_warn(hosts, key);
            GM_TRY(broker_members_request(hosts, "remove", key, NULL, err));
        }
    }
    return GM_OK;
}

enum gm_status gm_hosts_vouched_find(struct gm_hosts *hosts, gradmill_broker *broker,
                                     struct gm_error *err)
{
    hosts->broker = broker;
    hosts->watch_context = gradmill_context_new(NULL, NULL);
    if (hosts->watch_context == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    GM_TRY(broker_members_request(hosts, "list", NULL, NULL, err));
    const json_t *rows =
        json_object_get(gradmill_context_result(hosts->watch_context)->object, "rows");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const gradmill_record row = {.object = json_array_get(rows, i)};
        struct gm_host *host = host_with_key(hosts, gradmill_record_text(&row, "key"));
        if (host != NULL)
            host->is_vouched = gradmill_record_number(&row, "vouched") == 1;
    }
    for (struct gm_host *host = hosts->all; host < hosts->all + hosts->config.count; host++) {
        if (host->is_vouched && !hosts->config.vouches)
            gm_host_log(host, GM_LOG_INFO, "you have vouched for it before");
        host->is_vouched |= hosts->config.vouches;
    }
    return GM_OK;
}

bool gm_hosts_is_vouched(const struct gm_hosts *hosts, size_t index)
{
    return hosts->all[index].is_vouched;
}

static enum gm_status keys_admit(struct gm_hosts *hosts, struct gm_error *err)
{
    const char *const traits[] = {"role=worker", "group=" GROUP,
                                  hosts->config.vouches ? "vouch" : NULL, NULL};
    char key[GM_KEY_HEX_SIZE];
    GM_TRY(broker_members_request(hosts, "list", NULL, NULL, err));
    json_t *listing = json_incref(gradmill_context_result(hosts->watch_context)->object);
    const enum gm_status status =
        members_bans_sync_and_prune(hosts, json_object_get(listing, "rows"), err);
    json_decref(listing);
    GM_TRY(status);
    for (struct gm_host *host = hosts->all; host < hosts->all + hosts->config.count; host++) {
        if (!atomic_load(&host->banned))
            GM_TRY(broker_members_request(hosts, "add", gm_key_public_hex(key, &host->key), traits,
                                          err));
    }
    return GM_OK;
}

/* Updates which hosts have joined or are banned, and returns whether one has yet to join. The
   broker is asked, since a cheating host would not report its own ban. */
static bool worker_states_poll(struct gm_hosts *hosts, gradmill_context *context)
{
    bool awaits = false;
    (void)gm_broker_workers_call(context, hosts->broker);
    const json_t *rows = json_object_get(gradmill_context_result(context)->object, "workers");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const gradmill_record row = {.object = json_array_get(rows, i)};
        struct gm_host *host = host_with_key(hosts, gradmill_record_text(&row, "worker"));
        if (host != NULL && gradmill_record_number(&row, "devices") > 0)
            atomic_store(&host->arrived, true);
        if (host != NULL && gradmill_record_text(&row, "banned")[0] != '\0' &&
            !atomic_exchange(&host->banned, true))
            gm_host_log(host, GM_LOG_WARN, "the broker has banned it: %s",
                        gradmill_record_text(&row, "why"));
    }
    for (const struct gm_host *host = hosts->all; host < hosts->all + hosts->config.count; host++)
        awaits |= !atomic_load(&host->arrived) && atomic_load(&host->heard_ms) != 0;
    return awaits;
}

static bool host_is_lost_or_banned(const struct gm_host *host)
{
    return atomic_load(&host->banned) || atomic_load(&host->phase) == GM_HOST_LOST;
}

/* Returns how many of the needed hosts this one stands for. */
static size_t host_worth(const struct gm_host *host)
{
    return host_is_lost_or_banned(host) ? 0 : host->is_vouched ? host->hosts->needed : 1;
}

/* Returns the only host that still answers, if its steps need a second one. */
static const struct gm_host *lone_host_find(const struct gm_hosts *hosts, uint64_t now_ms)
{
    const struct gm_host *last = NULL;
    size_t worth = 0;
    for (const struct gm_host *host = hosts->all; host < hosts->all + hosts->config.count; host++) {
        const bool is_silent =
            atomic_load(&host->arrived) && atomic_load(&host->heard_ms) + SILENT_MS < now_ms;
        if (!is_silent && !host_is_lost_or_banned(host)) {
            worth += host_worth(host);
            last = host;
        }
    }
    return worth < hosts->needed ? last : NULL;
}

/* A host that cannot be reached is tried for any time, so the user is told how to go on without it.
   `due_ms` is 0 while no host is alone, and UINT64_MAX after the warning. */
static void lone_host_warn(const struct gm_hosts *hosts, uint64_t *due_ms)
{
    const uint64_t now_ms = gm_clock_monotonic_ms();
    const struct gm_host *lone = lone_host_find(hosts, now_ms);
    if (lone == NULL || *due_ms == 0) {
        *due_ms = lone == NULL ? 0 : now_ms + LONE_MS;
    } else if (now_ms >= *due_ms) {
        *due_ms = UINT64_MAX;
        gm_host_log(
            lone, GM_LOG_WARN,
            "no other host answers, so nobody confirms its steps. If none comes back, press "
            "Ctrl-C, repeat the command without the lost host, and " LONE_REMEDY);
    }
}

static void *watcher_main(void *arg)
{
    struct gm_hosts *hosts = arg;
    struct gm_error err;
    uint64_t lone_due_ms = 0;
    for (uint64_t due_ms = 0; !atomic_load(&hosts->ending); gm_clock_wait_ms(NAP_MS)) {
        if (gm_clock_monotonic_ms() >= due_ms) {
            const bool awaits = worker_states_poll(hosts, hosts->watch_context);
            due_ms = gm_clock_monotonic_ms() + (awaits ? ARRIVAL_POLL_MS : BAN_POLL_MS);
        }
        if (gm_hosts_enough_check(hosts, &err) != GM_OK)
            gradmill_context_cancel(hosts->dependent);
        else
            lone_host_warn(hosts, &lone_due_ms);
    }
    return NULL;
}

enum gm_status gm_hosts_serve(struct gm_hosts *hosts, size_t needed, gradmill_context *dependent,
                              struct gm_error *err)
{
    hosts->needed = needed;
    hosts->dependent = dependent;
    GM_TRY(keys_admit(hosts, err));
    atomic_store(&hosts->serving, true);
    hosts->has_watcher = pthread_create(&hosts->watcher, NULL, watcher_main, hosts) == 0;
    return hosts->has_watcher ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "cannot start a thread");
}

enum gm_status gm_hosts_enough_check(const struct gm_hosts *hosts, struct gm_error *err)
{
    const struct gm_host *worst = NULL, *kept = NULL;
    size_t left = 0;
    for (const struct gm_host *host = hosts->all; host < hosts->all + hosts->config.count; host++) {
        left += host_worth(host);
        if (!host_is_lost_or_banned(host))
            kept = host;
        else if (worst == NULL || atomic_load(&host->banned))
            worst = host;
    }
    if (left >= hosts->needed || worst == NULL)
        return GM_OK;
    const enum gm_status status = host_failure_get(worst, err);
    if (kept != NULL)
        gm_text_append(err->text, sizeof err->text, "; only %s is left: " LONE_REMEDY,
                       kept->remote.link.name);
    return status;
}

enum gm_status gm_hosts_bans_check(struct gm_hosts *hosts, gradmill_context *context,
                                   struct gm_error *err)
{
    (void)worker_states_poll(hosts, context);
    for (const struct gm_host *host = hosts->all; host < hosts->all + hosts->config.count; host++) {
        if (atomic_load(&host->banned))
            return gm_hosts_enough_check(hosts, err);
    }
    return GM_OK;
}

/* Warns about workers that run but have not joined. A host that is still downloading its base model
   is skipped, since it reports its own progress. */
static void late_workers_warn(const struct gm_hosts *hosts)
{
    for (const struct gm_host *h = hosts->all; h < hosts->all + hosts->config.count; h++) {
        if (!host_is_lost_or_banned(h) && !atomic_load(&h->arrived) &&
            atomic_load(&h->heard_ms) != 0)
            gm_host_log(h, GM_LOG_WARN,
                        "its worker runs, but has not joined yet; see %s/%s/log there",
                        gm_remote_root(&h->remote, (char[GM_REMOTE_ROOT_CHARS]){0}), h->remote.id);
    }
}

enum gm_status gm_hosts_workers_await(struct gm_hosts *hosts, struct gm_error *err)
{
    uint64_t late_ms = gm_clock_monotonic_ms() + LATE_MS;
    for (uint64_t due_ms = UINT64_MAX; gm_clock_monotonic_ms() < due_ms;) {
        size_t arrived = 0, awaited = 0;
        GM_TRY(gm_hosts_enough_check(hosts, err));
        for (const struct gm_host *h = hosts->all; h < hosts->all + hosts->config.count; h++) {
            if (atomic_load(&h->arrived))
                arrived += host_worth(h);
            else
                awaited += !host_is_lost_or_banned(h);
        }
        if (arrived >= hosts->needed && awaited == 0)
            break;
        if (arrived >= hosts->needed && due_ms == UINT64_MAX)
            due_ms = gm_clock_monotonic_ms() + STRAGGLERS_MS;
        if (gm_clock_monotonic_ms() >= late_ms) {
            late_workers_warn(hosts);
            late_ms = gm_clock_monotonic_ms() + LATE_MS;
        }
        GM_TRY(sleep_and_stop_check(hosts, err));
    }
    return GM_OK;
}

bool gm_hosts_have_outage(struct gm_hosts *hosts, uint64_t now_ms)
{
    bool excused = false;
    for (struct gm_host *host = hosts->all; host < hosts->all + hosts->config.count; host++)
        excused |= gm_outage_should_report(&host->outage, atomic_load(&host->heard_ms), now_ms);
    return excused;
}

/* ---- shutdown ---- */

void gm_hosts_close(struct gm_hosts *hosts, enum gm_hosts_end end)
{
    if (hosts == NULL)
        return;
    hosts->end = end;
    atomic_store(&hosts->ending, true);
    gradmill_context_cancel(hosts->watch_context);
    if (hosts->has_watcher)
        (void)pthread_join(hosts->watcher, NULL);
    for (struct gm_host *host = hosts->all; host < hosts->all + hosts->config.count; host++) {
        if (host->has_thread)
            (void)pthread_join(host->thread, NULL);
        gm_ssh_link_close(&host->remote.link);
    }
    if (atomic_load(&hosts->serving))
        gm_log(hosts->config.log, GM_LOG_INFO,
               "if you rent %s, the rent still runs until you end it with your provider",
               hosts->config.count == 1 ? "this machine" : "these machines");
}

enum gm_status gm_hosts_clean(const struct gm_hosts_config *config, struct gm_error *err)
{
    struct gm_hosts_config tolerant = *config;
    struct gm_hosts *hosts;
    tolerant.tolerant = true;
    const enum gm_status opened = gm_hosts_open(&tolerant, &hosts, err);
    enum gm_status status = opened;
    for (size_t i = 0; opened == GM_OK && i < config->count; i++) {
        struct gm_error failure;
        const enum gm_status cleaned = gm_host_clean(&hosts->all[i], &failure);
        if (cleaned != GM_OK && status == GM_OK) {
            *err = failure;
            status = error_prefix_with_host(&hosts->all[i], cleaned, err);
        }
    }
    gm_hosts_close(hosts, GM_HOSTS_DONE);
    gm_hosts_free(hosts);
    return status;
}

void gm_hosts_free(struct gm_hosts *hosts)
{
    if (hosts == NULL)
        return;
    gradmill_context_free(hosts->watch_context);
    gm_portable_fini(&hosts->portable);
    gm_mem_free(hosts);
}
