/* gradmill up: does in one command what `key`, `broker`, `worker`, `join` and `invite` do. */
#include <string.h>
#include <unistd.h>

#include "api/http_options.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "cli/json_print.h"
#include "cli/local/stoppable.h"
#include "cli/operator/pool_processes.h"
#include "cli/operator/quota_options.h"
#include "cli/operator/segment_options.h"
#include "cli/verb.h"
#include "client/config.h"

struct up {
    struct gm_cli_call *call;
    struct gm_pool pool;
    struct gm_pool_processes processes;
    char key_option[PATH_MAX + sizeof "key="]; /* with which the library acts as the operator */
    char address[GM_ADDRESSES_CHARS];          /* at which other machines reach the broker */
    char page[GM_ADDRESS_CHARS + GM_HTTP_TOKEN_SIZE + sizeof "?token="];
    bool joined;
};

/* ---- addresses ---- */

static enum gm_status address_choose(struct up *up, struct gm_error *err)
{
    char host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS];
    const char *given = gm_pool_option(&up->pool, "--address", NULL);
    GM_TRY(gm_address_split(up->processes.listening, host, port, err));
    if (given == NULL && up->processes.everywhere && gethostname(host, sizeof host) == 0)
        gm_text_append(up->address, sizeof up->address, "tcp://%s:%s", host, port);
    else
        gm_text_append(up->address, sizeof up->address, "%s",
                       given != NULL ? given : up->processes.listening);
    const enum gm_status status = gm_address_list_check(up->address, err);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "--address");
}

/* A token of the user's own is not printed. */
static enum gm_status page_find(struct up *up, struct gm_error *err)
{
    char path[PATH_MAX], token[GM_HTTP_TOKEN_SIZE] = "...";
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

static bool is_listed(const gradmill_record *listing, const char *id)
{
    const json_t *rows = json_object_get(listing->object, "rows");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const gradmill_record row = {.object = json_array_get(rows, i)};
        if (strcmp(gradmill_record_text(&row, "id"), id) == 0)
            return true;
    }
    return false;
}

/* An invitation's secret holds at any address, so the line is written anew with today's. */
static enum gm_status invitation_keep(struct up *up, const char *role, const char *id,
                                      const char *line)
{
    const char *secret = strstr(line, " invitation ");
    json_t *kept = secret == NULL ? NULL
                                  : json_pack("{s:s, s:o}", "id", id, "line",
                                              json_sprintf("broker %s at %s%s", up->pool.broker_key,
                                                           up->address, secret));
    if (json_object_set_new(up->pool.invitations, role, kept) != 0)
        return gm_error_set(up->call->err, GM_INVALID,
                            "%s/up.json: the %s's invitation has no secret", up->pool.folder, role);
    return GM_OK;
}

/* The last run's invitation is used for as long as it is open, so that restarts add none. */
static enum gm_status invitation_ensure(struct up *up, gradmill_broker *broker, const char *role,
                                        const char *uses)
{
    gradmill_context *context = up->call->context;
    char address[sizeof up->address + sizeof "address="], roles[sizeof "role=worker"];
    const char *id = invitation_text(up, role, "id");
    GM_TRY(gm_cli_status(up->call,
                         gradmill_broker_members(context, broker, "invitations", NULL, NULL)));
    if (is_listed(gradmill_context_result(context), id))
        return invitation_keep(up, role, id, invitation_text(up, role, "line"));
    /* invitation_keep() writes the address. Only one invitation needs to warn of a local one. */
    (void)snprintf(address, sizeof address, "address=%s",
                   strcmp(role, "worker") == 0 ? up->address : "tcp://unused.invalid:1");
    (void)snprintf(roles, sizeof roles, "role=%s", role);
    const char *options[] = {address, roles, uses, "expires=1d", NULL};
    GM_TRY(gm_cli_status(up->call, gradmill_broker_invite(context, broker, options)));
    const gradmill_record *made = gradmill_context_result(context);
    return invitation_keep(up, role, gradmill_record_text(made, "rows.0.id"),
                           gradmill_record_text(made, "rows.0.line"));
}

static enum gm_status invitations_ensure(struct up *up)
{
    gradmill_broker *broker;
    const char *options[] = {up->key_option, "proxy=none", NULL};
    GM_TRY(gm_cli_status(
        up->call, gradmill_broker_open(up->call->context, up->processes.line, options, &broker)));
    enum gm_status status = invitation_ensure(up, broker, "worker", "uses=100");
    if (status == GM_OK)
        status = invitation_ensure(up, broker, "buyer", "uses=1");
    gradmill_broker_close(broker);
    return status;
}

