#include "roles/client/account/shares.h"

#include <string.h>

enum gm_status gm_market_priority_set(struct gm_market *market,
                                      const uint8_t id[static GM_ID_BYTES], uint64_t priority,
                                      struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_PRIORITY, .priority.priority = priority};
    struct gm_reply reply;
    memcpy(request.priority.job, id, GM_ID_BYTES);
    GM_TRY(gm_job_loss_explain(market, id,
                               gm_market_ask(market, &request, GM_MESSAGE_OK, &reply, err), err));
    gm_reply_fini(&reply);
    return GM_OK;
}

static enum gm_status partition_shares_visit(struct gm_market *market, gm_share_visit visit,
                                             void *ctx, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_SHARE_ASK};
    enum gm_status status = GM_OK;
    for (bool more = true; more && status == GM_OK;) {
        struct gm_reply reply;
        uint32_t count;
        GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_SHARE, &reply, err));
        const uint32_t partition = gm_client_partition(market->client, &count);
        const struct gm_msg_share *share = &reply.message.share;
        more = share->weight != 0 && memcmp(share->key, request.share_ask.after, GM_KEY_BYTES) > 0;
        if (more)
            status = visit(ctx, share, count > 1 ? partition : 0, err);
        memcpy(request.share_ask.after, share->key, GM_KEY_BYTES);
        gm_reply_fini(&reply);
    }
    return status;
}

enum gm_status gm_market_fair_shares_visit(struct gm_market *market, gm_share_visit visit,
                                           void *ctx, struct gm_error *err)
{
    struct gm_market_tour tour = {0};
    while (gm_market_tour_next(market, &tour))
        GM_TRY(partition_shares_visit(market, visit, ctx, err));
    return gm_market_tour_end(&tour, err);
}
