#include "roles/client/order.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/warnings.h"
#include "foundations/trust/random.h"

#define UNKNOWN_TEXT "the outcome is unknown: the broker may have booked this"

static void user_notify(const struct gm_market *market, const char *text)
{
    if (market->tell != NULL)
        market->tell(market->tell_ctx, text);
}

/* Returns the id's home partition, which records it when new, so that two concurrent commands with
   one id go to the same place. */
static uint32_t id_home_partition(const struct gm_request_id *id, uint32_t count)
{
    return count <= 1 ? count : 1 + gm_load_u32(id->bytes) % count;
}

static enum gm_status name_check(const char *name, struct gm_error *err)
{
    const size_t length = strlen(name);
    bool valid = length > 0 && length <= GM_ORDER_NAME_MAX;
    for (size_t i = 0; i < length; i++)
        valid = valid && name[i] >= ' ' && name[i] <= '~';
    if (!valid)
        return gm_error_set(err, GM_USAGE, "--id must be 1 to %d printable ASCII characters",
                            GM_ORDER_NAME_MAX);
    return GM_OK;
}

/* Connects with a harmless request, to learn the broker's partitions. */
static enum gm_status session_open(struct gm_market *market, struct gm_error *err)
{
    const struct gm_message request = {.type = GM_MESSAGE_TERMS_ASK};
    struct gm_reply reply;
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_TERMS, &reply, err));
    gm_reply_fini(&reply);
    return GM_OK;
}

/* Sets *found if the client's current partition has seen the request id. */
static enum gm_status request_id_find(struct gm_market *market, struct gm_request_id id,
                                      bool *found, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_REQUEST_ASK};
    struct gm_reply reply;
    memcpy(request.request_ask.request, id.bytes, GM_ID_BYTES);
    const enum gm_status status =
        gm_transfer_ask(&market->transfer, GM_PORT_CONTROL, &request, GM_MESSAGE_OK, &reply, err);
    if (status != GM_OK)
        return status == GM_NOT_FOUND ? GM_OK : status;
    gm_reply_fini(&reply);
    *found = true;
    return GM_OK;
}

static enum gm_status duplicate_credit_find(struct gm_market *market, struct gm_order *order,
                                            struct gm_error *err)
{
    const struct gm_msg_credit *credit = order->credit;
    if (credit == NULL || credit->note.size_bytes == 0)
        return GM_OK;
    return request_id_find(
        market, gm_request_id_of_note(credit->key, credit->nano, credit->out != 0, credit->note),
        &order->note_repeated, err);
}

/* Looks up the user's request id at every partition, and leaves the client pinned to the one that
   has it. */
static enum gm_status request_id_locate(struct gm_market *market, struct gm_order *order,
                                        uint32_t count, struct gm_error *err)
{
    for (uint32_t partition = count == 0 ? 0 : 1; partition <= count; partition++) {
        gm_client_pin(market->client, partition);
        const enum gm_status status = request_id_find(market, order->id, &order->repeated, err);
        if (status != GM_OK)
            return gm_error_at(err, status, "nothing was sent, as the id cannot be looked up");
        if (order->repeated)
            break;
        GM_TRY(duplicate_credit_find(market, order, err));
    }
    return GM_OK;
}

/* Reserves the id at its home partition. Two concurrent commands may both have found it unused, and
   if they go to different partitions, only the first gets the reservation. */
static enum gm_status request_id_reserve(struct gm_market *market, const struct gm_order *order,
                                         uint32_t partition, uint32_t count, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_REQUEST_ASK, .request_ask.claim = partition};
    struct gm_reply reply;
    memcpy(request.request_ask.request, order->id.bytes, GM_ID_BYTES);
    gm_client_pin(market->client, id_home_partition(&order->id, count));
    const enum gm_status status =
        gm_transfer_ask(&market->transfer, GM_PORT_CONTROL, &request, GM_MESSAGE_OK, &reply, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "nothing was sent");
    gm_reply_fini(&reply);
    return GM_OK;
}

/* Draws random ids until one has `partition` as its home, so that a retry with --id goes to the
   same partition. */
