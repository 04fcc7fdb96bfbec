gm_library(NAME gm_trainer FOLDER training/trainer
  SOURCES inner_steps.c job_memory.c job_runs.c step.c
    compose/compose.c compose/compose_batches.c compose/compose_data.c compose/compose_prompts.c compose/compose_sites.c compose/compose_terms.c
    compose/compose_documents.c compose/compose_feeds.c compose/compose_weights.c compose/compose_words.c compose/untrained_rows.c
    compose/compose_classes.c compose/compose_exported.c compose/compose_validation.c
    generate/executor_decode.c generate/late_merge.c generate/sampler.c generate/token_writer.c
    local/exported_precision.c local/exported_run.c
    local/checkpoint.c local/local_evaluation.c local/local_executor.c local/local_job.c local/local_memory.c
    local/local_rollouts.c local/placement.c local/refusal.c local/local_spread.c local/saver.c
    parallel/data_parallel.c parallel/evaluation.c parallel/sampling.c parallel/shard_scheduler.c parallel/shards.c
    result/card_file.c result/checkpoints.c result/frozen_check.c result/result_folder.c
    result/file_hash.c result/model_card.c result/result_files.c result/result_finish.c result/result_rounding.c
    result/provenance.c result/provenance_files.c result/provenance_inputs.c result/result_job.c result/run_facts.c
    result/result_modelfile.c result/result_prompting.c result/result_sentencepiece.c result/result_weights.c
  DEPENDS gm_base gm_trust gm_backend gm_model gm_data gm_rollout gm_job gm_executor)
target_link_libraries(gm_trainer PUBLIC gm_registry)
set_source_files_properties(generate/sampler.c PROPERTIES COMPILE_OPTIONS "-O3")
