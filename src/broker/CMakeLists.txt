gm_library(NAME gm_broker FOLDER broker
  SOURCES broker.c decode.c flush.c heartbeat.c partitions.c restore.c
          billing/bond.c billing/budget.c billing/credits.c billing/ledger.c billing/pay.c
          billing/payout.c billing/price.c billing/request.c billing/record.c billing/history.c billing/terms.c
          billing/income.c billing/settle.c schedule/upload_cap.c
          members/admitted.c members/change.c members/expel.c members/invitations.c members/names.c
          members/records.c members/requests.c members/rules.c
          report/alarm.c report/explain.c report/info.c report/metrics.c report/offers.c report/operator.c
          report/curve.c report/listing.c report/tables.c state/devices.c
          report/overview.c report/rounds.c report/segments.c report/standing.c
          report/supply.c
          schedule/access.c schedule/ask.c schedule/blob_grants.c schedule/checkpoints.c
          schedule/fit.c schedule/job.c
          schedule/job_end.c schedule/job_open.c schedule/lease.c schedule/loss_curve.c schedule/pick.c
          schedule/missing.c
          schedule/quota.c schedule/reserve.c schedule/share.c schedule/share_requests.c schedule/stage.c state/buyers.c
          schedule/sites.c schedule/straggler.c schedule/submit.c schedule/task_inputs.c schedule/uplink.c
          segment/choice.c segment/commit.c segment/deadline.c segment/diloco_plan.c segment/diloco_settle.c
          segment/plan.c segment/query.c segment/replay.c segment/settle.c
          state/segments.c state/codec.c state/decisions.c state/drift.c state/escrow.c state/invariant.c state/list.c
          state/mark.c state/proven.c state/query.c state/records.c state/reply.c state/table.c state/job_index.c state/table_job.c
          state/members.c
          state/tokens.c state/doubt.c state/provenance.c state/uploads.c
          verify/audit.c verify/ban.c verify/compare.c verify/kept_results.c verify/policy.c
          verify/prove.c verify/prove_again.c verify/recheck.c
          verify/result.c state/trust.c verify/unanswered.c
  DEPENDS gm_base gm_trust gm_log gm_core gm_job gm_proof gm_segment gm_rules gm_message)
add_subdirectory(server)
