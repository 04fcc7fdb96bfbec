# The tests of a build for Windows. gm_test runs its program under Wine, with the plain runner.
add_library(gm_test_kit STATIC ../gm_test_plain.c)
target_include_directories(gm_test_kit PUBLIC ..)
target_compile_definitions(gm_test_kit PUBLIC GM_TEST_PLAIN)
target_link_libraries(gm_test_kit PRIVATE gm_options)

gm_test(NAME windows_fused SOURCES test_fused.c DEPENDS gm_base)

# The fake pdh.dll, with the GPU counters, goes into a folder with only the test that must load it.
gm_test(NAME windows_wddm SOURCES test_wddm.c DEPENDS gm_limits_server)
add_library(fake_pdh SHARED fake_pdh.c)
set_target_properties(fake_pdh PROPERTIES PREFIX "" OUTPUT_NAME pdh)
set_target_properties(windows_wddm fake_pdh PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/wddm)
add_dependencies(windows_wddm fake_pdh)
set_property(TEST windows_wddm APPEND PROPERTY ENVIRONMENT WINEDLLOVERRIDES=pdh=n)
gm_test(NAME windows_os SOURCES ../foundations/base/test_os.c ../foundations/base/test_os_names.c DEPENDS gm_base)
gm_test(NAME windows_files SOURCES test_files.c DEPENDS gm_base)
gm_test(NAME windows_processes SOURCES test_processes.c DEPENDS gm_base)
gm_test(NAME windows_foreign SOURCES test_foreign.c DEPENDS gm_trainer)

# zip_story(NAME SCRIPT [ARGS...] LABELS ...) adds a script test whose first arguments are the
# Windows zip and a Linux build of the same sources.
set(GM_LINUX_PROGRAM ${PROJECT_SOURCE_DIR}/build/src/cli/gradmill CACHE FILEPATH "the peer of the zip in its tests")
add_dependencies(landing zip)
function(zip_story name script)
  gm_script_test(NAME windows_${name} SCRIPT ${script} ARGS ${GM_WINDOWS_ZIP} ${GM_LINUX_PROGRAM} ${ARGN})
endfunction()

add_subdirectory(../backends/cuda/fake fake)

zip_story(market market.sh LABELS ci_once)
zip_story(unanswered unanswered.sh LABELS ci_once)
zip_story(segments market.sh segments LABELS all)
zip_story(alone alone.sh LABELS all)
gm_program(NAME hold SOURCES hold.c)
zip_story(held_and_large files.sh $<TARGET_FILE:hold> LABELS all)
zip_story(held_folder held_folder.sh $<TARGET_FILE:hold> LABELS all)
zip_story(readme readme.sh LABELS all README.md)
zip_story(cuda gpus.sh $<TARGET_FILE_DIR:fake_cuda> LABELS all)
zip_story(proof proof.sh $<TARGET_FILE_DIR:fake_cuda> LABELS all)
zip_story(opencl gpus.sh opencl LABELS all opencl)
zip_story(https https.sh LABELS all)

gm_program(NAME desk SOURCES desk.c)
zip_story(service service.sh $<TARGET_FILE:desk> $<TARGET_FILE:fake_laptop> LABELS all)
zip_story(dialog dialog.sh $<TARGET_FILE:desk> $<TARGET_FILE:fake_laptop> LABELS all)
zip_story(paths paths.sh LABELS all)
zip_story(shells shells.sh LABELS all)
zip_story(hub hub.sh LABELS all)
zip_story(worker worker.sh LABELS all)
