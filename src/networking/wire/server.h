/* The broker's side of the wire: connections, sessions, and requests that arrive decrypted with the
   key of who sent them. */
#ifndef GM_WIRE_SERVER_H
#define GM_WIRE_SERVER_H

#include "foundations/base/log.h"
#include "foundations/trust/key.h"
#include "networking/message/message.h"
#include "networking/wire/address.h"
#include "networking/wire/rank.h"

struct gm_server;
struct gm_request; /* waits for its reply */

/* Called from transport threads, several at a time; must not block. Owns the request and ends its
   life by gm_request_reply or gm_request_drop, then or later, from any thread. */
typedef void gm_server_fn(void *ctx, struct gm_request *request);

struct gm_server_config {
    const struct gm_key *key; /* not owned; outlives the server */
    /* "tcp://host:port", for control messages and blobs. Port 0 takes a free one. */
    const char *address;
    const char *brokers; /* that stand in for this one, as clients reach them; NULL: none */
    uint32_t partition,
        partition_count; /* of brokers that share their work, from 1; 0: there is but this one */
    const struct gm_log *log; /* names the keys that speak another protocol; may be NULL */
    gm_server_fn *handler;
    void *ctx;
    /* Both limits hold for each kind of connection, so that blobs cannot crowd out the rest. */
    uint64_t open_bytes_max; /* of requests that wait for replies; beyond it peers get BUSY */
    size_t connections_max;  /* whoever comes then has to try again. 0: no limit */
};

enum gm_status gm_server_open(const struct gm_server_config *config, struct gm_server **out,
                              struct gm_error *err) GM_MUST_USE;
/* Ends all connections and waits for running handlers: none is called afterwards. Requests that
   wait may still be replied to, which reaches nobody, or dropped. */
void gm_server_stop(struct gm_server *server);
/* Stops. Every request must have been replied to or dropped. NULL is allowed. */
void gm_server_close(struct gm_server *server);
uint16_t gm_server_port(const struct gm_server *server);
/* About every second, from one thread: ends connections that prove nothing, and sessions nobody
   uses. True: there are as many connections of a kind as there may be, of which those that rest end
   as well. */
bool gm_server_tick(struct gm_server *server, uint64_t now_ms);

enum gm_port gm_request_port(const struct gm_request *request);
const struct gm_key_public *gm_request_peer(const struct gm_request *request);
/* Decoded; its views live as long as the request. */
const struct gm_message *gm_request_message(const struct gm_request *request);

/* Keys below GM_RANK_KNOWN keep at most half of the sessions and connections. */
void gm_request_rank(struct gm_request *request, enum gm_rank rank);
bool gm_request_is_anonymous(const struct gm_request *request); /* unless it was ranked as known */

/* False: who asked has hung up. A request that waits for long should not be served then. */
bool gm_request_connected(const struct gm_request *request);
/* Connections of that kind that have ended so far: as long as it is the same, so are the answers
   above. */
uint64_t gm_server_losses(const struct gm_server *server, enum gm_port port);

/* Never blocks. The message's views need to live for the call only. One that is too long goes as an
 * ERROR, GM_LIMIT. */
void gm_request_reply(struct gm_request *request, const struct gm_message *message);
/* An ERROR reply; retry_ms 0: there is no use in trying again. What does not fit of the text is cut
   off. */
void gm_request_refuse(struct gm_request *request, enum gm_status status, uint64_t retry_ms,
                       const char *text);
void gm_request_refuse_because(struct gm_request *request, enum gm_status status,
                               enum gm_reason reason, uint64_t retry_ms, const char *text);
void gm_request_drop(struct gm_request *request);

#endif
