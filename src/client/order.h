/* A request that moves credits or submits a job, and must take effect only once. Each partition
   records its own requests. So an id is first looked up at all of them, and the request is then
   sent to a single one, retries included. */
#ifndef GM_CLIENT_ORDER_H
#define GM_CLIENT_ORDER_H

#include "client/market.h"
#include "trust/request_id.h"

enum { GM_ORDER_NAME_MAX = 128 };
struct gm_order {
    /* Set by the caller. */
    const char *name;   /* the id that the user chose; NULL: one is drawn */
    const uint8_t *job; /* it goes to the partition of this job; NULL: it is about none */
    bool here;          /* a new request stays with the partition that answers first */
    const struct gm_msg_credit *credit; /* to warn of a repeated note; NULL: it is no credit */

    /* Set by gm_order_begin. */
    struct gm_request_id id;
    char drawn[2 * GM_ID_BYTES + 1];
    bool durable;       /* the broker keeps ids for good */
    bool repeated;      /* it has this one already */
    bool note_repeated; /* or another credit with the same account, amount and note */
};

/* Settles the id and the partition, at which the client stays until gm_order_send. It books
   nothing. `market->tell` hears an id that was drawn. GM_UNSUPPORTED: there is a name, and the
   broker is too old to honour it. */
enum gm_status gm_order_begin(struct gm_market *market, struct gm_order *order,
                              struct gm_error *err) GM_MUST_USE;

/* Sends the request, which carries order->id. If it fails and may yet have taken effect, the error
   says so, and how to repeat it safely. */
enum gm_status gm_order_send(struct gm_market *market, const struct gm_order *order,
                             const struct gm_message *request, enum gm_message_type expected,
                             struct gm_reply *reply, struct gm_error *err) GM_MUST_USE;

/* Both steps for a request that is only acknowledged. `id` is the request's field for it. */
enum gm_status gm_order_book(struct gm_market *market, struct gm_order *order,
                             struct gm_message *request, uint8_t id[static GM_ID_BYTES],
                             struct gm_error *err) GM_MUST_USE;

#endif
