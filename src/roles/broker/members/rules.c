#include "roles/broker/members/rules.h"

#include "roles/broker/billing/ledger.h"
#include "roles/broker/state/table.h"

/* The classes of keys, of which a key may belong to several. On an open broker every key that the
   operator has not banned is a worker and a buyer. */
enum {
    WORKER = GM_ROLE_WORKER,
    BUYER = GM_ROLE_BUYER,
    OPERATOR = 4, /* the broker's own key */
    SIGNER = 8,   /* The key may sign new terms, because --operator names it. */
    /* The key is or was a member, or has worked or paid here before the broker closed. */
    KNOWN = 16,
    ANYONE = 32,
    /* The key is no longer a buyer, but must be able to end the jobs that it pays for. */
    OWNER = 64,
    MEMBER = WORKER | BUYER,
};

struct rule {
    unsigned who;
    bool honest;      /* Keys that are banned for proven fraud may not send the request. */
    const char *what; /* This completes the refusal "only the operator may ...". */
};

/* A request without a row here is refused. The handlers check who owns the job, lease or blob. */
static const struct rule rules[] = {
    [GM_MESSAGE_HELLO] = {.who = WORKER, .honest = true},
    [GM_MESSAGE_LEASE_ASK] = {.who = WORKER, .honest = true},
    [GM_MESSAGE_PROVE_ASK] = {.who = WORKER, .honest = true},
    [GM_MESSAGE_HEARTBEAT] = {.who = WORKER},
    [GM_MESSAGE_ATTEST] = {.who = WORKER},
    [GM_MESSAGE_RECALL] = {.who = WORKER},
    [GM_MESSAGE_ANSWER] = {.who = WORKER},
    [GM_MESSAGE_COMMIT] = {.who = WORKER},
    [GM_MESSAGE_EVIDENCE] = {.who = WORKER},
    [GM_MESSAGE_EARLY] = {.who = WORKER},
    [GM_MESSAGE_UPLOADED] = {.who = WORKER},
    [GM_MESSAGE_VERDICT_ASK] = {.who = WORKER},
    [GM_MESSAGE_RELEASE] = {.who = WORKER},
    [GM_MESSAGE_TROUBLE] = {.who = WORKER},
    [GM_MESSAGE_PRESENCE] = {.who = WORKER},
    [GM_MESSAGE_UNNEEDED_ASK] = {.who = WORKER},

    [GM_MESSAGE_SUBMIT] = {.who = BUYER},
    [GM_MESSAGE_BASE_ASK] = {.who = BUYER},
    [GM_MESSAGE_ADMITTED_ASK] = {.who = BUYER},
    [GM_MESSAGE_JOB_ASK] = {.who = BUYER | OWNER},
    [GM_MESSAGE_JOB_LIST] = {.who = BUYER | OWNER},
    [GM_MESSAGE_CANCEL] = {.who = BUYER | OWNER},
    [GM_MESSAGE_STATE_ASK] = {.who = BUYER},
    [GM_MESSAGE_FETCHED] = {.who = BUYER},
    [GM_MESSAGE_JOB_AUDIT_ASK] = {.who = BUYER},
    [GM_MESSAGE_FEED] = {.who = BUYER},
    [GM_MESSAGE_FEED_HALT] = {.who = BUYER},
    [GM_MESSAGE_FEEDS_ASK] = {.who = BUYER},
    [GM_MESSAGE_KEPT_ASK] = {.who = BUYER},
    [GM_MESSAGE_RESULT_ASK] = {.who = BUYER},
    [GM_MESSAGE_CURVE_ASK] = {.who = BUYER},
    [GM_MESSAGE_PAGE_ASK] = {.who = BUYER},
    [GM_MESSAGE_BUDGET] = {.who = BUYER},
    [GM_MESSAGE_PRIORITY] = {.who = BUYER},
    [GM_MESSAGE_SUPPLY_ASK] = {.who = BUYER},

    [GM_MESSAGE_BROKER_ASK] = {.who = MEMBER},
    [GM_MESSAGE_SHARE_ASK] = {.who = MEMBER},
    [GM_MESSAGE_OFFER_ASK] = {.who = MEMBER},
    [GM_MESSAGE_EXPLAIN_ASK] = {.who = MEMBER},
    [GM_MESSAGE_TREE_ASK] = {.who = MEMBER},
    [GM_MESSAGE_PIECE_ASK] = {.who = MEMBER},
    [GM_MESSAGE_MANY_ASK] = {.who = MEMBER},
    [GM_MESSAGE_PUT_BEGIN] = {.who = MEMBER},
    [GM_MESSAGE_PUT_PIECE] = {.who = MEMBER},
    [GM_MESSAGE_PUT_SHOW] = {.who = MEMBER},
    [GM_MESSAGE_PUT_MANY] = {.who = MEMBER},
    [GM_MESSAGE_ECHO_ASK] = {.who = MEMBER},
    [GM_MESSAGE_PROPOSED_ASK] = {.who = MEMBER | SIGNER},
    [GM_MESSAGE_ASSENT] = {.who = MEMBER | SIGNER},

    /* A key keeps access to its money even after it is banned or removed. */
    [GM_MESSAGE_ACCOUNT_ASK] = {.who = MEMBER | KNOWN},
    [GM_MESSAGE_EARNINGS_ASK] = {.who = MEMBER | KNOWN},
    [GM_MESSAGE_PAYOUT] = {.who = MEMBER | KNOWN},
    [GM_MESSAGE_BOND] = {.who = MEMBER | KNOWN},
    [GM_MESSAGE_REQUEST_ASK] = {.who = MEMBER | KNOWN},

    [GM_MESSAGE_TERMS_ASK] = {.who = ANYONE},
    [GM_MESSAGE_LOAD_ASK] = {.who = ANYONE},
    [GM_MESSAGE_REDEEM] = {.who = ANYONE},

    [GM_MESSAGE_WORKER_ASK] = {.who = OPERATOR, .what = "list the workers"},
    [GM_MESSAGE_CREDIT] = {.who = OPERATOR, .what = "credit or debit an account"},
    [GM_MESSAGE_BALANCES_ASK] = {.who = OPERATOR, .what = "list the accounts"},
    [GM_MESSAGE_SETTLE] = {.who = OPERATOR, .what = "settle"},
    [GM_MESSAGE_MEMBER_SET] = {.who = OPERATOR, .what = "change members"},
    [GM_MESSAGE_MEMBERS_ASK] = {.who = OPERATOR, .what = "list the members"},
    [GM_MESSAGE_INVITE] = {.who = OPERATOR, .what = "invite"},
    [GM_MESSAGE_INVITATIONS_ASK] = {.who = OPERATOR, .what = "list the invitations"},
    [GM_MESSAGE_REVOKE] = {.who = OPERATOR, .what = "revoke an invitation"},
};

