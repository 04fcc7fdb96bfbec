/* The blob port: who may read and write is the broker's to say, under its lock; bytes move beside
   it. */
#include "roles/broker/server/blobs/blob_port.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"

enum { RETRY_MS = 500, MINUTE_MS = 60000 };

static struct gm_hash root_of(const uint8_t bytes[static GM_ROOT_BYTES])
{
    struct gm_hash root;
    memcpy(root.bytes, bytes, GM_HASH_SIZE);
    return root;
}

static bool may_read(struct gm_broker_runner *runner, struct gm_request *request,
                     const struct gm_hash *root)
{
    (void)pthread_mutex_lock(&runner->core);
    bool may = gm_broker_may_read(runner->broker, gm_request_peer(request), root);
    (void)pthread_mutex_unlock(&runner->core);
    return may;
}

/* Allowed and there: the size. Both faults read the same from outside, so that nobody learns what
   others have stored. */
static bool readable(struct gm_broker_runner *runner, struct gm_request *request,
                     const struct gm_hash *root, uint64_t *size_bytes)
{
    if (may_read(runner, request, root) && gm_blob_store_has(runner->blobs, root, size_bytes))
        return true;
    gm_request_refuse(request, GM_NOT_FOUND, 0, "no such blob for this key");
    return false;
}

/* False: the request has been refused. */
static bool sendable(struct gm_broker_runner *runner, struct gm_request *request,
                     const struct gm_hash *root, uint64_t size_bytes)
{
    struct gm_error err;
    (void)pthread_mutex_lock(&runner->core);
    const enum gm_status status =
        gm_broker_base_send(runner->broker, gm_request_peer(request), root, size_bytes,
                            gm_broker_time_now().mono_ms, &err);
    (void)pthread_mutex_unlock(&runner->core);
    if (status != GM_OK)
        gm_request_refuse(request, status, 0, err.text);
    return status == GM_OK;
}

static void ok(struct gm_request *request)
{
    gm_request_reply(request, &(struct gm_message){.type = GM_MESSAGE_OK});
}

/* ---- reading ---- */

/* A large blob need not go over our line: who may read it is told where else it is. */
static void url_add(struct gm_broker_runner *runner, const struct gm_hash *root,
                    uint64_t size_bytes, struct gm_buf *out)
{
    if (runner->mirror != NULL && size_bytes > GM_BLOB_PIECE_BYTES &&
        gm_blob_store_mirrors(runner->blobs, root))
        gm_s3_mirror_url(runner->mirror, root, size_bytes, out);
}

static void tree_serve(struct gm_broker_runner *runner, struct gm_request *request,
                       const struct gm_msg_tree_ask *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_TREE};
    struct gm_hash root = root_of(ask->root);
    struct gm_error err = {.text = ""};
    struct gm_buf pieces, url;
    if (!readable(runner, request, &root, &reply.tree.size_bytes))
        return;
    gm_buf_init(&pieces, GM_WIRE_BYTES_MAX);
    gm_buf_init(&url, GM_URL_BYTES_MAX);
    url_add(runner, &root, reply.tree.size_bytes, &url);
    if (url.size_bytes > 0 && !sendable(runner, request, &root, reply.tree.size_bytes)) {
        gm_buf_fini(&url);
        return;
    }
    enum gm_status status =
        gm_broker_tree_read(runner, &root, reply.tree.size_bytes, &pieces, &err);
    reply.tree.pieces = gm_buf_view(&pieces);
    reply.tree.url = gm_buf_view(&url);
    if (status == GM_OK)
        gm_request_reply(request, &reply);
    else
        gm_broker_turn_away(runner, request, status, &err);
    gm_buf_fini(&pieces);
    gm_buf_fini(&url);
}

static void piece_serve(struct gm_broker_runner *runner, struct gm_request *request,
                        const struct gm_msg_piece_ask *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_PIECE};
    struct gm_hash root = root_of(ask->root);
    struct gm_error err = {.text = ""};
    uint64_t size_bytes;
    if (!readable(runner, request, &root, &size_bytes))
        return;
    if (ask->piece_index >= gm_blob_piece_count(size_bytes)) {
        gm_request_refuse(request, GM_INVALID, 0, "the blob has no such piece");
        return;
    }
    size_t bytes = gm_blob_piece_bytes(size_bytes, ask->piece_index);
    if (!sendable(runner, request, &root, bytes))
        return;
    uint8_t *piece = gm_mem_new(bytes, 1);
    enum gm_status status =
        piece == NULL
            ? GM_NO_MEMORY
            : gm_blob_store_read(runner->blobs, &root, ask->piece_index * GM_BLOB_PIECE_BYTES,
                                 piece, bytes, &err);
    reply.piece.data = (struct gm_bytes){piece, bytes};
    atomic_fetch_add(&runner->blob_out_bytes, bytes);
    if (status == GM_OK)
        gm_request_reply(request, &reply);
    else
        gm_broker_turn_away(runner, request, status, &err);
    gm_mem_free(piece);
}

