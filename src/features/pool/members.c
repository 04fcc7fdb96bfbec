/* The calls with which an operator decides who may use a broker: invitations and members. */
#include "roles/client/account/members.h"

#include <stdio.h>
#include <string.h>

#include "features/buying/buyer.h"
#include "features/pool/calls.h"
#include "features/pool/pool.h"
#include "features/pool/rules.h"
#include "foundations/base/json/json_decode.h"
#include "foundations/base/text.h"
#include "foundations/trust/random.h"
#include "networking/wire/address.h"

enum { JSON_BYTES_MAX = 64 << 20 };

const struct gm_option gm_members_options[] = {GM_MEMBERS_OPTIONS, {NULL, NULL, NULL, NULL}};

/* ---- options ---- */

/* Reads an option from the command line only, because an environment variable that was set for
   another command must not change a member. The values of a repeated option are joined by
   commas. */
static enum gm_status explicit_option_read(const struct gm_args *args, const char *option,
                                           char out[static GM_WIRE_TEXT_MAX], struct gm_error *err)
{
    size_t size = 0;
    out[0] = '\0';
    const char *value;
    for (size_t at = 0; (value = gm_args_next(args, option, &at)) != NULL;) {
        size += (size_t)snprintf(out + size, GM_WIRE_TEXT_MAX - size, "%s%s", size > 0 ? "," : "",
                                 value);
        if (value[0] == '\0' || size >= GM_WIRE_TEXT_MAX || gm_message_text(out).size_bytes < size)
            return gm_error_set(err, GM_USAGE, "%s: empty, too long, or not UTF-8", option);
    }
    return GM_OK;
}

struct traits {
    char name[GM_WIRE_TEXT_MAX], groups[GM_WIRE_TEXT_MAX];
    uint64_t roles; /* This is GM_AS_IT_IS if --role was not given. */
};

static enum gm_status member_options_read(const struct gm_args *args, struct traits *out,
                                          struct gm_error *err)
{
    char roles[GM_WIRE_TEXT_MAX];
    GM_TRY(explicit_option_read(args, "--name", out->name, err));
    GM_TRY(explicit_option_read(args, "--group", out->groups, err));
    GM_TRY(explicit_option_read(args, "--role", roles, err));
    out->roles = strcmp(roles, "buyer,worker") == 0 ? GM_ROLES_ALL : GM_AS_IT_IS;
    for (uint64_t set = 1; set <= GM_ROLES_ALL; set++) {
        if (strcmp(roles, gm_roles_name(set)) == 0)
            out->roles = set;
    }
    if (roles[0] != '\0' && out->roles == GM_AS_IT_IS)
        return gm_error_set(err, GM_USAGE, "--role: expected worker, buyer or worker,buyer");
    return GM_OK;
}

/* Reads a number up to `max`, or a size in bytes if `max` is 0. An absent option gives
   GM_AS_IT_IS. */
static enum gm_status limit_read(const struct gm_args *args, const char *option, uint64_t max,
                                 uint64_t *out, struct gm_error *err)
{
    char text[GM_WIRE_TEXT_MAX];
    GM_TRY(explicit_option_read(args, option, text, err));
    *out = GM_AS_IT_IS;
    if (text[0] == '\0')
        return GM_OK;
    return max == 0 ? gm_text_size(option, text, out, err)
                    : gm_text_u64(option, text, 0, max, out, err);
}

static enum gm_status vouched_read(const struct gm_args *args, uint64_t *out, struct gm_error *err)
{
    const bool yes = gm_args_given(args, "--vouch") != NULL;
    const bool no = gm_args_given(args, "--no-vouch") != NULL;
    *out = yes || no ? yes : GM_AS_IT_IS;
    return yes && no ? gm_error_set(err, GM_USAGE, "give either --vouch or --no-vouch") : GM_OK;
}

/* ---- members ---- */

/* Repeats the request until all pages of the listing are in the "rows" of `out`. `first` is the
   request's cursor, or NULL. */
