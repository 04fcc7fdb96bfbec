# Every family of operations has a file in ops/; op.c finds them all through op.def.
file(GLOB ops CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/ops/*.c)

gm_library(NAME gm_tensors FOLDER foundations/tensors
  SOURCES tensor.c tensor_band.c quant.c op.c ${ops}
          program.c builder.c finish.c check.c encode.c decode.c
          autodiff.c profile.c commit.c commit_reach.c
          packed/packed.c plan.c plan_fit.c plan_over.c plan_pack.c
          plan_bands.c plan_derive.c plan_offload.c plan_recompute.c plan_search.c
          slice.c task.c task_check.c
  DEPENDS gm_base gm_trust)