/* Appends size and bytes of one blob; false when it does not fit any more. */
static bool many_add(struct gm_broker_runner *runner, const struct gm_hash *root,
                     uint64_t size_bytes, struct gm_buf *out)
{
    if (size_bytes > GM_WIRE_SMALL_BYTES_MAX) {
        uint8_t *head = gm_buf_extend(out, 4);
        if (head != NULL)
            gm_store_u32(head, GM_WIRE_ALONE);
        return head != NULL;
    }
    if (size_bytes + 4 > out->limit_bytes - out->size_bytes)
        return false;
    size_t start = out->size_bytes;
    uint8_t *room = gm_buf_extend(out, 4 + size_bytes);
    if (room == NULL)
        return false;
    gm_store_u32(room, (uint32_t)size_bytes);
    if (gm_blob_store_read(runner->blobs, root, 0, room + 4, size_bytes, NULL) == GM_OK)
        return true;
    out->size_bytes = start;
    return false;
}

static void many_serve(struct gm_broker_runner *runner, struct gm_request *request,
                       const struct gm_msg_many_ask *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_MANY};
    struct gm_buf blobs;
    gm_buf_init(&blobs, GM_WIRE_PIECE_BYTES);
    bool fits = true;
    for (size_t i = 0; fits && i + GM_ROOT_BYTES <= ask->roots.size_bytes; i += GM_ROOT_BYTES) {
        struct gm_hash root = root_of(ask->roots.data + i);
        uint64_t size_bytes;
        if (!readable(runner, request, &root, &size_bytes) ||
            (size_bytes <= GM_WIRE_SMALL_BYTES_MAX &&
             !sendable(runner, request, &root, size_bytes))) {
            gm_buf_fini(&blobs);
            return;
        }
        fits = many_add(runner, &root, size_bytes, &blobs);
    }
    reply.many.blobs = gm_buf_view(&blobs);
    atomic_fetch_add(&runner->blob_out_bytes, blobs.size_bytes);
    gm_request_reply(request, &reply);
    gm_buf_fini(&blobs);
}

/* ---- writing ---- */

static bool lease_is_none(const uint8_t lease[static GM_ID_BYTES])
{
    static const uint8_t none[GM_ID_BYTES];
    return memcmp(lease, none, GM_ID_BYTES) == 0;
}

static void wait_init(struct gm_broker_wait *wait, size_t open)
{
    memset(wait, 0, sizeof *wait);
    (void)pthread_mutex_init(&wait->lock, NULL);
    (void)pthread_cond_init(&wait->done, NULL);
    wait->open = open;
}

enum gm_status gm_broker_blobs_stage(struct gm_broker_runner *runner,
                                     const struct gm_key_public *key, const struct gm_hash *roots,
                                     const uint64_t *sizes, size_t count, bool held,
                                     struct gm_broker_wait *wait)
{
    wait_init(wait, count);
    for (size_t i = 0; i < count; i++) {
        struct gm_broker_call *call = gm_mem_new(1, sizeof *call);
        bool put = false;
        if (call != NULL) {
            *call = (struct gm_broker_call){
                .wait = wait, .peer = *key, .root = roots[i], .size_bytes = sizes[i], .held = held};
            put = gm_broker_queue_put(&runner->control, call);
        }
        if (!put) {
            gm_mem_free(call);
            (void)pthread_mutex_lock(&wait->lock);
            wait->open--;
            wait->status = GM_BUSY;
            wait->retry_ms = RETRY_MS;
            (void)pthread_mutex_unlock(&wait->lock);
        }
    }
    (void)pthread_mutex_lock(&wait->lock);
    while (wait->open > 0)
        (void)pthread_cond_wait(&wait->done, &wait->lock);
    (void)pthread_mutex_unlock(&wait->lock);
    (void)pthread_cond_destroy(&wait->done);
    (void)pthread_mutex_destroy(&wait->lock);
    return wait->status;
}

