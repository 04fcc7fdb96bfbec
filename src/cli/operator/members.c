/* gradmill invite and gradmill members: the operator decides who may use a broker. */
#include <stdio.h>
#include <string.h>

#include "base/json_decode.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "client/members.h"
#include "trust/random.h"
#include "wire/address.h"

enum { JSON_BYTES_MAX = 64 << 20, CELL_SIZE = 2 * GM_MEMBER_GROUPS_SIZE };

/* ---- options ---- */

/* Only the command line counts: a variable that was set for another verb must not change a member.
   The values of an option that is repeated are joined by commas. */
static enum gm_status given_read(const struct gm_args *args, const char *option,
                                 char out[static GM_WIRE_TEXT_MAX], struct gm_error *err)
{
    size_t size = 0;
    out[0] = '\0';
    for (size_t i = 0; i < args->repeat_count; i++) {
        const char *value = args->repeats[i].value;
        if (strcmp(args->repeats[i].name, option) != 0)
            continue;
        size += (size_t)snprintf(out + size, GM_WIRE_TEXT_MAX - size, "%s%s", size > 0 ? "," : "",
                                 value);
        if (value[0] == '\0' || size >= GM_WIRE_TEXT_MAX || gm_message_text(out).size_bytes < size)
            return gm_error_set(err, GM_USAGE, "%s: empty, too long, or not UTF-8", option);
    }
    return GM_OK;
}

struct traits {
    char name[GM_WIRE_TEXT_MAX], groups[GM_WIRE_TEXT_MAX];
    uint64_t roles; /* GM_AS_IT_IS: not given */
};

static enum gm_status traits_read(const struct gm_args *args, struct traits *out,
                                  struct gm_error *err)
{
    char roles[GM_WIRE_TEXT_MAX];
    GM_TRY(given_read(args, "--name", out->name, err));
    GM_TRY(given_read(args, "--group", out->groups, err));
    GM_TRY(given_read(args, "--role", roles, err));
    out->roles = strcmp(roles, "buyer,worker") == 0 ? GM_ROLES_ALL : GM_AS_IT_IS;
    for (uint64_t set = 1; set <= GM_ROLES_ALL; set++) {
        if (strcmp(roles, gm_roles_name(set)) == 0)
            out->roles = set;
    }
    if (roles[0] != '\0' && out->roles == GM_AS_IT_IS)
        return gm_error_set(err, GM_USAGE, "--role: expected worker, buyer or worker,buyer");
    return GM_OK;
}

/* `max` 0: it is a size. */
static enum gm_status limit_read(const struct gm_args *args, const char *option, uint64_t max,
                                 uint64_t *out, struct gm_error *err)
{
    char text[GM_WIRE_TEXT_MAX];
    GM_TRY(given_read(args, option, text, err));
    *out = GM_AS_IT_IS;
    if (text[0] == '\0')
        return GM_OK;
    return max == 0 ? gm_text_size(option, text, out, err)
                    : gm_text_u64(option, text, 0, max, out, err);
}

/* ---- listings ---- */

struct listing {
    json_t *rows;
    bool closed;
};

/* Asks until all rows have come. `first` is the request's cursor, or NULL. */
static enum gm_status listing_get(struct gm_market *market, const struct gm_message *request,
                                  uint8_t *first, struct listing *out, struct gm_error *err)
{
    static const uint8_t end[GM_KEY_BYTES];
    do {
        struct gm_reply reply;
        json_t *rows;
        int line;
        GM_TRY(gm_market_members_ask(market, request, GM_MESSAGE_LISTING, &reply, err));
        const struct gm_msg_listing *listing = &reply.message.listing;
        enum gm_status status = gm_json_decode(listing->rows, 0, JSON_BYTES_MAX, &rows, &line, err);
        if (status == GM_OK && json_array_extend(out->rows, rows) != 0)
            status = gm_error_set(err, GM_PEER, "the broker's list cannot be read");
        json_decref(rows);
        out->closed = listing->closed != 0;
        if (first != NULL)
            memcpy(first, listing->next, GM_KEY_BYTES);
        gm_reply_fini(&reply);
        GM_TRY(status);
    } while (first != NULL && memcmp(first, end, sizeof end) != 0);
    return GM_OK;
}

