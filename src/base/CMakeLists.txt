gm_library(NAME gm_base FOLDER base
  SOURCES buf_print.c bytes.c child.c clock.c cpu.c file.c file_ahead.c fpmode.c guest.c json/json_limit.c json/json_write.c library.c log.c mem.c money.c retry.c scratch.c status.c text.c
          plain_text.c utf8.c warnings.c
  PRIVATE ${CMAKE_DL_LIBS})
# What POSIX has no word for.
set_source_files_properties(child.c file_ahead.c guest.c PROPERTIES COMPILE_DEFINITIONS _GNU_SOURCE)
