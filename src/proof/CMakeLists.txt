# Kernels' text as C, over ranges of items; the lowering is the backend layer's, and nothing else of
# it: no device is opened. Its matmuls are compiled once per instruction level.
if("avx2" IN_LIST GM_CPU_LEVELS)
  set(levels scalar avx2)
  set(choice kernels_x86.c)
else()
  set(levels scalar)
  set(choice kernels_scalar.c)
endif()
gm_per_level(GM_PROOF_LEVEL_OBJECTS NAME gm_proof_level LEVELS ${levels} SOURCES kernels.c DEPENDS gm_backend)
foreach(level ${levels})
  gm_include_root(gm_proof_level_${level} proof PRIVATE)
endforeach()

gm_library(NAME gm_proof FOLDER proof
  SOURCES cone.c cone_run.c cone_stage.c cone_step.c cone_step_run.c cone_strip.c cone_want.c
    ${GM_PROOF_LEVEL_OBJECTS} ${choice}
    region.c region_chunks.c
    part.c part_attention.c part_attention_grad.c part_conv.c part_elementwise.c part_embedding.c part_experts.c
    part_causal_conv.c part_delta.c part_int4.c
    part_heads.c part_loss.c part_matmul.c part_mix.c part_move.c part_norm.c part_optimizer.c
    part_planes.c part_pool.c part_reduce.c part_rope.c part_sample.c part_source.c part_whole.c
    stages.c stages_columns.c stages_heads.c
    capacity.c capacity_memory.c capacity_proof.c capacity_shape.c capacity_together.c confidence.c
    answer.c answer_cost.c answer_make.c answer_narrow.c answer_open.c answer_shape.c
    audit_case.c audit_check.c audit_draw.c audit_ground.c
    audit_group.c audit_input.c audit_limit.c audit_need.c audit_outputs.c audit_piece.c
    audit_strips.c audit_trail.c audit_view.c
    operation.c fraud_file.c fraud_known.c fraud_make.c fraud_piece.c fraud_verify.c
  DEPENDS gm_core gm_trust gm_base
  PRIVATE gm_backend gm_kernels)
