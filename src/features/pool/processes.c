#include "features/pool/processes.h"

#include <signal.h>
#include <string.h>

#include "features/pool/executable.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/path.h"
#include "foundations/base/os/posix/native.h"
#include "foundations/base/text.h"
#include "foundations/http/server/http.h"

enum { POLL_MS = 100, IDLE_EXCUSE_MS = 10000, LINE_CHARS = 2048 };

static const char READY_LINE[] = "{\"event\":\"ready\"";

/* ---- the broker's log ---- */

/* Opens the broker's log, positioned where this run's output begins. */
static struct gm_file *log_open(const struct gm_pool_processes *p)
{
    char path[GM_PATH_MAX];
    struct gm_file *log;
    if (gm_file_open(gm_pool_path(p->pool, "broker.log", path), GM_FILE_READ | GM_FILE_STDIO, &log,
                     NULL) == GM_OK)
        (void)!gm_file_seek(log, p->log_start_bytes, NULL);
    return log;
}

/* Finds the last complete line of the broker's log that begins with `start`. */
static bool line_find(const struct gm_pool_processes *p, const char *start,
                      char out[static LINE_CHARS])
{
    char line[LINE_CHARS];
    bool found = false;
    struct gm_file *log = log_open(p);
    if (log == NULL)
        return false;
    while (fgets(line, sizeof line, gm_file_stdio(log)) != NULL) {
        char *end = strchr(line, '\n');
        if (end == NULL || strncmp(line, start, strlen(start)) != 0)
            continue;
        *end = '\0';
        memcpy(out, line, sizeof line);
        found = true;
    }
    gm_file_close(&log);
    return found;
}

static void warnings_show(const struct gm_pool_processes *p)
{
    static const char mark[] = " warn  broker: ";
    char line[LINE_CHARS];
    struct gm_file *log = log_open(p);
    if (log == NULL)
        return;
    while (fgets(line, sizeof line, gm_file_stdio(log)) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        const char *warning = strstr(line, mark);
        if (warning != NULL)
            gm_log(p->log, GM_LOG_WARN, "%s", warning + strlen(mark));
        else if (strstr(line, "gradmill broker: warning: --") == line)
            gm_log(p->log, GM_LOG_WARN, "%s", strchr(line, '-'));
    }
    gm_file_close(&log);
}

static bool broker_ready_line_read(struct gm_pool_processes *p)
{
    char line[LINE_CHARS];
    const char *address = "", *page = "";
    if (!line_find(p, READY_LINE, line))
        return false;
    json_t *ready = json_loads(line, 0, NULL);
    const bool whole = json_unpack(ready, "{s:s, s?s}", "address", &address, "page", &page) == 0;
    (void)snprintf(p->listening, sizeof p->listening, "%s", address);
    (void)snprintf(p->page, sizeof p->page, "%s", page);
    json_decref(ready);
    return whole;
}

/* Turns the broker's exit code and last error message into the pool's error. */
static enum gm_status broker_exit_error_set(const struct gm_pool_processes *p, struct gm_error *err)
{
    static const char verb[] = "gradmill broker: ";
    char line[LINE_CHARS];
    for (enum gm_status status = GM_USAGE; status <= GM_PREEMPTED; status++) {
        if (gm_status_exit_code(status) == p->broker.code && line_find(p, verb, line))
            return gm_error_set(err, status, "%s", line + strlen(verb));
    }
    return gm_error_set(err, GM_PEER, "the broker has ended with code %d; see %s/broker.log",
                        p->broker.code, p->pool->folder);
}

/* ---- starting ---- */

struct command {
    const char *words[GM_EXECUTABLE_ARGS_MAX + 1];
    size_t count; /* The count may exceed the array's size, which the caller reports as an error. */
};

static void word_add(struct command *command, const char *word)
{
    if (command->count++ < GM_EXECUTABLE_ARGS_MAX)
        command->words[command->count - 1] = word;
}

/* A value of NULL leaves the option out. */
static void option_add(struct command *command, const char *name, const char *value)
{
    if (value == NULL)
        return;
    word_add(command, name);
    word_add(command, value);
}

static void remembered_options_add(struct command *command, const struct gm_pool *pool)
{
    const char *name;
    json_t *values;
    json_object_foreach(pool->options, name, values)
    {
        const bool is_for_broker = gm_text_word_find("--ssh --device --threads", name) == NULL;
        if (json_array_size(values) == 0 && is_for_broker)
            word_add(command, name);
        for (size_t i = 0; i < json_array_size(values) && is_for_broker; i++)
            option_add(command, name, json_string_value(json_array_get(values, i)));
    }
}

/* Starts a child process. In a private pool, variables such as GRADMILL_STORE are removed, since
   they are meant for the user's own broker and would make the pool use that broker's state. */
