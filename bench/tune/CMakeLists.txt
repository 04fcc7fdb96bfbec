gm_program(NAME bench_tune SOURCES main.c candidates.c contest.c kernels.c row.c step_8b.c tune.c work.c
  DEPENDS gm_registry gm_backend)
