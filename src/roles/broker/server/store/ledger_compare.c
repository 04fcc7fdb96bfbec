/* Compares the histories of two copies of the ledger. */
#include <inttypes.h>

#include "foundations/trust/sha256.h"
#include "foundations/trust/token/token_posting.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/records/codec.h"

struct mark {
    bool there;
    bool posting; /* A posting contains a nonce, so two histories never share one by chance. */
    struct gm_hash hash;
};

static enum gm_status entry_fingerprint_take(void *ctx, const struct gm_entry *entry,
                                             struct gm_error *err)
{
    (void)err;
    *(struct mark *)ctx = (struct mark){true, gm_token_kind_of(entry->value) == GM_TOKEN_POSTING,
                                        gm_sha256(&entry->value, 1)};
    return GM_OK;
}

enum gm_status gm_broker_fork_find(struct gm_store *store, struct gm_store *copy, uint64_t *out,
                                   struct gm_error *err)
{
    uint64_t next, end;
    GM_TRY(gm_broker_ledger_next(store, &next, err));
    GM_TRY(gm_broker_ledger_next(copy, &end, err));
    *out = GM_BROKER_NO_FORK;
    for (uint64_t number = next < end ? next : end; number-- > 0;) {
        struct mark ours = {.there = false}, theirs = {.there = false};
        GM_TRY(gm_store_get(store, gm_broker_log_key(number), entry_fingerprint_take, &ours, err));
        GM_TRY(gm_store_get(copy, gm_broker_log_key(number), entry_fingerprint_take, &theirs, err));
        if (ours.there && theirs.there && !gm_hash_equal(&ours.hash, &theirs.hash))
            *out = number;
        else if (ours.posting)
            break;
    }
    return GM_OK;
}

enum gm_status gm_broker_history_check(struct gm_store *store, struct gm_store *copy,
                                       const char *folder, struct gm_error *err)
{
    uint64_t first;
    GM_TRY(gm_broker_fork_find(store, copy, &first, err));
    if (first == GM_BROKER_NO_FORK)
        return GM_OK;
    return gm_error_set(err, GM_UNTRUSTED,
                        "%s/ledger.db and state.db have different histories from entry %" PRIu64
                        " on: put back the log folder that this state last ran with, or move this "
                        "one aside to begin a new log",
                        folder, first);
}
