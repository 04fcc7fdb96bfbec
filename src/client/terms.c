#include "client/terms.h"

#include <stdio.h>

#include "base/plain_text.h"

const char *gm_market_currency(struct gm_market *market)
{
    const struct gm_message request = {.type = GM_MESSAGE_TERMS_ASK};
    struct gm_reply reply;
    if (market->currency[0] == '\0' &&
        gm_market_ask(market, &request, GM_MESSAGE_TERMS, &reply, NULL) == GM_OK) {
        const struct gm_bytes name = reply.message.terms.currency;
        (void)snprintf(market->currency, sizeof market->currency, "%.*s", (int)name.size_bytes,
                       (const char *)name.data);
        gm_plain_text(market->currency);
        gm_reply_fini(&reply);
    }
    if (market->currency[0] == '\0')
        (void)snprintf(market->currency, sizeof market->currency, "credits");
    return market->currency;
}
