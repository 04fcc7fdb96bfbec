# The program as people run it. What reads foreign bytes goes through the address sanitizer, what starts
# threads through the other.
foreach(part usage inputs join tokens fraud pull pull_tls)
  gm_script_test(NAME cli_${part} SCRIPT ${part}.sh ARGS $<TARGET_FILE:gradmill> LABELS asan)
endforeach()
gm_program(NAME cli_fixed_report SOURCES fixed_report.c DEPENDS gm_hw)
gm_script_test(NAME cli_price SCRIPT price.sh ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:cli_fixed_report> LABELS asan)
gm_script_test(NAME cli_simulate SCRIPT simulate.sh ARGS $<TARGET_FILE:gradmill> LABELS asan ci_once)
gm_script_test(NAME cli_simulate_segments SCRIPT simulate_segments.sh ARGS $<TARGET_FILE:gradmill> LABELS asan ci_asan)
gm_script_test(NAME cli_simulate_8b SCRIPT simulate_8b.sh ARGS $<TARGET_FILE:gradmill> LABELS ci)
gm_script_test(NAME cli_devices SCRIPT devices.sh ARGS $<TARGET_FILE:gradmill> LABELS asan tsan)
gm_script_test(NAME cli_bench SCRIPT bench.sh ARGS $<TARGET_FILE:gradmill> LABELS asan tsan ci)
foreach(part checkpoints demo stored)
  gm_script_test(NAME cli_${part} SCRIPT ${part}.sh ARGS $<TARGET_FILE:gradmill> LABELS ci)
endforeach()
gm_script_test(NAME cli_readme_demo SCRIPT readme_demo.sh ARGS $<TARGET_FILE:gradmill> LABELS ci README.md)
foreach(part train disk forms generate selftest screen slept descriptors revision)
  gm_script_test(NAME cli_${part} SCRIPT ${part}.sh ARGS $<TARGET_FILE:gradmill>)
endforeach()
gm_script_test(NAME cli_results SCRIPT results.sh ARGS $<TARGET_FILE:gradmill>)
gm_script_test(NAME cli_provenance SCRIPT provenance.sh ARGS $<TARGET_FILE:gradmill> Quick Scope LABELS asan)
gm_script_test(NAME cli_provenance_stranger SCRIPT provenance.sh ARGS $<TARGET_FILE:gradmill> Stranger LABELS ci_once asan)
gm_script_test(NAME cli_provenance_all SCRIPT provenance.sh ARGS $<TARGET_FILE:gradmill> Modes Copies Forgeries Folders
  LABELS all asan)
gm_script_test(NAME cli_provenance_in_toto SCRIPT provenance.sh ARGS $<TARGET_FILE:gradmill> InToto LABELS all peers)
if(NOT GM_SANITIZE) # whose runtime has to be loaded first
  add_library(plain_disk MODULE plain_disk.c)
  target_compile_definitions(plain_disk PRIVATE _GNU_SOURCE) # syscall
  target_link_libraries(plain_disk PRIVATE gm_options)
  gm_script_test(NAME cli_plain_disk SCRIPT plain_disk.sh ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:plain_disk>)
  add_dependencies(quick plain_disk)
endif()
gm_script_test(NAME cli_hub_client SCRIPT hub_client.sh ARGS $<TARGET_FILE:gradmill> LABELS ci peers)
gm_script_test(NAME cli_compare_torch SCRIPT compare_torch.sh ARGS $<TARGET_FILE:gradmill> LABELS all peers)
gm_script_test(NAME cli_compare_checkpoints SCRIPT compare_checkpoints.sh ARGS $<TARGET_FILE:gradmill> LABELS all peers)
gm_script_test(NAME cli_report_opencl SCRIPT report_opencl.sh ARGS $<TARGET_FILE:gradmill> LABELS all devices)
if(TEST cli_report_opencl) # the report ends after ten minutes, so it needs the cores to itself
  set_tests_properties(cli_report_opencl PROPERTIES RUN_SERIAL ON)
