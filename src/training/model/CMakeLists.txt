gm_library(NAME gm_model FOLDER training/model
  SOURCES adapter.c adapter_config.c adapter_ends.c base_manifest.c bitsandbytes.c config_file.c description.c
    fingerprint.c hf_fields.c json.c json_line.c json_read.c local_weights.c model.c pretrained.c private_folder.c
    sink_mlps.c stack.c weight_read.c weights.c wrapper.c
    families/convnet.c families/decoder.c families/decoder_config.c families/decoder_experts.c
    families/decoder_kinds.c families/exported_build.c families/exported_formula.c
    families/exported_read.c
    families/gemma4.c families/gpt2.c families/lfm2.c families/mlp.c families/nearest.c
    families/net.c families/qwen35.c families/rotary.c families/rotary_config.c
    job/job_adapter.c job/job_base.c job/job_data.c job/job_diloco.c job/job_file.c job/job_hints.c
    job/job_objective.c job/job_profile.c job/job_paths.c job/job_source.c job/job_train.c job/job_traits.c
    programs/diloco_programs.c programs/dpo.c programs/reduce_program.c programs/robust_aggregate.c
    programs/train_programs.c programs/tree_sum.c programs/update_program.c programs/words_cut.c
    safetensors/safetensors_header.c safetensors/safetensors_index.c safetensors/safetensors_read.c
    safetensors/safetensors_types.c safetensors/safetensors_write.c
  DEPENDS gm_base gm_trust gm_hub gm_tensors gm_kernels PkgConfig::JANSSON)
