gm_library(NAME gm_backend FOLDER backend
  SOURCES exec.c fusion.c select.c selftest.c selftest_answers.c selftest_fast.c selftest_tensor.c share.c tc_vectors.c tuning.c lower.c lower_bands.c lower_tuned.c lower_hash.c steps.c tap.c transfers.c lower_slices.c
    lower_attention.c lower_elementwise.c lower_image.c lower_loss.c lower_move.c lower_norm.c
    lower_optimizer.c lower_reduce.c lower_vector.c lower_vector_attention.c lower_vector_image.c
    lower_delta.c lower_gpu_delta.c
    lower_vector_columns.c lower_vector_map.c
    lower_gpu.c lower_gpu_matmul.c lower_gpu_attention.c lower_gpu_conv.c lower_gpu_map.c
    lower_gpu_rows.c lower_gpu_tensor.c
  DEPENDS gm_core gm_kernels gm_trust)
