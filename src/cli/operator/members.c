/* gradmill invite and gradmill members: the operator decides who may use a broker. */
#include <stdio.h>
#include <string.h>

#include "api/market_options.h"
#include "cli/buyer/broker_call.h"
#include "cli/fields.h"
#include "cli/verb.h"
#include "foundations/base/json/json_get.h"
#include "foundations/base/os/access.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

enum { CELL_SIZE = 2 * GM_MEMBER_GROUPS_SIZE };

/* Formats a row's field for the table, where "-" stands for nothing or for the broker's default. */
static const char *cell_of(const json_t *row, const char *field, char out[static CELL_SIZE])
{
    const json_t *value = json_object_get(row, field);
    const uint64_t number = (uint64_t)json_integer_value(value);
    (void)snprintf(out, CELL_SIZE, "%.*s", strcmp(field, "key") == 0 ? 16 : CELL_SIZE - 1,
                   gm_json_text_get(row, field));
    for (size_t i = 0; i < json_array_size(value); i++) {
        const char *item = json_string_value(json_array_get(value, i));
        const size_t size = strlen(out);
        (void)snprintf(out + size, CELL_SIZE - size, "%s%s", i > 0 ? "," : "",
                       item == NULL ? "" : item);
    }
    if (strcmp(field, "state") == 0 && json_is_true(json_object_get(row, "proven_liar")))
        return "banned for a lie";
    if (json_is_true(value))
        return "yes";
    if (strcmp(field, "expires") == 0)
        return gm_text_from_time(out, number);
    if (number > 0 && strcmp(field, "max_staged_bytes") == 0)
        return gm_text_from_size(out, number);
    if (number > 0 || strcmp(field, "used") == 0)
        (void)snprintf(out, CELL_SIZE, "%llu", (unsigned long long)number);
    return out[0] == '\0' ? "-" : out;
}

struct column {
    const char *heading, *field;
};
enum { COLUMNS_MAX = 12 };
static const struct column member_columns[COLUMNS_MAX] = {{"NAME", "name"},
                                                          {"KEY", "key"},
                                                          {"STATE", "state"},
                                                          {"ROLES", "roles"},
                                                          {"GROUPS", "groups"},
                                                          {"VOUCHED", "vouched"},
                                                          {"WEIGHT", "weight"},
                                                          {"JOBS", "max_jobs"},
                                                          {"STAGED", "max_staged_bytes"},
                                                          {"REQUESTS", "max_requests_per_s"},
                                                          {"LABEL", "label"}};
static const struct column invitation_columns[COLUMNS_MAX] = {
    {"ID", "id"},       {"STATE", "state"},   {"NAME", "name"},
    {"ROLES", "roles"}, {"GROUPS", "groups"}, {"VOUCHES", "vouches"},
    {"USED", "used"},   {"USES", "uses"},     {"EXPIRES", "expires"}};

static void table_print(const json_t *rows, const struct column *columns)
{
    int widths[COLUMNS_MAX] = {0};
    char cell[CELL_SIZE];
    for (int printing = 0; printing <= 1; printing++) {
        for (size_t i = 0; i <= json_array_size(rows); i++) {
            for (size_t c = 0; columns[c].field != NULL; c++) {
                const char *text =
                    i == 0 ? columns[c].heading
                           : cell_of(json_array_get(rows, i - 1), columns[c].field, cell);
                if ((int)strlen(text) > widths[c])
                    widths[c] = (int)strlen(text);
                if (printing && columns[c + 1].field == NULL)
                    gm_plain_print(stdout, "%s\n", text);
                else if (printing)
                    gm_plain_print(stdout, "%-*s  ", widths[c], text);
            }
        }
    }
}

static enum gm_status listing_footer_print(const gradmill_record *listing, struct gm_error *err)
{
    GM_TRY(gm_stdout_flush(err));
    if (!gm_field_is_true(listing, "closed"))
        (void)fputs("note: this broker is open, so any key that is not banned may work and buy "
                    "here; gradmill broker --closed admits only members\n",
                    stderr);
    return GM_OK;
}

