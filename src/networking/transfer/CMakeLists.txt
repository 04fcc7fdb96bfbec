gm_library(NAME gm_transfer FOLDER networking/transfer
  SOURCES address_guard.c ask.c get.c get_stored.c incoming.c pieces.c put.c put_large.c s3_direct.c
          ways.c
  DEPENDS gm_base gm_trust gm_http_client gm_data gm_wire)