endif()
gm_script_test(NAME cli_gpu_proof_opencl SCRIPT gpu_proof.sh ARGS $<TARGET_FILE:gradmill> opencl LABELS all devices)
gm_script_test(NAME cli_gpu_proof_speed SCRIPT gpu_proof.sh ARGS $<TARGET_FILE:gradmill> speed LABELS all peers)
gm_script_test(NAME cli_gpu_proof_pins SCRIPT gpu_proof_pins.sh ARGS $<TARGET_FILE:gradmill> LABELS all peers)
gm_script_test(NAME cli_gpu_bench_peers SCRIPT gpu_bench.sh ARGS $<TARGET_FILE:gradmill> peers LABELS all peers)
gm_script_test(NAME cli_modal_launcher SCRIPT modal_launcher.sh LABELS all peers)
if(TARGET fake_cuda)
  gm_script_test(NAME cli_gpu_proof_cuda SCRIPT gpu_proof.sh
    ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE_DIR:fake_cuda> LABELS all devices)
  gm_script_test(NAME cli_gpu_bench_cuda SCRIPT gpu_bench.sh
    ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE_DIR:fake_cuda> LABELS all devices)
  gm_script_test(NAME cli_devices_cuda SCRIPT devices_cuda.sh
    ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE_DIR:fake_cuda> LABELS all devices)
  gm_script_test(NAME cli_busy_card SCRIPT busy_card.sh
    ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE_DIR:fake_cuda> LABELS ci_once devices)
  gm_script_test(NAME cli_report_cuda_faults SCRIPT report_cuda.sh
    ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE_DIR:fake_cuda> faults LABELS all devices)
  gm_script_test(NAME cli_report_cuda_whole SCRIPT report_cuda.sh
    ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE_DIR:fake_cuda> whole LABELS all devices)
  if(TEST cli_report_cuda_whole) # the report ends after ten minutes, so it needs a core
    set_tests_properties(cli_report_cuda_whole PROPERTIES PROCESSORS 2)
  endif()
  gm_script_test(NAME cli_notebook SCRIPT notebook.sh
    ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE_DIR:fake_cuda> LABELS all devices)
  gm_script_test(NAME cli_exported_cuda SCRIPT ../training/model/exported_backend.sh
    ARGS $<TARGET_FILE:gradmill> cuda $<TARGET_FILE_DIR:fake_cuda> LABELS all devices)
  gm_script_test(NAME cli_unused_gpu SCRIPT unused_gpu.sh
    ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE_DIR:fake_cuda> LABELS ci_once devices)
  gm_script_test(NAME cli_defaults_cuda SCRIPT defaults_cuda.sh
    ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE_DIR:fake_cuda> $<TARGET_FILE:gradmill_shared> LABELS ci_once devices)
  gm_script_test(NAME cli_init_cuda SCRIPT init_cuda.sh
    ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE_DIR:fake_cuda> LABELS all devices)
  gm_script_test(NAME cli_train_cuda SCRIPT train_cuda.sh
    ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE_DIR:fake_cuda> LABELS all devices)
endif()
# What `gradmill train` does between its lines, on devices that count what they are asked for.
gm_test(NAME test_cli_steps SOURCES test_steps.c tally.c bench_job.c
  DEPENDS gm_registry gm_trainer)
gm_program(NAME cli_hostile_broker SOURCES hostile_broker.c DEPENDS gm_wire)
gm_script_test(NAME cli_plain_text SCRIPT plain_text.sh
               ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:cli_hostile_broker> LABELS asan)
gm_script_test(NAME cli_buyer_report SCRIPT buyer_report.sh
               ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:cli_hostile_broker> LABELS asan)
