/* A server serves only sessions that have named its own protocol number. */
#include <string.h>

#include "gm_test.h"
#include "raw.h"

static const struct gm_message request = {.type = GM_MESSAGE_BROKER_ASK};

static void refusal_expect(struct raw *raw, uint64_t counter, const struct gm_message *message,
                           enum gm_status status, const char *ending)
{
    struct gm_message reply;
    struct gm_buf bytes;
    raw_ask(raw, counter, message, &bytes, &reply);
    cr_assert(reply.type == GM_MESSAGE_ERROR && reply.error.status == status);
    const struct gm_bytes text = reply.error.text;
    cr_assert_gt(text.size_bytes, strlen(ending));
    cr_assert_arr_eq(text.data + text.size_bytes - strlen(ending), ending, strlen(ending), "%.*s",
                     (int)text.size_bytes, (const char *)text.data);
    gm_buf_fini(&bytes);
}

Test(protocol, another_number_is_refused_with_the_side_that_must_upgrade)
{
    const struct {
        uint64_t number;
        const char *ending;
    } cases[] = {{gm_protocol - 1, ": upgrade your gradmill"},
                 {gm_protocol + 1, ": the broker's operator has to upgrade"},
                 {gm_protocol + (UINT64_C(1) << 32), ": the broker's operator has to upgrade"}};
    struct net net;
    net_open(&net);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct raw raw;
        raw_handshake(&raw, &net, (enum gm_port)(i % GM_PORT_COUNT));
        refusal_expect(
            &raw, 0,
            &(struct gm_message){.type = GM_MESSAGE_PROTOCOL, .protocol = {cases[i].number}},
            GM_OUTDATED, cases[i].ending);
        refusal_expect(&raw, 1, &request, GM_OUTDATED, cases[i].ending);
        raw_close(&raw);
    }
    cr_assert_eq(net_heard(&net, 0), 0, "a request has reached the broker");
    net_close(&net);
}

Test(protocol, a_session_without_a_number_gets_the_refusal_for_its_first_request)
{
    const struct gm_message first = {.type = GM_MESSAGE_UNNUMBERED,
                                     .unnumbered = {(UINT64_C(1) << 53) - 1}};
    struct gm_message reply;
    struct gm_buf bytes;
    struct net net;
    struct raw raw;
    net_open(&net);
    raw_handshake(&raw, &net, GM_PORT_CONTROL);
    raw_ask(&raw, 0, &first, &bytes, &reply);
    cr_assert(reply.type == first.type && reply.unnumbered.echo == first.unnumbered.echo);
    gm_buf_fini(&bytes);
    const char *ending = "speaks 1: upgrade your gradmill";
    refusal_expect(&raw, 1, &request, GM_INVALID, ending);
    refusal_expect(&raw, 2, &(struct gm_message){.type = GM_MESSAGE_HELLO}, GM_BUSY, ending);
    refusal_expect(&raw, 3, &(struct gm_message){.type = GM_MESSAGE_REDEEM}, GM_BUSY, ending);
    cr_assert_eq(net_heard(&net, 0), 0, "a request has reached the broker");
    raw_close(&raw);
    net_close(&net);
}

/* Programs of all numbers read these two, so a new number is no licence to change them. */
Test(protocol, the_question_and_the_refusal_keep_their_bytes)
{
    static const uint8_t question[] = {0xa2, 0, 4, 1, 7};
    static const uint8_t refusal[] = {0xa5, 0, 1, 1, 21, 2, 0x62, 'n', 'o', 3, 0, 4, 0};
    const struct gm_message messages[] = {
        {.type = GM_MESSAGE_PROTOCOL, .protocol = {7}},
        {.type = GM_MESSAGE_ERROR, .error = {GM_OUTDATED, gm_message_text("no"), 0, 0}}};
    const struct gm_bytes expected[] = {{question, sizeof question}, {refusal, sizeof refusal}};
    for (size_t i = 0; i < 2; i++) {
        struct gm_buf bytes;
        gm_buf_init(&bytes, GM_WIRE_BYTES_MAX);
        cr_assert_eq(gm_message_encode(&messages[i], &bytes), GM_OK);
        cr_assert(gm_bytes_equal(gm_buf_view(&bytes), expected[i]), "message %zu", i);
        gm_buf_fini(&bytes);
    }
}
