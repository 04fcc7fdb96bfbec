gm_library(NAME gm_wire FOLDER networking/wire
  SOURCES address.c client.c frame.c handshake.c http_head.c lookup.c meter.c proxy.c server.c
          session_table.c standbys.c
          transport_connect.c transport_curl.c transport_dialer.c transport_link.c
          transport_listener.c transport_nng.c transport_socket.c transport_tcp.c
          websocket.c websocket_upgrade.c
  DEPENDS gm_base gm_trust gm_http_client gm_message
  PRIVATE nng::nng PkgConfig::MD PkgConfig::SODIUM)
