gm_library(NAME gm_broker FOLDER broker
  SOURCES access.c alarm.c ask.c audit.c ban.c bond.c broker.c brought.c budget.c codec.c compare.c credits.c curve.c decisions.c decode.c desks.c drift.c
          escrow.c explain.c fit.c flush.c info.c invariant.c job.c job_end.c job_open.c
          kept_results.c lease.c ledger.c list.c mark.c metrics.c offers.c operator.c overview.c owed.c pay.c payout.c pick.c price.c policy.c prove.c prove_again.c
          proven.c reply.c result.c sites.c standing.c submit.c table.c table_job.c
          task_inputs.c terms.c tokens.c trust.c uplink.c
  DEPENDS gm_base gm_trust gm_log gm_core gm_job gm_proof gm_message)
add_subdirectory(server)
