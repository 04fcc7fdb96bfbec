gm_library(NAME gm_http FOLDER http
  SOURCES curl.c get.c url.c
  DEPENDS gm_base)
