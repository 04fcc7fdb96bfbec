gm_library(NAME gm_job FOLDER training/job
  SOURCES best.c card.c cost.c diloco.c evaluation.c feed.c graph.c learning_rate.c lengths.c memory.c move.c recipe.c recipe_check.c recipe_codec.c secagg.c
  DEPENDS gm_base gm_trust gm_tensors gm_backend)
