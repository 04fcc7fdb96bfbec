gm_library(NAME gm_settlement FOLDER foundations/settlement
  SOURCES claim_files.c contract.c evm.c history.c payout_list.c payout_tree.c
  DEPENDS gm_base gm_trust gm_tlog gm_http_client
  PRIVATE PkgConfig::JANSSON)
