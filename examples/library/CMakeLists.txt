# A project of its own, which uses an installed Gradmill. Name an unusual prefix in CMAKE_PREFIX_PATH.
cmake_minimum_required(VERSION 3.16)
project(gradmill_examples LANGUAGES C)

find_package(gradmill 0.1 REQUIRED)

foreach(example submit worker)
  add_executable(${example} ${example}.c)
  target_link_libraries(${example} PRIVATE gradmill::gradmill)
endforeach()
