gm_program(NAME bench_steps SOURCES steps.c DEPENDS gm_registry gm_backend gm_hw)
gm_program(NAME bench_operation SOURCES operation.c DEPENDS gm_conformance gm_registry)
