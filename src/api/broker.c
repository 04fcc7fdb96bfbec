/* The library's functions for joining a broker, managing its members and listing its offers. */
#include "api/market_options.h"
#include "features/buying/calls.h"
#include "features/pool/calls.h"

gradmill_status gradmill_broker_open(gradmill_context *context, const char *line,
                                     gradmill_options options, gradmill_broker **broker)
{
    return gm_broker_open_call(context, line, options, broker);
}

void gradmill_broker_close(gradmill_broker *broker)
{
    gm_buyer_close(broker);
}

const struct gm_option gm_join_options[] = {GM_JOIN_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_join(gradmill_context *context, const char *line, gradmill_options options)
{
    return gm_call_run(context, "join", gm_join_options, options, gm_buyer_join_run, (void *)line);
}

gradmill_status gradmill_broker_shares(gradmill_context *context, gradmill_broker *broker)
{
    return gm_buyer_run(context, broker, "share", NULL, NULL, NULL, gm_buyer_shares_list);
}

gradmill_status gradmill_broker_explain(gradmill_context *context, gradmill_broker *broker,
                                        const char *what)
{
    return gm_buyer_run_with(context, broker, "explain", NULL, NULL, NULL, what,
                             gm_buyer_explanation_get);
}

gradmill_status gradmill_broker_workers(gradmill_context *context, gradmill_broker *broker)
{
    return gm_broker_workers_call(context, broker);
}

gradmill_status gradmill_broker_offers(gradmill_context *context, gradmill_broker *broker)
{
    return gm_buyer_run(context, broker, "offers", NULL, NULL, NULL, gm_buyer_offers_list);
}

gradmill_status gradmill_broker_members(gradmill_context *context, gradmill_broker *broker,
                                        const char *action, const char *who,
                                        gradmill_options options)
{
    return gm_broker_members_call(context, broker, action, who, options);
}

const struct gm_option gm_invite_options[] = {GM_INVITE_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_broker_invite(gradmill_context *context, gradmill_broker *broker,
                                       gradmill_options options)
{
    return gm_buyer_run(context, broker, "invite", gm_invite_options, options, NULL,
                        gm_pool_invitation_make);
}
