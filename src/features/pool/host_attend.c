/* The thread that serves one SSH host. It carries out the orders of the state machine in
   host_life.c, and decides nothing itself. */
#include <stdio.h>
#include <string.h>

#include "features/pool/host.h"
#include "features/pool/host_life.h"
#include "foundations/base/file.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

enum {
    BEAT_MS = 500,
    LOG_BEATS = 30000 / BEAT_MS,
    /* Give up after this many unanswered heartbeats, even if ssh's keepalives still get replies. */
    DEAF_BEATS = 60000 / BEAT_MS,
    DRAIN_BEATS =
        /* This is three times the upload of an 8B adapter's state at 20 Mbit/s. */
    600000 / BEAT_MS,
    NAP_MS = 20,
    WORDS_CHARS = 64,
    ARGUMENTS_CHARS = 8192,
    KEY_BYTES_MAX = 4096,
};

/* After a half-open connection, the host's sshd keeps that tunnel's port for minutes or hours. So
   each host has several ports, which its worker tries in turn as it would try standby brokers. They
   are derived from the host's key, and lie below Linux's ephemeral ports. */
enum { PORTS = 8, PORT_FIRST = 20000, PORT_SPAN = 12000 };

static uint32_t tunnel_port_of(const struct gm_host *host, uint32_t index)
{
    return PORT_FIRST + gm_load_u32(host->key.bytes) % PORT_SPAN + index;
}

/* Sleeps until `due_ms`. It fails early if the host is banned or the pool stops. */
static enum gm_status pause_until(const struct gm_host *host, uint64_t due_ms, struct gm_error *err)
{
    for (;; gm_clock_wait_ms(NAP_MS)) {
        GM_TRY(gm_host_ban_check(host, err));
        if (atomic_load(host->remote.link.stop))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        if (gm_clock_monotonic_ms() >= due_ms)
            return GM_OK;
    }
}

/* ---- connecting ---- */

static enum gm_status tunnel_open(struct gm_host *host, struct gm_error *err)
{
    const char *target = host->hosts->line.address + strlen("tcp://");
    for (uint32_t tried = 0; tried < PORTS; tried++) {
        const enum gm_status status =
            gm_ssh_forward(&host->remote.link, tunnel_port_of(host, host->port_index), target, err);
        host->had_tunnel |= status == GM_OK;
        if (status != GM_REFUSED)
            return status;
        host->port_index = (host->port_index + 1) % PORTS;
    }
    if (host->had_tunnel)
        return gm_error_set(err, GM_BUSY, "earlier connections still hold the tunnel's ports");
    return gm_error_set(err, GM_REFUSED,
                        "its SSH server allows no reverse tunnel to the ports from %u on: see "
                        "AllowTcpForwarding in its sshd_config, and the options in authorized_keys",
                        tunnel_port_of(host, 0));
}

static enum gm_life_task task_parse(const char *word)
{
    static const char *const words[] = {[GM_LIFE_TASK_NONE] = "none",
                                        [GM_LIFE_TASK_RUNS] = "runs",
                                        [GM_LIFE_TASK_ELSEWHERE] = "elsewhere",
                                        [GM_LIFE_TASK_SILENT] = "silent",
                                        [GM_LIFE_TASK_KILLED] = "killed"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (strcmp(word, words[i]) == 0)
            return (enum gm_life_task)i;
    }
    return GM_LIFE_TASK_NONE;
}

/* Stores one line of the replies to host.sh's `greet`, `start` and `clean` in a gm_life_event. */
static void host_reply_parse(void *ctx, const char *name, const char *value)
{
    struct gm_life_event *event = ctx;
    struct gm_life_greeting *greeting = &event->greeting;
    char *word = strcmp(name, "node") == 0     ? greeting->node
                 : strcmp(name, "boot") == 0   ? greeting->boot
                 : strcmp(name, "origin") == 0 ? greeting->origin
                                               : NULL;
    if (word != NULL)
        gm_plain_copy(word, GM_HOST_WORD_CHARS,
                      (struct gm_bytes){(const uint8_t *)value, strlen(value)});
    if (strcmp(name, "task") == 0)
        greeting->task = task_parse(value);
    greeting->removed_count += strcmp(name, "removed") == 0;
    greeting->logind_kills |= strcmp(name, "logind") == 0;
    event->has_evicted |= strcmp(name, "evicted") == 0;
    event->is_idle |= strcmp(name, "idle") == 0;
}

