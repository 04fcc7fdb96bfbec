/* gradmill up: does in one command what `key`, `broker`, `worker`, `join` and `invite` do. */
#include <string.h>

#include "cli/fields.h"
#include "cli/json_print.h"
#include "cli/local/stoppable.h"
#include "cli/operator/quota_options.h"
#include "cli/operator/segment_options.h"
#include "cli/verb.h"
#include "features/call/http_options.h"
#include "features/call/ssh_option.h"
#include "features/device_choice/gpu_choice.h"
#include "features/pool/hosts.h"
#include "features/pool/processes.h"
#include "foundations/base/os/access.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/os/path.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"
#include "roles/broker/broker.h"
#include "roles/client/config.h"

enum { NAP_MS = 50, ROSTER_MS = 1000, RECONNECT_MS = 15000 };

struct up {
    struct gm_cli_call *call;
    struct gm_pool pool;
    struct gm_pool_processes processes;
    /* This "key=PATH" option makes library calls act as the broker's operator. */
    char key_option[GM_PATH_MAX + sizeof "key="];
    char address[GM_ADDRESSES_CHARS]; /* Other machines reach the broker at this address. */
    char page[GM_ADDRESS_CHARS + GM_HTTP_TOKEN_SIZE + sizeof "?token="];
    bool joined;
    gradmill_broker *broker;
    gradmill_context *roster_context;
    atomic_bool ending;
};

/* ---- addresses ---- */

static enum gm_status address_choose(struct up *up, struct gm_error *err)
{
    char host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS];
    const char *given = gm_pool_option(&up->pool, "--address", NULL);
    GM_TRY(gm_address_split(up->processes.listening, host, port, err));
    struct gm_machine_names machine;
    gm_machine_names_read(&machine);
    if (given == NULL && up->processes.everywhere && machine.host[0] != '\0')
        gm_text_append(up->address, sizeof up->address, "tcp://%s:%s", machine.host, port);
    else
        gm_text_append(up->address, sizeof up->address, "%s",
                       given != NULL ? given : up->processes.listening);
    const enum gm_status status = gm_address_list_check(up->address, err);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "--address");
}

static void address_warn(const struct up *up)
{
    const enum gm_reach reach = gm_addresses_widest_reach(up->address);
    const bool hidden = !up->processes.everywhere &&
                        gm_addresses_widest_reach(up->processes.listening) == GM_REACH_MACHINE;
    if (reach != GM_REACH_ANYWHERE)
        gm_plain_print(
            stderr,
            "gradmill up: warning: %s %s; other machines need a public --address, a VPN or a "
            "tunnel (docs/reference/broker.md)\n",
            up->address,
            reach == GM_REACH_MACHINE ? "works only on this machine"
                                      : "is unlikely to work outside this network");
    if (reach != GM_REACH_MACHINE && hidden && !gm_address_is_websocket(up->address))
        gm_plain_print(stderr,
                       "gradmill up: warning: %s works only if something forwards it to %s\n",
                       up->address, up->processes.listening);
}

/* Builds the status page's URL. If the user gave --http-token, the URL shows "..." for the
   token. */
static enum gm_status status_page_url_build(struct up *up, struct gm_error *err)
{
    char path[GM_PATH_MAX], token[GM_HTTP_TOKEN_SIZE] = "...";
    struct gm_args args = {.text = up->call->args->text};
    if (up->processes.page[0] == '\0')
        return GM_OK;
    GM_TRY(
        gm_args_default(&args, "--http-token", gm_pool_path(&up->pool, "page.token", path), err));
    if (gm_pool_option(&up->pool, "--http-token", NULL) == NULL)
        GM_TRY(gm_http_token_read(&args, token, err));
    gm_text_append(up->page, sizeof up->page, "%s?token=%s", up->processes.page, token);
    return GM_OK;
}

/* ---- members ---- */

static const char *invitation_text(const struct up *up, const char *role, const char *field)
{
    const char *text =
        json_string_value(json_object_get(json_object_get(up->pool.invitations, role), field));
    return text != NULL ? text : "";
}

