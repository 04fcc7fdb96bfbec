# Which levels exist is decided here, by architecture; which run, by feature bits at run time.

set(GM_CPU_GEMM_SOURCES
  memory.c pool.c topology.c
    gemm/gemm.c gemm/gemm_areas.c gemm/gemm_levels.c gemm/gemm_micro_scalar.c gemm/gemm_own.c gemm/gemm_pack.c
    gemm/gemm_panels.c gemm/gemm_thin.c)
# Unrolled micro-kernels under a sanitizer take minutes to compile; rolled up they run the same text.
set(GM_CPU_FAST -O3)
if(GM_UNWATCHED)
  list(APPEND GM_CPU_FAST ${GM_UNWATCHED})
elseif(GM_SANITIZE)
  set(GM_CPU_FAST -O1 -DGM_UNROLL=)
endif()
set_source_files_properties(gemm/gemm_micro_scalar.c gemm/gemm_pack.c
  PROPERTIES COMPILE_OPTIONS "${GM_CPU_FAST}")
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  list(APPEND GM_CPU_GEMM_SOURCES
    gemm/gemm_micro_avx2.c gemm/gemm_micro_avx512.c gemm/gemm_pack_avx2.c gemm/gemm_pack_avx512.c)
  set_source_files_properties(gemm/gemm_micro_avx2.c gemm/gemm_pack_avx2.c
    PROPERTIES COMPILE_OPTIONS "${GM_CPU_FAST};${GM_AVX2_FLAGS}")
  # The widest tile needs all 16 registers. clang's scheduler would make it spill one, which halves its speed.
  if(CMAKE_C_COMPILER_ID STREQUAL "Clang")
    set_property(SOURCE gemm/gemm_micro_avx2.c APPEND PROPERTY COMPILE_OPTIONS -mllvm -enable-misched=false)
  endif()
  set_source_files_properties(gemm/gemm_micro_avx512.c gemm/gemm_pack_avx512.c
    PROPERTIES COMPILE_OPTIONS "${GM_CPU_FAST};${GM_AVX512_FLAGS}")
elseif(CMAKE_SYSTEM_PROCESSOR MATCHES "aarch64|arm64")
  list(APPEND GM_CPU_GEMM_SOURCES gemm/gemm_micro_neon.c)
  set_source_files_properties(gemm/gemm_micro_neon.c PROPERTIES COMPILE_OPTIONS "${GM_CPU_FAST}")
endif()

# The pool and the multiplication by themselves, so that their tests and bench link nothing else.
gm_library(NAME gm_cpu_gemm FOLDER backends/cpu SOURCES ${GM_CPU_GEMM_SOURCES} DEPENDS gm_base
  PkgConfig::HWLOC)

# The device. Files named level_* are compiled once per instruction level; the tables they export
# are gathered in level/levels.c.
set(GM_CPU_LEVEL_SOURCES level/level_chain.c level/level_attention.c level/level_attention_grad.c level/level_causal_conv.c
    level/level_columns.c level/level_conv.c level/level_conv_weights.c level/level_delta.c level/level_experts.c
    level/level_fast.c level/level_int4.c level/level_loss.c level/level_matmul.c level/level_norm.c
    level/level_optimizer.c level/level_permute.c level/level_pool.c level/level_random.c level/level_softmax.c
    level/level_squares.c level/level_table.c level/level_tc.c)
list(APPEND GM_CPU_LEVEL_SOURCES level/level_channels.c level/level_matvec.c level/level_matvec_attention.c
  level/level_unfold.c level/level_window.c)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  set_source_files_properties(level/level_matmul.c level/level_matvec.c PROPERTIES COMPILE_OPTIONS
    "$<$<NOT:$<STREQUAL:$<TARGET_PROPERTY:NAME>,gm_cpu_level_scalar>>:-mf16c>")
endif()
gm_per_level(GM_CPU_LEVEL_OBJECTS NAME gm_cpu_level LEVELS ${GM_CPU_LEVELS} SOURCES ${GM_CPU_LEVEL_SOURCES}
  DEPENDS gm_backend gm_cpu_gemm gm_kernels)

gm_per_level(GM_CPU_INT8_OBJECTS NAME gm_cpu_int8 LEVELS ${GM_CPU_LEVELS} ${GM_CPU_DOT_LEVELS} SOURCES int8_kernels.c
  DEPENDS gm_backend gm_cpu_gemm gm_kernels)

gm_library(NAME gm_cpu FOLDER backends/cpu
  SOURCES buffer.c cpu.c finite.c fuse.c int8.c int8_conv.c launch.c prepared.c selftest.c trace.c
    level/levels.c
    ${GM_CPU_LEVEL_OBJECTS} ${GM_CPU_INT8_OBJECTS}
  DEPENDS gm_backend gm_cpu_gemm gm_kernels gm_trust)
set_source_files_properties(finite.c PROPERTIES COMPILE_OPTIONS "-O3")