/* ---- the remote task: first the download of the base model, and then the worker ---- */

struct task {
    struct gm_host *host;
    bool runs, is_worker;
    bool has_succeeded, saw_worker;
    uint32_t unanswered;              /* This counts consecutive unanswered heartbeats. */
    char log[GM_ERROR_TEXT_SIZE / 2]; /* This is the last line of the task's log. */
};

static void task_status_parse(void *ctx, const char *name, const char *value)
{
    struct task *task = ctx;
    if (strcmp(name, "log") == 0) {
        (void)snprintf(task->log, sizeof task->log, "%s", value);
        return;
    }
    task->runs = strcmp(name, "running") == 0;
    task->is_worker = gm_text_word_find(value, "worker") != NULL;
    task->has_succeeded = gm_text_word_find(value, "0") != NULL;
    task->saw_worker |= task->runs && task->is_worker;
    task->unanswered = 0;
    atomic_store(&task->host->heard_ms,
                 task->runs && task->is_worker ? gm_clock_monotonic_ms() : 0);
}

/* Exchanges heartbeats with the host until its task ends. Heartbeats are counted rather than timed,
   so that a suspend of this machine does not look like silence from the host. */
static enum gm_status heartbeats_exchange(struct task *task, struct gm_ssh_process *watch,
                                          bool stops, struct gm_error *err)
{
    struct gm_host *host = task->host;
    struct gm_remote_reader reader = {.take = task_status_parse, .ctx = task};
    for (uint32_t beats = 0; !(stops && beats == DRAIN_BEATS); beats++) {
        const char *beat = beats % LOG_BEATS == LOG_BEATS - 1 ? "log\n" : "beat\n";
        beat = stops && beats == 0 ? "stop\n" : beat;
        if (watch->input.size_bytes == 0)
            watch->input = (struct gm_bytes){(const uint8_t *)beat, strlen(beat)};
        if (task->unanswered++ == DEAF_BEATS)
            return gm_error_set(err, GM_TIMEOUT, "it does not answer");
        for (const uint64_t due_ms = gm_clock_monotonic_ms() + BEAT_MS;
             gm_clock_monotonic_ms() < due_ms;) {
            const bool runs =
                gm_ssh_process_step(watch, NAP_MS, gm_remote_output_line_parse, &reader);
            GM_TRY(pause_until(host, 0, err));
            GM_TRY(gm_ssh_link_check(&host->remote.link, err));
            if (!task->runs)
                return GM_OK;
            if (!runs)
                return gm_error_set(err, GM_PEER, "the connection is lost");
        }
        if (!task->is_worker && task->log[0] != '\0') /* Show a download's progress. */
            gm_host_log(host, GM_LOG_INFO, "%s", task->log);
        task->log[0] = '\0';
    }
    return gm_error_set(err, GM_LIMIT, "its worker has not handed in its steps in ten minutes");
}

/* Waits until neither a worker nor a download runs on the host. With `stops`, it is first asked to
   end. */
static enum gm_status task_watch(struct gm_host *host, bool stops, struct task *out,
                                 struct gm_error *err)
{
    struct gm_ssh_process watch = {.is_open = false};
    *out = (struct task){.host = host, .runs = true};
    GM_TRY(gm_remote_start(&host->remote, "watch", &watch, err));
    const enum gm_status status = heartbeats_exchange(out, &watch, stops, err);
    gm_ssh_process_end(&watch);
    return status;
}

/* `arguments` has one command-line argument on each line. */
static enum gm_status task_start(struct gm_host *host, const char *task, const char *arguments,
                                 struct gm_life_event *event, struct gm_error *err)
{
    char words[WORDS_CHARS];
    struct gm_remote_reader reader = {.take = host_reply_parse, .ctx = event};
    (void)snprintf(words, sizeof words, "start %s %s", host->program, task);
    return gm_remote_run(&host->remote, words,
                         (struct gm_bytes){(const uint8_t *)arguments, strlen(arguments)}, &reader,
                         err);
}