static const char *invitation_expiry(const struct up *up, const char *role,
                                     char out[static GM_TEXT_TIME_CHARS])
{
    const gradmill_record kept = {.object = json_object_get(up->pool.invitations, role)};
    return gm_text_from_time(out, gm_field_count(&kept, "expires"));
}

/* Stores the invitation for `role`. Its secret is valid at any address, so its join line is rebuilt
   with the broker's current address. */
static enum gm_status invitation_keep(struct up *up, const char *role, const gradmill_record *row,
                                      const char *line)
{
    const char *secret = strstr(line, " invitation ");
    json_t *kept = secret == NULL
                       ? NULL
                       : json_pack("{s:s, s:I, s:o}", "id", gradmill_record_text(row, "id"),
                                   "expires", (json_int_t)gm_field_count(row, "expires"), "line",
                                   json_sprintf("broker %s at %s%s", up->pool.broker_key,
                                                up->address, secret));
    if (json_object_set_new(up->pool.invitations, role, kept) != 0)
        return gm_error_set(up->call->err, GM_INVALID,
                            "%s/up.json: the %s's invitation has no secret", up->pool.folder, role);
    return GM_OK;
}

/* Reuses the last run's invitation for `role` while it is valid, or else creates one, so that
   restarts do not pile up invitations. */
static enum gm_status invitation_ensure(struct up *up, const char *role, gradmill_options options)
{
    gradmill_context *context = up->call->context;
    GM_TRY(gm_cli_status(up->call,
                         gradmill_broker_members(context, up->broker, "invitations", NULL, NULL)));
    const gradmill_record *listing = gradmill_context_result(context);
    for (size_t i = 0; i < gradmill_record_count(listing, "rows"); i++) {
        const gradmill_record row = gm_field_item(listing, "rows", i);
        if (strcmp(gradmill_record_text(&row, "id"), invitation_text(up, role, "id")) == 0)
            return invitation_keep(up, role, &row, invitation_text(up, role, "line"));
    }
    GM_TRY(gm_cli_status(up->call, gradmill_broker_invite(context, up->broker, options)));
    const gradmill_record made = gm_field_item(gradmill_context_result(context), "rows", 0);
    return invitation_keep(up, role, &made, gradmill_record_text(&made, "line"));
}

/* Makes sure that workers and buyers have an invitation. A cloud starts each replacement machine
   with the original join line, so the workers' invitation must outlast a job. */
static enum gm_status invitations_ensure(struct up *up)
{
    static const char address[] = "address=tcp://unused.invalid:1";
    const char *worker[] = {address, "role=worker", "uses=100", "expires=30d", NULL};
    const char *vouched[] = {address, "role=worker", "uses=100", "expires=30d", "vouch", NULL};
    const char *buyer[] = {address, "role=buyer", "uses=1", "expires=1d", NULL};
    const char *options[] = {up->key_option, "proxy=none", NULL};
    GM_TRY(gm_cli_status(up->call, gradmill_broker_open(up->call->context, up->processes.line,
                                                        options, &up->broker)));
    GM_TRY(invitation_ensure(up, "worker", worker));
    GM_TRY(invitation_ensure(up, "vouched_worker", vouched));
    GM_TRY(invitation_ensure(up, "second_worker", worker));
    return invitation_ensure(up, "buyer", buyer);
}

/* Says how to vouch for the workers that have joined, as long as none of them is vouched for. */
static enum gm_status unvouched_workers_note(struct up *up)
{
    gradmill_context *context = up->call->context;
    size_t workers = 0, vouched = 0;
    GM_TRY(
        gm_cli_status(up->call, gradmill_broker_members(context, up->broker, "list", NULL, NULL)));
    const gradmill_record *listing = gradmill_context_result(context);
    for (size_t i = 0; i < gradmill_record_count(listing, "rows"); i++) {
        const gradmill_record row = gm_field_item(listing, "rows", i);
        if (strcmp(gradmill_record_text(&row, "roles.0"), "worker") != 0 ||
            strcmp(gradmill_record_text(&row, "state"), "member") != 0)
            continue;
        workers++;
        vouched += gm_field_is_true(&row, "vouched");
    }
    if (workers > 0 && vouched == 0)
        gm_plain_print(stderr,
                       "gradmill up: you vouch for none of this pool's workers, so a new job needs "
                       "two of them for each step. gradmill members lists them; for each of your "
                       "own machines, run: gradmill members add KEY --vouch\n");
    return GM_OK;
}

