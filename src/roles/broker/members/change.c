/* The operator adds, changes, bans and removes a key. */
#include <string.h>

#include "roles/broker/members/expel.h"
#include "roles/broker/members/names.h"
#include "roles/broker/members/records.h"
#include "roles/broker/members/requests.h"
#include "roles/broker/state/table.h"

static bool is_none(struct gm_bytes text)
{
    return gm_names_have(gm_names_from_text("none"), text);
}

static void number_set_if_given(uint64_t *field, uint64_t value)
{
    if (value != GM_AS_IT_IS)
        *field = value;
}

static enum gm_status fields_set(const struct gm_broker *broker,
                                 const struct gm_msg_member_set *set,
                                 struct gm_broker_member *member, struct gm_error *err)
{
    number_set_if_given(&member->roles, set->roles);
    number_set_if_given(&member->weight, set->weight);
    number_set_if_given(&member->jobs_max, set->jobs_max);
    number_set_if_given(&member->stage_bytes_max, set->stage_bytes_max);
    number_set_if_given(&member->requests_per_s, set->requests_per_s);
    if (member->roles == 0 || member->roles > GM_ROLES_ALL || member->weight > GM_MEMBER_WEIGHT_MAX)
        return gm_error_set(err, GM_USAGE, "a member needs a role, and a weight of at most %d",
                            GM_MEMBER_WEIGHT_MAX);
    if (set->vouched != GM_AS_IT_IS && set->vouched > 1)
        return gm_error_set(err, GM_USAGE, "a member is either vouched for or not");
    if (set->vouched != GM_AS_IT_IS)
        member->vouched = set->vouched == 1;
    if (is_none(set->name))
        member->name[0] = '\0';
    else if (set->name.size_bytes > 0)
        GM_TRY(
            gm_broker_unused_name_copy(broker, set->name, &member->key, true, member->name, err));
    if (set->groups.size_bytes > 0)
        member->groups[0] = '\0';
    return is_none(set->groups)
               ? GM_OK
               : gm_broker_groups_add(broker, set->groups, member->name, member->groups, err);
}

static enum gm_status member_action_apply(const struct gm_broker *broker,
                                          const struct gm_msg_member_set *set,
                                          struct gm_broker_member *member, struct gm_error *err)
{
    const bool recorded = member->version != 0;
    if ((set->action == GM_MEMBER_BAN || set->action == GM_MEMBER_REMOVE) &&
        (gm_broker_is_house(broker, &member->key) ||
         gm_key_public_equal(&member->key, &broker->config.key->public_key)))
        return gm_error_set(err, GM_USAGE,
                            "this is the broker's own key or a trusted worker's; to shut out a "
                            "trusted worker, first restart the broker without its --house");
    switch ((enum gm_member_action)set->action) {
    case GM_MEMBER_ADD:
        if (member->banned)
            return gm_error_set(err, GM_REFUSED, "this key is banned: run members unban first");
        /* A removed member that is added again gets none of its old settings back. */
        if (member->removed)
            *member = (struct gm_broker_member){.key = member->key,
                                                .roles = GM_ROLES_ALL,
                                                .owner = member->owner,
                                                .joined_unix_ms = broker->event->now.unix_ms,
                                                .decided_version = member->decided_version};
        return fields_set(broker, set, member, err);
    case GM_MEMBER_SET:
        if (member->removed)
            return gm_error_set(err, GM_NOT_FOUND, "this key is not a member: run members add");
        return fields_set(broker, set, member, err);
    case GM_MEMBER_BAN:
        member->banned = true;
        return GM_OK;
    case GM_MEMBER_UNBAN: {
        const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &member->key);
        if (!member->banned && worker != NULL && worker->banned)
            return gm_error_set(err, GM_REFUSED,
                                "this key is banned for a proven lie, which cannot be undone");
        member->banned = false;
        break;
    }
    case GM_MEMBER_REMOVE:
        member->removed = true;
        member->vouched = false;
        break;
    }
    return recorded ? GM_OK
                    : gm_error_set(err, GM_NOT_FOUND, "this key is not a member, nor banned");
}

static bool rights_equal(const struct gm_broker_member *a, const struct gm_broker_member *b)
{
    return a->roles == b->roles && a->removed == b->removed && a->banned == b->banned &&
           a->vouched == b->vouched && strcmp(a->groups, b->groups) == 0;
}

static bool settings_equal(const struct gm_broker_member *a, const struct gm_broker_member *b)
{
    return a->weight == b->weight && a->jobs_max == b->jobs_max &&
           a->stage_bytes_max == b->stage_bytes_max && a->requests_per_s == b->requests_per_s &&
           strcmp(a->name, b->name) == 0;
}

/* Whether the operator declines to vouch for a key that an invitation could still vouch for. */
static bool overrules_invitation(const struct gm_broker *broker,
                                 const struct gm_msg_member_set *set,
                                 const struct gm_broker_member *member)
{
    if (set->action > GM_MEMBER_SET || set->vouched != 0)
        return false;
    for (size_t i = 0; i < broker->roster.invitation_count; i++) {
        const struct gm_broker_invitation *invitation = broker->roster.invitations[i];
        if (invitation->vouches && invitation->first_version >= member->decided_version)
            return true;
    }
    return false;
}

enum gm_status gm_broker_member_change(struct gm_broker *broker,
                                       const struct gm_msg_member_set *set,
                                       struct gm_key_public *key, struct gm_error *err)
{
    static const char *const done[] = {"added", "changed", "banned", "unbanned", "removed"};
    char hex[GM_KEY_HEX_SIZE];
    if (gm_broker_key_resolve(broker, set->who, true, key, err) != GM_OK)
        return GM_OK;
    const struct gm_broker_member *record = gm_broker_member_record(broker, key);
    const struct gm_broker_member before =
        record != NULL ? *record : (struct gm_broker_member){.key = *key, .removed = true};
    struct gm_broker_member member = before;
    const bool overrules = overrules_invitation(broker, set, &before);
    if (member_action_apply(broker, set, &member, err) != GM_OK ||
        (!overrules && rights_equal(&before, &member) && settings_equal(&before, &member)))
        return GM_OK;
    /* Invitations older than `decided_version` stop working for this key. Adding a key for the
       first time takes nothing from it, so then they stay valid. */
    if (overrules || (!rights_equal(&before, &member) && (record != NULL || member.banned)))
        member.decided_version = gm_broker_members_version(broker);
    GM_TRY(gm_broker_member_store(broker, &member));
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_INFO, "the operator has %s key %s%s%s",
                              done[set->action], gm_key_public_hex(hex, key),
                              member.name[0] == '\0' ? "" : ", ", member.name));
    return gm_broker_expel(broker);
}
