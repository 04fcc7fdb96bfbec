/* The requests that buyers and the operator send to a simulated broker. These are never lost. */
#include <assert.h>
#include <string.h>

#include "roles/broker/state/table.h"
#include "roles/simulate/state.h"

static enum gm_status event_send(struct gm_sim_broker *at, struct gm_broker_event event,
                                 const struct gm_message **reply, struct gm_error *err)
{
    const uint32_t life = at->life;
    event.handle = GM_SIM_CLIENT_HANDLE;
    *reply = NULL;
    GM_TRY(gm_simulate_broker_event_handle(at, &event, err));
    for (size_t i = 0; life == at->life && i < at->decided.reply_count; i++) {
        if (at->decided.replies[i].handle == GM_SIM_CLIENT_HANDLE)
            *reply = &at->decided.replies[i].message;
    }
    return *reply != NULL || life != at->life
               ? GM_OK
               : gm_error_set(err, GM_INTERNAL, "a request has no reply");
}

enum gm_status gm_simulate_request_try(struct gm_sim_broker *at, const struct gm_key_public *sender,
                                       const struct gm_message *message,
                                       const struct gm_message **reply, struct gm_error *err)
{
    const struct gm_broker_event event = {
        .kind = GM_BROKER_REQUEST, .peer = *sender, .message = message};
    return event_send(at, event, reply, err);
}

enum gm_status gm_simulate_request(struct gm_sim_broker *at, const struct gm_key_public *sender,
                                   const struct gm_message *message,
                                   const struct gm_message **reply, struct gm_error *err)
{
    for (*reply = NULL; *reply == NULL;)
        GM_TRY(gm_simulate_request_try(at, sender, message, reply, err));
    return GM_OK;
}

static enum gm_status refusal_check(const struct gm_message *reply, struct gm_error *err)
{
    if (reply->type != GM_MESSAGE_ERROR)
        return GM_OK;
    return gm_error_set(err, (enum gm_status)reply->error.status, "the broker says: %.*s",
                        (int)reply->error.text.size_bytes, (const char *)reply->error.text.data);
}

/* ---- submitting a job ---- */

enum gm_status gm_simulate_blob_stage(struct gm_sim_broker *at, const struct gm_key_public *buyer,
                                      const struct gm_hash *root, uint64_t size_bytes,
                                      struct gm_error *err)
{
    static const uint8_t no_lease[GM_ID_BYTES];
    const struct gm_broker_event event = {.kind = GM_BROKER_STAGE,
                                          .peer = *buyer,
                                          .root = *root,
                                          .size_bytes = size_bytes,
                                          .held = true};
    const struct gm_message *reply = NULL;
    while (reply == NULL)
        GM_TRY(event_send(at, event, &reply, err));
    GM_TRY(refusal_check(reply, err));
    GM_TRY(gm_broker_may_write(at->broker, buyer, root, size_bytes, no_lease));
    return gm_simulate_blob_add(&at->blobs, root);
}

static enum gm_status blobs_stage(struct gm_sim_broker *at, const struct gm_key_public *buyer,
                                  const struct gm_simulate_files *files,
                                  const struct gm_hash *roots, size_t count, struct gm_error *err)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t size_bytes;
        if (!files->has(files->ctx, &roots[i], &size_bytes))
            size_bytes = 1;
        GM_TRY(gm_simulate_blob_stage(at, buyer, &roots[i], size_bytes, err));
    }
    return GM_OK;
}

enum gm_status gm_simulate_stage(struct gm_sim_broker *at, const struct gm_key_public *buyer,
                                 const struct gm_sim_job *job, struct gm_error *err)
{
    const struct gm_simulate_files *files = &job->given->files;
    GM_TRY(blobs_stage(at, buyer, files, job->given->blobs, job->given->blob_count, err));
    GM_TRY(blobs_stage(at, buyer, files, job->recipe.frozen, job->recipe.frozen_count, err));
    GM_TRY(blobs_stage(at, buyer, files, job->recipe.given, job->recipe.given_count, err));
    return blobs_stage(at, buyer, files, &job->name, 1, err);
}

