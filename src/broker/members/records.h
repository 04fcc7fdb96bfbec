/* Storing members, invitations and whether the broker is closed. Of partitions the first one
   decides, and sends the others what it has stored. */
#ifndef GM_BROKER_MEMBERS_RECORDS_H
#define GM_BROKER_MEMBERS_RECORDS_H

#include "broker/state/state.h"

/* A version that is newer than all so far, also those that a failover has lost. */
uint64_t gm_broker_members_version(struct gm_broker *broker);
/* Each stores a copy under a new version. */
enum gm_status gm_broker_member_store(struct gm_broker *broker,
                                      const struct gm_broker_member *member) GM_MUST_USE;
enum gm_status gm_broker_invitation_store(
    struct gm_broker *broker, const struct gm_broker_invitation *invitation) GM_MUST_USE;
size_t gm_broker_invitation_place(const struct gm_broker *broker, const struct gm_hash *id,
                                  int *found);

/* Of the three kinds of entries. */
struct gm_cbor_reader;
enum gm_status gm_broker_members_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                      struct gm_cbor_reader *r) GM_MUST_USE;
/* Takes an entry that the first partition has sent. */
enum gm_status gm_broker_members_take(struct gm_broker *broker,
                                      const struct gm_entry *entry) GM_MUST_USE;
/* In the first step: stores --closed or --open, and tells new partitions about the members. */
enum gm_status gm_broker_members_begin(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_members_snapshot(const struct gm_broker *broker,
                                          struct gm_broker_out *out) GM_MUST_USE;
void gm_broker_members_free(struct gm_broker *broker);

#endif
