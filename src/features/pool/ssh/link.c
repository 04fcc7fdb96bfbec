#include "features/pool/ssh/link.h"

#include <stdio.h>
#include <string.h>
#include <sys/un.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/path.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"

enum {
    ANSWER_MS = 30000,
    LOGIN_MS = 60000,
    SHOWN_LINES_MAX = 40,
    WORDS_MAX = 48,
    SOCKET_SUFFIX_CHARS = 17, /* ssh first creates its socket under a name this much longer. */
};

static enum gm_status stop_check(const struct gm_ssh_link *link, struct gm_error *err)
{
    return atomic_load(link->stop) ? gm_error_set(err, GM_CANCELLED, "stopped") : GM_OK;
}

static void last_line_keep(void *link, const char *line)
{
    (void)snprintf(((struct gm_ssh_link *)link)->said, GM_ERROR_TEXT_SIZE, "%s", line);
}

/* ---- waiting for a process ---- */

static enum gm_status process_await(struct gm_ssh_link *link, struct gm_ssh_process *process,
                                    uint64_t patience_ms, gm_ssh_line_fn *take, void *ctx,
                                    struct gm_error *err)
{
    size_t left_bytes = process->input.size_bytes;
    uint64_t moved_ms = gm_clock_monotonic_ms();
    do {
        GM_TRY(stop_check(link, err));
        if (link->master.is_open)
            GM_TRY(gm_ssh_link_check(link, err));
        if (process->input.size_bytes < left_bytes)
            moved_ms = gm_clock_monotonic_ms();
        left_bytes = process->input.size_bytes;
        if (left_bytes == 0)
            gm_child_input_close(&process->child);
        if (gm_clock_monotonic_ms() > moved_ms + patience_ms)
            return gm_error_set(err, GM_TIMEOUT, "a command got no answer for %u s",
                                (unsigned)(patience_ms / 1000));
    } while (gm_ssh_process_step(process, GM_SSH_POLL_MS, take, ctx));
    return GM_OK;
}

enum gm_status gm_ssh_command_finish(struct gm_ssh_link *link, struct gm_ssh_process *process,
                                     struct gm_bytes input, uint64_t patience_ms,
                                     gm_ssh_line_fn *take, void *ctx, struct gm_error *err)
{
    process->input = input;
    const enum gm_status status = process_await(link, process, patience_ms, take, ctx, err);
    gm_ssh_process_end(process);
    return status;
}

/* Runs ssh with the arguments `words` and no input, and sets `code` to its exit code. */
static enum gm_status ssh_run(struct gm_ssh_link *link, const char *const *words,
                              gm_ssh_line_fn *take, int *code, struct gm_error *err)
{
    struct gm_ssh_process process = {.is_open = false};
    GM_TRY(gm_ssh_process_start(&process, words, false, err));
    GM_TRY(gm_ssh_command_finish(link, &process, (struct gm_bytes){0}, ANSWER_MS, take, link, err));
    *code = process.child.code;
    return GM_OK;
}

/* ---- values of --ssh, and ssh's configuration for them ---- */

enum gm_status gm_ssh_name_check(const char *argument, struct gm_error *err)
{
    struct gm_ssh_destination destination;
    return gm_ssh_destination_parse(argument, &destination, err);
}

const char *gm_ssh_argument_make_absolute(const char *argument, char out[static GM_SSH_TEXT_CHARS])
{
    struct gm_ssh_destination destination;
    char path[GM_PATH_MAX];
    if (gm_ssh_destination_parse(argument, &destination, NULL) != GM_OK ||
        destination.key[0] == '\0' || destination.key[0] == '~' ||
        gm_path_is_absolute(destination.key) || gm_path_current(path, NULL) != GM_OK)
        return argument;
    gm_text_append(path, sizeof path, "/%s", destination.key);
    if (strlen(path) >= sizeof destination.key)
        return argument;
    memcpy(destination.key, path, strlen(path) + 1);
    return gm_ssh_name_check(gm_ssh_destination_text(&destination, out), NULL) == GM_OK ? out
                                                                                        : argument;
}

/* Parses one line of the configuration that `ssh -G` prints. */
static void config_line_parse(void *ctx, const char *line)
{
    struct gm_ssh_link *link = ctx;
    char word[32];
    (void)snprintf(word, sizeof word, "%.*s", (int)strcspn(line, " "), line);
    if (gm_text_word_find("hostname port proxyjump proxycommand", word) != NULL)
        gm_text_append(link->address, sizeof link->address, "%s\n", line);
    if (strcmp(word, "user") == 0)
        (void)snprintf(link->user, sizeof link->user, "%s", line);
    link->has_remote_command |= strcmp(word, "remotecommand") == 0;
    link->has_control_path |= strcmp(word, "controlpath") == 0;
    link->can_fork |= strcmp(word, "forkafterauthentication") == 0;
    last_line_keep(link, line);
}

/* Chooses the path of the master's control socket. It must be short enough for a Unix socket, and
   free of % and $, which ssh would expand. */
