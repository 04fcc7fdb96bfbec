#include "client/members.h"

#include <stdio.h>

static void text_copy(char *out, size_t size, struct gm_bytes text)
{
    (void)snprintf(out, size, "%.*s", (int)text.size_bytes, (const char *)text.data);
}

enum gm_status gm_market_redeem(struct gm_market *market, const char *code_hex, const char *name,
                                struct gm_member_view *out, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_REDEEM};
    struct gm_reply reply;
    if (!gm_hex_decode(request.redeem.code, sizeof request.redeem.code, code_hex))
        return gm_error_set(err, GM_USAGE,
                            "the invitation's code must be 32 hex digits: copy the whole line");
    request.redeem.name = gm_message_text(name == NULL ? "" : name);
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_REDEEMED, &reply, err));
    const struct gm_msg_redeemed *member = &reply.message.redeemed;
    *out = (struct gm_member_view){.key = market->key.public_key, .roles = member->roles};
    text_copy(out->name, sizeof out->name, member->name);
    text_copy(out->groups, sizeof out->groups, member->groups);
    gm_reply_fini(&reply);
    return GM_OK;
}

const char *gm_roles_name(uint64_t roles)
{
    static const char *const names[] = {"none", "worker", "buyer", "worker,buyer"};
    return names[roles & GM_ROLES_ALL];
}
