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
  gm_include_root(gm_proof_level_${level} verification/proof PRIVATE)
endforeach()

gm_library(NAME gm_proof FOLDER verification/proof
  SOURCES confidence.c operation.c region.c region_chunks.c stages.c stages_columns.c stages_heads.c
    answer/answer.c answer/answer_cost.c answer/answer_make.c answer/answer_narrow.c answer/answer_open.c
    answer/answer_shape.c
    audit/audit_case.c audit/audit_check.c audit/audit_draw.c audit/audit_ground.c audit/audit_group.c
    audit/audit_input.c audit/audit_limit.c audit/audit_need.c audit/audit_outputs.c audit/audit_piece.c
    audit/audit_reach.c audit/audit_strips.c audit/audit_trail.c audit/audit_view.c
    capacity/capacity.c capacity/capacity_memory.c capacity/capacity_proof.c capacity/capacity_shape.c
    capacity/capacity_together.c
    cone/cone.c cone/cone_run.c cone/cone_stage.c cone/cone_step.c cone/cone_step_run.c cone/cone_strip.c
    cone/cone_want.c
    fraud/fraud_file.c fraud/fraud_known.c fraud/fraud_make.c fraud/fraud_piece.c fraud/fraud_verify.c
    part/part.c part/part_attention.c part/part_attention_grad.c part/part_causal_conv.c part/part_conv.c
    part/part_axes.c part/part_channels_last.c
    part/part_delta.c part/part_elementwise.c part/part_embedding.c part/part_experts.c part/part_heads.c
    part/part_int4.c part/part_loss.c part/part_matmul.c part/part_mix.c part/part_move.c part/part_norm.c
    part/part_optimizer.c part/part_permute.c part/part_planes.c part/part_pool.c part/part_reduce.c part/part_rope.c
    part/part_sample.c part/part_source.c part/part_whole.c
    ${GM_PROOF_LEVEL_OBJECTS} ${choice}
  DEPENDS gm_tensors gm_trust gm_base
  PRIVATE gm_backend gm_kernels)