static enum gm_status socket_path_make(struct gm_ssh_link *link, struct gm_error *err)
{
    GM_TRY(gm_scratch_make(&link->folder, err));
    link->socket = gm_path_join(link->folder, "ssh");
    if (link->socket == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (strpbrk(link->socket, "%$") != NULL ||
        strlen(link->socket) + SOCKET_SUFFIX_CHARS >= sizeof((struct sockaddr_un){0}).sun_path)
        return gm_error_set(err, GM_USAGE,
                            "ssh cannot make its socket in %s: set TMPDIR to a shorter path "
                            "without %% and $",
                            link->folder);
    return GM_OK;
}

enum gm_status gm_ssh_link_open(struct gm_ssh_link *link, const char *argument,
                                struct gm_error *err)
{
    const char *words[WORDS_MAX] = {"ssh", "-G", "-T"};
    int code;
    link->name = link->destination.name;
    GM_TRY(gm_ssh_destination_parse(argument, &link->destination, err));
    (void)gm_ssh_destination_argv(&link->destination, words + 3);
    GM_TRY(ssh_run(link, words, config_line_parse, &code, err));
    if (code == GM_CHILD_CANNOT_START)
        return gm_error_set(err, GM_NOT_FOUND,
                            "--ssh needs the program ssh (Debian and Ubuntu: openssh-client)");
    if (code != 0)
        return gm_error_set(err, GM_USAGE, "ssh: %s", link->said);
    return socket_path_make(link, err);
}

void gm_ssh_link_close(struct gm_ssh_link *link)
{
    gm_ssh_logout(link);
    gm_mem_free(link->socket);
    gm_scratch_remove(link->folder);
    link->socket = link->folder = NULL;
}

/* ---- the master connection (ssh's ControlMaster) ---- */

/* These options of the master connection override the user's ssh configuration. */
static const char *const master_options[] = {
    "ControlMaster=yes",
    "ControlPersist=no",
    "ClearAllForwardings=yes",
    "ForwardAgent=no",
    "ForwardX11=no",
    "Tunnel=no",
    "GSSAPIDelegateCredentials=no",
    /* The master adds its SetEnv to every command. SetEnv cannot be empty, so a harmless variable
       overrides the user's. */
    "SetEnv=GRADMILL_SSH=1",
    "PermitLocalCommand=no",
    "RemoteCommand=none",
    "LogLevel=INFO", /* The reason for a failed login is read from what ssh prints. */
    "ConnectTimeout=30",
    "ServerAliveInterval=5", /* a half-open connection ends after 20 s */
    "ServerAliveCountMax=3",
};

static enum gm_status master_start(struct gm_ssh_link *link, bool prompts, struct gm_error *err)
{
    const char *words[WORDS_MAX] = {"ssh", "-N", "-T", "-S", link->socket};
    size_t count = 5;
    for (size_t i = 0; i < sizeof master_options / sizeof *master_options; i++) {
        words[count++] = "-o";
        words[count++] = master_options[i];
    }
    if (link->can_fork)
        words[count++] = "-oForkAfterAuthentication=no";
    if (!prompts)
        words[count++] = "-oBatchMode=yes";
    (void)gm_ssh_destination_argv(&link->destination, words + count);
    return gm_ssh_process_start(&link->master, words, prompts, err);
}

struct login {
    struct gm_ssh_link *link;
    gm_ssh_line_fn *show;
    void *ctx;
    uint32_t shown_count;
    enum gm_status failure;
    char changed[GM_SSH_NAME_CHARS]; /* the name in known_hosts whose key has changed */
};

/* Returns whether ssh's line reports a failed login. Such lines are not shown, since our error
   message repeats them. The line for a wrong password is not repeated, but it would overwrite the
   next prompt, which ssh has written straight to the terminal. */
static bool is_login_failure_line(const char *line)
{
    return strstr(line, "ssh: ") == line || strstr(line, "Permission denied") != NULL ||
           strstr(line, "Host key verification failed") != NULL;
}

/* Takes NAME from ssh's line "Host key for NAME has changed and ...", which older clients begin
   with the key's type. A jump host's banner could forge that line, so only a plain name goes into
   the command that we suggest to the user. */
static void changed_key_host_parse(struct login *login, const char *line)
{
    const char *name = strstr(line, "ost key for "), *end = strstr(line, " has changed and ");
    if (name == NULL || end == NULL || end < (name += strlen("ost key for ")))
        return;
    (void)snprintf(login->changed, sizeof login->changed, "%.*s", (int)(end - name), name);
    if (!gm_ssh_name_is_plain(login->changed))
        login->changed[0] = '\0';
}

static void login_advise(const struct login *login, char out[static GM_ERROR_TEXT_SIZE])
{
    if (login->failure == GM_UNTRUSTED && login->changed[0] != '\0')
        gm_text_append(out, GM_ERROR_TEXT_SIZE,
                       " Its key has changed. If you know that the machine was set up anew, "
                       "forget the old key with: ssh-keygen -R '%s'",
                       login->changed);
    else if (login->failure == GM_UNTRUSTED)
        gm_text_append(out, GM_ERROR_TEXT_SIZE, " Log in once with ssh, to accept its key");
    else if (login->failure == GM_REFUSED && login->link->has_control_path)
        gm_text_append(out, GM_ERROR_TEXT_SIZE,
                       " The connection of your ControlMaster is not shared, since it may forward "
                       "your agent, so this login needs a key, an agent or a terminal of its own");
    else if (login->failure == GM_REFUSED && login->show == NULL)
        gm_text_append(out, GM_ERROR_TEXT_SIZE,
                       " A reconnection cannot prompt, so use a key or an agent");
}

/* Finds the cause of a failed login in ssh's output, since ssh has one exit code for all failures.
   The first cause that it names is kept, because later lines may only say that a jump host has hung
   up. */
static void login_output_line_handle(void *ctx, const char *line)
{
    struct login *login = ctx;
    if (login->show != NULL && !is_login_failure_line(line) &&
        login->shown_count++ < SHOWN_LINES_MAX)
        login->show(login->ctx, line);
    if (login->failure != GM_PEER)
        return;
    last_line_keep(login->link, line);
    changed_key_host_parse(login, line);
    if (strstr(line, "Host key verification failed") != NULL)
        login->failure = GM_UNTRUSTED;
    else if (strstr(line, "Permission denied (") != NULL)
        login->failure = GM_REFUSED;
}

/* Waits for the control socket, which the master creates once it has logged in. There is no timeout
   if ssh may prompt, since a person can take any time to answer. */
static enum gm_status login_await(struct login *login, struct gm_error *err)
{
    struct gm_ssh_link *link = login->link;
    const uint64_t begun_ms = gm_clock_monotonic_ms();
    while (gm_ssh_process_step(&link->master, GM_SSH_POLL_MS, login_output_line_handle, login)) {
        GM_TRY(stop_check(link, err));
        if (gm_path_exists(link->socket))
            return GM_OK;
        if (login->show == NULL && gm_clock_monotonic_ms() > begun_ms + LOGIN_MS)
            return gm_error_set(err, GM_TIMEOUT, "cannot log in: there is no answer");
    }
    char advice[GM_ERROR_TEXT_SIZE] = "";
    login_advise(login, advice);
    return gm_error_set(err, login->failure, "cannot log in: %s%s",
                        link->said[0] != '\0' ? link->said : "ssh has ended without a reason",
                        advice);
}

enum gm_status gm_ssh_login(struct gm_ssh_link *link, gm_ssh_line_fn *show, void *ctx,
                            struct gm_error *err)
{
    struct login login = {.link = link, .show = show, .ctx = ctx, .failure = GM_PEER};
    gm_ssh_logout(link);
    link->said[0] = '\0';
    GM_TRY(master_start(link, show != NULL, err));
    const enum gm_status status = login_await(&login, err);
    if (status != GM_OK)
        gm_ssh_logout(link);
    link->said[0] = '\0';
    return status;
}

void gm_ssh_logout(struct gm_ssh_link *link)
{
    gm_ssh_process_end(&link->master);
    if (link->socket != NULL)
        gm_path_discard(link->socket);
}

enum gm_status gm_ssh_link_check(struct gm_ssh_link *link, struct gm_error *err)
{
    if (gm_ssh_process_step(&link->master, 0, last_line_keep, link))
        return GM_OK;
    return gm_error_set(err, GM_PEER, "the connection is lost%s%s",
                        link->said[0] != '\0' ? ": " : "", link->said);
}

/* ---- tunnels and commands over the master connection ---- */

/* If the master is gone, ssh falls back to connecting to the host name by itself.
   ProxyCommand=false makes that fail. */
#define THROUGH_MASTER(link) "ssh", "-F", "/dev/null", "-oProxyCommand=false", "-S", (link)->socket

static void line_ignore(void *ctx, const char *line)
{
    (void)ctx, (void)line;
}

enum gm_status gm_ssh_forward(struct gm_ssh_link *link, uint32_t port, const char *target,
                              struct gm_error *err)
{
    char tunnel[GM_SSH_PLACE_CHARS];
    int code;
    (void)snprintf(tunnel, sizeof tunnel, "127.0.0.1:%u:%s", port, target);
    const char *const words[] = {THROUGH_MASTER(link), "-O", "forward", "-R", tunnel, "host", NULL};
    GM_TRY(ssh_run(link, words, line_ignore, &code, err));
    GM_TRY(gm_ssh_link_check(link, err));
    link->said[0] = '\0';
    link->tunnel_port = code == 0 ? port : 0;
    return code == 0 ? GM_OK : gm_error_set(err, GM_REFUSED, "port %u is refused", port);
}

enum gm_status gm_ssh_command_start(struct gm_ssh_link *link, const char *command,
                                    struct gm_ssh_process *out, struct gm_error *err)
{
    const char *const words[] = {THROUGH_MASTER(link), "-T", "host", command, NULL};
    return gm_ssh_process_start(out, words, false, err);
}
