gm_library(NAME gm_diagnostics FOLDER features/diagnostics
  SOURCES bench.c bench_json.c bench_network.c bench_prove.c bench_report.c devices.c gpu_report.c gpu_report_cases.c
          gpu_report_times.c load_test.c
  DEPENDS gm_base gm_backend gm_hw gm_conformance gm_proof gm_pricing gm_worker_server gm_call gm_device_choice gm_buying)
