/* Stores members, invitations and whether the broker is closed to non-members. If there are several
   partitions, the first one decides, and sends the others what it has stored. */
#ifndef GM_BROKER_MEMBERS_RECORDS_H
#define GM_BROKER_MEMBERS_RECORDS_H

#include "roles/broker/state/state.h"

/* Returns a new version number for a record, higher than all earlier ones, including those that a
   failover has lost. */
uint64_t gm_broker_members_version(struct gm_broker *broker);
/* Each of these two stores a copy of its argument under a new version number. */
enum gm_status gm_broker_member_store(struct gm_broker *broker,
                                      const struct gm_broker_member *member) GM_MUST_USE;
enum gm_status gm_broker_invitation_store(
    struct gm_broker *broker, const struct gm_broker_invitation *invitation) GM_MUST_USE;
size_t gm_broker_invitation_index_find(const struct gm_broker *broker, const struct gm_hash *id,
                                       int *found);

/* Loads a stored entry of any of the three kinds: member, invitation, or open or closed access. */
struct gm_cbor_reader;
enum gm_status gm_broker_members_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                      struct gm_cbor_reader *r) GM_MUST_USE;
/* Takes an entry that the first partition has sent. */
enum gm_status gm_broker_member_entry_apply(struct gm_broker *broker,
                                            const struct gm_entry *entry) GM_MUST_USE;
/* Runs in the broker's first step. It stores --closed or --open, and tells new partitions about the
   members. */
enum gm_status gm_broker_members_begin(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_members_snapshot(const struct gm_broker *broker,
                                          struct gm_broker_out *out) GM_MUST_USE;
void gm_broker_members_free(struct gm_broker *broker);

#endif