static const char *text_of(const json_t *row, const char *field)
{
    const char *text = json_string_value(json_object_get(row, field));
    return text == NULL ? "" : text;
}

/* A field of a row as people read it; "-" stands for nothing, or for the broker's default. */
static const char *cell_of(const json_t *row, const char *field, char out[static CELL_SIZE])
{
    const json_t *value = json_object_get(row, field);
    const uint64_t number = (uint64_t)json_integer_value(value);
    (void)snprintf(out, CELL_SIZE, "%.*s", strcmp(field, "key") == 0 ? 16 : CELL_SIZE - 1,
                   text_of(row, field));
    for (size_t i = 0; i < json_array_size(value); i++) {
        const char *item = json_string_value(json_array_get(value, i));
        const size_t size = strlen(out);
        (void)snprintf(out + size, CELL_SIZE - size, "%s%s", i > 0 ? "," : "",
                       item == NULL ? "" : item);
    }
    if (strcmp(field, "state") == 0 && json_is_true(json_object_get(row, "proven_liar")))
        return "banned for a lie";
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
enum { COLUMNS_MAX = 10 };
static const struct column member_columns[COLUMNS_MAX] = {{"NAME", "name"},
                                                          {"KEY", "key"},
                                                          {"STATE", "state"},
                                                          {"ROLES", "roles"},
                                                          {"GROUPS", "groups"},
                                                          {"WEIGHT", "weight"},
                                                          {"JOBS", "max_jobs"},
                                                          {"STAGED", "max_staged_bytes"},
                                                          {"REQUESTS", "max_requests_per_s"}};
static const struct column invitation_columns[COLUMNS_MAX] = {
    {"ID", "id"},         {"STATE", "state"}, {"NAME", "name"}, {"ROLES", "roles"},
    {"GROUPS", "groups"}, {"USED", "used"},   {"USES", "uses"}, {"EXPIRES", "expires"}};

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

static void json_print(const json_t *row)
{
    (void)json_dumpf(row, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
    (void)putchar('\n');
}

static void open_tell(const struct listing *listing)
{
    (void)fflush(stdout);
    if (!listing->closed)
        (void)fputs("note: this broker is open, so any key that is not banned may work and buy "
                    "here; gradmill broker --closed admits only members\n",
                    stderr);
}

/* ---- gradmill members ---- */

static enum gm_status change_ask(const struct gm_args *args, struct gm_market *market,
                                 enum gm_member_action action, struct listing *out,
                                 struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_MEMBER_SET, .member_set.action = action};
    struct gm_msg_member_set *set = &request.member_set;
    struct traits traits;
    struct gm_buf who;
    GM_TRY(traits_read(args, &traits, err));
    GM_TRY(limit_read(args, "--weight", GM_MEMBER_WEIGHT_MAX, &set->weight, err));
    GM_TRY(limit_read(args, "--max-jobs", UINT32_MAX, &set->jobs_max, err));
    GM_TRY(limit_read(args, "--max-staged", 0, &set->stage_bytes_max, err));
    GM_TRY(limit_read(args, "--max-requests", 1000000, &set->requests_per_s, err));
    if (set->stage_bytes_max != GM_AS_IT_IS && set->stage_bytes_max > INT64_MAX)
        return gm_error_set(err, GM_USAGE, "--max-staged: too large");
    set->name = gm_message_text(traits.name);
    set->groups = gm_message_text(traits.groups);
    set->roles = traits.roles;
    const bool given = set->name.size_bytes + set->groups.size_bytes > 0 ||
                       (set->roles & set->weight & set->jobs_max & set->stage_bytes_max &
                        set->requests_per_s) != GM_AS_IT_IS;
    if (given ? action > GM_MEMBER_SET : action == GM_MEMBER_SET)
        return gm_error_set(
            err, GM_USAGE,
            "options such as --name and --role go with add and set, and set needs one");
    gm_buf_init(&who, GM_WIRE_TEXT_MAX);
    enum gm_status status = gm_member_word_add(&who, args->operands[1], err);
    set->who = gm_buf_view(&who);
    if (status == GM_OK)
        status = listing_get(market, &request, NULL, out, err);
    gm_buf_fini(&who);
    return status;
}

static enum gm_status members_ask(const struct gm_args *args, struct gm_market *market,
                                  const char *word, struct listing *out, struct gm_error *err)
{
    static const char *const actions[] = {"add", "set", "ban", "unban", "remove"};
    struct gm_message request = {.type = GM_MESSAGE_MEMBERS_ASK};
    const bool named = args->operand_count == 2;
    if (!named && strcmp(word, "list") == 0)
        return listing_get(market, &request, request.members_ask.first, out, err);
    request.type = GM_MESSAGE_INVITATIONS_ASK;
    if (!named && strcmp(word, "invitations") == 0)
        return listing_get(market, &request, request.invitations_ask.first, out, err);
    if (named && strcmp(word, "revoke") == 0) {
        request.type = GM_MESSAGE_REVOKE;
        request.revoke.which = gm_message_text(args->operands[1]);
        return listing_get(market, &request, NULL, out, err);
    }
    for (size_t i = 0; named && i < sizeof actions / sizeof *actions; i++) {
        if (strcmp(word, actions[i]) == 0)
            return change_ask(args, market, (enum gm_member_action)i, out, err);
    }
    return gm_error_set(err, GM_USAGE, "expected %s", args->text->usage);
}

static enum gm_status members_do(const struct gm_args *args, struct gm_market *market,
                                 struct listing *listing, struct gm_error *err)
{
    const char *word = args->operand_count == 0 ? "list" : args->operands[0];
    const bool invitations = strcmp(word, "invitations") == 0 || strcmp(word, "revoke") == 0;
    const bool all = args->operand_count == 2 || gm_args_has(args, "--all");
    GM_TRY(members_ask(args, market, word, listing, err));
    for (size_t i = json_array_size(listing->rows); !all && i-- > 0;) {
        const char *state = text_of(json_array_get(listing->rows, i), "state");
        if (invitations ? strcmp(state, "open") != 0 : strcmp(state, "removed") == 0)
            (void)json_array_remove(listing->rows, i);
    }
    if (gm_args_has(args, "--json")) {
        for (size_t i = 0; i < json_array_size(listing->rows); i++)
            json_print(json_array_get(listing->rows, i));
    } else if (json_array_size(listing->rows) == 0) {
        (void)printf("no %s; gradmill invite makes an invitation\n",
                     invitations ? "open invitations" : "members");
    } else {
        table_print(listing->rows, invitations ? invitation_columns : member_columns);
    }
    open_tell(listing);
    return GM_OK;
}

/* ---- gradmill invite ---- */

/* It goes between quotes in a command that people paste. */
static enum gm_status address_check(const char *list, struct gm_error *err)
{
    char address[GM_ADDRESS_CHARS], host[GM_ADDRESS_CHARS] = "", port[GM_ADDRESS_CHARS];
    if (strlen(list) >= GM_ADDRESSES_CHARS || strpbrk(list, "' \t\n") != NULL)
        return gm_error_set(err, GM_USAGE, "--address: expected tcp://HOST:PORT");
    while (list != NULL) {
        list = gm_address_first(list, address);
        GM_TRY(gm_address_split(address, host, port, err));
    }
    if (strncmp(host, "127.", 4) == 0 || strcmp(host, "localhost") == 0 ||
        strcmp(host, "::1") == 0 || strcmp(host, "0.0.0.0") == 0)
        (void)fprintf(stderr,
                      "note: %s works only on this machine; --address names the broker as "
                      "others reach it\n",
                      address);
    return GM_OK;
}

static enum gm_status invite_do(const struct gm_args *args, struct gm_market *market,
                                struct listing *listing, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_INVITE};
    struct gm_msg_invite *invite = &request.invite;
    struct traits traits;
    char key[GM_KEY_HEX_SIZE], code[2 * GM_INVITATION_CODE_BYTES + 1], line[2 * GM_ADDRESSES_CHARS];
    const char *address = gm_args_value(args, "--address");
    char known[GM_ADDRESSES_CHARS];
    GM_TRY(traits_read(args, &traits, err));
    GM_TRY(gm_args_u64(args, "--uses", 1, 1000000, &invite->uses, err));
    GM_TRY(gm_args_duration(args, "--expires", &invite->valid_ms, err));
    if (invite->valid_ms == 0 || invite->valid_ms > UINT64_C(3650) * 24 * 3600 * 1000)
        return gm_error_set(err, GM_USAGE, "--expires: more than 0, and at most 3650d");
    GM_TRY(address_check(address != NULL ? address : market->address, err));
    invite->name = gm_message_text(traits.name);
    invite->groups = gm_message_text(traits.groups);
    invite->roles = traits.roles & GM_ROLES_ALL;
    gm_random_fill(invite->code, sizeof invite->code);
    GM_TRY(listing_get(market, &request, NULL, listing, err));
    gm_client_brokers(market->client, known); /* with the standbys that the broker has named */
    if (address == NULL)
        address = strpbrk(known, "' \t\n") == NULL ? known : market->address;
    gm_hex_encode(code, invite->code, sizeof invite->code);
    (void)snprintf(line, sizeof line, "broker %s at %s invitation %s",
                   gm_key_public_hex(key, &market->broker), address, code);
    json_t *row = json_array_get(listing->rows, 0);
    if (json_object_set_new(row, "line", json_string(line)) != 0)
        return gm_error_set(err, GM_PEER, "the broker's answer cannot be read");
    if (gm_args_has(args, "--json"))
        json_print(row);
    else
        (void)printf("gradmill join '%s'\n", line);
    open_tell(listing);
    return GM_OK;
}

