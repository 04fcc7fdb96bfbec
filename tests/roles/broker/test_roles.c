/* Tests every request from every kind of key, over both ports of a running broker. The table of
   expected permissions is written independently of the broker's own. */
#include "gm_test.h"

#include <string.h>

#include "networking/wire/session_table.h"
#include "office.h"

/* Stranger, worker, buyer, both (2), trusted worker, operator, banned (x) and removed key. */
static const char kinds[] = "swb2toxr";
static const uint8_t numbers[] = {10, 11, 12, 13, HOUSE, 1, 14, 15};
enum { KINDS = sizeof numbers, OPERATOR_AT = 5 };

#define WORKERS   "w2to", "swb2tor"
#define BUYERS    "b2to", "swb2tor"
#define MEMBERS   "wb2to", "swb2tor"
#define OWN_MONEY "wb2toxr", "swb2toxr"
#define ANYONE    "swb2toxr", "swb2toxr"
#define OPERATOR  "o", "o"

static const struct row {
    enum gm_port port;
    enum gm_message_type type;
    /* the kinds of keys that may send it to a closed and to an open broker */
    const char *closed, *open;
} table[] = {
#define CONTROL(NAME, ...)                                                                         \
    {                                                                                              \
        GM_PORT_CONTROL, GM_MESSAGE_##NAME, __VA_ARGS__                                            \
    }
#define BLOBS(NAME, ...)                                                                           \
    {                                                                                              \
        GM_PORT_BLOBS, GM_MESSAGE_##NAME, __VA_ARGS__                                              \
    }
    CONTROL(HELLO, WORKERS),
    CONTROL(LEASE_ASK, WORKERS),
    CONTROL(PROVE_ASK, WORKERS),
    CONTROL(HEARTBEAT, WORKERS),
    CONTROL(ATTEST, WORKERS),
    CONTROL(RECALL, WORKERS),
    CONTROL(ANSWER, WORKERS),
    CONTROL(COMMIT, WORKERS),
    CONTROL(EVIDENCE, WORKERS),
    CONTROL(EARLY, WORKERS),
    CONTROL(UPLOADED, WORKERS),
    CONTROL(VERDICT_ASK, WORKERS),
    CONTROL(RELEASE, WORKERS),
    CONTROL(TROUBLE, WORKERS),
    CONTROL(PRESENCE, WORKERS),
    CONTROL(UNNEEDED_ASK, WORKERS),
    BLOBS(BASE_ASK, BUYERS),
    CONTROL(SUBMIT, BUYERS),
    CONTROL(ADMITTED_ASK, BUYERS),
    CONTROL(JOB_ASK, BUYERS),
    CONTROL(JOB_LIST, BUYERS),
    CONTROL(CANCEL, BUYERS),
    CONTROL(STATE_ASK, BUYERS),
    CONTROL(FETCHED, BUYERS),
    CONTROL(JOB_AUDIT_ASK, BUYERS),
    CONTROL(FEED, BUYERS),
    CONTROL(FEED_HALT, BUYERS),
    CONTROL(FEEDS_ASK, BUYERS),
    CONTROL(KEPT_ASK, BUYERS),
    CONTROL(RESULT_ASK, BUYERS),
    CONTROL(CURVE_ASK, BUYERS),
    CONTROL(PAGE_ASK, BUYERS),
    CONTROL(BUDGET, BUYERS),
    CONTROL(PRIORITY, BUYERS),
    CONTROL(SUPPLY_ASK, BUYERS),
    CONTROL(BROKER_ASK, MEMBERS),
    CONTROL(SHARE_ASK, MEMBERS),
    CONTROL(OFFER_ASK, MEMBERS),
    CONTROL(EXPLAIN_ASK, MEMBERS),
    CONTROL(PROPOSED_ASK, MEMBERS),
    CONTROL(ASSENT, MEMBERS),
    BLOBS(TREE_ASK, MEMBERS),
    BLOBS(PIECE_ASK, MEMBERS),
    BLOBS(MANY_ASK, MEMBERS),
    BLOBS(PUT_PIECE, MEMBERS),
    BLOBS(PUT_SHOW, MEMBERS),
    BLOBS(PUT_MANY, MEMBERS),
    BLOBS(ECHO_ASK, MEMBERS),
    CONTROL(ACCOUNT_ASK, OWN_MONEY),
    CONTROL(EARNINGS_ASK, OWN_MONEY),
    CONTROL(PAYOUT, OWN_MONEY),
    CONTROL(BOND, OWN_MONEY),
    CONTROL(REQUEST_ASK, OWN_MONEY),
    CONTROL(TERMS_ASK, ANYONE),
    CONTROL(LOAD_ASK, ANYONE),
    CONTROL(WORKER_ASK, OPERATOR),
    CONTROL(CREDIT, OPERATOR),
    CONTROL(BALANCES_ASK, OPERATOR),
    CONTROL(SETTLE, OPERATOR),
    CONTROL(MEMBER_SET, OPERATOR),
    CONTROL(MEMBERS_ASK, OPERATOR),
    CONTROL(INVITE, OPERATOR),
    CONTROL(INVITATIONS_ASK, OPERATOR),
    CONTROL(REVOKE, OPERATOR),
    BLOBS(PUT_BEGIN, BUYERS), /* An upload without a lease belongs to a job's submission. */
    CONTROL(REDEEM, "swb2tor", "swb2tor"),
};

