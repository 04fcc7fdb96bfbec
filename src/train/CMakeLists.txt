gm_library(NAME gm_train FOLDER train
  SOURCES checkpoint.c compose.c compose_data.c compose_sites.c compose_weights.c compose_words.c dealer.c file_hash.c local_executor.c local_job.c local_memory.c placement.c refusal.c replicas.c result_files.c sampler.c step.c inner_steps.c token_writer.c
          compose_prompts.c executor_decode.c late_merge.c local_rollouts.c
          model_card.c
          result_finish.c result_rounding.c result_sentencepiece.c result_weights.c
          saver.c untrained_rows.c
  DEPENDS gm_base gm_trust gm_backend gm_model gm_data gm_rollout gm_job gm_rules gm_executor)
set_source_files_properties(sampler.c PROPERTIES COMPILE_OPTIONS "-O3")
set_source_files_properties(result_sentencepiece.c PROPERTIES COMPILE_DEFINITIONS _GNU_SOURCE) # memmem