static void request_id_draw(struct gm_order *order, uint32_t partition, uint32_t count)
{
    do {
        uint8_t random[GM_ID_BYTES];
        gm_random_fill(random, sizeof random);
        gm_hex_encode(order->drawn, random, sizeof random);
        order->id = gm_request_id_of_name(order->drawn);
    } while (partition >= 1 && partition <= count &&
             id_home_partition(&order->id, count) != partition);
}

static enum gm_status job_partition_find(struct gm_market *market, const uint8_t *job,
                                         uint32_t *partition, struct gm_error *err)
{
    struct gm_job_view view;
    uint32_t count;
    gm_client_pin(market->client, 0);
    GM_TRY(gm_job_view_get(market, job, &view, err));
    *partition = gm_client_partition(market->client, &count);
    return GM_OK;
}

enum gm_status gm_order_begin(struct gm_market *market, struct gm_order *order,
                              struct gm_error *err)
{
    char text[GM_ERROR_TEXT_SIZE];
    uint32_t count;
    GM_TRY(order->name == NULL ? GM_OK : name_check(order->name, err));
    GM_TRY(session_open(market, err));
    uint32_t partition = gm_client_partition(market->client, &count);
    if (order->name != NULL) {
        order->id = gm_request_id_of_name(order->name);
        partition = order->here ? partition : id_home_partition(&order->id, count);
        GM_TRY(request_id_locate(market, order, count, err));
    }
    if (order->job != NULL && !order->repeated)
        GM_TRY(job_partition_find(market, order->job, &partition, err));
    if (order->name != NULL && !order->repeated && count > 1)
        GM_TRY(request_id_reserve(market, order, partition, count, err));
    if (!order->repeated)
        gm_client_pin(market->client, partition);
    if (order->name != NULL)
        return GM_OK;
    request_id_draw(order, partition, count);
    (void)snprintf(text, sizeof text, "request id %s", order->drawn);
    user_notify(market, text);
    return duplicate_credit_find(market, order, err);
}

/* Returns whether the status proves that the request never took effect. The broker looks up the id
   before it refuses in these ways, so no earlier attempt has succeeded either. */
static bool is_refusal(enum gm_status status)
{
    return status == GM_REFUSED || status == GM_LIMIT || status == GM_STALE ||
           status == GM_EXISTS || status == GM_NOT_FOUND || status == GM_INVALID ||
           status == GM_UNSUPPORTED;
}

enum gm_status gm_order_send(struct gm_market *market, const struct gm_order *order,
                             const struct gm_message *request, enum gm_message_type expected,
                             struct gm_reply *reply, struct gm_error *err)
{
    struct gm_transfer transfer = market->transfer;
    if (!market->attends)
        transfer.reached = NULL;
    const enum gm_status status =
        gm_transfer_ask(&transfer, GM_PORT_CONTROL, request, expected, reply, err);
    gm_client_pin(market->client, 0);
    if (status == GM_OK && order->repeated && !order->from_file)
        user_notify(market, market->attends
                                ? "attaches to its job, which was booked before"
                                : "this id was booked before, and was not booked again");
    else if (status == GM_OK && order->note_repeated)
        user_notify(market,
                    GM_WARNING "this account already had an entry with the same note and amount, "
                               "and now has another; --id prevents that");
    if (status == GM_OK || is_refusal(status))
        return status;
    (void)gm_error_because(err, GM_REASON_OUTCOME_UNKNOWN, status);
    return gm_error_at(err, status,
                       UNKNOWN_TEXT "; it is safe to "
                                    "repeat the command with %s%s",
                       order->from_file      ? "the same file"
                       : order->name != NULL ? "the same --id"
                                             : "--id ",
                       order->drawn);
}

enum gm_status gm_order_begin_and_send(struct gm_market *market, struct gm_order *order,
                                       struct gm_message *request, uint8_t id[static GM_ID_BYTES],
                                       struct gm_error *err)
{
    struct gm_reply reply;
    GM_TRY(gm_order_begin(market, order, err));
    memcpy(id, order->id.bytes, GM_ID_BYTES);
    GM_TRY(gm_order_send(market, order, request, GM_MESSAGE_OK, &reply, err));
    gm_reply_fini(&reply);
    return GM_OK;
}
