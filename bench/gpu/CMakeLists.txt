gm_program(NAME bench_launches SOURCES launches.c ../../tests/backends/cuda/traffic.c
  DEPENDS gm_cuda gm_hw gm_rollout gm_rules)
gm_program(NAME bench_rollouts SOURCES rollouts.c DEPENDS gm_trainer)
