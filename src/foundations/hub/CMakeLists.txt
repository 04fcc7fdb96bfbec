gm_library(NAME gm_hub FOLDER foundations/hub
  SOURCES cache.c http.c login.c part.c pull.c retry.c
  DEPENDS gm_base gm_http_client gm_trust
  PRIVATE PkgConfig::JANSSON PkgConfig::MD PkgConfig::SODIUM)
