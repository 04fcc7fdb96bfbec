gm_library(NAME gm_executor FOLDER executor
  SOURCES divergence.c eviction.c executor.c program_cache.c run.c task_source.c tensor_block.c tensor_cache.c tensors.c values.c
  DEPENDS gm_base gm_trust gm_core gm_backend gm_data)
