/* The client's side of the Noise handshake. */
#ifndef GM_WIRE_HANDSHAKE_H
#define GM_WIRE_HANDSHAKE_H

#include "foundations/trust/noise/noise.h"
#include "networking/wire/client.h"
#include "networking/wire/transport.h"

/* Runs the handshake, and stores the new session's number and ciphers. Returns GM_UNTRUSTED if the
   peer does not hold the pinned key. Other failures are those of gm_dialer_exchange. */
enum gm_status gm_handshake_run(const struct gm_client_config *config, struct gm_dialer *dialer,
                                uint32_t wait_ms, uint64_t *session, struct gm_noise_session *noise,
                                struct gm_error *err) GM_MUST_USE;

#endif
