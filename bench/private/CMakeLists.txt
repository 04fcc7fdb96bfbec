gm_program(NAME bench_rounds SOURCES rounds.c DEPENDS gm_federated gm_trainer gm_registry)
gm_program(NAME bench_sites SOURCES sites.c DEPENDS gm_transfer gm_executor gm_job gm_wire gm_trust)
