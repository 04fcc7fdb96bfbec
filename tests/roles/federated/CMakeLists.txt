gm_test(NAME test_site SOURCES test_budget.c test_noise.c test_share.c test_sum.c test_table.c DEPENDS gm_federated LABELS ci_asan)
gm_test(NAME test_site_run SOURCES test_site.c test_per_record.c test_sum_run.c test_sum_attack.c federation.c hospital.c DEPENDS gm_federated gm_trainer gm_registry LABELS asan)