/* These message types are not requests. FEATURES is answered by the session layer, and never
   reaches the broker. */
static const char no_requests[] =
    " error ok unnumbered protocol welcome"
    " hello_ok lease lease_none heartbeat_ok receipt verdict committed submitted"
    " job_info job_listed feeds state_info broker_info job_audit kept result worker_info terms "
    "account"
    " page"
    " curve explain offer proposed settled redeemed listing admitted supply share earnings load"
    " tree piece put_have many echo base unneeded ";

static const struct row *row_find(enum gm_message_type type)
{
    for (size_t i = 0; i < sizeof table / sizeof *table; i++) {
        if (table[i].type == type)
            return &table[i];
    }
    return NULL;
}

Test(roles, every_message_has_a_row_or_is_no_request)
{
#define GM_MESSAGE(number, NAME, name)                                                             \
    cr_assert_neq(row_find(GM_MESSAGE_##NAME) != NULL, strstr(no_requests, " " #name " ") != NULL, \
                  "who may send " #name "?");
#include "networking/message/message.def"
#undef GM_MESSAGE
}

/* Returns whether the key is permitted to send this request. The requests are empty and often fail
   for other reasons, so only errors about permissions count. */
static bool is_allowed(struct gm_person *person, const struct row *row, struct gm_error *err)
{
    static const char *const refusals[] = {"this broker is closed", "the broker's own key) may",
                                           "the operator has", "does not have the role"};
    const struct gm_message message = {.type = row->type};
    struct gm_reply reply;
    *err = (struct gm_error){.text = ""};
    cr_assert_eq(gm_client_call(person->client, row->port, &message, 20000, &reply, err), GM_OK,
                 "%s", err->text);
    const struct gm_msg_error *error = &reply.message.error;
    enum gm_status status = GM_OK;
    if (reply.message.type == GM_MESSAGE_ERROR)
        status = gm_error_set(err, (enum gm_status)error->status, "%.*s",
                              (int)error->text.size_bytes, (const char *)error->text.data);
    gm_reply_fini(&reply);
    cr_assert(status != GM_BUSY && strstr(err->text, "not a request") == NULL, "%s: %s",
              gm_message_name(row->type), err->text);
    for (size_t i = 0; status == GM_REFUSED && i < sizeof refusals / sizeof *refusals; i++) {
        if (strstr(err->text, refusals[i]) != NULL)
            return false;
    }
    return true;
}

static void member_change_send(struct gm_person *people, char kind, enum gm_member_action action,
                               uint64_t roles)
{
    struct gm_message message = {.type = GM_MESSAGE_MEMBER_SET,
                                 .member_set = {.action = action, .roles = roles}};
    const struct gm_person *person = &people[strchr(kinds, kind) - kinds];
    struct gm_reply reply;
    char hex[GM_KEY_HEX_SIZE];
    message.member_set.who = gm_message_text(gm_key_public_hex(hex, &person->key.public_key));
    gm_person_ask(&people[OPERATOR_AT], &message, &reply);
    gm_reply_fini(&reply);
}

static void permissions_table_check(enum gm_broker_access access)
{
    struct gm_person people[KINDS];
    struct office office;
    struct gm_error err;
    office_init(&office);
    office_close(&office);
    office.access = access;
    office_open(&office);
    for (size_t i = 0; i < KINDS; i++)
        gm_person_init(&people[i], numbers[i], office.port, &office.key.public_key);
    member_change_send(people, 'w', GM_MEMBER_ADD, GM_ROLE_WORKER);
    member_change_send(people, 'b', GM_MEMBER_ADD, GM_ROLE_BUYER);
    for (const char *kind = "2xr"; *kind != '\0'; kind++) {
        /* Their sessions are open on both ports before they lose their rights. */
        struct gm_person *person = &people[strchr(kinds, *kind) - kinds];
        member_change_send(people, *kind, GM_MEMBER_ADD, GM_ROLES_ALL);
        cr_assert(is_allowed(person, row_find(GM_MESSAGE_JOB_LIST), &err));
        cr_assert(is_allowed(person, row_find(GM_MESSAGE_ECHO_ASK), &err));
    }
    member_change_send(people, 'x', GM_MEMBER_BAN, 0);
    member_change_send(people, 'r', GM_MEMBER_REMOVE, 0);
    for (const struct row *row = table; row < table + sizeof table / sizeof *table; row++) {
        const char *allowed = access == GM_ACCESS_CLOSED ? row->closed : row->open;
        for (size_t i = 0; i < KINDS; i++)
            cr_assert_eq(is_allowed(&people[i], row, &err), strchr(allowed, kinds[i]) != NULL,
                         "%s from %c: %s", gm_message_name(row->type), kinds[i], err.text);
    }
    struct gm_lab lab;
    office_lab(&lab);
    office_files_upload(&people[strchr(kinds, 'b') - kinds], &lab);
    gm_lab_fini(&lab);
    for (size_t i = 0; i < KINDS; i++)
        gm_person_fini(&people[i]);
    office_fini(&office);
}

Test(roles, a_closed_broker_serves_each_key_in_its_roles)
{
    permissions_table_check(GM_ACCESS_CLOSED);
}

Test(roles, an_open_broker_serves_all_but_the_banned)
{
    permissions_table_check(GM_ACCESS_OPEN);
}

static uint64_t session_add(struct gm_session_table *sessions, uint64_t now_ms, enum gm_rank rank)
{
    struct gm_noise_session noise = {0};
    const struct gm_key_public key = {{0}};
    const uint64_t number = gm_session_table_add(sessions, &noise, &key, now_ms);
    sessions->sessions[number % GM_SESSION_COUNT_MAX].proven = true;
    gm_session_table_rank(sessions, number, rank);
    return number;
}

Test(roles, strangers_do_not_displace_the_oldest_session_of_a_member)
{
    struct gm_session_table sessions;
    cr_assert_eq(gm_session_table_init(&sessions), GM_OK);
    const uint64_t member = session_add(&sessions, 1, GM_RANK_KNOWN);
    for (size_t i = 0; i < GM_SESSION_COUNT_MAX + 10; i++)
        (void)session_add(&sessions, 2 + i, GM_RANK_REFUSED);
    cr_assert_eq(sessions.sessions[member % GM_SESSION_COUNT_MAX].number, member);
    gm_session_table_fini(&sessions);
}

Test(roles, anonymous_keys_keep_half_of_the_sessions)
{
    struct gm_session_table sessions;
    size_t count = 0;
    cr_assert_eq(gm_session_table_init(&sessions), GM_OK);
    for (size_t i = 0; i < GM_SESSION_COUNT_MAX / 2 + 10; i++)
        (void)session_add(&sessions, 1 + i, GM_RANK_ANONYMOUS);
    for (size_t i = 0; i < GM_SESSION_COUNT_MAX; i++)
        count += sessions.sessions[i].number != 0;
    cr_assert_eq(count, GM_SESSION_COUNT_MAX / 2);
    gm_session_table_fini(&sessions);
}
