gm_test(NAME test_payout_tree SOURCES test_payout_tree.c DEPENDS gm_settlement)
gm_test(NAME test_settlement_payouts SOURCES test_payouts.c DEPENDS gm_settlement)
# This test wraps gm_curl_post to play the JSON-RPC server itself.
gm_test(NAME test_settlement_contract SOURCES test_contract.c DEPENDS gm_settlement)
if(TARGET test_settlement_contract)
  target_link_options(test_settlement_contract PRIVATE -Wl,--wrap=gm_curl_post)
endif()