gm_script_test(NAME cli_json_limits SCRIPT json_limits.sh ARGS $<TARGET_FILE:gradmill> LABELS asan ci)
gm_script_test(NAME cli_dry_run SCRIPT dry_run.sh ARGS $<TARGET_FILE:gradmill> LABELS asan ci)
gm_script_test(NAME cli_eval SCRIPT eval.sh ARGS $<TARGET_FILE:gradmill> LABELS ci_once asan)
gm_script_test(NAME cli_eval_verdicts SCRIPT eval.sh ARGS $<TARGET_FILE:gradmill> eval_verdicts.py LABELS ci_once asan)
gm_script_test(NAME cli_int8 SCRIPT eval.sh ARGS $<TARGET_FILE:gradmill> int8.py)
gm_script_test(NAME cli_sweep_ranks SCRIPT eval.sh ARGS $<TARGET_FILE:gradmill> sweep_ranks.py LABELS ci_once asan)
gm_script_test(NAME cli_compare_eval SCRIPT compare_eval.sh ARGS $<TARGET_FILE:gradmill> LABELS all peers)
gm_script_test(NAME cli_init SCRIPT init.sh ARGS $<TARGET_FILE:gradmill> LABELS ci_once)
gm_script_test(NAME cli_published_data SCRIPT published_data.sh
  ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:gradmill_shared> LABELS all peers)
gm_script_test(NAME cli_datasets SCRIPT datasets.sh ARGS $<TARGET_FILE:gradmill> LABELS asan)
gm_script_test(NAME cli_no_silent_loss SCRIPT no_silent_loss.sh ARGS $<TARGET_FILE:gradmill> LABELS asan ci_asan)
gm_script_test(NAME cli_version_2 SCRIPT version_2.sh ARGS $<TARGET_FILE:gradmill> LABELS asan ci)
gm_script_test(NAME cli_default_version SCRIPT eval.sh ARGS $<TARGET_FILE:gradmill> default_version.py)
gm_script_test(NAME cli_data_checks SCRIPT eval.sh ARGS $<TARGET_FILE:gradmill> data_checks.py
  LABELS ci_once asan docs/reference/data-checks.md docs/reference/job.schema.json)
gm_script_test(NAME cli_prompting SCRIPT prompting.sh ARGS $<TARGET_FILE:gradmill> LABELS ci_once)
gm_script_test(NAME cli_validation SCRIPT validation.sh ARGS $<TARGET_FILE:gradmill> LABELS ci_once)
gm_script_test(NAME cli_packing SCRIPT packing.sh ARGS $<TARGET_FILE:gradmill> LABELS asan)
gm_script_test(NAME cli_sharing SCRIPT sharing.sh ARGS $<TARGET_FILE:gradmill> LABELS asan ci)
gm_script_test(NAME cli_dry_run_large SCRIPT dry_run_large.sh ARGS $<TARGET_FILE:gradmill> LABELS ci_once)
gm_script_test(NAME cli_dry_run_all SCRIPT dry_run.sh ARGS $<TARGET_FILE:gradmill> all LABELS all)
gm_test(NAME test_cli_memory SOURCES test_memory.c DEPENDS gm_registry gm_trainer LABELS ci_once)
gm_test(NAME test_cli_sampler SOURCES test_sampler.c DEPENDS gm_trainer)
gm_test(NAME test_cli_shard_scheduler SOURCES test_shard_scheduler.c DEPENDS gm_trainer)
gm_test(NAME test_cli_data_parallel SOURCES test_data_parallel.c bench_job.c
  DEPENDS gm_registry gm_trainer LABELS tsan)
gm_test(NAME test_cli_diloco SOURCES test_diloco.c DEPENDS gm_registry gm_trainer LABELS tsan)
gm_script_test(NAME cli_diloco SCRIPT diloco.sh ARGS $<TARGET_FILE:gradmill>)
gm_test(NAME test_cli_deadline SOURCES test_deadline.c DEPENDS gm_train)
gm_script_test(NAME cli_batch SCRIPT batch.sh ARGS $<TARGET_FILE:gradmill> LABELS ci tsan)
gm_script_test(NAME cli_sweep SCRIPT sweep.sh ARGS $<TARGET_FILE:gradmill> LABELS asan)