/* Makes this pool the user's default broker, unless `gradmill join` has set another one. Returns
   false if it did not, which is no error: the pool also runs without a home directory. */
static bool operator_join(struct up *up)
{
    struct gm_config config;
    const char *options[] = {up->key_option, "proxy=none", NULL};
    if (gm_config_load(&config, NULL) != GM_OK)
        return false;
    const bool unset = config.broker[0] == '\0' && config.key[0] == '\0';
    const bool own = strcmp(config.broker_key, up->pool.broker_key) == 0 &&
                     strcmp(config.key, up->key_option + strlen("key=")) == 0;
    return (unset || own) &&
           gradmill_join(up->call->context, up->processes.line, options) == GRADMILL_OK;
}

/* ---- reporting workers that arrive and leave ---- */

static void change_print(void *ctx, const struct gm_roster_change *change)
{
    const struct up *up = ctx;
    char now[GM_TEXT_TIME_CHARS];
    if (strcmp(change->key, up->pool.trusted_key) != 0)
        gm_plain_print(
            stderr, "%s worker %.16s%s%s has %s%s%s\n", gm_text_from_time(now, gm_clock_unix_s()),
            change->key, change->label[0] != '\0' ? " " : "", change->label,
            change->arrived ? "arrived" : "left", change->why[0] != '\0' ? ": " : "", change->why);
}

/* Returns true shortly after the broker was down. Workers that are missing then are probably still
   reconnecting, and must not be reported as gone. */
static bool workers_are_reconnecting(const struct up *up)
{
    const uint64_t down_ms = atomic_load(&up->processes.broker_down_ms);
    return down_ms != 0 && gm_clock_monotonic_ns() / 1000000 < down_ms + RECONNECT_MS;
}

/* This thread polls the broker's list of workers and prints the changes. A listing takes one
   request per worker, so a large pool is polled less often. */
static void *worker_poll_thread(void *arg)
{
    struct up *up = arg;
    json_t *before = NULL;
    for (uint64_t waited_ms = 0; !atomic_load(&up->ending); gm_clock_wait_ms(NAP_MS)) {
        waited_ms += NAP_MS;
        if (waited_ms < ROSTER_MS + NAP_MS * json_array_size(before))
            continue;
        waited_ms = 0;
        if (gradmill_broker_workers(up->roster_context, up->broker) != GRADMILL_OK ||
            workers_are_reconnecting(up))
            continue;
        json_t *after =
            json_object_get(gradmill_context_result(up->roster_context)->object, "workers");
        gm_roster_compare(before, after, change_print, up);
        json_decref(before);
        before = json_incref(after);
    }
    json_decref(before);
    return NULL;
}

/* Supervises the pool's processes until it is stopped. The workers are polled on a separate thread,
   since a request to a dead broker must not delay the broker's restart. */
static enum gm_status pool_supervise_and_report(struct up *up, struct gm_error *err)
{
    pthread_t roster;
    up->roster_context = gradmill_context_new(NULL, NULL);
    if (up->roster_context == NULL || pthread_create(&roster, NULL, worker_poll_thread, up) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "cannot start a thread");
    const enum gm_status status = gm_pool_supervise(&up->processes, err);
    atomic_store(&up->ending, true);
    gradmill_context_cancel(up->roster_context);
    (void)pthread_join(roster, NULL);
    return status;
}

/* ---- the command ---- */

static enum gm_status pool_open(struct up *up, struct gm_error *err)
{
    static const char *const notes[] = {
        [GM_POOL_RESUMED] = "no --dir names a new pool, so this resumes yours",
        [GM_POOL_BESIDE] = "this begins a new pool, with other keys and members than yours",
        [GM_POOL_REPLACED] = "warning: this new pool has other keys but the same port, and so will "
                             "end the workers of your pool",
    };
    const struct gm_args *args = up->call->args;
    char own[GM_PATH_MAX];
    const enum gm_pool_choice choice = gm_pool_choose(args, own);
    GM_TRY(gm_pool_open(&up->pool, choice == GM_POOL_RESUMED ? own : gm_args_value(args, "--dir"),
                        args, err));
    if (choice != GM_POOL_GIVEN)
        gm_plain_print(stderr, "gradmill up: %s in %s\n", notes[choice], own);
    if (up->pool.changes[0] != '\0')
        gm_plain_print(stderr, "gradmill up: this changes %s\n", up->pool.changes);
    return GM_OK;
}

