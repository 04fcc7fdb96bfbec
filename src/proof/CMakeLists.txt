# Kernels' text as C, over ranges of items; the lowering is the backend layer's, and nothing else of
# it: no device is opened. The kernels are compiled once per instruction level.
set(GM_PROOF_OPTIMISE -O3)
if(GM_SANITIZE)
  set(GM_PROOF_OPTIMISE -O1)
endif()
function(gm_proof_level name)
  add_library(gm_proof_level_${name} OBJECT kernels.c)
  gm_include_root(gm_proof_level_${name} proof PRIVATE)
  target_compile_definitions(gm_proof_level_${name} PRIVATE GM_PROOF_LEVEL=${name})
  target_compile_options(gm_proof_level_${name} PRIVATE ${GM_PROOF_OPTIMISE} ${ARGN})
  target_link_libraries(gm_proof_level_${name} PRIVATE gm_options gm_backend gm_kernels)
endfunction()
gm_proof_level(scalar)
set(GM_PROOF_LEVEL_SOURCES $<TARGET_OBJECTS:gm_proof_level_scalar>)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  gm_proof_level(avx2 -mavx2 -mfma)
  list(APPEND GM_PROOF_LEVEL_SOURCES kernels_x86.c $<TARGET_OBJECTS:gm_proof_level_avx2>)
else()
  list(APPEND GM_PROOF_LEVEL_SOURCES kernels_scalar.c)
endif()

gm_library(NAME gm_proof FOLDER proof
  SOURCES cone.c cone_run.c cone_stage.c cone_step.c cone_step_run.c cone_strip.c cone_want.c
    ${GM_PROOF_LEVEL_SOURCES}
    region.c region_chunks.c
    part.c part_attention.c part_attention_grad.c part_conv.c part_elementwise.c part_embedding.c
    part_causal_conv.c part_delta.c part_int4.c
    part_heads.c part_loss.c part_matmul.c part_mix.c part_move.c part_norm.c part_optimizer.c
    part_planes.c part_pool.c part_reduce.c part_rope.c part_source.c part_whole.c
    stages.c stages_columns.c stages_heads.c
    capacity.c capacity_memory.c capacity_proof.c capacity_shape.c capacity_together.c confidence.c
    answer.c answer_cost.c answer_make.c answer_narrow.c answer_open.c answer_shape.c
    audit_case.c audit_check.c audit_draw.c audit_ground.c
    audit_group.c audit_input.c audit_limit.c audit_need.c audit_outputs.c audit_piece.c
    audit_strips.c audit_trail.c audit_view.c
    operation.c fraud_file.c fraud_known.c fraud_make.c fraud_piece.c fraud_verify.c
  DEPENDS gm_core gm_trust gm_base
  PRIVATE gm_backend gm_kernels)
