/* gradmill join: redeems an invitation, and remembers the broker and the key. */
#include "cli/join.h"

#include <stdio.h>
#include <string.h>

#include "api/market_options.h"
#include "cli/call.h"
#include "cli/fields.h"
#include "cli/verb.h"
#include "features/lending/service/key.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

const char *gm_join_line_read(const struct gm_args *args, size_t first,
                              char line[static GM_JOIN_LINE_SIZE])
{
    line[0] = '\0';
    if (strcmp(args->operands[first], "-") == 0) {
        line[fread(line, 1, GM_JOIN_LINE_SIZE - 1, stdin)] = '\0';
        return line;
    }
    for (size_t i = first; i < args->operand_count; i++)
        gm_text_append(line, GM_JOIN_LINE_SIZE, "%s%s", i > first ? " " : "", args->operands[i]);
    return line;
}

static void row_print(const char *label, const gradmill_record *joined, const char *field)
{
    if (gradmill_record_text(joined, field)[0] != '\0')
        gm_plain_print(stdout, "%-12s%s\n", label, gradmill_record_text(joined, field));
}

static enum gm_status join_show(struct gm_cli_call *call)
{
    char folder[GM_PATH_MAX];
    GM_TRY(gm_cli_status(call, gradmill_join(call->context, call->ctx, call->options)));
    const gradmill_record *joined = gradmill_context_result(call->context);
    const char *refusal = gradmill_record_text(joined, "refusal");
    if (gm_args_has(call->args, "--json")) {
        gm_event_print("joined", joined,
                       "broker broker_key key_file public name roles vouched refusal");
        return GM_OK;
    }
    row_print("broker", joined, "broker");
    row_print("secret key", joined, "key_file");
    row_print("public key", joined, "public");
    row_print("name", joined, "name");
    row_print("roles", joined, "roles");
    if (gm_field_is_true(joined, "vouched"))
        (void)printf("%-12s%s\n", "vouched", "yes: no second key repeats what this key computes");
    if (refusal[0] != '\0')
        gm_plain_print(stderr, "gradmill join: %s\n", refusal);
    (void)printf("Other verbs now use this broker and this key.\n");
    if (strstr(gradmill_record_text(joined, "roles"), "worker") != NULL &&
        !gm_service_folder_find(folder))
        (void)printf("Nothing is lent yet. To lend this machine, run: gradmill service install\n");
    return GM_OK;
}

static enum gm_status join_run(const struct gm_args *args, struct gm_error *err)
{
    char line[GM_JOIN_LINE_SIZE];
    struct gm_args completed = *args;
    struct gm_config service;
    if (gm_service_key_find(gm_join_line_read(args, 0, line), &service) &&
        !gm_args_has(args, "--key"))
        GM_TRY(gm_args_default(&completed, "--key", service.key, err));
    return gm_cli_call_run(&(struct gm_cli_call){.args = &completed, .ctx = line}, gm_join_options,
                           join_show, err);
}

static const struct gm_option join_options[] = {
    GM_JOIN_OPTIONS,
    {"--json", NULL, "print one JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_join = {
    .text = {.name = "join",
             .usage = "LINE [options]",
             .summary = "join a broker, and remember it for the other verbs",
             .details =
                 "LINE is an invitation, or the line that a broker prints when it is ready: "
                 "\"broker KEY at tcp://HOST:7700\". With -, it is read from standard input.\n"
                 "\n"
                 "The broker, your key's path and --proxy are written to "
                 "~/.config/gradmill/config.json (on Windows in %APPDATA%), so that other verbs "
                 "need no --broker, "
                 "--broker-key or --key. Options take precedence over the environment, and "
                 "the environment over that file.",
             .options = join_options,
             .operands_min = 1,
             .operands_max = GM_ARGS_VALUES_MAX},
    .run = join_run,
};
