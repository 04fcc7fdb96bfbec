/* Invitations are made, revoked and redeemed. Only the hash of a code is kept. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/broker/members/names.h"
#include "roles/broker/members/records.h"
#include "roles/broker/members/requests.h"
#include "roles/broker/state/list.h"

/* An expired invitation is kept this long, so that it is reported as expired rather than
   unknown. */
#define EXPIRED_KEPT_MS (UINT64_C(30) * 24 * 3600 * 1000)

static struct gm_hash id_of(const uint8_t code[static GM_INVITATION_CODE_BYTES])
{
    return gm_blake3_derive("gradmill 2026-12-26 invitation 1", code, GM_INVITATION_CODE_BYTES);
}

static struct gm_broker_invitation *invitation_find(const struct gm_broker *broker,
                                                    const struct gm_hash *id)
{
    int found;
    const size_t at = gm_broker_invitation_index_find(broker, id, &found);
    return found ? broker->roster.invitations[at] : NULL;
}

static enum gm_status expired_invitations_drop(struct gm_broker *broker)
{
    for (size_t i = broker->roster.invitation_count; i-- > 0;) {
        struct gm_broker_invitation *invitation = broker->roster.invitations[i];
        struct gm_entry_key key = {.kind = GM_ENTRY_INVITATION, .size_bytes = GM_HASH_SIZE};
        if (broker->event->now.unix_ms < invitation->expires_unix_ms + EXPIRED_KEPT_MS)
            continue;
        memcpy(key.bytes, invitation->id.bytes, GM_HASH_SIZE);
        GM_TRY(gm_broker_out_drop(broker->out, key));
        gm_list_remove((void **)broker->roster.invitations, &broker->roster.invitation_count, i);
        gm_mem_free(invitation);
    }
    return GM_OK;
}

static enum gm_status invitation_fill(const struct gm_broker *broker,
                                      const struct gm_msg_invite *invite,
                                      struct gm_broker_invitation *out, struct gm_error *err)
{
    out->roles = invite->roles;
    out->uses = invite->uses;
    out->vouches = invite->vouches != 0;
    out->expires_unix_ms = broker->event->now.unix_ms + invite->valid_ms;
    if (invite->roles == 0 || invite->uses == 0 || invite->valid_ms == 0)
        return gm_error_set(err, GM_USAGE, "an invitation needs a role, a use and time to use it");
    if (invite->uses > UINT32_MAX || invite->valid_ms > INT64_MAX / 2)
        return gm_error_set(err, GM_LIMIT, "the invitation has too many uses, or lasts too long");
    if (invite->name.size_bytes > 0 && invite->uses > 1)
        return gm_error_set(err, GM_USAGE,
                            "a name is for one key, so an invitation with --name has one use; "
                            "--group can name several");
    if (invite->name.size_bytes > 0)
        GM_TRY(gm_broker_unused_name_copy(broker, invite->name, NULL, true, out->name, err));
    return gm_broker_groups_add(broker, invite->groups, out->name, out->groups, err);
}

enum gm_status gm_broker_invitation_create(struct gm_broker *broker,
                                           const struct gm_msg_invite *invite, struct gm_hash *id,
                                           struct gm_error *err)
{
    struct gm_broker_invitation invitation = {.id = id_of(invite->code)};
    *id = invitation.id;
    if (invitation_find(broker, id) != NULL ||
        invitation_fill(broker, invite, &invitation, err) != GM_OK)
        return GM_OK;
    GM_TRY(expired_invitations_drop(broker));
    invitation.first_version = gm_broker_members_version(broker);
    return gm_broker_invitation_store(broker, &invitation);
}

static const struct gm_broker_invitation *invitation_find_by_text(const struct gm_broker *broker,
                                                                  const char *text)
{
    uint8_t bytes[GM_INVITATION_CODE_BYTES];
    if (gm_hex_decode(bytes, sizeof bytes, text)) {
        const struct gm_hash id = id_of(bytes);
        return invitation_find(broker, &id);
    }
    const bool is_id = gm_hex_decode(bytes, GM_INVITATION_ID_BYTES, text);
    for (size_t i = 0; is_id && i < broker->roster.invitation_count; i++) {
        if (memcmp(broker->roster.invitations[i]->id.bytes, bytes, GM_INVITATION_ID_BYTES) == 0)
            return broker->roster.invitations[i];
    }
    return NULL;
}

enum gm_status gm_broker_invitation_revoke(struct gm_broker *broker,
                                           const struct gm_msg_revoke *revoke, struct gm_hash *id,
                                           struct gm_error *err)
{
    char text[GM_WIRE_TEXT_MAX + 1];
    (void)snprintf(text, sizeof text, "%.*s", (int)revoke->which.size_bytes,
                   (const char *)revoke->which.data);
    const struct gm_broker_invitation *found = invitation_find_by_text(broker, text);
    if (found == NULL) {
        (void)gm_error_set(err, GM_NOT_FOUND,
                           "there is no such invitation: give its code, or the id that members "
                           "invitations shows");
        return GM_OK;
    }
    struct gm_broker_invitation invitation = *found;
    invitation.revoked = true;
    *id = invitation.id;
    return found->revoked ? GM_OK : gm_broker_invitation_store(broker, &invitation);
}