static void worker_line_print(const struct up *up, const char *role, const char *whose)
{
    char expiry[GM_TEXT_TIME_CHARS];
    const char *hub = gm_pool_option(&up->pool, "--hub", NULL);
    (void)printf("\nOn up to 100 %s (until %s):\n", whose, invitation_expiry(up, role, expiry));
    gm_plain_print(stdout, "  GRADMILL_JOIN='%s' gradmill worker --device all%s%s\n",
                   invitation_text(up, role, "line"), hub != NULL ? " --hub " : "",
                   hub != NULL ? hub : "");
}

/* Prints the commands that join this pool. They pass the invitation in an environment variable or a
   pipe, since other users can read a command's arguments. */
static void ready_print(const struct up *up)
{
    char expiry[GM_TEXT_TIME_CHARS];
    gm_plain_print(stdout, "The broker serves only those you invite, on one port%s: %s\n",
                   up->processes.everywhere ? " that is open to the network" : "",
                   up->processes.listening);
    gm_plain_print(stdout, "Its keys, state and logs are in %s\n", up->pool.folder);
    gm_plain_print(stdout, "Status page: %s\n",
                   up->page[0] != '\0' ? up->page : "none, because libmicrohttpd is not installed");
    /* A script that takes the first line must not hand a rented host the vouching one. */
    worker_line_print(
        up, "worker",
        "rented or other people's machines of one owner, whose steps another owner repeats");
    worker_line_print(up, "vouched_worker",
                      "machines of your own, for which you vouch, so keep this line from others");
    (void)printf("\nA second owner, who must not see the first line, runs it with (until %s):\n",
                 invitation_expiry(up, "second_worker", expiry));
    gm_plain_print(stdout, "  GRADMILL_JOIN='%s'\n", invitation_text(up, "second_worker", "line"));
    (void)puts("Each further owner gets a line from: gradmill invite --role worker --uses 100\n"
               "Add --label NAME to tell them apart in gradmill status. A PC that somebody uses,\n"
               "also with Windows, takes a line so: gradmill service install --join \"LINE\"");
    (void)printf("\nFor one buyer on another machine, until %s (gradmill invite admits more):\n",
                 invitation_expiry(up, "buyer", expiry));
    gm_plain_print(stdout, "  echo '%s' | gradmill join -\n", invitation_text(up, "buyer", "line"));
    if (!up->joined) {
        (void)puts("\nYour remembered broker was left as it is. To replace it with this one:");
        gm_plain_print(stdout, "  gradmill join '%s' --key '%s/broker.key'\n", up->processes.line,
                       up->pool.folder);
    }
    (void)puts("\nThen, there or here:\n  gradmill submit job.json --out model");
    if (gm_pool_option(&up->pool, "--price", NULL) != NULL)
        (void)puts("With a price, a job needs --budget, and its buyer needs `gradmill credit`.\n"
                   "`gradmill terms` says when a changed price applies.");
}

static void note_print(void *ctx, const char *text)
{
    (void)ctx;
    gm_plain_print(stderr, "gradmill up: %s\n", text);
}

static void line_print(void *ctx, enum gm_log_level level, const char *text)
{
    (void)ctx;
    gm_plain_print(stderr, "gradmill up: %s%s\n", level == GM_LOG_WARN ? "warning: " : "", text);
}

static const struct gm_log terminal_log = {.level = GM_LOG_INFO, .take = line_print};

