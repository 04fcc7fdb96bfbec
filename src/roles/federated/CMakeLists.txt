gm_library(NAME gm_federated FOLDER roles/federated
  SOURCES per_record.c policy.c run.c site.c step_name.c
          dataset/add.c dataset/appended.c dataset/change.c dataset/dataset.c dataset/follow.c
          dataset/lines.c dataset/people.c dataset/record.c dataset/table.c dataset/texts.c
          privacy/budget_log.c privacy/clip.c privacy/discrete_gaussian.c privacy/rdp_accountant.c
          privacy/secagg.c privacy/secagg_keys.c privacy/secagg_rules.c privacy/secagg_run.c
          privacy/secagg_view.c
  DEPENDS gm_base gm_tlog gm_backend gm_model gm_data gm_job gm_executor gm_text gm_trainer)
