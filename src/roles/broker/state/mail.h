/* Messages to the market's other partitions, which are other active brokers. A message is stored in
   the same transaction as the event that sent it. The receiver takes messages in order, and stores
   each with its effects. So credits that leave one ledger are always in the other ledger or in a
   message, whichever broker crashes. */
#ifndef GM_BROKER_STATE_MAIL_H
#define GM_BROKER_STATE_MAIL_H

#include "roles/broker/state/state.h"

enum gm_broker_mail_kind {
    GM_MAIL_WANT = 1,
    GM_MAIL_GIVE = 2,
    GM_MAIL_BAN = 3,
    GM_MAIL_MEMBER = 4
}; /* These numbers are stored, and must not change. */

struct gm_broker_mail {
    enum gm_broker_mail_kind kind;
    struct gm_key_public key;
    /* The credits that are wanted or given. In a MEMBER message, the entry's kind. */
    uint64_t nano;
    /* In a BAN message the reason, and in a MEMBER message the entry's value. */
    struct gm_bytes why;
    /* In a GIVE message, the id by which the receiver credits each transfer only once. A resent
       transfer has its amount in `repeated_nano` instead of `nano`, and answers no open request. */
    struct gm_broker_id transfer;
    uint64_t repeated_nano;
    uint64_t unpaid_nano; /* This part of the credits that are given is unpaid earnings. */
};

bool gm_broker_other_partition_is_up(const struct gm_broker *broker, uint32_t partition);
enum gm_status gm_broker_mail_send(struct gm_broker *broker, uint32_t partition,
                                   const struct gm_broker_mail *mail) GM_MUST_USE;
enum gm_status gm_broker_mail_put(struct gm_broker_out *out, uint32_t partition, uint64_t number,
                                  const struct gm_broker_mail *mail) GM_MUST_USE;
/* Returns whether the message has a transfer id. Empty transfers have none, and stored ones may
 * lack it. */
bool gm_broker_mail_has_id(const struct gm_broker_mail *mail);
/* Rewrites a message that may already have arrived, so that it is safe to send again. Returns false
   if it should not be resent. */
bool gm_broker_mail_resend_prepare(struct gm_broker_mail *mail);
/* Decodes a message, and ignores fields that a newer release may have added. */
enum gm_status gm_broker_mail_read(struct gm_bytes bytes, struct gm_broker_mail *out) GM_MUST_USE;
struct gm_broker_gathering *gm_broker_credit_request_find(struct gm_broker *broker,
                                                          const struct gm_key_public *key);
/* Asks the other partitions to transfer a key's credits here. *coming is set if some may arrive
   soon, and is false if there are none or nobody answers. */
enum gm_status gm_broker_remote_credits_request(struct gm_broker *broker,
                                                const struct gm_key_public *key, uint64_t nano,
                                                bool *coming) GM_MUST_USE;
/* Passes a ban on to the other partitions, and to the ledger's mirror. */
enum gm_status gm_broker_ban_tell(struct gm_broker *broker, const struct gm_key_public *key,
                                  const char *why) GM_MUST_USE;
/* Sends a member's record, or whether the market is closed to non-members, from the first partition
   to the others. */
enum gm_status gm_broker_members_broadcast(struct gm_broker *broker,
                                           const struct gm_entry *entry) GM_MUST_USE;
/* Returns whether all running partitions have received every message about members. */
bool gm_broker_members_delivered(const struct gm_broker *broker);
/* Returns the partition with the fewest running jobs, for a new job, or 0 if that is this one. */
uint32_t gm_broker_partition_with_room(const struct gm_broker *broker);

#endif
