# These tests run the smart contracts on an in-process EVM, which python.sh finds or installs.
gm_program(NAME contracts_ledger SOURCES ledger.c DEPENDS gm_broker_kit)
gm_script_test(NAME contracts_payout SCRIPT payout.sh ARGS $<TARGET_FILE:gradmill> $<TARGET_FILE:contracts_ledger>
  LABELS all)
gm_script_test(NAME contracts_claim SCRIPT claim.sh ARGS $<TARGET_FILE:gradmill> LABELS all)
if(TEST contracts_payout) # whoever comes first may have to fetch the EVM
  set_tests_properties(contracts_payout contracts_claim PROPERTIES RESOURCE_LOCK evm)
endif()