static enum gm_status pool_run(struct up *up, struct gm_error *err)
{
    GM_TRY(pool_open(up, err));
    gm_text_append(up->key_option, sizeof up->key_option, "key=%s/broker.key", up->pool.folder);
    GM_TRY(gm_pool_hosts_open(&up->processes, up->call->args, err));
    GM_TRY(gm_pool_start(&up->processes, err));
    GM_TRY(address_choose(up, err));
    GM_TRY(status_page_url_build(up, err));
    GM_TRY(invitations_ensure(up));
    if (up->processes.hosts != NULL) {
        GM_TRY(gm_hosts_vouched_find(up->processes.hosts, up->broker, err));
        GM_TRY(gm_hosts_check(up->processes.hosts, up->processes.line, err));
        GM_TRY(gm_hosts_serve(up->processes.hosts, 0, NULL, err));
    }
    GM_TRY(unvouched_workers_note(up));
    /* Only options that have worked are remembered. */
    GM_TRY(gm_pool_save(&up->pool, gm_broker_kept_option, err));
    up->joined = operator_join(up);
    gm_pool_config_link_save(&up->pool);
    if (up->processes.hosts == NULL || gm_pool_option(&up->pool, "--address", NULL) != NULL)
        address_warn(up);
    gm_gpu_idle_tell(NULL, (struct gm_device_notes){note_print, NULL},
                     (struct gm_gpu_idle){"the pool's own worker takes the CPU", "gradmill worker ",
                                          .lends = true});
    gm_access_stream_close(stdout);
    if (gm_args_has(up->call->args, "--json"))
        GM_TRY(gm_json_print(
            json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:b}", "event", "ready", "address",
                      up->address, "key", up->pool.broker_key, "page", up->page, "worker",
                      invitation_text(up, "worker", "line"), "second_worker",
                      invitation_text(up, "second_worker", "line"), "vouched_worker",
                      invitation_text(up, "vouched_worker", "line"), "buyer",
                      invitation_text(up, "buyer", "line"), "joined", up->joined),
            err));
    else
        ready_print(up);
    (void)fflush(stdout);
    return pool_supervise_and_report(up, err);
}

static enum gm_status pool_run_and_clean_up(struct gm_cli_call *call)
{
    struct gm_stop stop;
    struct up up = {.call = call,
                    .processes = {.pool = &up.pool, .stop = &stop.asked, .log = &terminal_log}};
    GM_TRY(gm_cli_stop_start(call, &stop));
    const enum gm_status status = pool_run(&up, call->err);
    gm_hosts_close(up.processes.hosts,
                   gm_child_runs(&up.processes.broker) ? GM_HOSTS_DRAIN : GM_HOSTS_DONE);
    gm_pool_stop(&up.processes);
    gm_hosts_free(up.processes.hosts);
    gm_stop_end(&stop);
    gradmill_context_free(up.roster_context);
    gradmill_broker_close(up.broker);
    gm_pool_close(&up.pool);
    return status;
}

static enum gm_status up_command_run(const struct gm_args *args, struct gm_error *err)
{
    return gm_cli_call_run(&(struct gm_cli_call){.args = args}, NULL, pool_run_and_clean_up, err);
}

static const struct gm_option up_options[] = {
    {"--address", "ADDRESS",
     "the broker's address as other machines reach it, such as tcp://host:7700 (default: by this "
     "machine's name)",
     NULL},
    {"--listen", "ADDRESS", "the interface and the port to open", GM_POOL_LISTEN},
    GM_SSH_OPTION("run a worker on a machine that you can log in to, through a tunnel"),
    GM_VOUCH_OPTION,
    {"--device", "ID,...",
     "the devices that each host of --ssh uses, such as cuda:1 (default: its GPUs, or else its "
     "CPU)",
     NULL},
    {"--threads", "N", "the number of CPU threads on each host of --ssh", NULL},
#include "cli/operator/broker_options.def"
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_up = {
    .text = {.name = "up",
             .usage = "[options]",
             .summary = "start a pool of your own, and print the lines that join it",
             .details =
                 "Runs a closed broker with its trusted worker and status page until Ctrl-C, and "
                 "makes you its operator. The next run, from any directory, keeps the keys, jobs, "
                 "members and options. To drop an option, remove it from up.json in --dir; terms "
                 "and storage options stay until you give their defaults.",
             .options = up_options},
    .run = up_command_run,
};
