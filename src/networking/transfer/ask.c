/* Calls that are repeated until they succeed or it makes no sense. */
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/retry.h"
#include "networking/transfer/parts.h"
#include "networking/transfer/ways.h"

enum {
    CALL_WAIT_MS = 20000,
    /* Pieces share the line with others: a slow one brings them one after the other. */
    PIECE_WAIT_MS = GM_TRANSFER_WAYS * CALL_WAIT_MS,
    NAP_MS = 50,
    QUIET_MS = 1500, /* a shorter delay is not worth a message */
};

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

/* A broker that refuses has given its answer, unless it only lacks disk space. */
static bool is_endured(const struct gm_transfer *transfer, const struct gm_reply *reply,
                       enum gm_status status, const struct gm_error *err)
{
    if (!transfer->endures)
        return false;
    if (reply->refused)
        return status == GM_NO_SPACE && err->reason == GM_REASON_DISK_FULL;
    return gm_retry_is_passing(status) && transfer->reached != NULL &&
           atomic_load(transfer->reached);
}

enum gm_status gm_transfer_ask(const struct gm_transfer *transfer, enum gm_port port,
                               const struct gm_message *request, enum gm_message_type expected,
                               struct gm_reply *reply, struct gm_error *err)
{
    const uint64_t start_ms = gm_clock_monotonic_ns() / 1000000;
    const bool piece =
        request->type == GM_MESSAGE_PUT_PIECE || request->type == GM_MESSAGE_PIECE_ASK;
    struct gm_error unwanted;
    err = err != NULL ? err : &unwanted;
    for (uint32_t retries = 0;; retries++) {
        uint64_t asked_ms = 0;
        enum gm_status status =
            gm_client_ask(transfer->client, port, request, piece ? PIECE_WAIT_MS : CALL_WAIT_MS,
                          expected, reply, &asked_ms, err);
        if (status == GM_UNAVAILABLE) /* our own devices' word for being lost, and no one else's */
            return gm_error_at(err, GM_REFUSED, "the broker");
        if (status == GM_OK && (expected == GM_MESSAGE_PIECE || expected == GM_MESSAGE_MANY))
            gm_client_download_await(transfer->client, reply->bytes.size_bytes, transfer->stop);
        if (status == GM_OK && transfer->reached != NULL)
            atomic_store(transfer->reached, true);
        const bool endured = is_endured(transfer, reply, status, err);
        if (!endured && !gm_retry_is_passing(status))
            return status;
        if (gm_transfer_stopped(transfer))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        const uint64_t waited_ms = gm_clock_monotonic_ns() / 1000000 - start_ms;
        /* One silence about a piece may outlast the patience: it is asked for once more then. */
        if (!endured && !(piece && retries == 0) && waited_ms > transfer->patience_ms)
            return status;
        const bool costly = status == GM_NO_SPACE && piece;
        const uint64_t wait_ms =
            gm_u64_max(gm_retry_asked_ms(GM_RETRY_REQUEST, asked_ms),
                       gm_retry_wait_ms(costly ? GM_RETRY_UPLOAD : GM_RETRY_REQUEST, retries));
        if ((status == GM_BUSY || endured) && (costly || waited_ms >= QUIET_MS) &&
            transfer->delayed != NULL)
            transfer->delayed(transfer->delayed_ctx, err->text);
        (void)gm_transfer_wait(transfer, wait_ms);
    }
}
