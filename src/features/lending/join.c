#include "features/lending/join.h"

#include "foundations/base/file.h"
#include "foundations/base/mem.h"

static enum gm_status key_find(const char *folder, struct gm_key *out, struct gm_error *err)
{
    char *path = gm_path_join(folder, "worker.key");
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = gm_join_key_ensure(path, out, err);
    gm_mem_free(path);
    return status;
}

enum gm_status gm_join_settings_read(const struct gm_args *args, struct gm_market_settings *out,
                                     struct gm_error *err)
{
    const char *line = gm_args_value(args, "--join");
    if (line == NULL)
        return gm_market_settings_read(args, NULL, out, err);
    if (gm_args_has(args, "--broker") || gm_args_has(args, "--broker-key"))
        return gm_error_set(
            err, GM_USAGE,
            gm_args_given(args, "--join") != NULL
                ? "--join already names the broker: omit --broker and --broker-key"
                : "GRADMILL_JOIN already names the broker: unset it, or GRADMILL_BROKER and "
                  "GRADMILL_BROKER_KEY");
    const char *key = gm_args_value(args, "--key"), *proxy = gm_args_value(args, "--proxy");
    *out = (struct gm_market_settings){.has_proxy = proxy != NULL};
    if (proxy != NULL &&
        snprintf(out->proxy, sizeof out->proxy, "%s", proxy) >= GM_CONFIG_TEXT_SIZE)
        return gm_error_set(err, GM_USAGE, "--proxy is too long");
    const enum gm_status status = gm_join_line_parse(line, &out->line, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "--join");
    return key != NULL ? gm_key_load(&out->key, key, err)
                       : key_find(gm_args_value(args, "--dir"), &out->key, err);
}

enum gm_status gm_join_redeem(const char *invitation, struct gm_market *market,
                              struct gm_lending *lending, struct gm_error *err)
{
    struct gm_member_view member;
    market->transfer.patience_ms = UINT64_MAX;
    market->transfer.stop = &lending->ending;
    gm_lending_waiting_client_set(lending, market->client);
    enum gm_status status;
    uint32_t retries = 0;
    do
        status = gm_market_invitation_redeem(market, invitation, NULL, &member, err);
    while (gm_market_upgrade_await(market, status, &retries, err));
    gm_lending_waiting_client_set(lending, NULL);
    return atomic_load(&lending->ending) ? GM_CANCELLED : status;
}
