/* Generates a step's completions on several devices. A completion does not depend on the batch that
   it is decoded in, so any division of the work gives the same tokens. */
#include "foundations/base/mem.h"
#include "training/trainer/generate/executor_decode.h"
#include "training/trainer/parallel/state.h"

/* The completions that one device generates. */
struct share {
    struct gm_data_parallel *all;
    struct gm_parallel_member *member;
    const struct gm_step *step;
    const struct gm_decoding *decoding;
    struct gm_decode_request *requests;
    size_t count;
    pthread_t thread;
    bool started;
    enum gm_status status;
    struct gm_error error;
};

static bool member_can_generate(const struct gm_parallel_member *member, const struct gm_step *step)
{
    return member->executor == step->executor ||
           (member->memory->decoding.rows > 0 && gm_parallel_member_is_like_main(member, step));
}

/* Assigns the completions from `begin` up to `end` to a device's share, counting across all
   requests. Those of one prompt mostly stay together, and so share its KV cache. */
static void share_answers_assign(struct share *share, const struct gm_decode_request *requests,
                                 uint64_t begin, uint64_t end)
{
    for (uint64_t at = 0; at < end; at += requests++->answer_count) {
        const uint64_t low = gm_u64_max(begin, at);
        const uint64_t high = gm_u64_min(end, at + requests->answer_count);
        if (low >= high)
            continue;
        struct gm_decode_request *part = &share->requests[share->count++];
        *part = *requests;
        part->first_number += (uint32_t)(low - at);
        part->answer_count = (uint32_t)(high - low);
    }
}

static enum gm_status answer_deliver_locked(void *ctx, const struct gm_answer *answer,
                                            struct gm_error *err)
{
    const struct share *share = ctx;
    (void)pthread_mutex_lock(&share->all->lock);
    const enum gm_status status = share->decoding->answered(share->decoding->ctx, answer, err);
    (void)pthread_mutex_unlock(&share->all->lock);
    return status;
}

static void device_requests_decode(struct share *share)
{
    struct gm_parallel_member *member = share->member;
    struct gm_decoding decoding = *share->decoding;
    struct gm_step step = *share->step;
    if (member->executor != step.executor)
        decoding.kept = &member->decoder;
    if (member->decoder.shape.rows == 0)
        member->decoder.shape = member->memory->decoding;
    decoding.answered = answer_deliver_locked;
    decoding.ctx = share;
    step.executor = member->executor;
    enum gm_status status = gm_parallel_params_receive(share->all, member, &share->error);
    if (status == GM_OK)
        status = gm_step_decode(&step, decoding, share->requests, share->count, &share->error);
    share->status = gm_parallel_member_error_record(member, status, &share->error);
}

static void *decode_thread_main(void *arg)
{
    struct share *share = arg;
    gm_guest_enter(share->member->guest);
    device_requests_decode(share);
    return NULL;
}

static enum gm_status decode_in_parallel(struct share *shares, uint32_t count, struct gm_error *err)
{
    enum gm_status status = GM_OK;
    for (uint32_t i = 1; i < count; i++)
        shares[i].started =
            pthread_create(&shares[i].thread, NULL, decode_thread_main, &shares[i]) == 0;
    for (uint32_t i = 0; i < count; i++) {
        if (shares[i].started)
            (void)pthread_join(shares[i].thread, NULL);
        else
            device_requests_decode(&shares[i]);
        if (status == GM_OK && shares[i].status != GM_OK)
            status = gm_error_set(err, shares[i].status, "%s", shares[i].error.text);
    }
    return status;
}

enum gm_status gm_data_parallel_decode(struct gm_data_parallel *all, const struct gm_step *step,
                                       struct gm_decoding decoding,
                                       const struct gm_decode_request *requests, size_t count,
                                       struct gm_error *err)
{
    if (!gm_data_parallel_is_multi_device(all))
        return gm_step_decode(step, decoding, requests, count, err);
    GM_TRY(gm_parallel_params_send(all, step, err));
    /* Each boundary between two devices' shares splits at most one request in two. */
    struct share *shares =
        gm_mem_new(1, all->count * sizeof *shares + (count + all->count) * sizeof *requests);
    if (shares == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    struct gm_decode_request *parts = (struct gm_decode_request *)&shares[all->count];
    uint64_t answers = 0;
    uint32_t used = 0;
    for (size_t i = 0; i < count; i++)
        answers += requests[i].answer_count;
    for (uint32_t i = 0; i < all->count && used < answers; i++) {
        if (member_can_generate(all->members[i], step))
            shares[used++] = (struct share){
                .all = all, .member = all->members[i], .step = step, .decoding = &decoding};
    }
    for (uint32_t i = 0; i < used; parts += shares[i++].count) {
        shares[i].requests = parts;
        share_answers_assign(&shares[i], requests, answers * i / used, answers * (i + 1) / used);
    }
    const enum gm_status status = decode_in_parallel(shares, used, err);
    gm_mem_free(shares);
    return status;
}