/* An earlier `join` stays, unless it is this pool's own. The pool also runs without a home. */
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

/* ---- the verb ---- */

static void ready_print(const struct up *up)
{
    const char *hub = gm_pool_option(&up->pool, "--hub", NULL);
    gm_plain_print(stdout, "The broker serves only those you invite, on one port%s: %s\n",
                   up->processes.everywhere ? " that is open to the network" : "",
                   up->processes.listening);
    gm_plain_print(stdout, "Its keys, state and logs are in %s\n", up->pool.folder);
    gm_plain_print(stdout, "Status page: %s\n",
                   up->page[0] != '\0' ? up->page : "none, because libmicrohttpd is not installed");
    (void)puts("\nOn each of up to 100 workers (invitations last a day):");
    gm_plain_print(stdout, "  gradmill worker --join '%s' --device all%s%s\n",
                   invitation_text(up, "worker", "line"), hub != NULL ? " --hub " : "",
                   hub != NULL ? hub : "");
    (void)puts("Add --label NAME to tell them apart in gradmill status.");
    (void)puts("\nFor one buyer on another machine:");
    gm_plain_print(stdout, "  gradmill join '%s'\n", invitation_text(up, "buyer", "line"));
    if (!up->joined) {
        (void)puts("\nYour remembered broker was left as it is. To replace it with this one:");
        gm_plain_print(stdout, "  gradmill join '%s' --key '%s/broker.key'\n", up->processes.line,
                       up->pool.folder);
    }
    (void)puts("\nThen, there or here:\n  gradmill submit job.json --out model");
    if (gm_pool_option(&up->pool, "--price", NULL) != NULL)
        (void)puts("With a price, a job needs --budget, and its buyer needs `gradmill credit`.\n"
                   "`gradmill terms` says when a changed price applies.");
    (void)puts(
        "On strangers' cards, add --set verify.replicate=1: two workers then run each step.");
}

static enum gm_status pool_run(struct up *up, struct gm_error *err)
{
    GM_TRY(gm_pool_open(&up->pool, up->call->args, err));
    gm_text_append(up->key_option, sizeof up->key_option, "key=%s/broker.key", up->pool.folder);
    GM_TRY(gm_pool_start(&up->processes, err));
    GM_TRY(address_choose(up, err));
    GM_TRY(page_find(up, err));
    GM_TRY(invitations_ensure(up));
    GM_TRY(gm_pool_save(&up->pool, err)); /* only options that have worked are remembered */
    up->joined = operator_join(up);
    if (gm_args_has(up->call->args, "--json"))
        GM_TRY(gm_json_print(json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:b}", "event", "ready",
                                       "address", up->address, "key", up->pool.broker_key, "page",
                                       up->page, "worker", invitation_text(up, "worker", "line"),
                                       "buyer", invitation_text(up, "buyer", "line"), "joined",
                                       up->joined),
                             err));
    else
        ready_print(up);
    (void)fflush(stdout);
    return gm_pool_supervise(&up->processes, err);
}

static enum gm_status up_work(struct gm_cli_call *call)
{
    struct gm_stop stop;
    struct up up = {.call = call, .processes = {.pool = &up.pool, .stop = &stop.asked}};
    GM_TRY(gm_cli_stop_start(call, &stop));
    const enum gm_status status = pool_run(&up, call->err);
    gm_pool_stop(&up.processes);
    gm_stop_end(&stop);
    json_decref(up.pool.record);
    return status;
}

static enum gm_status up_run(const struct gm_args *args, struct gm_error *err)
{
    return gm_cli_call_run(&(struct gm_cli_call){.args = args}, NULL, up_work, err);
}

static const struct gm_option up_options[] = {
    {"--address", "ADDRESS",
     "the broker's address as other machines reach it, such as tcp://host:7700 (default: by this "
     "machine's name)",
     NULL},
    {"--listen", "ADDRESS", "the interface and the port to open", GM_POOL_LISTEN},
#include "cli/operator/broker_options.def"
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_up = {
    .text = {.name = "up",
             .usage = "[options]",
             .summary = "start a pool of your own, and print the lines that join it",
             .details =
                 "Runs a closed broker with its trusted worker and status page until Ctrl-C, and "
                 "makes you its operator. The next run in the same --dir keeps the keys, jobs, "
                 "members and options. To drop an option, remove it from up.json there.",
             .options = up_options},
    .run = up_run,
};
