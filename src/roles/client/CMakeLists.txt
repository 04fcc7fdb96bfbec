gm_library(NAME gm_client FOLDER roles/client
  SOURCES assurance.c base.c config.c consent.c jobs.c account/join.c
          account/earnings.c feeder.c fetch.c lease_papers.c market.c account/members.c move.c offers.c order.c own_replays.c recheck.c submit.c
          advice.c estimate.c estimate_evidence.c estimate_rounds.c estimate_shards.c account/shares.c terms.c weights_file.c
  DEPENDS gm_base gm_trust gm_tensors gm_backend gm_model gm_job gm_segment gm_rules gm_transfer gm_inputs gm_trainer gm_rollout
  PRIVATE gm_derive gm_proof PkgConfig::JANSSON)
