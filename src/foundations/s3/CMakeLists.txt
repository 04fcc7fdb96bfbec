gm_library(NAME gm_s3 FOLDER foundations/s3
  SOURCES credentials.c endpoint.c escape.c files.c headers.c list.c multipart.c open.c presign.c
          request.c response.c sigv4.c xml.c
  DEPENDS gm_base gm_trust gm_http_client
  PRIVATE PkgConfig::MD)
