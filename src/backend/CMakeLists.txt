# The plain kernels as C, for the CPU device and for audits.
gm_per_level(GM_CPU_KERNEL_OBJECTS NAME gm_cpu_kernels LEVELS ${GM_CPU_LEVELS} SOURCES cpu_kernels.c
  DEPENDS gm_kernels)
foreach(level ${GM_CPU_LEVELS})
  gm_include_root(gm_cpu_kernels_${level} backend PRIVATE)
endforeach()

gm_library(NAME gm_backend FOLDER backend
  SOURCES exec.c fusion.c select.c selftest.c selftest_answers.c selftest_fast.c selftest_tensor.c share.c tc_vectors.c tuning.c lower.c lower_bands.c lower_tuned.c lower_hash.c steps.c tap.c transfers.c lower_slices.c lower_int8.c
    selftest_int8.c selftest_trial.c
    lower_attention.c lower_elementwise.c lower_image.c lower_loss.c lower_move.c lower_norm.c
    lower_optimizer.c lower_reduce.c lower_vector.c lower_vector_attention.c lower_vector_image.c
    lower_experts.c lower_decode.c lower_delta.c lower_gpu_delta.c
    lower_vector_columns.c lower_vector_map.c
    lower_gpu.c lower_gpu_matmul.c lower_gpu_attention.c lower_gpu_conv.c lower_gpu_map.c
    lower_gpu_rows.c lower_gpu_tensor.c ${GM_CPU_KERNEL_OBJECTS}
  DEPENDS gm_core gm_kernels gm_trust)
