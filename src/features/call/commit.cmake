# Writes a C file OUT with the git commit of the source tree SOURCE, unless OUT is up to date.
execute_process(COMMAND git -C ${SOURCE} --git-dir=.git rev-parse --short=12 HEAD
                OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
if(NOT commit MATCHES "^[0-9a-f]+$")
  set(commit unknown)
endif()
file(CONFIGURE OUTPUT ${OUT} CONTENT "#include \"features/call/version.h\"\nconst char gm_commit[] = \"${commit}\";
const char gm_release[] = GM_VERSION \"+${commit}\";\n")