/* ---- the verbs ---- */

static enum gm_status verb_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    struct listing listing = {.rows = json_array()};
    const enum gm_status status =
        (args->text == &gm_verb_invite.text ? invite_do : members_do)(args, &market, &listing, err);
    json_decref(listing.rows);
    gm_market_close(&market);
    return status;
}

static const struct gm_option invite_options[] = {
    GM_MARKET_OPTIONS,
    {"--role", "ROLE", "worker, buyer or worker,buyer (default: both)", NULL},
    {"--name", "NAME", "the name of the new member (default: it may choose one)", NULL},
    {"--group", "GROUP", "a group that it joins; may be given several times", NULL},
    {"--uses", "N", "how many keys may use the invitation", "1"},
    {"--expires", "TIME", "how long it can be used", "7d"},
    {"--address", "ADDRESS", "the broker's address as the invited reach it (default: --broker)",
     NULL},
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
    .run = verb_run,
};

static const struct gm_option members_options[] = {
    GM_MARKET_OPTIONS,
    {"--name", "NAME", "the member's name; none removes it", NULL},
    {"--role", "ROLE", "worker, buyer or worker,buyer (default for a new member: both)", NULL},
    {"--group", "GROUP",
     "its groups, which replace the previous ones; may be given several times; none removes all",
     NULL},
    {"--weight", "N", "its weight in fair share; 0: the default", NULL},
    {"--max-jobs", "N", "how many jobs it may run at once; 0: the broker's default", NULL},
    {"--max-staged", "SIZE",
     "how much it may upload for jobs that it has not submitted yet; 0: the broker's default",
     NULL},
    {"--max-requests", "N", "how many requests it may send per second; 0: the broker's default",
     NULL},
    {"--all", NULL, "also list removed keys, and invitations that can no longer be used", NULL},
    {"--json", NULL, "print a JSON object for each member or invitation", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_members = {
    .text = {.name = "members",
             .usage = "[list] | add KEY | set WHO | ban WHO | unban WHO | remove WHO | invitations "
                      "| revoke ID",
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
    .run = verb_run,
};
