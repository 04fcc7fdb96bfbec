#include "roles/broker/report/balances.h"

#include <string.h>

#include "foundations/base/json/json_write.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/billing/payout.h"
#include "roles/broker/members/names.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"

/* A page is short, because each of its rows may release pay, which the broker has to sign. */
enum { PAGE_ROWS = 128 };

static enum gm_status row_write(struct gm_broker *broker, const struct gm_key_public *key,
                                struct gm_buf *out)
{
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const struct gm_broker_member *member = gm_broker_member_record(broker, key);
    if (worker != NULL)
        GM_TRY(gm_broker_pay_release(broker, worker));
    gm_json_write_open(out, NULL, '{');
    gm_json_write_hex(out, "key", key->bytes, GM_KEY_SIZE);
    gm_json_write_text(out, "name", member != NULL ? member->name : "");
    gm_json_write_bool(out, "on_chain", worker != NULL && gm_broker_pays_on_chain(broker, worker));
    gm_json_write_u64(out, "free", gm_broker_balance(broker, gm_broker_account_free(broker, key)));
    gm_json_write_u64(out, "unpaid", gm_broker_unpaid_nano(broker, key));
    gm_json_write_u64(out, "held",
                      gm_broker_balance(broker, gm_account_make(GM_ACCOUNT_HELD, key->bytes)));
    gm_json_write_close(out, '}');
    return GM_OK;
}

static enum gm_status page_write(struct gm_broker *broker, struct gm_key_public key,
                                 struct gm_buf *out, uint8_t next[static GM_KEY_BYTES])
{
    bool more = gm_broker_account_holder_find(broker, &key, false);
    for (size_t i = 0; more && i < PAGE_ROWS; i++) {
        GM_TRY(row_write(broker, &key, out));
        more = gm_broker_account_holder_find(broker, &key, true);
    }
    if (more)
        memcpy(next, key.bytes, GM_KEY_BYTES);
    return GM_OK;
}

enum gm_status gm_broker_balances_ask(struct gm_broker *broker,
                                      const struct gm_msg_balances_ask *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_LISTING, .listing.closed = broker->roster.closed};
    const bool one = ask->who.size_bytes > 0;
    struct gm_key_public key;
    struct gm_error err;
    struct gm_buf rows;
    memcpy(key.bytes, ask->first, GM_KEY_BYTES);
    if (one && gm_broker_key_resolve(broker, ask->who, true, &key, &err) != GM_OK)
        return gm_broker_refuse(broker, err.status, err.text);
    gm_buf_init(&rows, GM_LISTING_BYTES_MAX);
    gm_json_write_open(&rows, NULL, '[');
    enum gm_status status =
        one ? row_write(broker, &key, &rows) : page_write(broker, key, &rows, reply.listing.next);
    gm_json_write_close(&rows, ']');
    if (status == GM_OK)
        status = rows.status != GM_OK
                     ? rows.status
                     : gm_broker_out_copy(broker->out, gm_buf_view(&rows), &reply.listing.rows);
    gm_buf_fini(&rows);
    GM_TRY(status);
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}
