/* Calls that are repeated until they succeed or it makes no sense. */
#include "base/clock.h"
#include "transfer/parts.h"
#include "transfer/ways.h"

enum {
    CALL_WAIT_MS = 20000,
    /* Pieces share the line with others: a slow one brings them one after the other. */
    PIECE_WAIT_MS = GM_TRANSFER_WAYS * CALL_WAIT_MS,
    RETRY_MS_MIN = 50,
    RETRY_MS_MAX = 2000,
    ASKED_MS_MAX = 30000, /* of what the broker asks to wait */
    NAP_MS = 50,
    QUIET_MS = 1500, /* a shorter delay is not worth a message */
};

static bool worth_repeating(enum gm_status status)
{
    return status == GM_TIMEOUT || status == GM_PEER || status == GM_BUSY;
}

bool gm_transfer_stopped(const struct gm_transfer *transfer)
{
    return transfer->stop != NULL && atomic_load(transfer->stop);
}

void gm_transfer_moved(const struct gm_transfer *transfer, uint64_t size_bytes)
{
    if (transfer->moved != NULL)
        transfer->moved(transfer->moved_ctx, size_bytes);
}

bool gm_transfer_wait(const struct gm_transfer *transfer, uint64_t wait_ms)
{
    while (wait_ms > 0 && !gm_transfer_stopped(transfer)) {
        uint64_t nap_ms = wait_ms < NAP_MS ? wait_ms : NAP_MS;
        gm_clock_wait_ms(nap_ms);
        wait_ms -= nap_ms;
    }
    return !gm_transfer_stopped(transfer);
}

enum gm_status gm_transfer_ask(const struct gm_transfer *transfer, enum gm_port port,
                               const struct gm_message *request, enum gm_message_type expected,
                               struct gm_reply *reply, struct gm_error *err)
{
    uint64_t start_ms = gm_clock_monotonic_ns() / 1000000;
    uint64_t wait_ms = RETRY_MS_MIN;
    const bool piece =
        request->type == GM_MESSAGE_PUT_PIECE || request->type == GM_MESSAGE_PIECE_ASK;
    /* One silence about a piece may outlast the patience: it is asked for once more then. */
    for (bool once_more = piece;; once_more = false) {
        uint64_t asked_ms = 0;
        enum gm_status status =
            gm_client_ask(transfer->client, port, request, piece ? PIECE_WAIT_MS : CALL_WAIT_MS,
                          expected, reply, &asked_ms, err);
        if (status == GM_UNAVAILABLE) /* our own devices' word for being lost, and no one else's */
            return gm_error_at(err, GM_REFUSED, "the broker");
        if (status == GM_OK && (expected == GM_MESSAGE_PIECE || expected == GM_MESSAGE_MANY))
            gm_client_download_await(transfer->client, reply->bytes.size_bytes, transfer->stop);
        if (!worth_repeating(status))
            return status;
        if (gm_transfer_stopped(transfer))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        const uint64_t waited_ms = gm_clock_monotonic_ns() / 1000000 - start_ms;
        if (!once_more && waited_ms > transfer->patience_ms)
            return status;
        if (status == GM_BUSY && waited_ms >= QUIET_MS && transfer->delayed != NULL && err != NULL)
            transfer->delayed(transfer->delayed_ctx, err->text);
        if (asked_ms > ASKED_MS_MAX)
            asked_ms = ASKED_MS_MAX;
        (void)gm_transfer_wait(transfer, asked_ms > wait_ms ? asked_ms : wait_ms);
        wait_ms = wait_ms * 2 > RETRY_MS_MAX ? RETRY_MS_MAX : wait_ms * 2;
    }
}