static bool signs_terms(const struct gm_broker_config *config, const struct gm_key_public *key)
{
    return gm_key_public_among(key, config->operators, config->operator_count);
}

static bool may_have_money(const struct gm_broker *broker, const struct gm_key_public *key)
{
    return gm_broker_worker_find(broker, key) != NULL ||
           gm_broker_balance(broker, gm_broker_account_free(broker, key)) > 0;
}

static bool has_jobs(const struct gm_broker *broker, const struct gm_key_public *key)
{
    const size_t at = gm_broker_buyer_index(broker, key);
    return at < broker->buyers.count && gm_key_public_equal(&broker->buyers.at[at]->key, key) &&
           broker->buyers.at[at]->has_jobs;
}

static unsigned access_classes_of(const struct gm_broker *broker, const struct gm_key_public *key)
{
    if (gm_key_public_equal(key, &broker->config.key->public_key))
        return ANYONE | MEMBER | OPERATOR;
    const struct gm_broker_member *record = gm_broker_member_record(broker, key);
    const unsigned classes =
        ANYONE | (record != NULL ? KNOWN : 0) | (signs_terms(&broker->wanted, key) ? SIGNER : 0);
    if (record != NULL && record->banned)
        return classes;
    if (!broker->roster.closed || gm_broker_is_house(broker, key))
        return classes | MEMBER;
    const unsigned owner = has_jobs(broker, key) ? OWNER : 0;
    if (record == NULL)
        return classes | owner | (may_have_money(broker, key) ? KNOWN : 0);
    return classes | (record->removed ? 0 : owner | (unsigned)record->roles);
}

bool gm_broker_has_role(const struct gm_broker *broker, const struct gm_key_public *key,
                        uint64_t roles)
{
    return (access_classes_of(broker, key) & roles) != 0;
}

bool gm_broker_serves(const struct gm_broker *broker, const struct gm_key_public *key)
{
    return gm_broker_has_role(broker, key, GM_ROLES_ALL);
}

bool gm_broker_is_closed(const struct gm_broker *broker)
{
    return broker->roster.closed;
}

bool gm_broker_is_expelled(const struct gm_broker *broker, const struct gm_key_public *key)
{
    return gm_broker_member_record(broker, key) != NULL && !gm_broker_serves(broker, key);
}

static enum gm_status refusal_error_set(const struct gm_broker *broker,
                                        const struct gm_key_public *key, const struct rule *rule,
                                        struct gm_error *err)
{
    const struct gm_broker_member *record = gm_broker_member_record(broker, key);
    char hex[GM_KEY_HEX_SIZE];
    (void)gm_key_public_hex(hex, key);
    if (rule->who == OPERATOR)
        return gm_error_set(err, GM_REFUSED, "only the operator (the broker's own key) may %s",
                            rule->what);
    if (record == NULL)
        return gm_error_set(err, GM_REFUSED,
                            "this broker is closed, and this key is not a member: ask its operator "
                            "for an invitation, or to run: gradmill members add %s",
                            hex);
    if (record->banned || record->removed)
        return gm_error_set(err, GM_REFUSED,
                            "the operator has %s this key (%.8s): ask them %s. Its credits and pay "
                            "are kept, and gradmill account shows them",
                            record->banned ? "banned" : "removed", hex,
                            record->banned ? "to lift the ban" : "for a new invitation");
    return gm_error_set(err, GM_REFUSED,
                        "this key does not have the role %s: ask the operator to run: gradmill "
                        "members set %.8s --role worker,buyer",
                        rule->who == WORKER ? "worker" : "buyer", hex);
}

enum gm_status gm_broker_may_send(const struct gm_broker *broker, const struct gm_key_public *key,
                                  enum gm_message_type type, struct gm_error *err)
{
    if ((size_t)type >= sizeof rules / sizeof *rules || rules[type].who == 0)
        return gm_error_set(err, GM_PEER, "%s is not a request for this broker",
                            gm_message_name(type));
    const struct rule *rule = &rules[type];
    if ((access_classes_of(broker, key) & rule->who) == 0)
        return refusal_error_set(broker, key, rule, err);
    const struct gm_broker_worker *worker =
        rule->honest ? gm_broker_worker_find(broker, key) : NULL;
    if (worker != NULL && worker->banned)
        return gm_error_set(err, GM_REFUSED, "this key is banned: %.400s", worker->why);
    return GM_OK;
}
