gm_program(NAME bench_launches SOURCES launches.c ../../tests/cuda/traffic.c ../../tests/backend/shapes.c
  DEPENDS gm_cuda gm_model gm_rules)