static enum gm_status may_write(struct gm_broker_runner *runner, struct gm_request *request,
                                const struct gm_hash *root, uint64_t size_bytes,
                                const uint8_t lease[static GM_ID_BYTES])
{
    (void)pthread_mutex_lock(&runner->core);
    enum gm_status status =
        gm_broker_may_write(runner->broker, gm_request_peer(request), root, size_bytes, lease);
    (void)pthread_mutex_unlock(&runner->core);
    return status;
}

void gm_broker_hold_take(struct gm_broker_runner *runner, const struct gm_hash *root)
{
    (void)pthread_mutex_lock(&runner->core);
    /* Without memory the hold is lost, and with it the blob: its owner sends it again. */
    (void)!gm_broker_holds_take(&runner->holds, runner->blobs, root);
    (void)pthread_mutex_unlock(&runner->core);
}

/* Whether the blob is whole, and stays: a name that nobody referred to may be on its way out. */
static bool here_hold(struct gm_broker_runner *runner, const struct gm_hash *root)
{
    if (!gm_blob_store_hold(runner->blobs, root))
        return false;
    const bool whole = gm_blob_store_has(runner->blobs, root, NULL);
    gm_broker_hold_take(runner, root);
    return whole;
}

static void begin_serve(struct gm_broker_runner *runner, struct gm_request *request,
                        const struct gm_msg_put_begin *begin)
{
    struct gm_message reply = {.type = GM_MESSAGE_PUT_HAVE};
    struct gm_hash root = root_of(begin->root);
    struct gm_broker_wait wait;
    struct gm_error err = {.text = "this key may not store this blob now"};
    struct gm_buf missing, nonce;
    if (lease_is_none(begin->lease) &&
        gm_broker_blobs_stage(runner, gm_request_peer(request), &root, &begin->size_bytes, 1, false,
                              &wait) != GM_OK) {
        gm_request_refuse_because(request, wait.status, wait.reason, wait.retry_ms, wait.text);
        return;
    }
    enum gm_status status = may_write(runner, request, &root, begin->size_bytes, begin->lease);
    gm_buf_init(&missing, GM_WIRE_BYTES_MAX);
    gm_buf_init(&nonce, GM_NONCE_BYTES);
    bool opened = false;
    if (status == GM_OK)
        status = gm_broker_arrival_begin(runner, begin, gm_request_is_anonymous(request), &opened,
                                         &missing, &err);
    /* An upload that somebody else opened needs a hold too, since theirs may have ended. */
    if (opened)
        gm_broker_hold_take(runner, &root);
    else if (status == GM_OK && !here_hold(runner, &root) && missing.size_bytes == 0)
        status = gm_error_set(&err, GM_BUSY, "the blob was just deleted");
    if (status == GM_OK)
        status = gm_broker_possession_ask(runner, request, begin, &missing, &nonce, &err);
    reply.put_have.missing = gm_buf_view(&missing);
    reply.put_have.nonce = gm_buf_view(&nonce);
    if (status == GM_OK || status == GM_EXISTS)
        gm_request_reply(request, &reply);
    else
        gm_broker_turn_away(runner, request, status, &err);
    gm_buf_fini(&missing);
    gm_buf_fini(&nonce);
}

static void put_piece_serve(struct gm_broker_runner *runner, struct gm_request *request,
                            const struct gm_msg_put_piece *piece)
{
    struct gm_error err = {.text = ""};
    bool checked;
    atomic_fetch_add(&runner->blob_in_bytes, piece->data.size_bytes);
    enum gm_status status = gm_broker_arrival_put(runner, piece, &checked, &err);
    if (status == GM_OK)
        status = gm_broker_possession_piece(runner, request, piece, checked, &err);
    if (status == GM_OK)
        ok(request);
    else
        gm_broker_turn_away(runner, request, status, &err);
}

static void put_show_serve(struct gm_broker_runner *runner, struct gm_request *request,
                           const struct gm_msg_put_show *show)
{
    struct gm_error err = {.text = ""};
    enum gm_status status = gm_broker_possession_show(runner, request, show, &err);
    if (status == GM_OK)
        ok(request);
    else
        gm_broker_turn_away(runner, request, status, &err);
}

