gm_program(NAME bench_cones SOURCES cones.c DEPENDS gm_conformance gm_proof)
gm_program(NAME bench_trace SOURCES trace.c DEPENDS gm_conformance gm_registry)
if(TARGET gm_proof_scene AND NOT GM_SANITIZE MATCHES "thread") # the tests' stage: with GM_TESTS=ON
  gm_program(NAME bench_audit SOURCES audit.c DEPENDS gm_proof_scene gm_registry)
  gm_program(NAME bench_draws SOURCES draws.c DEPENDS gm_proof_scene gm_registry)
  gm_program(NAME bench_chain SOURCES chain.c DEPENDS gm_proof_scene gm_registry)
endif()
