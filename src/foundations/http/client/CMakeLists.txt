gm_library(NAME gm_http_client FOLDER foundations/http/client
  SOURCES curl.c get.c url.c
  DEPENDS gm_base)