static enum gm_status listing_get(struct gm_market *market, const struct gm_message *request,
                                  uint8_t *first, json_t *out, struct gm_error *err)
{
    static const uint8_t end[GM_KEY_BYTES];
    do {
        struct gm_reply reply;
        json_t *rows;
        int line;
        GM_TRY(gm_market_members_request(market, request, GM_MESSAGE_LISTING, &reply, err));
        const struct gm_msg_listing *listing = &reply.message.listing;
        enum gm_status status = gm_json_decode(listing->rows, 0, JSON_BYTES_MAX, &rows, &line, err);
        if (status == GM_OK && json_array_extend(json_object_get(out, "rows"), rows) != 0)
            status = gm_error_set(err, GM_PEER, "the broker's list cannot be read");
        json_decref(rows);
        (void)json_object_set_new(out, "closed", json_boolean(listing->closed != 0));
        if (first != NULL)
            memcpy(first, listing->next, GM_KEY_BYTES);
        gm_reply_fini(&reply);
        GM_TRY(status);
    } while (first != NULL && memcmp(first, end, sizeof end) != 0);
    return GM_OK;
}

static enum gm_status member_change_request(struct gm_buyer *buyer, enum gm_member_action action,
                                            json_t *out, struct gm_error *err)
{
    const struct gm_args *args = &buyer->call->args;
    struct gm_message request = {.type = GM_MESSAGE_MEMBER_SET, .member_set.action = action};
    struct gm_msg_member_set *set = &request.member_set;
    struct traits traits;
    struct gm_buf who;
    GM_TRY(member_options_read(args, &traits, err));
    GM_TRY(limit_read(args, "--weight", GM_MEMBER_WEIGHT_MAX, &set->weight, err));
    GM_TRY(limit_read(args, "--max-jobs", UINT32_MAX, &set->jobs_max, err));
    GM_TRY(limit_read(args, "--max-staged", 0, &set->stage_bytes_max, err));
    GM_TRY(limit_read(args, "--max-requests", 1000000, &set->requests_per_s, err));
    GM_TRY(vouched_read(args, &set->vouched, err));
    if (set->stage_bytes_max != GM_AS_IT_IS && set->stage_bytes_max > INT64_MAX)
        return gm_error_set(err, GM_USAGE, "--max-staged: too large");
    set->name = gm_message_text(traits.name);
    set->groups = gm_message_text(traits.groups);
    set->roles = traits.roles;
    const bool given = set->name.size_bytes + set->groups.size_bytes > 0 ||
                       (set->roles & set->weight & set->jobs_max & set->stage_bytes_max &
                        set->requests_per_s & set->vouched) != GM_AS_IT_IS;
    if (given ? action > GM_MEMBER_SET : action == GM_MEMBER_SET)
        return gm_error_set(
            err, GM_USAGE,
            "options such as --name and --role go with add and set, and set needs one");
    gm_buf_init(&who, GM_WIRE_TEXT_MAX);
    enum gm_status status = gm_member_list_append(&who, buyer->operand, err);
    set->who = gm_buf_view(&who);
    if (status == GM_OK)
        status = listing_get(&buyer->market, &request, NULL, out, err);
    gm_buf_fini(&who);
    return status;
}

static enum gm_status members_ask(struct gm_buyer *buyer, json_t *out, struct gm_error *err)
{
    static const char *const actions[] = {"add", "set", "ban", "unban", "remove"};
    struct gm_message request = {.type = GM_MESSAGE_MEMBERS_ASK};
    struct gm_market *market = &buyer->market;
    const char *word = buyer->value;
    const bool named = buyer->operand != NULL;
    if (!named && strcmp(word, "list") == 0)
        return listing_get(market, &request, request.members_ask.first, out, err);
    request.type = GM_MESSAGE_INVITATIONS_ASK;
    if (!named && strcmp(word, "invitations") == 0)
        return listing_get(market, &request, request.invitations_ask.first, out, err);
    if (named && strcmp(word, "revoke") == 0) {
        request.type = GM_MESSAGE_REVOKE;
        request.revoke.which = gm_message_text(buyer->operand);
        return listing_get(market, &request, NULL, out, err);
    }
    for (size_t i = 0; named && i < sizeof actions / sizeof *actions; i++) {
        if (strcmp(word, actions[i]) == 0)
            return member_change_request(buyer, (enum gm_member_action)i, out, err);
    }
    return gm_error_set(err, GM_USAGE, "expected " GM_MEMBERS_USAGE);
}