static enum gm_status command_start(const struct gm_pool_processes *p, struct gm_child *child,
                                    const struct command *command, const char *log,
                                    struct gm_error *err)
{
    extern char **environ;
    size_t count = 0, kept = 0;
    while (environ[count] != NULL)
        count++;
    const char **variables = gm_mem_new(count + 1, sizeof *variables);
    if (variables == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (size_t i = 0; i < count; i++) {
        if (!p->is_private || strstr(environ[i], "GRADMILL_") != environ[i] ||
            strstr(environ[i], "GRADMILL_THREADS=") == environ[i])
            variables[kept++] = environ[i];
    }
    const enum gm_status status = gm_executable_start(child, command->words, variables, log, err);
    gm_mem_free((void *)variables);
    return status;
}

/* The user's options come last, so they override the defaults. */
static enum gm_status broker_start(struct gm_pool_processes *p, struct gm_error *err)
{
    const struct gm_pool *pool = p->pool;
    char key[GM_PATH_MAX], token[GM_PATH_MAX], log[GM_PATH_MAX], http[GM_ADDRESS_CHARS];
    char ledger[GM_PATH_MAX];
    struct command command = {{"broker", "--closed", "--json"}, 3};
    option_add(&command, "--dir", pool->folder);
    option_add(&command, "--key", gm_pool_key_path(pool, "broker.key", key));
    option_add(&command, "--house", pool->trusted_key);
    option_add(&command, "--listen", GM_POOL_LISTEN);
    option_add(&command, "--draw", "even");
    if (p->is_private) /* The transparency log goes with the keys, since it has a secret key too. */
        option_add(&command, "--log", gm_pool_key_path(pool, "log", ledger));
    if (!p->is_private && gm_http_possible()) {
        /* A pool with a custom port may share its machine with other pools, so its status page
           takes any free port. */
        const bool usual = gm_pool_option(pool, "--listen", NULL) == NULL;
        option_add(&command, "--http", usual ? "127.0.0.1:7780" : "127.0.0.1:0");
        option_add(&command, "--http-token", gm_pool_path(pool, "page.token", token));
    }
    remembered_options_add(&command, pool);
    /* A restarted broker keeps the ports that the system chose at first. */
    if (p->listening[0] != '\0')
        option_add(&command, "--listen", p->listening);
    if (p->page[0] != '\0') {
        const char *host = p->page + strlen("http://");
        (void)snprintf(http, sizeof http, "%.*s", (int)strcspn(host, "/"), host);
        option_add(&command, "--http", http);
    }
    if (command.count > GM_EXECUTABLE_ARGS_MAX)
        return gm_error_set(err, GM_USAGE, "too many options, with those of %s/up.json",
                            pool->folder);
    p->log_start_bytes = gm_path_size_bytes(gm_pool_path(pool, "broker.log", log));
    p->is_ready = false;
    return command_start(p, &p->broker, &command, log, err);
}

/* Starts the trusted worker with --no-segments, since a server without a GPU would slow a job down
   if it took training steps. */
static enum gm_status worker_start(struct gm_pool_processes *p, struct gm_error *err)
{
    char key[GM_PATH_MAX], folder[GM_PATH_MAX], log[GM_PATH_MAX];
    struct command command = {{"worker", "--no-segments"}, 2};
    option_add(&command, "--join", p->line);
    option_add(&command, "--key", gm_pool_key_path(p->pool, "trusted.key", key));
    option_add(&command, "--dir", gm_pool_path(p->pool, "trusted", folder));
    option_add(&command, "--device", "cpu");
    option_add(&command, "--priority", "normal");
    option_add(&command, "--hub", gm_pool_option(p->pool, "--hub", NULL));
    return command_start(p, &p->worker, &command, gm_pool_path(p->pool, "trusted.log", log), err);
}

static enum gm_status join_line_make(struct gm_pool_processes *p, struct gm_error *err)
{
    char host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS];
    GM_TRY(gm_address_split(p->listening, host, port, err));
    p->everywhere = gm_text_word_find("0.0.0.0 :: *", host) != NULL;
    gm_text_append(p->line, sizeof p->line, "broker %s at ", p->pool->broker_key);
    if (p->everywhere)
        gm_text_append(p->line, sizeof p->line, "tcp://%s:%s",
                       host[0] == ':' ? "[::1]" : "127.0.0.1", port);
    else
        gm_text_append(p->line, sizeof p->line, "%s", p->listening);
    return GM_OK;
}