static enum gm_status base_pull(struct gm_host *host, struct gm_life_event *event,
                                struct gm_error *err)
{
    const struct gm_host_need *need = &host->hosts->config.need;
    char arguments[ARGUMENTS_CHARS] = "", text[GM_HOST_WORD_CHARS];
    struct task task;
    gm_text_append(arguments, sizeof arguments, "HF_ENDPOINT=%.1000s\npull\n%s@%s\n",
                   gm_hosts_hub_url(), need->base.name, need->base.revision);
    if (host->facts.hub.held_bytes < need->download_bytes)
        gm_host_log(host, GM_LOG_INFO, "fetching %s from the Hub (%s)", need->base.name,
                    gm_text_from_size(text, need->download_bytes));
    GM_TRY(task_start(host, "pull", arguments, event, err));
    GM_TRY(task_watch(host, false, &task, err));
    if (!task.has_succeeded)
        gm_host_log(host, GM_LOG_WARN,
                    "the base goes through the tunnel (%s), because the host cannot fetch it from "
                    "the Hub: %s",
                    gm_host_upload_time(need->tunnel_bytes, text), task.log);
    return GM_OK;
}

/* Appends the worker's key as KEY= lines, which host.sh passes to the worker on file descriptor
   3. */
static enum gm_status key_append(const struct gm_host *host, char arguments[static ARGUMENTS_CHARS],
                                 struct gm_error *err)
{
    struct gm_buf key;
    gm_buf_init(&key, KEY_BYTES_MAX);
    const enum gm_status status = gm_file_read(host->key_path, &key, err);
    for (size_t i = 0; status == GM_OK && i < key.size_bytes; i++)
        gm_text_append(arguments, ARGUMENTS_CHARS, "%s%c",
                       i == 0 || key.data[i - 1] == '\n' ? "KEY=" : "", key.data[i]);
    gm_buf_fini(&key);
    return status;
}

/* The worker may use 90 % of the disk, since --disk's default of a quarter of the free space is
   meant for machines that their owners also use. */
static enum gm_status worker_start(struct gm_host *host, struct gm_life_event *event,
                                   struct gm_error *err)
{
    const struct gm_hosts *hosts = host->hosts;
    const struct gm_host_disk *disk = &host->facts.work;
    char arguments[ARGUMENTS_CHARS] = "", key[GM_KEY_HEX_SIZE];
    gm_text_append(arguments, sizeof arguments, "worker\n--join\nbroker %s at ",
                   gm_key_public_hex(key, &hosts->line.broker));
    for (uint32_t i = 0; i < PORTS; i++)
        gm_text_append(arguments, sizeof arguments, "%stcp://127.0.0.1:%u", i > 0 ? "," : "",
                       tunnel_port_of(host, (host->port_index + i) % PORTS));
    gm_text_append(arguments, sizeof arguments,
                   "\n--key\n/proc/self/fd/3\n--dir\nworker\n--priority\nnormal\n--label\n%s\n"
                   "--disk\n%llu\n",
                   host->remote.link.name,
                   (unsigned long long)(disk->free_bytes + disk->held_bytes) / 10 * 9);
    if (strstr(host->worker_words, "--device\n") == NULL)
        gm_text_append(arguments, sizeof arguments, "--device\n%s\n",
                       host->devices.gpu_count > 0 ? "gpus" : "cpu");
    gm_text_append(arguments, sizeof arguments, "%s", host->worker_words);
    /* The hosts are the operator's own, so they take unpaid tasks too. */
    gm_text_append(arguments, sizeof arguments, "--no-paid-only\n");
    if (hosts->config.hub != NULL)
        gm_text_append(arguments, sizeof arguments, "--hub\n%.*s\n",
                       (int)strcspn(hosts->config.hub, "\n"), hosts->config.hub);
    GM_TRY(key_append(host, arguments, err));
    return task_start(host, "worker", arguments, event, err);
}

static enum gm_status worker_watch(struct gm_host *host, bool stops, struct gm_life_event *event,
                                   struct gm_error *err)
{
    struct task task;
    const enum gm_status status = task_watch(host, stops, &task, err);
    event->saw_worker = task.saw_worker;
    memcpy(event->log, task.log, sizeof event->log);
    return status;
}

/* ---- the thread ---- */

