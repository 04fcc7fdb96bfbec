gm_library(NAME gm_hw FOLDER training/hw
  SOURCES busy.c conditions.c figure.c kernel_times.c lora.c memory.c place.c plot.c plot_room.c price.c rate.c report.c
    report_format.c report_read.c report_write.c sensors.c sensors_cpu.c sensors_drm.c sensors_fdinfo.c
    sensors_nvml.c sensors_wddm.c shape.c train_step.c
    bench/bench.c bench/bench_disk.c bench/bench_latency.c bench/bench_memory.c bench/bench_products.c
    bench/bench_program.c bench/bench_sustained.c bench/bench_training.c
  DEPENDS gm_base gm_trust gm_tensors gm_backend gm_model
  PRIVATE PkgConfig::HWLOC gm_kernels gm_rollout)
