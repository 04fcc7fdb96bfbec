/* Messages to other partitions. They are stored with the step that wrote them, and taken in their
   order, each with the step that follows from it. So credits that leave one ledger are in the other
   or in a message, whichever broker dies. */
#ifndef GM_BROKER_STATE_MAIL_H
#define GM_BROKER_STATE_MAIL_H

#include "broker/state/state.h"

enum gm_broker_mail_kind {
    GM_MAIL_WANT = 1,
    GM_MAIL_GIVE = 2,
    GM_MAIL_BAN = 3,
    GM_MAIL_MEMBER = 4
}; /* stored */

struct gm_broker_mail {
    enum gm_broker_mail_kind kind;
    struct gm_key_public key;
    uint64_t nano;       /* that are wanted, or given; MEMBER: the kind of its entry */
    struct gm_bytes why; /* BAN: the reason; MEMBER: the entry's value */
    /* GIVE: the receiver credits each transfer once. A repetition has its amount here and not in
       `nano`, so that releases without such ids take it for an empty transfer. */
    struct gm_broker_id transfer;
    uint64_t repeated_nano;
};

bool gm_broker_partition_served(const struct gm_broker *broker, uint32_t partition);
enum gm_status gm_broker_mail_send(struct gm_broker *broker, uint32_t partition,
                                   const struct gm_broker_mail *mail) GM_MUST_USE;
enum gm_status gm_broker_mail_put(struct gm_broker_out *out, uint32_t partition, uint64_t number,
                                  const struct gm_broker_mail *mail) GM_MUST_USE;
/* An empty transfer has none, nor has one of an earlier release. */
bool gm_broker_mail_has_id(const struct gm_broker_mail *mail);
/* Turns a message that may have arrived into one that can safely follow it. False: none should. */
bool gm_broker_mail_repeat(struct gm_broker_mail *mail);
/* A newer release may have added further keys. */
enum gm_status gm_broker_mail_read(struct gm_bytes bytes, struct gm_broker_mail *out) GM_MUST_USE;
struct gm_broker_gathering *gm_broker_gathering_find(struct gm_broker *broker,
                                                     const struct gm_key_public *key);
/* Asks the others for a key's credits. *coming: some may come soon; else there are none, or nobody
   answers. */
enum gm_status gm_broker_credits_gather(struct gm_broker *broker, const struct gm_key_public *key,
                                        uint64_t nano, bool *coming) GM_MUST_USE;
/* Passes a ban on to the other partitions, and to the ledger's mirror. */
enum gm_status gm_broker_ban_tell(struct gm_broker *broker, const struct gm_key_public *key,
                                  const char *why) GM_MUST_USE;
/* The first partition passes a member's entry, or whether it is closed, on to the others. */
enum gm_status gm_broker_members_tell(struct gm_broker *broker,
                                      const struct gm_entry *entry) GM_MUST_USE;
/* Whether all partitions that are being served have taken those. */
bool gm_broker_members_told(const struct gm_broker *broker);
/* Where a new job had best go; 0: here. */
uint32_t gm_broker_partition_with_room(const struct gm_broker *broker);

#endif
