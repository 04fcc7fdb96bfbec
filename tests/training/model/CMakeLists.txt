gm_test(NAME test_model_safetensors SOURCES test_safetensors.c DEPENDS gm_model)
gm_test(NAME test_model_shelf SOURCES test_shelf.c DEPENDS gm_model)
gm_test(NAME test_model_config SOURCES test_config.c DEPENDS gm_model)
gm_test(NAME test_model_quantize SOURCES test_quantize.c DEPENDS gm_model)
gm_test(NAME test_model_job_file SOURCES test_job_file.c DEPENDS gm_model)
gm_test(NAME test_model_job_traits SOURCES test_job_traits.c DEPENDS gm_model)
gm_test(NAME test_model_job_schema SOURCES test_job_schema.c DEPENDS gm_model
        LABELS docs/reference/job.schema.json)
if(TARGET test_model_job_schema)
  target_compile_definitions(test_model_job_schema PRIVATE GM_SOURCE_FOLDER="${PROJECT_SOURCE_DIR}")
  target_link_options(test_model_job_schema PRIVATE LINKER:--wrap=gm_json_read)
endif()
gm_test(NAME test_model_examples SOURCES test_examples.c DEPENDS gm_model LABELS docs/reference/job-file.md)
if(TARGET test_model_examples)
  target_compile_definitions(test_model_examples
    PRIVATE GM_SOURCE_FOLDER="${PROJECT_SOURCE_DIR}")
endif()
gm_test(NAME test_model_exported SOURCES test_exported.c DEPENDS gm_model)
if(TARGET test_model_exported)
  target_compile_definitions(test_model_exported PRIVATE GM_SOURCE_FOLDER="${PROJECT_SOURCE_DIR}")
endif()
gm_test(NAME test_model_programs SOURCES test_programs.c run.c
        DEPENDS gm_model gm_backend gm_registry)
gm_test(NAME test_model_combine SOURCES test_combine.c run.c
        DEPENDS gm_model gm_backend gm_registry)
gm_test(NAME test_model_outer_step SOURCES test_outer_step.c run.c
        DEPENDS gm_model gm_backend gm_registry)
gm_test(NAME test_model_adapter SOURCES test_adapter.c run.c DEPENDS gm_model gm_backend gm_registry)
gm_test(NAME test_model_dpo SOURCES test_dpo.c run.c DEPENDS gm_model gm_backend gm_registry)
gm_test(NAME test_model_released SOURCES test_released.c run.c
        DEPENDS gm_model gm_backend gm_registry)
gm_test(NAME test_model_families SOURCES test_families.c run.c
        DEPENDS gm_model gm_backend gm_registry)
gm_test(NAME test_model_next SOURCES test_next.c run.c DEPENDS gm_model gm_backend gm_registry)

gm_program(NAME random_base SOURCES random_base.c DEPENDS gm_model)

# Our side of the comparison with PyTorch, and what runs it where PyTorch is installed.
gm_program(NAME model_tool SOURCES model_tool.c run.c DEPENDS gm_model gm_backend gm_registry)
gm_script_test(NAME test_model_torch SCRIPT compare_torch.sh ARGS $<TARGET_FILE:model_tool> LABELS all)
gm_script_test(NAME test_model_transformers SCRIPT compare_transformers.sh
               ARGS $<TARGET_FILE:model_tool> LABELS all)
gm_script_test(NAME test_model_peft SCRIPT compare_peft.sh ARGS $<TARGET_FILE:gradmill> LABELS all)
gm_script_test(NAME test_model_trl_dpo SCRIPT compare_dpo.sh ARGS $<TARGET_FILE:gradmill> LABELS all)
gm_script_test(NAME test_model_bitsandbytes SCRIPT compare_bitsandbytes.sh
               ARGS $<TARGET_FILE:gradmill> LABELS all)
gm_script_test(NAME test_model_qwen35 SCRIPT compare_qwen35.sh ARGS $<TARGET_FILE:gradmill> LABELS all)
gm_script_test(NAME test_model_exported_jobs SCRIPT exported.sh ARGS $<TARGET_FILE:gradmill> LABELS ci_once asan)
gm_script_test(NAME test_model_exported_again SCRIPT exported.sh ARGS --again LABELS all)
gm_script_test(NAME test_model_exported_opencl SCRIPT exported_backend.sh ARGS $<TARGET_FILE:gradmill> opencl
               LABELS all opencl devices)
gm_script_test(NAME test_model_recorded SCRIPT recorded.sh ARGS $<TARGET_FILE:gradmill>)
gm_script_test(NAME test_model_recorded_again SCRIPT recorded.sh ARGS --again LABELS all)
gm_script_test(NAME model_config_fields SCRIPT with_transformers.sh
  ARGS compare_config_fields.py $<TARGET_FILE:gradmill> LABELS all)
gm_script_test(NAME model_published SCRIPT with_transformers.sh
  ARGS compare_published.py $<TARGET_FILE:gradmill> build-llama-source LABELS all)
gm_script_test(NAME model_gguf SCRIPT with_transformers.sh
  ARGS compare_gguf.py $<TARGET_FILE:gradmill> build-llama-source LABELS all)
gm_script_test(NAME model_experts SCRIPT with_transformers.sh
  ARGS compare_experts.py $<TARGET_FILE:gradmill> LABELS all)
gm_script_test(NAME model_granite SCRIPT with_transformers.sh
  ARGS compare_granite.py $<TARGET_FILE:gradmill> LABELS all)
