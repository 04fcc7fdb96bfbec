gm_library(NAME gm_model FOLDER model
  SOURCES adapter.c adapter_config.c base_manifest.c bitsandbytes.c description.c dpo.c job_source.c hf_fields.c job_adapter.c job_base.c job_data.c job_file.c job_train.c job_profile.c json.c json_line.c
          json_read.c local_weights.c model.c pretrained.c reduce_program.c robust_aggregate.c
          safetensors_header.c safetensors_index.c safetensors_read.c safetensors_types.c
          safetensors_write.c train_programs.c tree_sum.c update_program.c weight_read.c weights.c
          families/convnet.c families/gpt2.c families/mlp.c
          families/decoder.c families/decoder_config.c families/decoder_kinds.c families/rotary.c
          families/rotary_config.c
          families/net.c
          adapter_ends.c diloco_programs.c job_diloco.c
          config_file.c fingerprint.c job_hints.c job_objective.c
          wrapper.c families/qwen35.c stack.c families/decoder_experts.c families/gemma4.c
  DEPENDS gm_base gm_trust gm_hub gm_core gm_kernels PkgConfig::JANSSON)
set_source_files_properties(base_manifest.c PROPERTIES COMPILE_DEFINITIONS _GNU_SOURCE) # memmem
