gm_library(NAME gm_broker FOLDER roles/broker
  SOURCES broker.c decode.c flush.c heartbeat.c hello.c options.c partitions.c restore.c
    migrate.c migrate_19.c migrate_21.c migrate_protocol.c
    billing/anonymous.c billing/model_pay.c billing/origin.c
    billing/stake.c billing/budget.c billing/credits.c billing/history.c billing/income.c billing/ledger.c
    billing/pay.c billing/payout.c billing/price.c billing/request.c billing/settle.c billing/terms.c
    devices/base_allowance.c devices/choice.c devices/clones.c devices/cores.c devices/first_key.c devices/fit.c devices/groups.c devices/pairs.c devices/rate.c devices/second_key.c
    devices/attendance.c devices/disk_turns.c devices/failures.c devices/machines.c devices/siblings.c devices/sites.c devices/uplink.c
    jobs/access.c jobs/ban.c jobs/blob_grants.c jobs/capacity_task.c jobs/checkpoints.c jobs/job.c jobs/job_end.c
    jobs/job_open.c jobs/kept_results.c jobs/lease.c jobs/loss_curve.c jobs/recheck.c jobs/segment_end.c
    jobs/lost_disputes.c jobs/share.c jobs/takeover.c jobs/task_inputs.c jobs/unanswered.c jobs/upload_cap.c
    members/admitted.c members/change.c members/expel.c members/invitations.c members/names.c members/records.c
    members/requests.c members/rules.c
    report/curve.c report/explain.c report/info.c report/listing.c report/metrics.c report/offers.c
    report/operator.c report/overview.c report/rounds.c report/segments.c report/standing.c report/supply.c
    report/balances.c report/public.c report/tables.c report/timeline.c
    schedule/ask.c schedule/expiry.c schedule/grant.c schedule/missing.c schedule/partition_work.c schedule/pick.c
    schedule/progress.c schedule/quota.c schedule/reserve.c schedule/share_requests.c schedule/stage.c
    schedule/retention.c schedule/submit.c
    segment/commit.c segment/deadline.c segment/diloco_plan.c segment/diloco_settle.c segment/dispute.c
    segment/divergence.c segment/early_end.c segment/feed.c segment/plan.c segment/query.c segment/replay.c segment/second_plan.c
    segment/grant.c segment/settle.c
    state/buyers.c state/decisions.c state/devices.c state/escrow.c state/job_index.c state/list.c state/mail.c
    state/members.c state/proven.c state/query.c state/reply.c state/table.c state/table_job.c state/tokens.c
    state/absence.c state/trust.c state/uploads.c
    state/checks/alarm.c state/drift.c state/checks/invariant.c
    state/records/codec.c state/mark.c state/records/record.c state/records/schemas.c
    state/segment/disputes.c state/segment/doubt.c state/segment/feeds.c state/segment/provenance.c
    state/segment/second_runs.c state/segment/segments.c state/segment/unit.c state/segment/witness.c
    state/segment/assurance.c state/segment/dispute_records.c state/segment/phase.c state/segment/segment_store.c
    verify/audit.c verify/compare.c verify/policy.c verify/prove.c verify/prove_again.c verify/redo.c
    verify/result.c verify/straggler.c
  DEPENDS gm_base gm_trust gm_tlog gm_tensors gm_job gm_proof gm_segment gm_rules gm_message)
add_subdirectory(server)