enum gm_status gm_pool_hosts_open(struct gm_pool_processes *processes, const struct gm_args *args,
                                  struct gm_error *err)
{
    const struct gm_pool *pool = processes->pool;
    const json_t *names = json_object_get(pool->options, "--ssh");
    struct gm_hosts_config config = {.count = gm_u64_min(json_array_size(names), GM_HOSTS_MAX),
                                     .folder = pool->folder,
                                     .tolerant = gm_args_given(args, "--ssh") == NULL,
                                     .vouches = gm_args_has(args, "--vouch"),
                                     .hub = gm_pool_option(pool, "--hub", gm_hosts_hub_url()),
                                     .threads = gm_pool_option(pool, "--threads", NULL),
                                     .log = processes->log,
                                     .stop = processes->stop};
    const json_t *devices = json_object_get(pool->options, "--device");
    for (size_t i = 0; i < json_array_size(devices); i++)
        gm_hosts_device_add(&config, json_string_value(json_array_get(devices, i)));
    for (size_t i = 0; i < config.count; i++)
        config.names[i] = json_string_value(json_array_get(names, i));
    if (config.vouches && config.count == 0)
        return gm_error_set(err, GM_USAGE,
                            "--vouch needs the hosts of --ssh; other machines are vouched for by "
                            "their invitation, or with gradmill members add KEY --vouch");
    return config.count > 0 ? gm_hosts_open(&config, &processes->hosts, err) : GM_OK;
}

enum gm_status gm_pool_start(struct gm_pool_processes *processes, struct gm_error *err)
{
    GM_TRY(broker_start(processes, err));
    for (; !broker_ready_line_read(processes); gm_clock_wait_ms(POLL_MS)) {
        if (atomic_load(processes->stop))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        if (!gm_child_runs(&processes->broker))
            return broker_exit_error_set(processes, err);
    }
    warnings_show(processes);
    GM_TRY(join_line_make(processes, err));
    return processes->is_idle ? GM_OK : worker_start(processes, err);
}

enum gm_status gm_pool_attach(struct gm_pool_processes *processes, struct gm_error *err)
{
    if (processes->pool->broker_key[0] == '\0' || !broker_ready_line_read(processes))
        return gm_error_set(err, GM_BUSY, "%s: another run is starting in this folder",
                            processes->pool->folder);
    return join_line_make(processes, err);
}

/* ---- running ---- */

/* Notices that a process has ended, and returns whether it is time to start it again. */
static bool restart_is_due(const struct gm_pool_processes *p, struct gm_child *child,
                           struct gm_restart *restart, uint64_t now_ms)
{
    const bool is_broker = child == &p->broker;
    if (child->pid == 0)
        return now_ms >= restart->due_ms;
    if (gm_child_runs(child) || (is_broker && !gm_restart_may_fix_exit_code(child->code)))
        return false;
    gm_restart_plan(restart, now_ms);
    gm_log(p->log, GM_LOG_INFO,
           "the %s has ended with code %d, and is started again; see %s/%s.log",
           is_broker ? "broker" : "trusted worker", child->code, p->pool->folder,
           is_broker ? "broker" : "trusted");
    return false;
}

/* Sends SIGUSR1 to tell the broker of an outage, so that it extends its deadlines. It waits until
   the broker is ready, since the signal would kill one that is still starting. */
static void outage_signal_send(struct gm_pool_processes *p, uint64_t now_ms)
{
    char line[LINE_CHARS];
    p->is_ready = p->is_ready || line_find(p, READY_LINE, line);
    if (!p->is_ready || (p->is_idle ? now_ms < p->idle_due_ms
                                    : p->hosts == NULL || !gm_hosts_have_outage(p->hosts, now_ms)))
        return;
    p->idle_due_ms = now_ms + IDLE_EXCUSE_MS;
    gm_child_signal(&p->broker, SIGUSR1);
}

enum gm_status gm_pool_supervise(struct gm_pool_processes *processes, struct gm_error *err)
{
    struct gm_child *broker = &processes->broker;
    for (; !atomic_load(processes->stop); gm_clock_wait_ms(POLL_MS)) {
        const uint64_t now_ms = gm_clock_monotonic_ns() / 1000000;
        if (restart_is_due(processes, broker, &processes->broker_restart, now_ms))
            GM_TRY(broker_start(processes, err));
        if (broker->pid == 0 && !gm_restart_may_fix_exit_code(broker->code))
            return broker->code == 0 ? GM_OK : broker_exit_error_set(processes, err);
        if (broker->pid == 0)
            atomic_store(&processes->broker_down_ms, now_ms);
        if (!processes->is_idle &&
            restart_is_due(processes, &processes->worker, &processes->worker_restart, now_ms))
            GM_TRY(worker_start(processes, err));
        outage_signal_send(processes, now_ms);
    }
    return GM_OK;
}

/* The worker stops first, since it needs the broker to return its task. It is killed if the broker
   has already ended, or it would wait for it. */
void gm_pool_stop(struct gm_pool_processes *processes)
{
    gm_child_stop(&processes->worker);
    for (; gm_child_runs(&processes->worker); gm_clock_wait_ms(POLL_MS)) {
        if (!gm_child_runs(&processes->broker))
            gm_child_kill(&processes->worker);
    }
    gm_child_stop(&processes->broker);
    (void)gm_child_wait(&processes->broker);
}
