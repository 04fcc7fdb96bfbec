# The release archive, as it leaves the house. Only a portable build has one: `./run check --all` makes it.
gm_script_test(NAME dist_linkage_self_test SCRIPT linkage_self_test.sh ARGS ${CMAKE_C_COMPILER})
gm_script_test(NAME dist_same_bytes SCRIPT same_bytes.sh
               ARGS $<TARGET_FILE:gradmill> ${CMAKE_BINARY_DIR}/packaging/gradmill.map ${CMAKE_BINARY_DIR}/dist LABELS docs)
gm_script_test(NAME dist_manual SCRIPT manual.sh ARGS ${CMAKE_BINARY_DIR}/dist LABELS docs)
gm_script_test(NAME dist_bare_machine SCRIPT bare_machine.sh ARGS ${CMAKE_BINARY_DIR}/dist)
gm_script_test(NAME dist_drivers SCRIPT drivers.sh ARGS ${CMAKE_BINARY_DIR}/dist)
foreach(suite bookworm trixie)
  gm_script_test(NAME dist_package_${suite} SCRIPT package.sh ARGS ${CMAKE_BINARY_DIR}/dist ${suite})
  set_tests_properties(dist_package_${suite} PROPERTIES TIMEOUT 1200) # unpacks a whole system
endforeach()
gm_script_test(NAME dist_image SCRIPT image.sh ARGS ${CMAKE_BINARY_DIR}/dist $<TARGET_FILE:gradmill>)
set_tests_properties(dist_image PROPERTIES TIMEOUT 1200)
gm_script_test(NAME dist_ssh SCRIPT ssh.sh ARGS ${CMAKE_BINARY_DIR}/dist)
gm_script_test(NAME dist_gpu_kit SCRIPT gpu_kit.sh ARGS ${CMAKE_BINARY_DIR})
set_tests_properties(dist_gpu_kit PROPERTIES TIMEOUT 1800) # the stand-in driver is slow
