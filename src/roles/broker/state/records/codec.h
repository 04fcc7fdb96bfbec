/* The keys of stored entries; schemas.h has their values. */
#ifndef GM_BROKER_STATE_CODEC_H
#define GM_BROKER_STATE_CODEC_H

#include "roles/broker/state/state.h"

struct gm_entry_key gm_broker_job_key(const struct gm_broker_id *id);
struct gm_entry_key gm_broker_kept_key(const struct gm_broker_id *job, uint32_t step);
struct gm_entry_key gm_broker_task_key(const struct gm_broker_id *job, struct gm_task_id task);
struct gm_entry_key gm_broker_lease_key(const struct gm_broker_id *id);
struct gm_entry_key gm_broker_worker_key(const struct gm_key_public *key);
struct gm_entry_key gm_broker_staged_key(const struct gm_broker_staged *staged);
struct gm_entry_key gm_broker_past_key(const struct gm_broker_id *job, struct gm_task_id task);
struct gm_entry_key gm_broker_loss_curve_key(const struct gm_broker_id *job, uint32_t block);
struct gm_entry_key gm_broker_segment_key(const struct gm_broker_id *lease, uint32_t block);
struct gm_entry_key gm_broker_account_key(const struct gm_account *name);
struct gm_entry_key gm_broker_lot_key(const struct gm_broker_lot *lot);
struct gm_entry_key gm_broker_debt_key(const struct gm_broker_debt *debt);
struct gm_entry_key gm_broker_order_key(uint64_t number);
struct gm_entry_key gm_broker_book_key(void);
struct gm_entry_key gm_broker_partition_key(uint32_t partition);
struct gm_entry_key gm_broker_mail_key(uint32_t partition, uint64_t number);
/* The number with which a key ends, from this byte on. */
uint64_t gm_broker_key_number(const struct gm_entry_key *key, uint32_t at);
static inline uint64_t gm_broker_mail_number(const struct gm_entry_key *key)
{
    return gm_broker_key_number(key, sizeof(uint32_t)); /* behind the partition's */
}
/* Of what is not loaded: a posting or leaf, and that a posting moved an account. */
struct gm_entry_key gm_broker_log_key(uint64_t number);
struct gm_entry_key gm_broker_mention_key(struct gm_bytes party, uint64_t number);

#endif
