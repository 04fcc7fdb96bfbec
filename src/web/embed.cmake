# Generates a C file that embeds the status page's files as byte arrays.
#   cmake -D FOLDER=page -D OUT=file -P embed.cmake
file(GLOB names RELATIVE ${FOLDER} ${FOLDER}/*)
list(SORT names)
set(arrays "")
set(rows "")
set(index 0)
foreach(name ${names})
  file(READ ${FOLDER}/${name} hex HEX)
  string(REGEX REPLACE "(................................)" "\\1\n" hex "${hex}")
  string(REGEX REPLACE "([0-9a-f][0-9a-f])" "0x\\1," hex "${hex}")
  string(APPEND arrays "static const uint8_t FILE_${index}[] = {\n${hex}};\n")
  string(APPEND rows "    {\"${name}\", {FILE_${index}, sizeof FILE_${index}}},\n")
  math(EXPR index "${index} + 1")
endforeach()
file(WRITE ${OUT}.new "/* Made by embed.cmake from src/web/page/. */
#include \"web/page.h\"

${arrays}
const struct gm_page_file gm_page_files[] = {
${rows}};
const size_t gm_page_file_count = ${index};
")
file(RENAME ${OUT}.new ${OUT})