static enum gm_status lifecycle_order_execute(struct gm_host *host, enum gm_life_order order,
                                              struct gm_life_event *event, struct gm_error *err)
{
    struct gm_remote_reader reader = {.take = host_reply_parse, .ctx = event};
    switch (order) {
    case GM_LIFE_LOGIN:
        return gm_ssh_login(&host->remote.link, NULL, NULL, err);
    case GM_LIFE_TUNNEL:
        return tunnel_open(host, err);
    case GM_LIFE_GREET:
        return gm_remote_greet(&host->remote, &reader, err);
    case GM_LIFE_CHECK:
        GM_TRY(gm_host_program_ensure(host, err));
        return gm_host_devices_inspect(host, err);
    case GM_LIFE_AWAIT:
        while (!atomic_load(&host->hosts->serving))
            GM_TRY(pause_until(host, gm_clock_monotonic_ms() + NAP_MS, err));
        return GM_OK;
    case GM_LIFE_WATCH:
    case GM_LIFE_DRAIN:
        return worker_watch(host, order == GM_LIFE_DRAIN, event, err);
    case GM_LIFE_EQUIP:
        return gm_host_program_ensure(host, err);
    case GM_LIFE_PULL:
        return base_pull(host, event, err);
    case GM_LIFE_START:
        return worker_start(host, event, err);
    case GM_LIFE_CLEAN:
        return gm_remote_run(&host->remote, "clean", (struct gm_bytes){0}, &reader, err);
    case GM_LIFE_NONE:
    case GM_LIFE_QUIT:
        break;
    }
    return GM_OK;
}

static void pool_state_read(struct gm_host *host, const struct gm_life *life,
                            struct gm_life_event *out)
{
    const struct gm_hosts *hosts = host->hosts;
    out->is_linked = gm_ssh_link_check(&host->remote.link, NULL) == GM_OK;
    out->is_serving = atomic_load(&hosts->serving);
    out->is_lasting = hosts->config.tolerant || (out->is_serving && hosts->needed == 0);
    out->has_arrived = atomic_load(&host->arrived);
    out->is_banned = atomic_load(&host->banned);
    out->is_ending = life->only_cleans || atomic_load(&hosts->ending);
    out->end = !life->only_cleans && out->is_ending ? hosts->end : GM_HOSTS_DONE;
}

/* Publishes the host's phase and failure to the other threads. */
static void host_phase_publish(struct gm_host *host, const struct gm_life *life)
{
    static const atomic_bool never = false;
    if (life->is_leaving)
        host->remote.link.stop = &never;
    if (atomic_load(&host->phase) == GM_HOST_LOST)
        return;
    if (life->is_lost) {
        host->failure = life->failure;
        atomic_store(&host->heard_ms, 0);
        atomic_store(&host->phase, GM_HOST_LOST);
    } else if (life->is_checked) {
        atomic_store(&host->phase, GM_HOST_CHECKED);
    }
}

/* Runs the host's state machine to its end. The caller has made the first login, since that may
   need the terminal. */
static void host_lifecycle_run(struct gm_host *host, struct gm_life *life)
{
    struct gm_life_orders orders = {.order = GM_LIFE_NONE};
    while (orders.order != GM_LIFE_QUIT) {
        struct gm_life_event event = {.result.status = GM_OK};
        enum gm_status status = GM_OK;
        if (orders.order == GM_LIFE_LOGIN)
            gm_ssh_logout(&host->remote.link);
        if (orders.due_ms > gm_clock_monotonic_ms())
            status = pause_until(host, orders.due_ms, &event.result);
        if (status == GM_OK)
            status = lifecycle_order_execute(host, orders.order, &event, &event.result);
        event.result.status = status;
        pool_state_read(host, life, &event);
        gm_life_step(life, &event, gm_clock_monotonic_ms(), &orders);
        for (size_t i = 0; i < orders.note_count; i++)
            gm_host_log(host, orders.notes[i].level, "%s", orders.notes[i].text);
        host_phase_publish(host, life);
    }
    atomic_store(&host->heard_ms, 0);
    gm_ssh_logout(&host->remote.link);
}

enum gm_status gm_host_clean(struct gm_host *host, struct gm_error *err)
{
    struct gm_life life = {.only_cleans = true};
    host_lifecycle_run(host, &life);
    *err = life.failure;
    return life.failure.status;
}

void *gm_host_main(void *arg)
{
    struct gm_host *host = arg;
    const struct gm_hosts *hosts = host->hosts;
    struct gm_life life = {.has_broker = hosts->line.address[0] != '\0',
                           .has_base = hosts->config.need.base.name[0] != '\0'};
    host_lifecycle_run(host, &life);
    return NULL;
}
