gm_program(NAME bench_plans SOURCES plans.c ../../tests/backends/common/shapes.c DEPENDS gm_model)
gm_program(NAME bench_answers SOURCES answers.c ../../tests/backends/common/shapes.c DEPENDS gm_model gm_proof gm_backend)
