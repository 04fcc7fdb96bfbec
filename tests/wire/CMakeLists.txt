add_library(gm_wire_kit STATIC net.c raw.c relay.c tinyproxy.c)
target_link_libraries(gm_wire_kit PUBLIC gm_options gm_test_kit gm_wire)

gm_test(NAME test_wire_message SOURCES test_message.c DEPENDS gm_wire)
gm_test(NAME test_wire_line SOURCES test_line.c DEPENDS gm_wire_kit LABELS tsan)
gm_test(NAME test_wire_session SOURCES test_session.c DEPENDS gm_wire_kit LABELS tsan)
gm_test(NAME test_wire_one_port SOURCES test_one_port.c DEPENDS gm_wire_kit LABELS tsan)
gm_test(NAME test_wire_proxy SOURCES test_proxy.c DEPENDS gm_wire_kit LABELS tsan)
gm_test(NAME test_wire_hostile SOURCES test_hostile.c DEPENDS gm_wire_kit LABELS tsan)

if(GM_SANITIZE MATCHES "thread")
  target_sources(gm_wire PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/tsan_nng.c)
  target_link_options(gm_wire INTERFACE LINKER:--wrap=nng_stream_dialer_free)
endif()
