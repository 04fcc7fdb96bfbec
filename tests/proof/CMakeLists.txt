add_library(gm_proof_kit STATIC kit.c random_run.c values.c)
target_link_libraries(gm_proof_kit PUBLIC gm_backend_kit gm_proof)
gm_test(NAME test_region SOURCES test_region.c DEPENDS gm_proof_kit)
gm_test(NAME test_proof_kernels SOURCES test_kernels.c DEPENDS gm_proof_kit gm_kernels)
gm_test(NAME test_cone SOURCES test_cone.c DEPENDS gm_proof_kit)
gm_test(NAME test_permute SOURCES test_permute.c DEPENDS gm_proof_kit)
gm_test(NAME test_parts SOURCES test_parts.c DEPENDS gm_proof_kit LABELS ci)
gm_test(NAME test_stages SOURCES test_stages.c DEPENDS gm_proof_kit LABELS ci)
gm_test(NAME test_proof_size SOURCES test_proof_size.c proof_size.c DEPENDS gm_conformance gm_proof)
gm_test(NAME test_delta SOURCES test_delta.c proof_size.c DEPENDS gm_proof_kit)
gm_test(NAME test_hostile_leaves SOURCES test_hostile.c DEPENDS gm_proof_kit)
gm_test(NAME test_proof_programs SOURCES test_programs.c DEPENDS gm_proof_kit)
gm_test(NAME test_commits SOURCES test_commits.c DEPENDS gm_proof_kit)
gm_test(NAME test_confidence SOURCES test_confidence.c DEPENDS gm_proof)
gm_test(NAME test_capacity SOURCES test_capacity.c DEPENDS gm_proof_kit)
gm_test(NAME test_capacity_proof SOURCES test_capacity_proof.c DEPENDS gm_proof)
gm_test(NAME test_capacity_together SOURCES test_capacity_together.c DEPENDS gm_proof)
if(NOT GM_SANITIZE MATCHES "thread") # where the kit brings a main of its own
  gm_program(NAME audit_tiles SOURCES audit_tiles.c random_run.c values.c
    DEPENDS gm_conformance gm_registry gm_proof)
endif()
if(NOT GM_SANITIZE) # test_proof_programs recomputes the same way under sanitizers
  # A driver may compile for minutes.
  gm_command_test(NAME test_audit_tiles COMMAND audit_tiles 3000 LABELS all)
  gm_long_test(NAME long_audit_tiles COMMAND audit_tiles 1000000)
endif()

# Audits, fraud proofs, and those who cheat.
add_library(gm_proof_scene STATIC long_program.c scene.c scene_share.c scene_training.c)
target_link_libraries(gm_proof_scene PUBLIC gm_backend_kit gm_proof gm_data)
gm_test(NAME test_audit SOURCES test_audit.c DEPENDS gm_proof_scene)
gm_test(NAME test_answer_open SOURCES test_answer_open.c DEPENDS gm_proof gm_backend gm_conformance)
gm_test(NAME test_answer_rerun SOURCES test_answer_rerun.c ../backend/shapes.c
  DEPENDS gm_proof_scene gm_executor gm_model LABELS ci)
if(TARGET test_answer_rerun)
  if(GM_SANITIZE) # which does not see a driver's kernels
    set_property(TEST test_answer_rerun APPEND PROPERTY ENVIRONMENT OCL_ICD_VENDORS=/dev/null)
  endif()
endif()
gm_test(NAME test_fraud SOURCES test_fraud.c DEPENDS gm_proof_scene)
gm_test(NAME test_quantized_audit SOURCES test_quantized.c DEPENDS gm_proof_scene)
gm_test(NAME test_int4 SOURCES test_int4.c DEPENDS gm_proof_scene gm_proof_kit)
gm_test(NAME test_long_sums SOURCES test_long_sums.c DEPENDS gm_proof_scene LABELS ci)
if(NOT GM_SANITIZE) # shapes alone; test_long_sums has sanitizers look at the same code
  gm_test(NAME test_large_draws SOURCES test_large_draws.c proof_size.c DEPENDS gm_proof_scene LABELS ci)
endif()
gm_test(NAME test_trail SOURCES test_trail.c DEPENDS gm_proof)
foreach(name fraud trail)
  if(TARGET test_${name})
    target_compile_definitions(test_${name} PRIVATE
      GM_GOLDEN="${PROJECT_SOURCE_DIR}/tests/golden")
  endif()
endforeach()
gm_script_test(NAME proof_foreign SCRIPT foreign.sh ARGS $<TARGET_FILE:gradmill>)
