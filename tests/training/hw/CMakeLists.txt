gm_test(NAME hw_place SOURCES test_place.c DEPENDS gm_hw)
if(TARGET hw_place)
  target_compile_definitions(hw_place PRIVATE
    GM_TEST_MACHINE="${CMAKE_CURRENT_SOURCE_DIR}/machine.xml")
endif()
gm_test(NAME hw_report SOURCES test_report.c DEPENDS gm_hw)
gm_test(NAME hw_figure SOURCES test_figure.c DEPENDS gm_hw)
gm_test(NAME hw_busy SOURCES test_busy.c DEPENDS gm_hw)
gm_test(NAME hw_sensors SOURCES test_sensors.c test_sensors_drm.c DEPENDS gm_hw)
gm_test(NAME hw_memory SOURCES test_memory.c DEPENDS gm_hw)
gm_test(NAME hw_lora SOURCES test_lora.c DEPENDS gm_hw gm_registry)
if(NOT GM_SANITIZE) # `gradmill bench` goes the same ways under sanitizers (tests/cli/bench.sh)
  gm_test(NAME hw_bench SOURCES test_bench.c DEPENDS gm_hw gm_registry LABELS ci)
endif()

# NVIDIA's management library is another one, found first.
gm_test(NAME hw_nvml SOURCES test_nvml.c DEPENDS gm_hw)
if(TARGET hw_nvml)
  set(folder ${CMAKE_CURRENT_BINARY_DIR}/lib)
  add_library(hw_fake_nvml SHARED fake_nvml.c)
  set_target_properties(hw_fake_nvml PROPERTIES PREFIX "" SUFFIX "" OUTPUT_NAME libnvidia-ml.so.1
    LIBRARY_OUTPUT_DIRECTORY ${folder})
  target_compile_options(hw_fake_nvml PRIVATE ${GM_WARNINGS} -fvisibility=hidden)
  target_compile_definitions(hw_fake_nvml PRIVATE _DEFAULT_SOURCE)
  target_include_directories(hw_fake_nvml PRIVATE
    $<TARGET_PROPERTY:gm_hw,INTERFACE_INCLUDE_DIRECTORIES>)
  add_dependencies(hw_nvml hw_fake_nvml)
  set_property(TEST hw_nvml APPEND PROPERTY ENVIRONMENT "LD_LIBRARY_PATH=${folder}")
endif()

# What --yield and --yield-to make of those readings.
gm_test(NAME hw_rivals SOURCES test_rivals.c DEPENDS gm_limits_server)
if(TARGET hw_rivals)
  add_dependencies(hw_rivals hw_fake_nvml)
  set_property(TEST hw_rivals APPEND PROPERTY ENVIRONMENT "LD_LIBRARY_PATH=${folder}")
endif()
