# Programs that print figures; nothing here is a test.
foreach(part attention audit beside compare datasets delta economy gpu market matmul memory private tune)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${part}/CMakeLists.txt)
    add_subdirectory(${part})
  endif()
endforeach()
