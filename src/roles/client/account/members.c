#include "roles/client/account/members.h"

#include "foundations/base/os/path.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/json/json_decode.h"
#include "foundations/base/mem.h"

#define WORKERS_FILE "job.workers"

static void text_copy(char *out, size_t size, struct gm_bytes text)
{
    (void)snprintf(out, size, "%.*s", (int)text.size_bytes, (const char *)text.data);
}

enum gm_status gm_market_members_request(struct gm_market *market, const struct gm_message *request,
                                         enum gm_message_type expected, struct gm_reply *reply,
                                         struct gm_error *err)
{
    const struct gm_transfer *transfer = &market->transfer;
    enum gm_status status =
        gm_transfer_ask(transfer, GM_PORT_CONTROL, request, expected, reply, err);
    if (status == GM_STALE) {
        gm_client_go(market->client, 1);
        status = gm_transfer_ask(transfer, GM_PORT_CONTROL, request, expected, reply, err);
    }
    return status;
}

/* Has the broker resolve a name or the first digits of a key, even of a removed member. */
static enum gm_status member_find(struct gm_market *market, const char *text,
                                  struct gm_key_public *out, struct gm_error *err)
{
    const struct gm_message request = {.type = GM_MESSAGE_BALANCES_ASK,
                                       .balances_ask.who = gm_message_text(text)};
    struct gm_reply reply;
    json_t *rows;
    int line;
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_LISTING, &reply, err));
    enum gm_status status =
        gm_json_decode(reply.message.listing.rows, 0, GM_LISTING_BYTES_MAX, &rows, &line, err);
    const char *hex = json_string_value(json_object_get(json_array_get(rows, 0), "key"));
    if (status == GM_OK && (hex == NULL || !gm_hex_decode(out->bytes, GM_KEY_SIZE, hex)))
        status = gm_error_set(err, GM_PEER, "the broker's list cannot be read");
    json_decref(rows);
    gm_reply_fini(&reply);
    return status;
}

enum gm_status gm_market_key_find(struct gm_market *market, const char *text,
                                  struct gm_key_public *out, struct gm_error *err)
{
    const enum gm_status status = gm_key_public_load(out, text, err);
    /* A worker's folder often has its member's name. */
    if ((status != GM_NOT_FOUND && !gm_path_is_folder(text)) ||
        gm_message_text(text).size_bytes == 0 ||
        !gm_key_public_equal(&market->key.public_key, &market->broker))
        return status;
    const enum gm_status found = member_find(market, text, out, err);
    return found != GM_NOT_FOUND
               ? found
               : gm_error_set(err, status, "%s: neither 64 hex digits nor a file nor a member",
                              text);
}

enum gm_status gm_market_invitation_redeem(struct gm_market *market, const char *code_hex,
                                           const char *name, struct gm_member_view *out,
                                           struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_REDEEM, .redeem.roles = market->redeem_roles};
    struct gm_reply reply;
    if (!gm_hex_decode(request.redeem.code, sizeof request.redeem.code, code_hex))
        return gm_error_set(err, GM_USAGE,
                            "the invitation's code must be 32 hex digits: copy the whole line");
    request.redeem.name = gm_message_text(name == NULL ? "" : name);
    GM_TRY(gm_market_members_request(market, &request, GM_MESSAGE_REDEEMED, &reply, err));
    const struct gm_msg_redeemed *member = &reply.message.redeemed;
    *out = (struct gm_member_view){
        .key = market->key.public_key, .roles = member->roles, .vouched = member->vouched != 0};
    text_copy(out->name, sizeof out->name, member->name);
    text_copy(out->groups, sizeof out->groups, member->groups);
    gm_reply_fini(&reply);
    return GM_OK;
}

enum gm_status gm_member_list_append(struct gm_buf *list, const char *word, struct gm_error *err)
{
    const char *dot = strrchr(word, '.');
    struct gm_key_public key;
    char hex[GM_KEY_HEX_SIZE];
    if (strchr(word, '/') != NULL || (dot != NULL && gm_path_exists(word)) ||
        (dot != NULL && strcmp(dot, ".pub") == 0)) {
        GM_TRY(gm_key_public_load(&key, word, err));
        word = gm_key_public_hex(hex, &key);
    }
    gm_buf_append(list, ",", list->size_bytes > 0);
    gm_buf_append(list, word, strlen(word));
    return list->status == GM_OK ? GM_OK
                                 : gm_error_set(err, list->status, "too many names or keys");
}

enum gm_status gm_market_workers_check(struct gm_market *market, struct gm_bytes workers,
                                       struct gm_error *err)
{
    const struct gm_message request = {.type = GM_MESSAGE_ADMITTED_ASK,
                                       .admitted_ask.workers = workers};
    struct gm_reply reply;
    if (workers.size_bytes == 0)
        return GM_OK;
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_ADMITTED, &reply, err));
    gm_reply_fini(&reply);
    if (market->tell != NULL)
        market->tell(market->tell_ctx, "the job's data goes only to the workers that --workers and "
                                       "--second name, to the broker, "
                                       "and to its operator's trusted workers");
    return GM_OK;
}

enum gm_status gm_market_workers_save(struct gm_market *market,
                                      const uint8_t id[static GM_ID_BYTES], const char *dir,
                                      struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_ADMITTED_ASK};
    struct gm_reply reply;
    memcpy(request.admitted_ask.job, id, GM_ID_BYTES);
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_ADMITTED, &reply, err));
    enum gm_status status = GM_OK;
    char *path = gm_path_join(dir, WORKERS_FILE);
    if (path == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    else if (reply.message.admitted.workers.size_bytes > 0)
        status = gm_file_write(path, 0644, reply.message.admitted.workers, err);
    gm_mem_free(path);
    gm_reply_fini(&reply);
    return status;
}

enum gm_status gm_moved_job_workers_check(const char *dir, struct gm_error *err)
{
    char *path = gm_path_join(dir, WORKERS_FILE);
    enum gm_status status = GM_OK;
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (gm_path_exists(path))
        status = gm_error_set(err, GM_USAGE,
                              "this job was restricted to the workers in %s: name its workers at "
                              "this broker with --workers, or allow all with --workers any",
                              path);
    gm_mem_free(path);
    return status;
}
