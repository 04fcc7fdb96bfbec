#include "story.h"

#include "gm_test.h"

#include <string.h>

const struct gm_lab_options story_usual = {.name = "audit",
                                           .seed = 1,
                                           .step_count = 4,
                                           .shard_count = 3,
                                           .checkpoint_every = 1,
                                           .diverge_step = UINT32_MAX};

static struct gm_bytes kept(struct gm_bytes bytes, uint8_t *room)
{
    if (bytes.size_bytes != 0)
        memcpy(room, bytes.data, bytes.size_bytes);
    return (struct gm_bytes){room, bytes.size_bytes};
}

void story_submit(struct story *story)
{
    gm_desk_restart(&story->desk);
    gm_desk_submit(&story->desk, &story->lab, story->job);
    cr_assert_eq(gm_desk_work(&story->desk, GM_DESK_HOUSE, &story->lab, 255), GM_VERDICT_ACCEPTED);
}

void story_init(struct story *story, uint32_t first)
{
    memset(story, 0, sizeof *story);
    gm_lab_init(&story->lab, &story_usual);
    gm_desk_init(&story->desk);
    story->desk.config.replay_first = first;
    story->desk.config.replica_ppm_min = 0;
    story_submit(story);
}

void story_fini(struct story *story)
{
    gm_handwork_fini(&story->work);
    gm_desk_fini(&story->desk);
    gm_lab_fini(&story->lab);
}

void story_begin(struct story *story, int who, uint8_t request)
{
    const struct gm_message *reply = gm_desk_lease(&story->desk, who, request);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE);
    gm_handwork_fini(&story->work);
    story->lease_token = kept(reply->lease.token, story->lease);
    gm_handwork_do(&story->work, &story->lab, &reply->lease);
    gm_handwork_sign(&story->work, &story->desk.keys[who]);
}

void story_attest(struct story *story, int who)
{
    const struct gm_message *reply = gm_desk_attest(&story->desk, who, &story->work);
    cr_assert_eq(reply->type, GM_MESSAGE_RECEIPT);
    story->challenge_token = kept(reply->receipt.challenge, story->challenge);
}

uint64_t story_deliver(struct story *story, int who, uint8_t request)
{
    story_begin(story, who, request);
    story_attest(story, who);
    return gm_desk_upload(&story->desk, who, &story->work)->verdict.state;
}

void story_expect_error(const struct gm_message *reply, enum gm_status status)
{
    cr_assert_eq(reply->type, GM_MESSAGE_ERROR);
    cr_assert_eq(reply->error.status, status, "%.*s", (int)reply->error.text.size_bytes,
                 (const char *)reply->error.text.data);
}

struct gm_verdict_token story_verdict(struct story *story, int who, uint64_t state)
{
    struct gm_verdict_token token;
    const struct gm_message *reply = gm_desk_verdict(&story->desk, who, &story->work);
    cr_assert_eq(reply->type, GM_MESSAGE_VERDICT);
    cr_assert_eq(reply->verdict.state, state);
    cr_assert_eq(gm_verdict_token_open(&token, reply->verdict.token, NULL), GM_OK);
    return token;
}

struct gm_broker_standing story_standing(const struct story *story, int who)
{
    struct gm_broker_standing out = {0};
    (void)gm_broker_standing(story->desk.broker, &story->desk.keys[who].public_key, &out);
    return out;
}

uint64_t story_flops(const struct story *story)
{
    return gm_program_flops(story->lab.programs.gradient);
}