/* The blobs of a PUT_MANY: views, names and sizes. */
struct company {
    size_t count;
    struct gm_bytes *blobs;
    struct gm_hash *roots;
    uint64_t *sizes;
};

static size_t company_count(struct gm_bytes bytes)
{
    size_t count = 0;
    for (size_t at = 0; at < bytes.size_bytes; count++) {
        if (bytes.size_bytes - at < 4 || gm_load_u32(bytes.data + at) > bytes.size_bytes - at - 4)
            return SIZE_MAX;
        at += 4 + (size_t)gm_load_u32(bytes.data + at);
    }
    return count;
}

static void company_fini(struct company *company)
{
    gm_mem_free(company->blobs);
    gm_mem_free(company->roots);
    gm_mem_free(company->sizes);
}

static enum gm_status company_read(struct company *company, struct gm_bytes bytes,
                                   struct gm_error *err)
{
    *company = (struct company){.count = company_count(bytes)};
    if (company->count == SIZE_MAX)
        return gm_error_set(err, GM_INVALID, "put_many: blobs are cut off");
    company->blobs = gm_mem_new(company->count, sizeof *company->blobs);
    company->roots = gm_mem_new(company->count, sizeof *company->roots);
    company->sizes = gm_mem_new(company->count, sizeof *company->sizes);
    if (company->blobs == NULL || company->roots == NULL || company->sizes == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "put_many: no memory");
    size_t at = 0;
    for (size_t i = 0; i < company->count; i++) {
        size_t size = gm_load_u32(bytes.data + at);
        company->blobs[i] = (struct gm_bytes){bytes.data + at + 4, size};
        company->sizes[i] = size;
        company->roots[i] = gm_blake3(bytes.data + at + 4, size);
        at += 4 + size;
    }
    return GM_OK;
}

/* Moves what is to be stored to the front of the company. */
static enum gm_status company_sift(struct gm_broker_runner *runner, struct gm_request *request,
                                   struct company *company, const uint8_t lease[static GM_ID_BYTES],
                                   struct gm_error *err)
{
    size_t wanted = 0;
    (void)pthread_mutex_lock(&runner->core);
    for (size_t i = 0; i < company->count; i++)
        (void)gm_broker_blob_uploaded(runner->broker, gm_request_peer(request), &company->roots[i]);
    (void)pthread_mutex_unlock(&runner->core);
    for (size_t i = 0; i < company->count; i++) {
        enum gm_status status =
            may_write(runner, request, &company->roots[i], company->sizes[i], lease);
        if (status == GM_EXISTS || (status == GM_OK && here_hold(runner, &company->roots[i])))
            continue;
        if (status != GM_OK)
            return gm_error_set(err, status, "this key may not store this blob now");
        company->blobs[wanted] = company->blobs[i];
        company->roots[wanted++] = company->roots[i];
    }
    company->count = wanted;
    return GM_OK;
}

static enum gm_status company_store(struct gm_broker_runner *runner, struct gm_request *request,
                                    struct company *company,
                                    const uint8_t lease[static GM_ID_BYTES], struct gm_error *err)
{
    GM_TRY(company_sift(runner, request, company, lease, err));
    GM_TRY(
        gm_blob_store_put_many(runner->blobs, company->blobs, company->roots, company->count, err));
    for (size_t i = 0; i < company->count; i++)
        gm_broker_hold_take(runner, &company->roots[i]);
    return GM_OK;
}

static void put_many_serve(struct gm_broker_runner *runner, struct gm_request *request,
                           const struct gm_msg_put_many *put)
{
    struct company company;
    struct gm_broker_wait wait = {.status = GM_OK};
    struct gm_error err = {.text = ""};
    enum gm_status status = company_read(&company, put->blobs, &err);
    atomic_fetch_add(&runner->blob_in_bytes, put->blobs.size_bytes);
    if (status == GM_OK && company.count > 0 && lease_is_none(put->lease))
        (void)!gm_broker_blobs_stage(runner, gm_request_peer(request), company.roots, company.sizes,
                                     company.count, true, &wait);
    if (status == GM_OK && wait.status == GM_OK)
        status = company_store(runner, request, &company, put->lease, &err);
    if (wait.status != GM_OK)
        gm_request_refuse_because(request, wait.status, wait.reason, wait.retry_ms, wait.text);
    else if (status == GM_OK)
        ok(request);
    else
        gm_broker_turn_away(runner, request, status, &err);
    company_fini(&company);
}

