gm_program(NAME bench_attention SOURCES main.c DEPENDS gm_conformance gm_registry)
