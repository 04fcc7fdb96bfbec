/* Reconciles money after the broker is restored from a backup. The ledger is recovered in full, but
   jobs are as old as the backup, so work that was delivered since then is lost. The operator's
   account refunds it, so that the buyer pays for it only once. See docs/reference/broker.md.
   Internal to this folder. */
#ifndef GM_BROKER_RESTORE_H
#define GM_BROKER_RESTORE_H

#include "roles/broker/state/state.h"

/* Brings budgets and leases in line with the ledger. Runs before a loaded broker's first event. */
enum gm_status gm_broker_restore_reconcile(struct gm_broker *broker) GM_MUST_USE;
/* Refunds buyers for work that the restore has lost, as far as the operator's balance allows. */
enum gm_status gm_broker_restore_refund(struct gm_broker *broker) GM_MUST_USE;
/* Refunds the jobs that have a budget in the ledger, but are not stored. */
enum gm_status gm_broker_restore_budgets_refund(struct gm_broker *broker) GM_MUST_USE;
struct gm_cbor_reader;
enum gm_status gm_broker_restored_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                       struct gm_cbor_reader *r) GM_MUST_USE;
enum gm_status gm_broker_ban_due_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                      struct gm_cbor_reader *r) GM_MUST_USE;
/* Answers a query about a job like gm_broker_job_ask, but tells the job's owner if a restore has
   lost it. Call it only within gm_broker_step. */
enum gm_status gm_broker_restore_job_ask(struct gm_broker *broker,
                                         const struct gm_msg_job_ask *ask) GM_MUST_USE;

#endif
