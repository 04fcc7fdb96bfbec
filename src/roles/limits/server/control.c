#include "roles/limits/server/control.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/channel.h"
#include "roles/limits/server/whereabouts.h"

/* A client that neither reads nor writes must not block the others for long. */
enum { PATIENCE_S = 10 };

static const char CHANNEL[] = "control";

struct gm_control {
    pthread_t thread;
    struct gm_channel_server *server;
    struct gm_whereabouts whereabouts;
    atomic_bool closing;
    void (*answer)(void *ctx, const char *ask, struct gm_buf *out);
    void *ctx;
};

/* Reads one line and appends it to `line`, without its newline. */
static bool line_read(struct gm_channel *channel, struct gm_buf *line)
{
    for (;;) {
        char piece[4096];
        const size_t got = gm_channel_read(channel, piece, sizeof piece);
        if (got == 0)
            return false;
        const char *end = memchr(piece, '\n', got);
        gm_buf_append(line, piece, end != NULL ? (size_t)(end - piece) : got);
        if (end != NULL || line->status != GM_OK)
            return line->status == GM_OK;
    }
}

static bool line_write(struct gm_channel *channel, struct gm_bytes line)
{
    return gm_channel_write(channel, line.data, line.size_bytes) &&
           gm_channel_write(channel, "\n", 1);
}

/* ---- the server ---- */

static void client_serve(struct gm_control *control, struct gm_channel *client)
{
    struct gm_buf ask, answer;
    gm_buf_init(&ask, GM_CONTROL_ASK_SIZE);
    gm_buf_init(&answer, GM_CONTROL_ANSWER_BYTES);
    if (line_read(client, &ask)) {
        gm_buf_append(&ask, "", 1);
        if (ask.status == GM_OK)
            control->answer(control->ctx, (const char *)ask.data, &answer);
        if (answer.status == GM_OK)
            (void)line_write(client, gm_buf_view(&answer));
    }
    gm_buf_fini(&ask);
    gm_buf_fini(&answer);
}

static void *control_main(void *arg)
{
    struct gm_control *control = arg;
    while (!atomic_load(&control->closing)) {
        struct gm_channel *client = gm_channel_accept(control->server, PATIENCE_S);
        if (client == NULL)
            break;
        client_serve(control, client);
        gm_channel_close(client);
    }
    return NULL;
}

enum gm_status gm_control_open(const char *folder, bool group,
                               void (*answer)(void *ctx, const char *ask, struct gm_buf *out),
                               void *ctx, struct gm_control **out, struct gm_error *err)
{
    struct gm_control *control = gm_mem_new(1, sizeof *control);
    if (control == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    *control = (struct gm_control){.answer = answer, .ctx = ctx};
    enum gm_status status = gm_channel_listen(folder, CHANNEL, group, &control->server, err);
    if (status == GM_OK && pthread_create(&control->thread, NULL, control_main, control) != 0)
        status = gm_error_set(err, GM_NO_MEMORY, "no thread for the control socket");
    if (status == GM_OK) {
        gm_whereabouts_publish(&control->whereabouts, folder);
        *out = control;
        return GM_OK;
    }
    gm_channel_server_free(control->server);
    gm_mem_free(control);
    return status;
}

void gm_control_close(struct gm_control *control)
{
    if (control == NULL)
        return;
    gm_whereabouts_withdraw(&control->whereabouts);
    atomic_store(&control->closing, true);
    gm_channel_server_stop(control->server);
    (void)pthread_join(control->thread, NULL);
    gm_channel_server_free(control->server);
    gm_mem_free(control);
}

/* ---- the client ---- */

enum gm_status gm_control_ask(const char *folder, const char *ask, struct gm_buf *answer,
                              struct gm_error *err)
{
    struct gm_channel *channel;
    const enum gm_status status = gm_channel_connect(folder, CHANNEL, PATIENCE_S, &channel, err);
    if (status == GM_UNAVAILABLE)
        return gm_whereabouts_unreachable_error(folder, err);
    GM_TRY(status);
    const bool answered =
        line_write(channel, (struct gm_bytes){(const uint8_t *)ask, strlen(ask)}) &&
        line_read(channel, answer);
    gm_channel_close(channel);
    return answered ? GM_OK : gm_error_set(err, GM_PEER, "%s: its worker gives no answer", folder);
}
