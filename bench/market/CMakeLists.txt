gm_program(NAME bench_crowd SOURCES crowd.c DEPENDS gm_wire gm_trust)
gm_program(NAME bench_sweep SOURCES sweep.c DEPENDS gm_broker_server)
