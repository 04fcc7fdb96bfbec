gm_test(NAME test_rollout_decode SOURCES test_decode.c ../model/run.c DEPENDS gm_rollout gm_registry)
gm_test(NAME test_rollout_grpo SOURCES test_grpo.c DEPENDS gm_api)
if(TARGET test_rollout_grpo)
  set_tests_properties(test_rollout_grpo PROPERTIES WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  if(GM_SANITIZE) # Learning to count would take a minute, and the other tests run the same code.
    set_property(TEST test_rollout_grpo APPEND PROPERTY ENVIRONMENT "CRITERION_TEST_PATTERN=grpo/@(advantages|rows|a_reward)*")
  endif()
endif()
gm_test(NAME test_rollout_classes SOURCES test_classes.c ../model/run.c DEPENDS gm_trainer gm_segment gm_registry)
if(TARGET test_rollout_classes)
  set_tests_properties(test_rollout_classes PROPERTIES WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
endif()
gm_script_test(NAME rollout_record SCRIPT record.sh ARGS $<TARGET_FILE:gradmill> cpu)
gm_program(NAME rollout_tool_host SOURCES tool_host.c DEPENDS gm_api)
gm_script_test(NAME rollout_tools SCRIPT tools.sh ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:rollout_tool_host> LABELS asan)
gm_script_test(NAME rollout_opencl SCRIPT devices.sh
               ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:test_rollout_decode> opencl LABELS all opencl devices)
if(TARGET fake_cuda)
  gm_script_test(NAME rollout_cuda SCRIPT devices.sh
                 ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:test_rollout_decode> cuda $<TARGET_FILE_DIR:fake_cuda> LABELS all devices)
  gm_script_test(NAME rollout_tools_cuda SCRIPT tools.sh
                 ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:rollout_tool_host> $<TARGET_FILE_DIR:fake_cuda> LABELS all devices)
endif()
foreach(part update guide)
  gm_script_test(NAME rollout_trl_${part} SCRIPT compare_trl.sh ARGS $<TARGET_FILE:gradmill_shared> ${part} $<TARGET_FILE:gradmill> LABELS all docs/guides/train-with-rewards.md)
endforeach()
gm_script_test(NAME rollout_tools_episodes SCRIPT compare_tools.sh ARGS $<TARGET_FILE:gradmill_shared> episodes LABELS all)
gm_script_test(NAME rollout_tools_guide SCRIPT compare_tools.sh ARGS $<TARGET_FILE:gradmill_shared> guide
               LABELS all docs/guides/teach-a-model-to-use-tools.md)
