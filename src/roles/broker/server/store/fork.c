/* Resolves a fork between ledger.db and the database, which arises when a lagging replica is
   promoted and another broker continues from it. The database's history wins. Work that was paid in
   the lost history has since been redone and paid again. The operator's deposits and withdrawals
   really happened, so they are posted again. The bans of both histories stay in force. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/trust/cbor/cbor.h"
#include "foundations/trust/random.h"
#include "foundations/trust/token/token_posting.h"
#include "roles/broker/server/state.h"
#include "roles/broker/state/records/codec.h"

/* ---- reposting the operator's deposits and withdrawals ---- */

static enum gm_status posting_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_token_kind_of(entry->value) == GM_TOKEN_POSTING
               ? gm_posting_token_open(ctx, entry->value, err)
               : GM_OK;
}

static enum gm_status request_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct gm_message *message = ctx;
    struct gm_cbor_reader reader;
    message->type = GM_MESSAGE_CREDIT;
    gm_cbor_reader_init(&reader, entry->value, err);
    GM_TRY(gm_cbor_map_begin(&reader, "order", NULL));
    GM_TRY(gm_cbor_map_key(&reader, 0, "request"));
    return gm_cbor_read_exact(&reader, "request", message->credit.request, GM_ID_BYTES);
}

/* Replays the operator's credit request. The broker recognizes by the request's id whether it has
   already carried it out. */
static enum gm_status credit_request_replay(struct gm_broker_runner *runner,
                                            const struct gm_message *message, bool *done,
                                            struct gm_error *err)
{
    struct gm_broker_event event = {.kind = GM_BROKER_REQUEST,
                                    .now = gm_broker_time_now(),
                                    /* Any nonzero handle makes the broker produce a reply. */
                                    .handle = 1,
                                    .peer = runner->config.rules.key->public_key,
                                    .message = message};
    struct gm_broker_out *out = &runner->out;
    gm_random_fill(event.random, sizeof event.random);
    gm_broker_out_reset(out);
    (void)pthread_mutex_lock(&runner->core);
    /* The broker's memory counts as ahead of the store until it is reloaded. */
    runner->ahead = true;
    const enum gm_status status = gm_broker_step(runner->broker, &event, out);
    (void)pthread_mutex_unlock(&runner->core);
    if (status != GM_OK)
        return gm_error_set(err, status, "a credit cannot be posted again: %s",
                            gm_status_sentence(status));
    *done = out->reply_count > 0 && out->replies[0].message.type == GM_MESSAGE_OK;
    return gm_store_apply(runner->store, out->entries, out->entry_count, err);
}

static enum gm_status credit_restore(struct gm_broker_runner *runner, struct gm_store *copy,
                                     const struct gm_posting_token *posting, struct gm_error *err)
{
    char hex[GM_KEY_HEX_SIZE], credits[GM_TEXT_CREDITS_CHARS];
    const bool out = posting->kind == GM_POSTING_DEBIT;
    const struct gm_posting_move *move = &posting->moves[0];
    const struct gm_bytes party = gm_account_owner_id(out ? &move->from : &move->to);
    /* The broker's own key stands for the operator's account. */
    struct gm_key_public key = runner->config.rules.key->public_key;
    struct gm_message message = {
        .type = GM_MESSAGE_ERROR,
        .credit = {.nano = move->nano,
                   .out = out,
                   .note = {(const uint8_t *)posting->note, strlen(posting->note)}}};
    bool done = false;
    if (party.size_bytes == sizeof key.bytes)
        memcpy(key.bytes, party.data, sizeof key.bytes);
    memcpy(message.credit.key, key.bytes, sizeof key.bytes);
    /* Looks up the request behind the posting. A transfer between partitions has none. */
    GM_TRY(gm_store_get(copy, gm_broker_order_key(posting->number), request_visit, &message, err));
    if (message.type == GM_MESSAGE_CREDIT)
        GM_TRY(credit_request_replay(runner, &message, &done, err));
    gm_log(runner->config.log, done ? GM_LOG_WARN : GM_LOG_ERROR,
           "lost entry %" PRIu64 ", a %s of %s for key %s, %s", posting->number,
           gm_posting_kind_name(posting->kind), gm_text_from_credits(credits, move->nano),
           gm_key_public_hex(hex, &key),
           done ? "is in the ledger again" : "cannot be posted again: check this account");
    return GM_OK;
}

