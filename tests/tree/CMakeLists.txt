# What is checked about the tree itself rather than about what it computes. Shell and awk only.
gm_script_test(NAME tree_layers SCRIPT layers.sh)
gm_script_test(NAME tree_layers_self_test SCRIPT layers.sh ARGS --self-test)
gm_script_test(NAME tree_banned SCRIPT banned.sh)
gm_script_test(NAME tree_banned_self_test SCRIPT banned.sh ARGS --self-test)
gm_script_test(NAME tree_system_headers SCRIPT system_headers.sh)
gm_script_test(NAME tree_system_headers_self_test SCRIPT system_headers.sh ARGS --self-test)
gm_script_test(NAME tree_style SCRIPT style.sh LABELS docs)
gm_script_test(NAME tree_style_self_test SCRIPT style_self_test.sh)
gm_script_test(NAME tree_headers SCRIPT headers.sh ARGS ${CMAKE_C_COMPILER} LABELS ci)
gm_script_test(NAME tree_exit_codes SCRIPT exit_codes.sh LABELS docs/reference/exit-codes.md)
gm_script_test(NAME tree_pure SCRIPT pure.sh
  ARGS $<TARGET_FILE:gm_worker> $<TARGET_FILE:gm_limits> $<TARGET_FILE:gm_broker> --impure $<TARGET_FILE:gm_worker_server>)
gm_script_test(NAME tree_calls SCRIPT calls.sh ARGS "$<JOIN:$<TARGET_OBJECTS:gm_broker>,:>")
gm_script_test(NAME tree_docs SCRIPT docs.sh LABELS docs)
gm_script_test(NAME tree_templates SCRIPT templates.sh)
gm_script_test(NAME tree_format SCRIPT format.sh LABELS lint)
gm_script_test(NAME tree_install_deps SCRIPT install_deps.sh)
gm_script_test(NAME tree_toolchain SCRIPT toolchain.sh ARGS ${CMAKE_C_COMPILER} ${CMAKE_COMMAND})
gm_script_test(NAME tree_check SCRIPT check.sh ARGS ${CMAKE_BINARY_DIR} LABELS ci)
gm_script_test(NAME tree_compile_cached SCRIPT compile_cached.sh ARGS ${CMAKE_C_COMPILER})
gm_program(NAME tree_false_claims SOURCES assertions.c DEPENDS gm_test_kit)
gm_script_test(NAME tree_assertions SCRIPT assertions.sh ARGS $<TARGET_FILE:tree_false_claims>)
gm_script_test(NAME tree_nvcc SCRIPT nvcc.sh)
gm_script_test(NAME tree_nvcc_glibc SCRIPT nvcc_glibc.sh ARGS ${CMAKE_COMMAND} LABELS ci_once)
gm_script_test(NAME tree_gpu_scripts SCRIPT gpu_scripts.sh)
gm_script_test(NAME tree_install SCRIPT install.sh
               ARGS ${CMAKE_COMMAND} ${CMAKE_BINARY_DIR} $<TARGET_FILE:gradmill> $<TARGET_FILE:gradmill_shared> LABELS docs)

foreach(linter clang-tidy shellcheck ruff mypy)
  gm_script_test(NAME lint_${linter} SCRIPT lint.sh ARGS ${linter} ${CMAKE_BINARY_DIR} LABELS lint)
endforeach()
if(TEST lint_clang-tidy) # not among a sanitizer's tests
  set_tests_properties(lint_clang-tidy PROPERTIES TIMEOUT 1800) # seconds for each of hundreds of files
endif()
if(NOT GM_SANITIZE)
  gm_long_test(NAME long_lint_clang-tidy COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/lint.sh clang-tidy ${CMAKE_BINARY_DIR}
    ENVIRONMENT GM_LINT=all)
  set_tests_properties(long_lint_clang-tidy PROPERTIES WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} SKIP_RETURN_CODE 77)
endif()

# The sanitizers see what they are for: built only where one of them is on, and expected to fail.
if(GM_SANITIZE)
  gm_program(NAME tree_seeded SOURCES seeded.c DEPENDS gm_test_kit)
endif()
if(GM_SANITIZE MATCHES "thread")
  gm_script_test(NAME tree_seeded_race SCRIPT seeded.sh LABELS tsan
                 ARGS $<TARGET_FILE:tree_seeded> race "ThreadSanitizer: data race")
endif()
if(GM_SANITIZE MATCHES "address")
  gm_script_test(NAME tree_seeded_overrun SCRIPT seeded.sh LABELS asan
                 ARGS $<TARGET_FILE:tree_seeded> overrun "AddressSanitizer: heap-buffer-overflow")
endif()
if(GM_SANITIZE MATCHES "undefined")
  gm_script_test(NAME tree_seeded_overflow SCRIPT seeded.sh LABELS asan
                 ARGS $<TARGET_FILE:tree_seeded> overflow "signed integer overflow")
endif()
gm_script_test(NAME tree_site SCRIPT site.sh LABELS all docs)
gm_script_test(NAME tree_workflows SCRIPT workflows.sh LABELS all)