/* Returns why the invitation is invalid for this key, or NULL if it is valid. */
static const char *invitation_refusal_reason(const struct gm_broker *broker,
                                             const struct gm_broker_invitation *invitation,
                                             const struct gm_broker_member *record)
{
    if (invitation == NULL)
        return "is not known to this broker";
    if (invitation->revoked)
        return "was revoked";
    if (record != NULL && invitation->first_version < record->decided_version)
        return "is older than the removal of this key";
    if (invitation->used >= invitation->uses)
        return "is used up";
    return gm_broker_invitation_usable(broker, invitation) ? NULL : "has expired";
}

static enum gm_status invitation_rights_grant(const struct gm_broker *broker,
                                              const struct gm_broker_invitation *invitation,
                                              struct gm_bytes wanted_name,
                                              struct gm_broker_member *member, struct gm_error *err)
{
    member->roles |= invitation->roles;
    member->vouched |= invitation->vouches;
    if (invitation->name[0] != '\0')
        memcpy(member->name, invitation->name, sizeof member->name);
    else if (member->joined_unix_ms == 0 && wanted_name.size_bytes > 0)
        GM_TRY(gm_broker_unused_name_copy(broker, wanted_name, &member->key, false, member->name,
                                          err));
    if (member->joined_unix_ms == 0)
        member->joined_unix_ms = broker->event->now.unix_ms;
    return gm_broker_groups_add(broker, gm_names_from_text(invitation->groups), member->name,
                                member->groups, err);
}

/* A key that was removed keeps its first owner, so that it cannot leave that owner's other keys. */
static struct gm_broker_member newcomer_make(const struct gm_key_public *key,
                                             const struct gm_broker_invitation *invitation,
                                             const struct gm_broker_member *removed)
{
    const bool has_owner = removed != NULL && removed->owner != 0;
    return (struct gm_broker_member){
        .key = *key,
        .owner = has_owner ? removed->owner : gm_broker_invitation_owner(invitation),
        .decided_version = removed != NULL ? removed->decided_version : 0};
}

/* A worker that runs as a service redeems its invitation at every start, so an existing member gets
   no error for an outdated one. */
enum gm_status gm_broker_invitation_redeem(struct gm_broker *broker,
                                           const struct gm_msg_redeem *redeem, struct gm_error *err)
{
    const struct gm_key_public *key = &broker->event->peer;
    const struct gm_hash id = id_of(redeem->code);
    const struct gm_broker_invitation *found = invitation_find(broker, &id);
    const struct gm_broker_member *record = gm_broker_member_record(broker, key);
    const struct gm_broker_member *before = gm_broker_member_find(broker, key);
    const char *flaw = invitation_refusal_reason(broker, found, record);
    char hex[GM_KEY_HEX_SIZE];
    if (record != NULL && record->banned)
        (void)gm_error_set(err, GM_REFUSED,
                           "the operator has banned this key: ask them to lift the ban");
    else if (flaw != NULL && before == NULL)
        (void)gm_error_set(err, GM_REFUSED, "the invitation %s: ask the operator for a new one",
                           flaw);
    else if (flaw == NULL && redeem->roles != 0 && broker->roster.closed &&
             ((found->roles | (before != NULL ? before->roles : 0)) & redeem->roles) == 0)
        (void)gm_error_set(err, GM_REFUSED,
                           "the invitation is for a %s, and was not used: ask the operator for one "
                           "with --role %s",
                           gm_roles_name(found->roles), gm_roles_name(redeem->roles));
    if (flaw != NULL || err->status != GM_OK)
        return GM_OK;
    struct gm_broker_member member = before != NULL ? *before : newcomer_make(key, found, record);
    if (invitation_rights_grant(broker, found, redeem->name, &member, err) != GM_OK ||
        (before != NULL && before->roles == member.roles && before->vouched == member.vouched &&
         strcmp(before->name, member.name) == 0 && strcmp(before->groups, member.groups) == 0))
        return GM_OK;
    struct gm_broker_invitation invitation = *found;
    invitation.used++;
    GM_TRY(gm_broker_invitation_store(broker, &invitation));
    GM_TRY(gm_broker_member_store(broker, &member));
    return gm_broker_out_line(broker->out, GM_LOG_INFO, "key %s has joined by invitation%s%s",
                              gm_key_public_hex(hex, key), member.name[0] == '\0' ? "" : " as ",
                              member.name);
}
