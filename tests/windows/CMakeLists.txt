# The tests of a build for Windows. gm_test runs its program under Wine, with the plain runner.
add_library(gm_test_kit STATIC ../gm_test_plain.c)
target_include_directories(gm_test_kit PUBLIC ..)
target_compile_definitions(gm_test_kit PUBLIC GM_TEST_PLAIN)
target_link_libraries(gm_test_kit PRIVATE gm_options)

gm_test(NAME windows_fused SOURCES test_fused.c DEPENDS gm_base)