static enum gm_status buyer_admit(struct gm_market_sim *sim, const struct gm_key_public *buyer,
                                  size_t job, uint64_t nano, struct gm_error *err)
{
    char hex[GM_KEY_HEX_SIZE];
    const struct gm_message *reply;
    struct gm_message credit = {.type = GM_MESSAGE_CREDIT, .credit = {.nano = nano}};
    const struct gm_message member = {
        .type = GM_MESSAGE_MEMBER_SET,
        .member_set = {.action = GM_MEMBER_ADD,
                       .who = gm_message_text(gm_key_public_hex(hex, buyer)),
                       .roles = GM_ROLE_BUYER,
                       .weight = sim->jobs[job].given->weight}};
    memcpy(credit.credit.key, buyer->bytes, GM_KEY_BYTES);
    gm_store_u64(credit.credit.request, job + 1);
    if (nano != 0)
        GM_TRY(gm_simulate_request(sim->brokers, &sim->key.public_key, &credit, &reply, err));
    return member.member_set.weight == 0
               ? GM_OK
               : gm_simulate_request(sim->brokers, &sim->key.public_key, &member, &reply, err);
}

struct gm_key_public gm_simulate_buyer_key(const struct gm_market_sim *sim,
                                           const struct gm_sim_job *job)
{
    struct gm_key_public buyer = sim->requester.public_key;
    /* Simulated buyers sign nothing, so any bytes will do as a key. */
    buyer.bytes[0] ^= job->given->buyer;
    return buyer;
}

struct gm_bytes gm_simulate_payees(const struct gm_market_sim *sim, uint32_t count,
                                   struct gm_key_public out[static GM_PAYEES_MAX])
{
    const struct gm_simulate_options *options = &sim->options;
    assert(count <= GM_PAYEES_MAX && count <= options->worker_count);
    for (size_t i = 0; i < count; i++)
        out[i] = sim->machines[(options->house_count + i) * options->slot_count].key.public_key;
    return (struct gm_bytes){out->bytes, count * sizeof *out};
}

enum gm_status gm_simulate_job_submit(struct gm_market_sim *sim, size_t job, struct gm_error *err)
{
    const struct gm_simulate_job *given = sim->jobs[job].given;
    const uint64_t nano = sim->options.price == 0 ? 0 : INT64_MAX / 8 / (sim->job_count + 1);
    struct gm_message message = {
        .type = GM_MESSAGE_SUBMIT,
        .submit = {.redo_ppm = GM_PPM,
                   .native_only = given->native_only,
                   .twins = gm_recipe_has_twins(&sim->jobs[job].recipe) &&
                            gm_profile_is_exact(sim->jobs[job].recipe.profile),
                   .budget_nano = given->budget_nano != 0 ? given->budget_nano : nano}};
    const struct gm_message *reply;
    const struct gm_key_public buyer = gm_simulate_buyer_key(sim, &sim->jobs[job]);
    struct gm_key_public payees[GM_PAYEES_MAX];
    message.submit.payees = gm_simulate_payees(sim, given->paid_count, payees);
    memcpy(message.submit.recipe, sim->jobs[job].name.bytes, GM_ROOT_BYTES);
    gm_store_u64(message.submit.request, job + 1);
    GM_TRY(buyer_admit(sim, &buyer, job, nano, err));
    GM_TRY(gm_simulate_stage(sim->brokers, &buyer, &sim->jobs[job], err));
    GM_TRY(gm_simulate_request(sim->brokers, &buyer, &message, &reply, err));
    GM_TRY(refusal_check(reply, err));
    sim->jobs[job].id = gm_broker_id_of(reply->submitted.job);
    return GM_OK;
}

const struct gm_broker_job *gm_simulate_broker_job(const struct gm_market_sim *sim, size_t job)
{
    return gm_broker_job_find(sim->brokers->broker, &sim->jobs[job].id);
}