static enum gm_status credits_restore(struct gm_broker_runner *runner, struct gm_store *copy,
                                      uint64_t first, uint64_t end, struct gm_error *err)
{
    for (uint64_t number = first; number < end; number++) {
        struct gm_posting_token posting = {.move_count = 0};
        GM_TRY(gm_store_get(copy, gm_broker_log_key(number), posting_visit, &posting, err));
        if (posting.kind == GM_POSTING_CREDIT || posting.kind == GM_POSTING_DEBIT)
            GM_TRY(credit_restore(runner, copy, &posting, err));
        else if (posting.kind == GM_POSTING_SETTLE)
            gm_log(runner->config.log, GM_LOG_ERROR,
                   "lost entry %" PRIu64 " paid credits out on a chain: compare the ledger with "
                   "the contract before you settle again",
                   number);
    }
    return GM_OK;
}

/* ---- archiving the lost history ---- */

static enum gm_status file_move_aside(const char *folder, const char *aside, const char *name,
                                      struct gm_error *err)
{
    char *from = gm_path_join(folder, name);
    char *to = gm_path_join(aside, name);
    struct gm_error why;
    enum gm_status status = GM_OK;
    if (from == NULL || to == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    else if ((status = gm_path_rename(from, to, &why)) == GM_OK)
        status = gm_path_name_sync(from, err);
    else if (status == GM_NOT_FOUND)
        status = GM_OK;
    else if (err != NULL) {
        *err = why;
        (void)gm_error_reword(err, status, from, "cannot be moved");
    }
    gm_mem_free(from);
    gm_mem_free(to);
    return status;
}

/* Moves the lost history into a folder fork-N. The transparency log's key moves with it, so that no
   key signs two histories. ledger.db moves last, so that after a crash the next start finds the
   fork again. */
static enum gm_status lost_history_archive(const struct gm_broker_runner *runner, uint64_t first,
                                           uint64_t end, struct gm_error *err)
{
    static const char *const names[] = {"public", "log.key", "ledger.db"};
    char name[32];
    (void)snprintf(name, sizeof name, "fork-%" PRIu64, first);
    char *aside = gm_path_join(runner->log_folder, name);
    if (aside == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_dir_make(aside, 0755, err);
    for (size_t i = 0; i < sizeof names / sizeof *names && status == GM_OK; i++)
        status = file_move_aside(runner->log_folder, aside, names[i], err);
    if (status == GM_OK)
        gm_log(runner->config.log, GM_LOG_WARN,
               "the database lost entries %" PRIu64 " to %" PRIu64
               " of the ledger, as in a failover to a replica that lagged, and another broker went "
               "on without them: the old ledger.db and transparency log are kept in %s, and the "
               "new log has a new key",
               first, end - 1, aside);
    gm_mem_free(aside);
    return status;
}

enum gm_status gm_broker_fork_resolve(struct gm_broker_runner *runner, bool *changed,
                                      struct gm_error *err)
{
    struct gm_store *copy = NULL;
    uint64_t first = 0, end = 0;
    char *path = gm_path_join(runner->log_folder, "ledger.db");
    bool bans = false;
    enum gm_status status = GM_OK;
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (gm_path_exists(path))
        status = gm_store_sqlite_open(path, &copy, err);
    if (copy != NULL)
        status = gm_broker_ledger_next(copy, &end, err);
    if (status == GM_OK && end > 0)
        status = gm_broker_fork_find(runner->store, copy, &first, err);
    const bool found = status == GM_OK && first < end;
    if (found && first == 0)
        status = gm_error_set(err, GM_UNTRUSTED,
                              "%s shares no entry with the ledger in the database: it is another "
                              "market's",
                              path);
    else if (found)
        status = credits_restore(runner, copy, first, end, err);
    if (status == GM_OK && copy != NULL)
        status = gm_broker_bans_merge(runner->store, copy, &runner->config.rules, &bans, err);
    gm_store_close(copy);
    gm_mem_free(path);
    *changed = found || bans;
    return status == GM_OK && found ? lost_history_archive(runner, first, end, err) : status;
}
