# Peers are opened at run time: a build needs none of them.
gm_program(NAME bench_matmul SOURCES main.c measure.c peer.c DEPENDS gm_cpu ${CMAKE_DL_LIBS})
