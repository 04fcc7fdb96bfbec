# The program carries the files of page/.
file(GLOB names CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/page page/*)
set(arrays)
set(rows)
foreach(name ${names})
  gm_embed(bytes page/${name})
  string(MAKE_C_IDENTIFIER ${name} array)
  string(APPEND arrays "static const uint8_t ${array}[] = {${bytes}};\n")
  string(APPEND rows "    {\"${name}\", {${array}, sizeof ${array}}},\n")
endforeach()
file(CONFIGURE OUTPUT page_files.c CONTENT [[#include "foundations/http/server/page.h"
${arrays}const struct gm_page_file gm_page_files[] = {
${rows}};
const size_t gm_page_file_count = sizeof gm_page_files / sizeof *gm_page_files;
]])

gm_library(NAME gm_http_server FOLDER foundations/http/server
  SOURCES http.c page.c report.c ${CMAKE_CURRENT_BINARY_DIR}/page_files.c
  DEPENDS gm_base)
