/* Frames over TCP, request and reply: all that Gradmill asks of nng, and the only place that knows
   it. Works with nng 1.5.2 to 1.10. A frame is opaque here; wire/frame.h gives it a meaning.

   A request that waits (a long poll) holds nobody up, nor does a peer that does not read its
   replies. What is lost is not sent again: repeating is the caller's business, who knows which
   requests are safe to repeat. */
#ifndef GM_WIRE_TRANSPORT_H
#define GM_WIRE_TRANSPORT_H

#include "foundations/base/bytes.h"
#include "networking/wire/address.h"
#include "networking/wire/meter.h"
#include "networking/wire/proxy.h"

struct gm_listener;
struct gm_inbound; /* a request that waits for its reply */

/* Called from transport threads, several at a time: must not block. Owns `inbound` and ends its
   life by gm_inbound_reply or gm_inbound_drop, then or later, from any thread. */
typedef void gm_inbound_fn(void *ctx, struct gm_inbound *inbound);

/* `address` is "tcp://host:port"; port 0 takes a free one. Frames longer than frame_bytes_max end
   the connection before memory is taken. There may be connections_max connections (0: no limit) of
   each kind; who comes then is hung up on before the greeting, and tries again. GM_IO names the
   address and the reason ("address in use"). */
enum gm_status gm_listener_open(const char *address, size_t frame_bytes_max, size_t connections_max,
                                gm_inbound_fn *handler, void *ctx, struct gm_listener **out,
                                struct gm_error *err) GM_MUST_USE;
/* Ends all connections and waits for running handlers: none is called afterwards. Requests may
   still be replied to, which reaches nobody, and must be ended before the listener is closed. */
void gm_listener_stop(struct gm_listener *listener);
void gm_listener_close(struct gm_listener *listener); /* stops; NULL is allowed */
uint16_t gm_listener_port(const struct gm_listener *listener);

/* Ends connections that have not proven who they are after seconds, and, when there are as many as
   there may be, those that rest: their peers connect again when they have something to say. True:
   there are so many. Call it about every second. */
bool gm_listener_sweep(struct gm_listener *listener, uint64_t now_ms);

struct gm_bytes gm_inbound_frame(const struct gm_inbound *inbound); /* valid until reply or drop */
enum gm_port gm_inbound_kind(const struct gm_inbound *inbound);     /* of its connection */
/* The connection that it came by has proven who it is. */
void gm_inbound_admit(struct gm_inbound *inbound);
/* Beyond half of the connections of a kind, the sweep closes anonymous ones that await no reply. */
void gm_inbound_anonymous_set(struct gm_inbound *inbound, bool anonymous);
/* Whether a reply would still find the connection that the request came by. */
bool gm_inbound_connected(const struct gm_inbound *inbound);
/* Connections that have ended so far: as long as it is the same, so is the answer above. */
uint64_t gm_listener_losses(struct gm_listener *listener, enum gm_port kind);
/* Never blocks; a peer that is gone gets nothing. */
void gm_inbound_reply(struct gm_inbound *inbound, struct gm_bytes frame);
void gm_inbound_drop(struct gm_inbound *inbound);

struct gm_dialer;

/* Told a line for people when there is no connection, when there is one again, and when one is
   given up. Called from a thread of the dialer's; may block. */
typedef void gm_dialer_tell_fn(void *ctx, const char *text);

struct gm_dialer_config {
    enum gm_port kind;
    size_t frame_bytes_max;
    gm_dialer_tell_fn *tell;             /* may be NULL */
    gm_dialer_tell_fn *tell_unreachable; /* as in gm_client_config */
    void *tell_ctx;
    struct gm_meter *meter; /* not owned */
    struct gm_proxy *proxy; /* not owned */
    bool paced; /* keeps to the meter's limit; the wait for a reply begins when the request has left
                 */
};

/* Connects in the background when something is to be sent, and keeps the connection for what comes
   next. `address` may be several, with commas between them. They are tried in their order, and of
   a name all of its addresses, looked up anew each time. A connection is given up
   after some seconds without a sign of life; that something has arrived at the other end is one.
   GM_USAGE: not an address. */
enum gm_status gm_dialer_open(const char *address, const struct gm_dialer_config *config,
                              struct gm_dialer **out, struct gm_error *err) GM_MUST_USE;
/* These are tried as well, in the place of those that it was told of before; the one of
   gm_dialer_go stays. From any thread, as the next six. */
void gm_dialer_also(struct gm_dialer *dialer, const char *addresses);
void gm_dialer_known(struct gm_dialer *dialer, char out[static GM_ADDRESSES_CHARS]);
/* The address that it is connected to, or was last. */
void gm_dialer_at(struct gm_dialer *dialer, char out[static GM_ADDRESS_CHARS]);
/* From now on this one is tried first. A connection to another one is given up: what runs on it
   ends with GM_PEER. */
void gm_dialer_go(struct gm_dialer *dialer, const char *address);
/* Goes to the next address, if there is another one and the peer has let a request wait so long
   without answering any (0: in any case). Returns whether it does. */
bool gm_dialer_next(struct gm_dialer *dialer, uint32_t silent_ms);
bool gm_dialer_is_connected(struct gm_dialer *dialer);
/* Whether it knows more than one address. */
bool gm_dialer_has_others(struct gm_dialer *dialer);
/* From any thread: running exchanges end with GM_CANCELLED, and so do all later ones. */
void gm_dialer_stop(struct gm_dialer *dialer);
void gm_dialer_close(struct gm_dialer *dialer); /* NULL is allowed; no exchange may be running */
/* Sends and waits for the reply, from any thread, several at a time. GM_TIMEOUT: not answered
   within wait_ms, whether connected or not. GM_PEER: the connection was lost; the request may or
   may not have been carried out. GM_CANCELLED: stopped. */
enum gm_status gm_dialer_exchange(struct gm_dialer *dialer, struct gm_bytes request,
                                  uint32_t wait_ms, struct gm_buf *reply,
                                  struct gm_error *err) GM_MUST_USE;

#endif