static enum gm_status members_command_run(struct gm_buyer *buyer, struct gm_error *err)
{
    const bool invitations = strcmp(buyer->value, "invitations") == 0;
    const bool all = buyer->operand != NULL || gm_args_has(&buyer->call->args, "--all");
    json_t *listing = json_pack("{s:[]}", "rows"), *rows = json_object_get(listing, "rows");
    GM_TRY(gm_call_result(buyer->call, listing, err));
    GM_TRY(members_ask(buyer, listing, err));
    for (size_t i = json_array_size(rows); !all && i-- > 0;) {
        const gradmill_record row = {.object = json_array_get(rows, i)};
        const char *state = gradmill_record_text(&row, "state");
        if (invitations ? strcmp(state, "open") != 0 : strcmp(state, "removed") == 0)
            (void)json_array_remove(rows, i);
    }
    return GM_OK;
}

gradmill_status gm_broker_members_call(gradmill_context *context, gradmill_broker *broker,
                                       const char *action, const char *who,
                                       gradmill_options options)
{
    return gm_buyer_run_with(context, broker, "members", gm_members_options, options, who, action,
                             members_command_run);
}

/* ---- invitations ---- */

/* Validates the broker's addresses, which go between quotes in a command that people paste. */
static enum gm_status address_check(struct gm_call *call, const char *list, struct gm_error *err)
{
    char address[GM_ADDRESS_CHARS];
    GM_TRY(gm_address_list_check(list, err));
    while (list != NULL)
        list = gm_address_first(list, address);
    if (gm_addresses_widest_reach(address) == GM_REACH_MACHINE)
        gm_call_log(call, GM_LOG_INFO,
                    "%s works only on this machine; --address names the broker as others reach it",
                    address);
    return GM_OK;
}

enum gm_status gm_pool_invitation_make(struct gm_buyer *buyer, struct gm_error *err)
{
    const struct gm_args *args = &buyer->call->args;
    struct gm_market *market = &buyer->market;
    struct gm_message request = {.type = GM_MESSAGE_INVITE};
    struct gm_msg_invite *invite = &request.invite;
    struct traits traits;
    char key[GM_KEY_HEX_SIZE], code[2 * GM_INVITATION_CODE_BYTES + 1], line[2 * GM_ADDRESSES_CHARS];
    const char *address = gm_args_value(args, "--address");
    char known[GM_ADDRESSES_CHARS], published[GM_ADDRESSES_CHARS];
    if (address == NULL && gm_addresses_widest_reach(market->address) == GM_REACH_MACHINE &&
        gm_pool_address_find(&market->broker, published))
        address = published;
    GM_TRY(member_options_read(args, &traits, err));
    GM_TRY(gm_args_u64(args, "--uses", 1, 1000000, &invite->uses, err));
    GM_TRY(gm_args_duration(args, "--expires", &invite->valid_ms, err));
    if (invite->valid_ms == 0 || invite->valid_ms > UINT64_C(3650) * 24 * 3600 * 1000)
        return gm_error_set(err, GM_USAGE, "--expires: more than 0, and at most 3650d");
    GM_TRY(address_check(buyer->call, address != NULL ? address : market->address, err));
    invite->name = gm_message_text(traits.name);
    invite->groups = gm_message_text(traits.groups);
    invite->roles = traits.roles & GM_ROLES_ALL;
    invite->vouches = gm_args_given(args, "--vouch") != NULL;
    gm_random_fill(invite->code, sizeof invite->code);
    json_t *listing = json_pack("{s:[]}", "rows");
    GM_TRY(gm_call_result(buyer->call, listing, err));
    GM_TRY(listing_get(market, &request, NULL, listing, err));
    /* The list includes the standby brokers that the broker has named. */
    gm_client_brokers(market->client, known);
    if (address == NULL)
        address = strpbrk(known, "' \t\n") == NULL ? known : market->address;
    gm_hex_encode(code, invite->code, sizeof invite->code);
    (void)snprintf(line, sizeof line, "broker %s at %s invitation %s",
                   gm_key_public_hex(key, &market->broker), address, code);
    json_t *row = json_array_get(json_object_get(listing, "rows"), 0);
    if (json_object_set_new(row, "line", json_string(line)) != 0)
        return gm_error_set(err, GM_PEER, "the broker's answer cannot be read");
    return GM_OK;
}
