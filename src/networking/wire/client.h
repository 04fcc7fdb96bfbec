/* A worker's or requester's side of the wire: asks the broker, whose key it pins, and gets the
   answer. The session is made when first needed, and made again when the broker no longer knows it,
   as after a restart. */
#ifndef GM_WIRE_CLIENT_H
#define GM_WIRE_CLIENT_H

#include <stdatomic.h>

#include "foundations/trust/key.h"
#include "networking/wire/address.h"
#include "networking/wire/server.h"

struct gm_client;
struct gm_proxy;

struct gm_client_config {
    const char
        *address; /* several, with commas between them, of brokers that stand in for each other */
    const struct gm_key *key;    /* ours; not owned */
    struct gm_key_public broker; /* pinned */
    /* Told a line for people whenever the broker cannot be reached, or can again; from threads of
       the client's. NULL: nobody wants to know. */
    void (*tell)(void *ctx, const char *text);
    /* Told the line that says why it cannot be reached or speaks another protocol, and "" when that
     * is over; may be NULL. */
    void (*tell_unreachable)(void *ctx, const char *text);
    void *tell_ctx; /* Both callbacks above get this context. */
    /* An HTTP proxy for all connections, or "none". NULL: that of HTTPS_PROXY, if a direct
       connection fails. */
    const char *proxy;
    /* For all threads together; 0: no limit. Control messages and requests for downloads count
       against it, but never wait. The time that an upload waits for it is not part of wait_ms. */
    uint64_t upload_bytes_per_s;
    uint64_t download_bytes_per_s; /* for those who call gm_client_download_await */
    /* Keeps the addresses that the broker names for its standbys, for later processes; NULL: they
       are not kept. Copied. */
    const char *folder;
};

/* Bytes since the client was opened: all that went through its TCP connections, with handshakes,
   framing and repeated requests, and downloads from buckets. TCP/IP's own headers are not seen. */
struct gm_traffic {
    uint64_t sent_bytes, received_bytes;
};

/* An answer and the bytes its views point into. */
struct gm_reply {
    struct gm_message message;
    struct gm_buf bytes;
    bool refused; /* gm_client_ask has failed although the broker answered */
};

/* Connects when first used: an absent broker shows in the first call. */
enum gm_status gm_client_open(const struct gm_client_config *config, struct gm_client **out,
                              struct gm_error *err) GM_MUST_USE;
/* From any thread: running calls end with GM_CANCELLED, and so do all later ones. */
void gm_client_stop(struct gm_client *client);
void gm_client_close(struct gm_client *client); /* NULL is allowed; no call may be running */

/* Blocks until the answer, ERROR included, or until wait_ms have passed without one; any thread,
   several at a time. GM_TIMEOUT, GM_PEER: the request may or may not have been carried out.
   GM_UNTRUSTED: who answers does not hold the pinned key. GM_OUTDATED: it speaks another protocol.
   GM_CANCELLED: stopped. On GM_OK gm_reply_fini frees the reply. */
enum gm_status gm_client_call(struct gm_client *client, enum gm_port port,
                              const struct gm_message *request, uint32_t wait_ms,
                              struct gm_reply *reply, struct gm_error *err) GM_MUST_USE;
void gm_reply_fini(struct gm_reply *reply);

/* From any thread. */
struct gm_traffic gm_client_traffic(struct gm_client *client);
/* Counts traffic that took another way on the client's behalf. */
void gm_client_traffic_add(struct gm_client *client, struct gm_traffic traffic);

/* As gm_meter_download_await. */
void gm_client_download_await(struct gm_client *client, uint64_t size_bytes,
                              const atomic_bool *stop);
/* Its own addresses, and then those that it has learned, as many as fit. */
void gm_client_brokers(struct gm_client *client, char out[static GM_ADDRESSES_CHARS]);

/* Its proxy (wire/proxy.h), for those who connect elsewhere on its behalf. */
const struct gm_proxy *gm_client_proxy(const struct gm_client *client);

/* A client stays with the partition that it first talked to, also after a failover. Returns that
   partition, of *count; 0 of 0: there are none, or nothing was asked yet. */
uint32_t gm_client_partition(struct gm_client *client, uint32_t *count);
/* Goes to another partition, with the next call. No request for the old one may be running. If no
   broker serves it, the client stays with the one that answers. */
void gm_client_go(struct gm_client *client, uint32_t partition);

/* Goes to the partition and accepts no other: calls fail with GM_PEER while no broker serves it.
   0 lifts that, and the client stays where it is. */
void gm_client_pin(struct gm_client *client, uint32_t partition);

/* The same for callers who expect one kind of answer: an ERROR becomes its status and text, another
   kind GM_PEER. *retry_ms (may be NULL) is what an ERROR asks to wait, else 0. */
enum gm_status gm_client_ask(struct gm_client *client, enum gm_port port,
                             const struct gm_message *request, uint32_t wait_ms,
                             enum gm_message_type expected, struct gm_reply *reply,
                             uint64_t *retry_ms, struct gm_error *err) GM_MUST_USE;

#endif
