gm_program(NAME bench_plans SOURCES plans.c ../../tests/backend/shapes.c DEPENDS gm_model)
gm_program(NAME bench_answers SOURCES answers.c ../../tests/backend/shapes.c DEPENDS gm_model gm_proof gm_backend)