/* ---- echoes ---- */

/* Whether there is room for so many in this minute; else when the next one begins. */
static bool echo_allowed(struct gm_broker_runner *runner, uint64_t size_bytes, uint64_t *retry_ms)
{
    uint64_t now_ms = gm_broker_now_ms();
    (void)pthread_mutex_lock(&runner->arriving);
    if (runner->echo_bytes == 0 || now_ms - runner->echo_start_ms >= MINUTE_MS) {
        runner->echo_start_ms = now_ms;
        runner->echo_bytes = 0;
    }
    bool allowed = size_bytes <= GM_ECHO_BYTES_A_MINUTE - runner->echo_bytes;
    runner->echo_bytes += allowed ? size_bytes : 0;
    *retry_ms = runner->echo_start_ms + MINUTE_MS - now_ms;
    (void)pthread_mutex_unlock(&runner->arriving);
    return allowed;
}

/* Whoever is served may time the way here: nothing is stored, and nothing is told. */
static void echo_serve(struct gm_broker_runner *runner, struct gm_request *request,
                       const struct gm_msg_echo_ask *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_ECHO};
    uint64_t reply_bytes = ask->reply_steps * GM_ECHO_STEP_BYTES, retry_ms;
    if (!echo_allowed(runner, ask->data.size_bytes + reply_bytes, &retry_ms)) {
        gm_request_refuse(request, GM_BUSY, retry_ms,
                          "the quota for bandwidth tests is used up for this minute");
        return;
    }
    uint8_t *zeros = gm_mem_new(reply_bytes, 1);
    reply.echo.data = (struct gm_bytes){zeros, reply_bytes};
    if (zeros != NULL)
        gm_request_reply(request, &reply);
    else
        gm_request_refuse(request, GM_BUSY, RETRY_MS, "no memory for an echo");
    gm_mem_free(zeros);
}

/* False: the request has been refused. */
static bool is_allowed(struct gm_broker_runner *runner, struct gm_request *request)
{
    const struct gm_key_public *key = gm_request_peer(request);
    struct gm_error err;
    (void)pthread_mutex_lock(&runner->core);
    gm_broker_request_rank(runner, request);
    const enum gm_status status =
        gm_broker_may_send(runner->broker, key, gm_request_message(request)->type, &err);
    (void)pthread_mutex_unlock(&runner->core);
    if (status != GM_OK)
        gm_request_refuse(request, status, 0, err.text);
    return status == GM_OK;
}

static void blob_serve(struct gm_broker_runner *runner, struct gm_request *request)
{
    const struct gm_message *message = gm_request_message(request);
    if (!is_allowed(runner, request))
        return;
    switch (message->type) {
    case GM_MESSAGE_TREE_ASK:
        tree_serve(runner, request, &message->tree_ask);
        return;
    case GM_MESSAGE_PIECE_ASK:
        piece_serve(runner, request, &message->piece_ask);
        return;
    case GM_MESSAGE_MANY_ASK:
        many_serve(runner, request, &message->many_ask);
        return;
    case GM_MESSAGE_PUT_BEGIN:
        begin_serve(runner, request, &message->put_begin);
        return;
    case GM_MESSAGE_PUT_PIECE:
        put_piece_serve(runner, request, &message->put_piece);
        return;
    case GM_MESSAGE_PUT_SHOW:
        put_show_serve(runner, request, &message->put_show);
        return;
    case GM_MESSAGE_PUT_MANY:
        put_many_serve(runner, request, &message->put_many);
        return;
    case GM_MESSAGE_BASE_ASK:
        gm_broker_base_serve(runner, request);
        return;
    case GM_MESSAGE_ECHO_ASK:
        echo_serve(runner, request, &message->echo_ask);
        return;
    default:
        gm_request_refuse(request, GM_PEER, 0, "not a request for the blob port");
        return;
    }
}

void *gm_broker_blob_thread(void *context)
{
    struct gm_broker_runner *runner = context;
    for (;;) {
        struct gm_broker_call *call =
            gm_broker_queue_take(&runner->blob_queue, 1, GM_BROKER_IDLE_MS);
        if (call == NULL && atomic_load(&runner->stopped))
            return NULL;
        if (call == NULL)
            continue;
        blob_serve(runner, call->request);
        gm_mem_free(call);
    }
}
