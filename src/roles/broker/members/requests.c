#include "roles/broker/members/requests.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/json/json_write.h"
#include "roles/broker/devices/attendance.h"
#include "roles/broker/members/names.h"
#include "roles/broker/members/records.h"
#include "roles/broker/state/mail.h"
#include "roles/broker/state/table.h"

enum { ROW_BYTES_MAX = 4096, PARTITIONS_RETRY_MS = 500 };

static void names_write(struct gm_buf *out, const char *field, const char *names)
{
    struct gm_bytes list = gm_names_from_text(names);
    gm_json_write_open(out, field, '[');
    for (struct gm_bytes item; gm_names_next(&list, &item);) {
        char name[GM_MEMBER_NAME_SIZE];
        (void)snprintf(name, sizeof name, "%.*s", (int)item.size_bytes, (const char *)item.data);
        gm_json_write_text(out, NULL, name);
    }
    gm_json_write_close(out, ']');
}

static void member_write(const struct gm_broker *broker, size_t at, struct gm_buf *out)
{
    const struct gm_broker_member *member = broker->roster.members[at];
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &member->key);
    gm_json_write_hex(out, "key", member->key.bytes, GM_KEY_SIZE);
    gm_json_write_text(out, "name", member->name);
    gm_json_write_text(out, "state",
                       member->banned    ? "banned"
                       : member->removed ? "removed"
                                         : "member");
    names_write(out, "roles", gm_roles_name(member->roles));
    names_write(out, "groups", member->groups);
    gm_json_write_bool(out, "vouched", member->vouched);
    gm_json_write_bool(out, "proven_liar", worker != NULL && worker->banned);
    gm_json_write_u64(out, "weight", member->weight);
    gm_json_write_u64(out, "max_jobs", member->jobs_max);
    gm_json_write_u64(out, "max_staged_bytes", member->stage_bytes_max);
    gm_json_write_u64(out, "max_requests_per_s", member->requests_per_s);
    gm_json_write_u64(out, "joined", member->joined_unix_ms / 1000);
    gm_json_write_text(out, "label", gm_broker_attendance_of(broker, &member->key)->label);
}

static void invitation_write(const struct gm_broker *broker, size_t at, struct gm_buf *out)
{
    const struct gm_broker_invitation *invitation = broker->roster.invitations[at];
    gm_json_write_hex(out, "id", invitation->id.bytes, GM_INVITATION_ID_BYTES);
    gm_json_write_text(out, "name", invitation->name);
    gm_json_write_text(out, "state",
                       gm_broker_invitation_usable(broker, invitation) ? "open"
                       : invitation->revoked                           ? "revoked"
                       : invitation->used >= invitation->uses          ? "used"
                                                                       : "expired");
    names_write(out, "roles", gm_roles_name(invitation->roles));
    names_write(out, "groups", invitation->groups);
    gm_json_write_bool(out, "vouches", invitation->vouches);
    gm_json_write_u64(out, "uses", invitation->uses);
    gm_json_write_u64(out, "used", invitation->used);
    gm_json_write_u64(out, "expires", invitation->expires_unix_ms / 1000);
}

/* Replies with the member or invitation whose key is `first` or, with `all`, with as many from
   there on as fit. */
static enum gm_status listing_reply(struct gm_broker *broker, bool members,
                                    const uint8_t first[static GM_KEY_BYTES], bool all)
{
    struct gm_message reply = {.type = GM_MESSAGE_LISTING, .listing.closed = broker->roster.closed};
    struct gm_key_public key;
    struct gm_hash id;
    struct gm_buf rows;
    int found;
    memcpy(key.bytes, first, GM_KEY_BYTES);
    memcpy(id.bytes, first, GM_KEY_BYTES);
    size_t at = members ? gm_broker_member_index(broker, &key, &found)
                        : gm_broker_invitation_index_find(broker, &id, &found);
    const size_t count = members ? broker->roster.member_count : broker->roster.invitation_count;
    const size_t end = all ? count : at + (found != 0);
    gm_buf_init(&rows, GM_LISTING_BYTES_MAX);
    gm_json_write_open(&rows, NULL, '[');
    for (; at < end && rows.size_bytes < GM_LISTING_BYTES_MAX - ROW_BYTES_MAX; at++) {
        gm_json_write_open(&rows, NULL, '{');
        (members ? member_write : invitation_write)(broker, at, &rows);
        gm_json_write_close(&rows, '}');
    }
    gm_json_write_close(&rows, ']');
    if (at < end)
        memcpy(reply.listing.next,
               members ? broker->roster.members[at]->key.bytes
                       : broker->roster.invitations[at]->id.bytes,
               GM_KEY_BYTES);
    enum gm_status status = rows.status;
    if (status == GM_OK)
        status = gm_broker_out_copy(broker->out, gm_buf_view(&rows), &reply.listing.rows);
    gm_buf_fini(&rows);
    GM_TRY(status);
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

static enum gm_status invitation_redeemed_reply(struct gm_broker *broker)
{
    const struct gm_broker_member *member = gm_broker_member_find(broker, &broker->event->peer);
    struct gm_message reply = {.type = GM_MESSAGE_REDEEMED,
                               .redeemed = {.roles = member->roles, .vouched = member->vouched}};
    GM_TRY(gm_broker_out_copy(broker->out, gm_names_from_text(member->name), &reply.redeemed.name));
    GM_TRY(gm_broker_out_copy(broker->out, gm_names_from_text(member->groups),
                              &reply.redeemed.groups));
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

enum gm_status gm_broker_members_request(struct gm_broker *broker)
{
    const struct gm_message *message = broker->event->message;
    const uint64_t handle = broker->event->handle;
    const bool change = message->type == GM_MESSAGE_MEMBER_SET;
    const bool redeem = message->type == GM_MESSAGE_REDEEM;
    struct gm_error err = {.status = GM_OK};
    struct gm_key_public key = {{0}};
    struct gm_hash id = {{0}};
    if (broker->config.partition > 1)
        return gm_broker_out_error(broker->out, handle, GM_STALE, 0,
                                   "partition 1 keeps the members, and it cannot be reached");
    if (message->type == GM_MESSAGE_MEMBERS_ASK)
        return listing_reply(broker, true, message->members_ask.first, true);
    if (message->type == GM_MESSAGE_INVITATIONS_ASK)
        return listing_reply(broker, false, message->invitations_ask.first, true);
    if (change)
        GM_TRY(gm_broker_member_change(broker, &message->member_set, &key, &err));
    else if (redeem)
        GM_TRY(gm_broker_invitation_redeem(broker, &message->redeem, &err));
    else if (message->type == GM_MESSAGE_INVITE)
        GM_TRY(gm_broker_invitation_create(broker, &message->invite, &id, &err));
    else
        GM_TRY(gm_broker_invitation_revoke(broker, &message->revoke, &id, &err));
    if (err.status != GM_OK)
        return gm_broker_out_error(broker->out, handle, err.status, 0, "%s", err.text);
    /* The client is told to retry, and gets its success only once all partitions have the
       change. */
    if ((change || redeem) && !gm_broker_members_delivered(broker))
        return gm_broker_out_error(broker->out, handle, GM_BUSY, PARTITIONS_RETRY_MS,
                                   "the change is stored, and on its way to the other partitions");
    return redeem ? invitation_redeemed_reply(broker)
                  : listing_reply(broker, change, change ? key.bytes : id.bytes, false);
}
