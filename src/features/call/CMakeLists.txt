add_custom_target(gm_commit
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DOUT=${CMAKE_CURRENT_BINARY_DIR}/commit.c
          -P ${CMAKE_CURRENT_SOURCE_DIR}/commit.cmake
  BYPRODUCTS commit.c)

gm_library(NAME gm_call FOLDER features/call
  SOURCES ${CMAKE_CURRENT_BINARY_DIR}/commit.c args.c cache.c context.c dir_lock.c environment.c forms.c
          http_options.c json.c json_lines.c option_list.c record.c time_limit.c
  DEPENDS gm_base gm_trust gm_limits gm_limits_server PkgConfig::JANSSON)
target_include_directories(gm_call PUBLIC ${PROJECT_SOURCE_DIR}/include)
