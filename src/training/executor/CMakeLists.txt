gm_library(NAME gm_executor FOLDER training/executor
  SOURCES divergence.c eviction.c executor.c program_cache.c run.c task_source.c tensor_block.c tensor_cache.c tensors.c values.c
  DEPENDS gm_base gm_trust gm_tensors gm_backend gm_data)
