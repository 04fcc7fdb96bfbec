#include "roles/broker/members/admitted.h"

#include <stdio.h>

#include "foundations/trust/cbor/cbor.h"
#include "roles/broker/members/names.h"
#include "roles/broker/members/rules.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"

static enum gm_status worker_or_group_resolve(const struct gm_broker *broker, struct gm_bytes word,
                                              struct gm_buf *out, struct gm_error *err)
{
    struct gm_key_public key;
    char hex[GM_KEY_HEX_SIZE];
    if (!gm_broker_group_exists(broker, word)) {
        GM_TRY(gm_broker_key_resolve(broker, word, false, &key, err));
        if (!gm_broker_has_role(broker, &key, GM_ROLE_WORKER))
            return gm_error_set(err, GM_USAGE, "%.*s may not work for this broker",
                                (int)word.size_bytes, (const char *)word.data);
        word = gm_names_from_text(gm_key_public_hex(hex, &key));
    }
    gm_buf_append(out, ",", out->size_bytes > 0);
    gm_buf_append(out, word.data, word.size_bytes);
    return out->status == GM_OK
               ? GM_OK
               : gm_error_set(err, GM_LIMIT, "at most %d keys; ask the operator for a group",
                              GM_ADMITTED_BYTES_MAX / GM_KEY_HEX_SIZE);
}

enum gm_status gm_broker_admitted_resolve(struct gm_broker *broker, struct gm_bytes workers,
                                          struct gm_bytes *out, bool *refused)
{
    struct gm_error err = {.status = GM_OK};
    struct gm_buf list;
    *refused = false;
    gm_buf_init(&list, GM_ADMITTED_BYTES_MAX);
    for (struct gm_bytes word; !*refused && gm_names_next(&workers, &word);)
        *refused = worker_or_group_resolve(broker, word, &list, &err) != GM_OK;
    const enum gm_status status = gm_broker_out_copy(broker->out, gm_buf_view(&list), out);
    gm_buf_fini(&list);
    if (status != GM_OK || !*refused)
        return status;
    /* The status must not be GM_NOT_FOUND, which would make the client try the other partitions. */
    return gm_broker_out_error(broker->out, broker->event->handle,
                               err.status == GM_LIMIT ? GM_LIMIT : GM_USAGE, 0, "--workers: %.*s",
                               (int)gm_message_text(err.text).size_bytes, err.text);
}

enum gm_status gm_broker_admitted_ask(struct gm_broker *broker,
                                      const struct gm_msg_admitted_ask *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_ADMITTED};
    const struct gm_broker_id id = gm_broker_id_of(ask->job);
    const struct gm_broker_job *job = gm_broker_job_find(broker, &id);
    bool refused = false;
    if (ask->workers.size_bytes > 0)
        GM_TRY(gm_broker_admitted_resolve(broker, ask->workers, &reply.admitted.workers, &refused));
    else if (job == NULL || !gm_broker_job_visible(broker, job, &broker->event->peer))
        return gm_broker_no_job(broker);
    else
        GM_TRY(gm_broker_out_copy(broker->out, gm_broker_text_view(&job->workers),
                                  &reply.admitted.workers));
    return refused ? GM_OK : gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

/* Counts up to two owners. An owner of 0 is new each time, and a vouched key needs no second. */
struct owners {
    uint64_t last, count;
};

static void owner_add(struct owners *owners, uint64_t owner, bool vouched)
{
    owners->count += vouched ? 2 : owner == 0 || owner != owners->last;
    owners->last = owner;
}

bool gm_broker_admits_one_owner(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const struct gm_broker_roster *roster = &broker->roster;
    struct owners owners = {};
    for (size_t i = 0; i < roster->member_count; i++) {
        const struct gm_broker_member *member = roster->members[i];
        if (!member->removed && !member->banned && (member->roles & GM_ROLE_WORKER) != 0 &&
            !gm_broker_is_house(broker, &member->key) &&
            gm_broker_job_admits(broker, job, &member->key))
            owner_add(&owners, member->owner, member->vouched);
    }
    for (size_t i = 0; i < roster->invitation_count; i++) {
        const struct gm_broker_invitation *invitation = roster->invitations[i];
        if (gm_broker_invitation_usable(broker, invitation) &&
            (invitation->roles & GM_ROLE_WORKER) != 0)
            owner_add(&owners, gm_broker_invitation_owner(invitation), invitation->vouches);
    }
    return roster->closed && owners.count == 1;
}

static bool is_present(const struct gm_broker *broker, const struct gm_broker_peer *peer)
{
    for (uint32_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
        if (gm_broker_slot_heard(broker, peer, slot, broker->event->now.mono_ms))
            return true;
    }
    return false;
}

bool gm_broker_admitted_workers_text(const struct gm_broker *broker,
                                     const struct gm_broker_job *job,
                                     char out[static GM_WIRE_TEXT_MAX])
{
    size_t present = 0;
    if (job->workers.size_bytes == 0) {
        (void)snprintf(out, GM_WIRE_TEXT_MAX,
                       "it was submitted while the broker was closed, so only members and the "
                       "operator's trusted workers compute it");
        return job->members_only && !broker->roster.closed;
    }
    for (size_t i = 0; i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        present += !peer->house && is_present(broker, peer) &&
                   gm_broker_job_admits(broker, job, &peer->key);
    }
    if (present == 0)
        (void)snprintf(out, GM_WIRE_TEXT_MAX,
                       "it is restricted with --workers, and no admitted worker is connected: only "
                       "the operator's trusted workers can compute it now");
    else
        (void)snprintf(out, GM_WIRE_TEXT_MAX,
                       "it is restricted with --workers: %zu admitted worker%s connected, besides "
                       "the operator's trusted workers",
                       present, present == 1 ? " is" : "s are");
    return true;
}
