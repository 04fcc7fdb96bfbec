#include "upgrade.h"

#include "gm_test.h"

#include "roles/broker/server/store/ledger_mirror.h"

void gm_desk_upgrade(struct gm_desk *desk)
{
    const struct gm_entry numbers[] = {{.key.kind = GM_ENTRY_VERSION, .drop = true},
                                       {.key.kind = GM_ENTRY_PROTOCOL, .drop = true}};
    const struct gm_broker_time now = {desk->now_ms, desk->unix_ms, desk->suspended_ms};
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_store_apply(desk->store, numbers, 2, NULL), GM_OK);
    gm_broker_free(desk->broker);
    cr_assert_eq(gm_broker_new(&desk->config, &desk->broker, &err), GM_OK);
    cr_assert_eq(gm_broker_store_load(desk->store, desk->broker, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_broker_load_finish(desk->broker, now, &err), GM_OK, "%s", err.text);
    gm_desk_tick(desk, 1);
}
