/* A request that moves credits or submits a job, and must take effect only once. Each partition
   records its own requests. So an id is first looked up at all of them, and the request is then
   sent to a single one, retries included. */
#ifndef GM_CLIENT_ORDER_H
#define GM_CLIENT_ORDER_H

#include "foundations/trust/request_id.h"
#include "roles/client/market.h"

enum { GM_ORDER_NAME_MAX = 128 };
struct gm_order {
    /* Set by the caller. */
    const char *name;   /* the request id that the user chose, or NULL for a random one */
    const uint8_t *job; /* The request goes to this job's partition. NULL if it concerns no job. */
    bool here;          /* Send a new request to the partition that answers first. */
    /* The credit that is requested, for warning of a duplicate note. NULL for other requests. */
    const struct gm_msg_credit *credit;
    bool from_file; /* `name` comes from a row of a file, and the caller reports a repetition. */

    /* Set by gm_order_begin. */
    struct gm_request_id id;
    char drawn[2 * GM_ID_BYTES + 1];
    bool repeated; /* The broker has already seen this request id. */
    /* The broker has an earlier credit with the same account, amount and note. */
    bool note_repeated;
};

/* Chooses the request's id and partition, and pins the client to that partition until
   gm_order_send. The request does not take effect yet. A random id is reported through
   `market->tell`. */
enum gm_status gm_order_begin(struct gm_market *market, struct gm_order *order,
                              struct gm_error *err) GM_MUST_USE;

/* Sends the request, which carries order->id. If it fails and may yet have taken effect, the error
   says so, and how to repeat it safely. */
enum gm_status gm_order_send(struct gm_market *market, const struct gm_order *order,
                             const struct gm_message *request, enum gm_message_type expected,
                             struct gm_reply *reply, struct gm_error *err) GM_MUST_USE;

/* Calls gm_order_begin and gm_order_send for a request whose reply is a plain OK. `id` points to
   the request's id field, which is filled in. */
enum gm_status gm_order_begin_and_send(struct gm_market *market, struct gm_order *order,
                                       struct gm_message *request, uint8_t id[static GM_ID_BYTES],
                                       struct gm_error *err) GM_MUST_USE;

#endif
