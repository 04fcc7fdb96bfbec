# The plain kernels as C, for the CPU device and for audits.
gm_per_level(GM_CPU_KERNEL_OBJECTS NAME gm_cpu_kernels LEVELS ${GM_CPU_LEVELS} SOURCES cpu_kernels.c
  DEPENDS gm_kernels)
foreach(level ${GM_CPU_LEVELS})
  gm_include_root(gm_cpu_kernels_${level} backends/common PRIVATE)
endforeach()

gm_library(NAME gm_backend FOLDER backends/common
  SOURCES exec.c exec_plan.c fusion.c kernel.c select.c share.c steps.c tap.c transfers.c tuning.c workspace.c
    lower/lower.c lower/lower_attention.c lower/lower_bands.c lower/lower_decode.c lower/lower_delta.c
    lower/lower_axes.c lower/lower_channels_last.c
    lower/lower_elementwise.c lower/lower_experts.c lower/lower_gpu.c lower/lower_gpu_attention.c
    lower/lower_gpu_conv.c lower/lower_gpu_delta.c lower/lower_gpu_map.c lower/lower_gpu_matmul.c
    lower/lower_gpu_rows.c lower/lower_gpu_tensor.c lower/lower_hash.c lower/lower_image.c lower/lower_int8.c
    lower/lower_loss.c lower/lower_move.c lower/lower_norm.c lower/lower_optimizer.c lower/lower_reduce.c
    lower/lower_slices.c lower/lower_tuned.c lower/lower_vector.c lower/lower_vector_attention.c
    lower/lower_vector_columns.c lower/lower_vector_map.c
    selftest/selftest.c selftest/selftest_admit.c selftest/selftest_answers.c
    selftest/selftest_fast.c selftest/selftest_int8.c
    selftest/selftest_roots.c selftest/selftest_tensor.c selftest/selftest_trial.c selftest/tc_vectors.c
    ${GM_CPU_KERNEL_OBJECTS}
  DEPENDS gm_tensors gm_kernels gm_trust)
