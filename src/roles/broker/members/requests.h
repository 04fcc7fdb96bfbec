/* The requests about members and invitations. Each writes its reply. */
#ifndef GM_BROKER_MEMBERS_REQUESTS_H
#define GM_BROKER_MEMBERS_REQUESTS_H

#include "roles/broker/state/state.h"

static inline bool gm_broker_is_members_request(enum gm_message_type type)
{
    return type == GM_MESSAGE_REDEEM ||
           (type >= GM_MESSAGE_MEMBER_SET && type <= GM_MESSAGE_REVOKE);
}
enum gm_status gm_broker_members_request(struct gm_broker *broker) GM_MUST_USE;

/* ---- inside this folder ---- */

/* To refuse a request, these functions set `err` and still return GM_OK, so check `err->status`. */
enum gm_status gm_broker_member_change(struct gm_broker *broker,
                                       const struct gm_msg_member_set *set,
                                       struct gm_key_public *key, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_broker_invitation_create(struct gm_broker *broker,
                                           const struct gm_msg_invite *invite, struct gm_hash *id,
                                           struct gm_error *err) GM_MUST_USE;
enum gm_status gm_broker_invitation_revoke(struct gm_broker *broker,
                                           const struct gm_msg_revoke *revoke, struct gm_hash *id,
                                           struct gm_error *err) GM_MUST_USE;
enum gm_status gm_broker_invitation_redeem(struct gm_broker *broker,
                                           const struct gm_msg_redeem *redeem,
                                           struct gm_error *err) GM_MUST_USE;

/* People refer to an invitation by this many bytes of its hash. */
enum { GM_INVITATION_ID_BYTES = 6 };

#endif
