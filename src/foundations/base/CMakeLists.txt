if(WIN32)
  file(GLOB os CONFIGURE_DEPENDS os/windows/*.c)
else()
  file(GLOB os CONFIGURE_DEPENDS os/posix/*.c)
  set_source_files_properties(${os} PROPERTIES COMPILE_DEFINITIONS _GNU_SOURCE) # Linux has more than POSIX.
endif()

gm_library(NAME gm_base FOLDER foundations/base
  SOURCES buf_print.c bytes.c cpu.c file.c fpmode.c guest.c json/json_limit.c json/json_write.c linux_only.c log.c mem.c money.c names.c
          os/entries_move.c os/file_name.c os/library_load.c os/path_query.c own/draft.c own/own.c
          os/parallel.c plain_text.c retry.c scratch.c status.c stop_rule.c week.c text.c utf8.c warnings.c ${os}
  PRIVATE ${CMAKE_DL_LIBS})
