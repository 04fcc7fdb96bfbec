# A job to train (lab), what is stored of it, and a market in one thread, on a clock of its own (sim).
add_library(gm_market_kit STATIC agents.c blobs.c check.c harness.c lab.c network.c purse.c sim.c story.c)
target_link_libraries(gm_market_kit PUBLIC gm_options gm_test_kit gm_worker gm_broker_server gm_simulate gm_model)

gm_test(NAME market SOURCES test_market.c DEPENDS gm_market_kit)
gm_test(NAME market_audit SOURCES test_audit.c DEPENDS gm_market_kit LABELS ci)
gm_test(NAME market_capacity SOURCES test_capacity.c DEPENDS gm_market_kit LABELS ci)
if(NOT GM_SANITIZE) # whole nights, to count alarms; the market's other tests go the same ways
  gm_test(NAME market_alarm SOURCES test_alarm.c DEPENDS gm_market_kit LABELS all)
endif()
gm_test(NAME market_economy SOURCES test_economy.c DEPENDS gm_market_kit)
gm_test(NAME market_shares SOURCES test_shares.c DEPENDS gm_simulate gm_train LABELS all)
gm_test(NAME market_restore SOURCES test_restore.c DEPENDS gm_market_kit LABELS ci)
gm_test(NAME market_random SOURCES test_random.c DEPENDS gm_market_kit)
gm_test(NAME market_faults SOURCES test_faults.c faults_clients.c faults_disk.c faults_ledger.c faults_oracle.c
        DEPENDS gm_market_kit)
if(TARGET market_faults) # the server's loading code reads the simulated clock
  target_link_options(market_faults PRIVATE -Wl,--wrap=gm_broker_time_now)
endif()
if(NOT GM_SANITIZE)
  add_test(NAME market_faults_all COMMAND market_faults)
  gm_test_labels(market_faults_all all)
  set_tests_properties(market_faults_all PROPERTIES TIMEOUT 1800)
  set_property(TEST market_faults_all APPEND PROPERTY ENVIRONMENT GM_MARKETS=1000)
  gm_long_test(NAME long_restore COMMAND market_restore ENVIRONMENT GM_MARKETS=1000)
  gm_long_test(NAME long_market COMMAND market_random ENVIRONMENT GM_MARKETS=10000)
endif()
gm_program(NAME quoted SOURCES quoted.c DEPENDS gm_client gm_simulate)
gm_script_test(NAME market_quotes SCRIPT quotes.sh ARGS $<TARGET_FILE:quoted> LABELS ci)
