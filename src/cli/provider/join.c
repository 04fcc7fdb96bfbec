#include "cli/provider/join.h"

#include "base/file.h"
#include "base/mem.h"
#include "cli/market_options.h"

static enum gm_status key_find(const char *folder, struct gm_key *out, struct gm_error *err)
{
    char *path = gm_path_join(folder, "worker.key");
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = gm_join_key_ensure(path, out, err);
    gm_mem_free(path);
    return status;
}

enum gm_status gm_join_keys(const struct gm_args *args, struct gm_join *join, struct gm_market *out,
                            struct gm_error *err)
{
    const char *line = gm_args_value(args, "--join");
    const char *key = gm_args_value(args, "--key");
    if (line == NULL)
        return gm_market_keys(args, out, err);
    if (gm_args_has(args, "--broker") || gm_args_has(args, "--broker-key"))
        return gm_error_set(err, GM_USAGE,
                            "--join already names the broker: omit --broker and --broker-key");
    const enum gm_status status = gm_join_line_parse(line, &join->line, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "--join");
    *out = (struct gm_market){.address = join->line.address,
                              .broker = join->line.broker,
                              .proxy = gm_args_value(args, "--proxy")};
    return key != NULL ? gm_key_load(&out->key, key, err)
                       : key_find(gm_args_value(args, "--dir"), &out->key, err);
}

enum gm_status gm_join_redeem(const struct gm_join *join, struct gm_market *market,
                              struct gm_error *err)
{
    struct gm_member_view member;
    if (join->line.invitation[0] == '\0')
        return GM_OK;
    const enum gm_status status =
        gm_market_redeem(market, join->line.invitation, NULL, &member, err);
    /* A worker waits for an absent broker, and after its first start it is a member already. */
    return status == GM_TIMEOUT || status == GM_PEER ? GM_OK : status;
}
