gm_program(NAME bench_plans SOURCES plans.c ../../tests/backend/shapes.c DEPENDS gm_model)
