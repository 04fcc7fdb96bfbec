/* Partitions (--desks): several active brokers share one market. Each has a partition of its
   own, numbered from 1, with jobs, a ledger and a log that nobody else decides about; this is how
   they hang together. Internal to this folder.

   What another partition has to know for sure goes there in letters. They are stored with the step
   that wrote them, and taken in their order, each with the step that follows from it: so credits
   that leave one ledger are in the other, or in a letter, whoever dies. What is only good to know,
   such as who has work, every broker tells once a second (struct gm_broker_notice). */
#ifndef GM_BROKER_PARTITIONS_H
#define GM_BROKER_PARTITIONS_H

#include "broker/state/state.h"

/* The event's letter and notices. */
enum gm_status gm_broker_letter_take(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_notices_take(struct gm_broker *broker) GM_MUST_USE;

/* Asks the others for a key's credits. *coming: some may come soon; else there are none, or nobody
   answers. */
enum gm_status gm_broker_credits_gather(struct gm_broker *broker, const struct gm_key_public *key,
                                        uint64_t nano, bool *coming) GM_MUST_USE;
/* Passes a ban on to the other partitions, and to the ledger's replica. */
enum gm_status gm_broker_ban_tell(struct gm_broker *broker, const struct gm_key_public *key,
                                  const char *why) GM_MUST_USE;

/* The first partition passes a member's entry, or whether it is closed, on to the others. */
enum gm_status gm_broker_members_tell(struct gm_broker *broker,
                                      const struct gm_entry *entry) GM_MUST_USE;
/* Whether all partitions that are being served have taken those. */
bool gm_broker_members_told(const struct gm_broker *broker);

/* Into the log at a day's end: how far the others' logs are. Whoever has one of them sees whether
   another was rewritten. */
enum gm_status gm_broker_logs_note(struct gm_broker *broker) GM_MUST_USE;

/* Where a worker for whom there is nothing here may find some work, or 0. Nobody else is sent for
   the same. */
uint32_t gm_broker_partition_with_work(struct gm_broker *broker,
                                       const struct gm_broker_parked *request);
/* Where a new job had best go; 0: here. */
uint32_t gm_broker_partition_with_room(const struct gm_broker *broker);

#endif
