#include "networking/wire/handshake.h"

#include "networking/wire/frame.h"

static enum gm_status pinned_key_error(const struct gm_client_config *config, struct gm_error *err)
{
    char hex[GM_KEY_HEX_SIZE];
    return gm_error_set(err, GM_UNTRUSTED,
                        "%s: no session: the server there does not hold the pinned key %s",
                        config->address, gm_key_public_hex(hex, &config->broker));
}

static enum gm_status handshake_finish(const struct gm_client_config *config,
                                       struct gm_noise_handshake *handshake, struct gm_bytes answer,
                                       uint64_t *session, struct gm_noise_session *noise,
                                       struct gm_error *err)
{
    struct gm_frame frame;
    struct gm_buf payload;
    if (gm_frame_decode(answer, &frame) != GM_OK)
        return gm_error_set(err, GM_PEER, "%s: the answer is not of this protocol",
                            config->address);
    if (frame.type != GM_FRAME_HANDSHAKE_2 || frame.session == 0)
        return pinned_key_error(config, err);
    gm_buf_init(&payload, GM_NOISE_MESSAGE_BYTES_MAX);
    enum gm_status status = gm_noise_read(handshake, frame.payload, &payload, NULL);
    gm_buf_fini(&payload);
    if (status != GM_OK)
        return pinned_key_error(config, err);
    gm_noise_split(handshake, noise);
    *session = frame.session;
    return GM_OK;
}

static enum gm_status handshake_send(const struct gm_client_config *config,
                                     struct gm_dialer *dialer, struct gm_noise_handshake *handshake,
                                     uint32_t wait_ms, struct gm_buf *frame, struct gm_buf *answer,
                                     struct gm_error *err)
{
    uint8_t *header = gm_buf_extend(frame, GM_FRAME_HEADER_BYTES);
    if (header != NULL)
        gm_frame_header_put(header, &(struct gm_frame){.type = GM_FRAME_HANDSHAKE_1});
    const struct gm_key_public *own = &config->key->public_key;
    GM_TRY(gm_noise_write(handshake, (struct gm_bytes){own->bytes, sizeof own->bytes}, frame, err));
    return gm_dialer_exchange(dialer, gm_buf_view(frame), wait_ms, answer, err);
}

enum gm_status gm_handshake_run(const struct gm_client_config *config, struct gm_dialer *dialer,
                                uint32_t wait_ms, uint64_t *session, struct gm_noise_session *noise,
                                struct gm_error *err)
{
    struct gm_noise_handshake handshake;
    struct gm_buf frame;
    struct gm_buf answer;
    GM_TRY(gm_noise_initiator_init(&handshake, config->key, &config->broker, gm_frame_prologue(),
                                   err));
    gm_buf_init(&frame, GM_NOISE_MESSAGE_BYTES_MAX);
    gm_buf_init(&answer, GM_NOISE_MESSAGE_BYTES_MAX);
    enum gm_status status =
        handshake_send(config, dialer, &handshake, wait_ms, &frame, &answer, err);
    if (status == GM_OK)
        status = handshake_finish(config, &handshake, gm_buf_view(&answer), session, noise, err);
    gm_noise_wipe(&handshake);
    gm_buf_fini(&answer);
    gm_buf_fini(&frame);
    return status;
}