static enum gm_status members_show(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    const char *action = buyer->operand != NULL ? buyer->operand : "list";
    const char *who = call->args->operand_count == 2 ? call->args->operands[1] : NULL;
    const bool invitations = strcmp(action, "invitations") == 0 || strcmp(action, "revoke") == 0;
    GM_TRY(gm_cli_status(
        call, gradmill_broker_members(call->context, buyer->broker, action, who, call->options)));
    const gradmill_record *listing = gradmill_context_result(call->context);
    const json_t *rows = json_object_get(listing->object, "rows");
    for (size_t i = 0; buyer->json && i < json_array_size(rows); i++)
        gm_record_print(&(gradmill_record){.object = json_array_get(rows, i)});
    if (!buyer->json && json_array_size(rows) == 0)
        (void)printf("no %s; gradmill invite makes an invitation\n",
                     invitations ? "open invitations" : "members");
    else if (!buyer->json)
        table_print(rows, invitations ? invitation_columns : member_columns);
    return listing_footer_print(listing, call->err);
}

/* Prints the command for each role. A provider's has double quotes, which sh, cmd.exe and
   PowerShell all take. */
static void commands_print(const gradmill_record *invitation)
{
    char cell[CELL_SIZE];
    const char *roles = cell_of(invitation->object, "roles", cell);
    const char *line = gradmill_record_text(invitation, "line");
    const bool works = strstr(roles, "worker") != NULL, buys = strstr(roles, "buyer") != NULL;
    if (works)
        (void)printf("%sgradmill service install --join \"%s\"\n",
                     buys ? "# To lend a machine:\n" : "", line);
    if (buys)
        (void)printf("%secho '%s' | gradmill join -\n", works ? "# Or to submit jobs:\n" : "",
                     line);
}

static enum gm_status invitation_show(struct gm_broker_call *buyer)
{
    struct gm_cli_call *call = &buyer->call;
    GM_TRY(
        gm_cli_status(call, gradmill_broker_invite(call->context, buyer->broker, call->options)));
    const gradmill_record *listing = gradmill_context_result(call->context);
    const gradmill_record invitation = gm_field_item(listing, "rows", 0);
    gm_access_stream_close(stdout);
    if (buyer->json)
        gm_record_print(&invitation);
    else
        commands_print(&invitation);
    return listing_footer_print(listing, call->err);
}

static const struct gm_option invite_options[] = {
    GM_MARKET_OPTIONS,
    GM_INVITE_OPTIONS,
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_invite = {
    .text =
        {.name = "invite",
         .usage = "[--role ROLE] [--name NAME] [--group GROUP] [options]",
         .summary = "print a line with which somebody joins your broker",
         .details =
             "--key is the broker's own key. Anyone who has the line can use it, so send "
             "it privately. The broker keeps only a hash of its code, and cannot show it again.",
         .options = invite_options},
    .passed = gm_invite_options,
    .at_broker = invitation_show,
};

static const struct gm_option members_options[] = {
    GM_MARKET_OPTIONS,
    GM_MEMBERS_OPTIONS,
    {"--json", NULL, "print a JSON object for each member or invitation", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_members = {
    .text = {.name = "members",
             .usage = GM_MEMBERS_USAGE,
             .summary = "list, add, change, ban and remove the members of your broker",
             .details =
                 "--key is the broker's own key. WHO is a name, a public key file, or at least "
                 "eight digits of a key. Changes hold at once.\n"
                 "\n"
                 "A key that is banned, or removed from a closed broker, loses its tasks, and its "
                 "running jobs are cancelled. It keeps its credits and its pay. "
                 "docs/reference/members.md has the rules.",
             .options = members_options,
             .operands_max = 2},
    .passed = gm_members_options,
    .at_broker = members_show,
};
