gm_program(NAME bench_delta SOURCES delta.c DEPENDS gm_conformance gm_registry)
