#include "broker/partitions.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "broker/billing/ledger.h"
#include "broker/billing/record.h"
#include "broker/members/records.h"
#include "broker/schedule/sites.h"
#include "broker/state/codec.h"
#include "broker/state/query.h"
#include "broker/state/table.h"
#include "broker/verify/result.h"
#include "log/leaf.h"
#include "trust/schema.h"

enum {
    GATHER_MS = 5000,   /* that the others have to answer */
    ANSWERED_MS = 3000, /* in which who asked asks again */
    TRAVEL_MS = 3000,   /* until who was sent to a partition has work there */
    HEARD_MS = 15000,   /* of a trusted worker, which asks again after ten seconds */
    IDLE_MS = 1000,     /* that a worker waits before it is sent elsewhere */
    LETTER_BYTES = GM_WIRE_TEXT_MAX + 128, /* at most */
};

enum letter_kind {
    LETTER_WANT = 1,
    LETTER_GIVE = 2,
    LETTER_BAN = 3,
    LETTER_MEMBER = 4
}; /* stored */

struct letter {
    enum letter_kind kind;
    struct gm_key_public key;
    uint64_t nano;       /* that are wanted, or given; MEMBER: the kind of its entry */
    struct gm_bytes why; /* BAN: the reason; MEMBER: the entry's value */
};

static const struct gm_schema_field letter_fields[] = {
    GM_SCHEMA_FIELD(struct letter, 0, kind, &gm_schema_uint),
    GM_SCHEMA_FIELD(struct letter, 1, key, &gm_schema_bytes),
    GM_SCHEMA_FIELD(struct letter, 2, nano, &gm_schema_uint),
    GM_SCHEMA_FIELD(struct letter, 3, why, &gm_schema_view),
    GM_SCHEMA_END,
};

static bool is_there(const struct gm_broker *broker, uint32_t desk)
{
    return desk != broker->config.desk && broker->desks[desk - 1].notice.there;
}

/* ---- letters ---- */

static enum gm_status letter_send(struct gm_broker *broker, uint32_t desk,
                                  const struct letter *letter)
{
    struct gm_broker_partition *to = &broker->desks[desk - 1];
    struct gm_buf value;
    gm_buf_init(&value, LETTER_BYTES);
    gm_schema_put(letter_fields, letter, &value);
    enum gm_status status = value.status;
    if (status == GM_OK)
        status = gm_broker_out_put(broker->out, gm_broker_letter_key(desk, ++to->sent),
                                   gm_buf_view(&value));
    to->dirty = true;
    gm_buf_fini(&value);
    return status == GM_OK ? gm_broker_ledger_revise(broker) : status;
}

/* A newer release may have added further keys. */
static enum gm_status letter_read(struct gm_bytes bytes, struct letter *out)
{
    struct gm_cbor_reader r;
    gm_cbor_reader_init(&r, bytes, NULL);
    GM_TRY(gm_cbor_map_begin(&r, "letter", NULL));
    GM_TRY(gm_schema_pairs_read(letter_fields, out, &r));
    return out->why.size_bytes < GM_WIRE_TEXT_MAX ? GM_OK : GM_INVALID;
}

/* ---- credits ---- */

static struct gm_broker_gathering *gathering_find(struct gm_broker *broker,
                                                  const struct gm_key_public *key)
{
    for (size_t i = 0; i < GM_BROKER_GATHERINGS; i++) {
        if (broker->gatherings[i].until_mono_ms != 0 &&
            gm_key_public_equal(&broker->gatherings[i].key, key))
            return &broker->gatherings[i];
    }
    return NULL;
}

/* The oldest one gives way. */
static enum gm_status gathering_begin(struct gm_broker *broker, const struct gm_key_public *key,
                                      uint64_t nano, bool *begun)
{
    struct gm_broker_gathering *oldest = broker->gatherings;
    const struct letter letter = {.kind = LETTER_WANT, .key = *key, .nano = nano};
    uint32_t open = 0;
    for (uint32_t desk = 1; desk <= broker->config.desks; desk++) {
        if (!is_there(broker, desk))
            continue;
        GM_TRY(letter_send(broker, desk, &letter));
        open++;
    }
    *begun = open > 0;
    if (!*begun)
        return GM_OK;
    for (size_t i = 1; i < GM_BROKER_GATHERINGS; i++) {
        if (broker->gatherings[i].until_mono_ms < oldest->until_mono_ms)
            oldest = &broker->gatherings[i];
    }
    *oldest =
        (struct gm_broker_gathering){*key, broker->event->now.mono_ms + GATHER_MS, open, nano};
    return GM_OK;
}

/* Who asks again when all have answered, or do not, gets to know what there is. */
enum gm_status gm_broker_credits_gather(struct gm_broker *broker, const struct gm_key_public *key,
                                        uint64_t nano, bool *coming)
{
    struct gm_broker_gathering *gathering = gathering_find(broker, key);
    const bool current = gathering != NULL && broker->event->now.mono_ms < gathering->until_mono_ms;
    *coming = current && gathering->open > 0;
    if (*coming)
        return GM_OK;
    const bool ended = gathering != NULL && (current || gathering->open > 0);
    if (gathering != NULL)
        gathering->until_mono_ms = 0;
    return ended ? GM_OK : gathering_begin(broker, key, nano, coming);
}

/* For the transparency log credits go out here, and come in there. */
static enum gm_status credits_post(struct gm_broker *broker, const struct gm_key_public *key,
                                   uint64_t nano, bool out, uint32_t desk)
{
    const struct gm_account outside = gm_account_make(GM_ACCOUNT_OUTSIDE, NULL);
    const struct gm_account account = gm_broker_account_free(broker, key);
    struct gm_posting_token posting = {
        .kind = out ? GM_POSTING_DEBIT : GM_POSTING_CREDIT,
        .move_count = 1,
        .moves = {{.from = out ? account : outside, .to = out ? outside : account, .nano = nano}},
    };
    (void)snprintf(posting.note, sizeof posting.note, "%s the broker at desk %u",
                   out ? "to" : "from", (unsigned)desk);
    return nano == 0 ? GM_OK : gm_broker_post(broker, &posting);
}

static enum gm_status wanted_give(struct gm_broker *broker, const struct letter *want,
                                  uint32_t desk)
{
    const uint64_t there = gm_broker_balance(broker, gm_broker_account_free(broker, &want->key));
    const struct letter give = {
        .kind = LETTER_GIVE, .key = want->key, .nano = there < want->nano ? there : want->nano};
    GM_TRY(credits_post(broker, &want->key, give.nano, true, desk));
    return letter_send(broker, desk, &give);
}

/* Only a gathering that fell short is remembered: after another, the others may still have more for
   the key's next request. */
static void answer_count(const struct gm_broker *broker, struct gm_broker_gathering *gathering,
                         uint64_t nano)
{
    gathering->lacking_nano -= nano < gathering->lacking_nano ? nano : gathering->lacking_nano;
    if (--gathering->open == 0)
        gathering->until_mono_ms =
            gathering->lacking_nano == 0 ? 0 : broker->event->now.mono_ms + ANSWERED_MS;
}

static enum gm_status given_take(struct gm_broker *broker, const struct letter *given,
                                 uint32_t desk)
{
    struct gm_broker_gathering *gathering = gathering_find(broker, &given->key);
    if (gathering != NULL && gathering->open > 0)
        answer_count(broker, gathering, given->nano);
    /* One ledger holds no more: they stay where they were. */
    if (given->nano > GM_BROKER_CREDITS_MAX_NANO - gm_broker_issued_nano(broker))
        return letter_send(broker, desk, given);
    return credits_post(broker, &given->key, given->nano, false, desk);
}

/* ---- bans ---- */

enum gm_status gm_broker_ban_tell(struct gm_broker *broker, const struct gm_key_public *key,
                                  const char *why)
{
    const struct letter letter = {LETTER_BAN, *key, 0, gm_names_view(why)};
    for (uint32_t desk = 1; desk <= broker->config.desks; desk++) {
        if (desk != broker->config.desk)
            GM_TRY(letter_send(broker, desk, &letter));
    }
    return gm_broker_ledger_revise(broker);
}

static enum gm_status banned_take(struct gm_broker *broker, const struct letter *letter)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &letter->key);
    char why[GM_WIRE_TEXT_MAX];
    (void)snprintf(why, sizeof why, "%.*s", (int)letter->why.size_bytes,
                   (const char *)letter->why.data);
    return worker != NULL && worker->banned ? GM_OK : gm_broker_ban(broker, &letter->key, why);
}

/* ---- members ---- */

enum gm_status gm_broker_members_tell(struct gm_broker *broker, const struct gm_entry *entry)
{
    struct letter letter = {.kind = LETTER_MEMBER, .nano = entry->key.kind, .why = entry->value};
    memcpy(letter.key.bytes, entry->key.bytes, entry->key.size_bytes);
    for (uint32_t desk = 2; desk <= broker->config.desks; desk++) {
        GM_TRY(letter_send(broker, desk, &letter));
        broker->desks[desk - 1].members_sent = broker->desks[desk - 1].sent;
    }
    return GM_OK;
}

bool gm_broker_members_told(const struct gm_broker *broker)
{
    for (uint32_t desk = 2; desk <= broker->config.desks; desk++) {
        const struct gm_broker_partition *to = &broker->desks[desk - 1];
        if (is_there(broker, desk) && to->gone < to->members_sent)
            return false;
    }
    return true;
}

static enum gm_status member_take(struct gm_broker *broker, const struct letter *letter)
{
    struct gm_entry entry = {.key.kind = GM_ENTRY_ACCESS, .value = letter->why};
    if (letter->nano == GM_ENTRY_MEMBER) {
        entry.key = gm_broker_worker_key(&letter->key);
        entry.key.kind = GM_ENTRY_MEMBER;
    }
    return gm_broker_members_take(broker, &entry);
}

/* ---- what others tell ---- */

enum gm_status gm_broker_letter_take(struct gm_broker *broker)
{
    const struct gm_broker_event *event = broker->event;
    struct gm_broker_partition *from = &broker->desks[event->desk - 1];
    struct letter letter;
    if (event->number != from->seen + 1)
        return GM_OK; /* it was taken already */
    if (letter_read(event->letter, &letter) != GM_OK)
        return gm_error_set(&broker->out->err, GM_INTERNAL,
                            "a malformed message from another partition");
    if (letter.kind > LETTER_MEMBER) /* it waits, and so do those behind it */
        return gm_broker_out_line(broker->out, GM_LOG_WARN,
                                  "partition %u runs a newer gradmill: upgrade this broker too",
                                  (unsigned)event->desk);
    from->seen++;
    from->dirty = true;
    GM_TRY(gm_broker_ledger_revise(broker));
    switch (letter.kind) {
    case LETTER_WANT:
        return wanted_give(broker, &letter, event->desk);
    case LETTER_GIVE:
        return given_take(broker, &letter, event->desk);
    case LETTER_BAN:
        return banned_take(broker, &letter);
    case LETTER_MEMBER:
        return member_take(broker, &letter);
    }
    return GM_INTERNAL;
}

/* A standby that takes over from a lagging database forgets messages that were sent or received.
   Both sides must agree on their numbers again, or no later ban or transfer would arrive. The
   messages that the receiver forgot are deleted by now, so empty transfers take their numbers. */
static enum gm_status numbers_agree(struct gm_broker *broker, uint32_t number, uint64_t seen)
{
    struct gm_broker_partition *desk = &broker->desks[number - 1];
    const uint64_t sent = desk->sent, gone = desk->gone;
    if (gone <= seen && seen <= sent)
        return GM_OK;
    for (desk->sent = seen; desk->sent < gone;)
        GM_TRY(letter_send(broker, number, &(struct letter){.kind = LETTER_GIVE}));
    desk->sent = gm_u64_max(sent, seen);
    desk->gone = seen;
    desk->dirty = true;
    GM_TRY(gm_broker_ledger_revise(broker));
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "messages to partition %u were lost in a failover; newer ones arrive",
                              (unsigned)number);
}

/* Letters that have arrived are thrown away. */
enum gm_status gm_broker_notices_take(struct gm_broker *broker)
{
    for (uint32_t i = 0; i < broker->config.desks; i++) {
        struct gm_broker_partition *desk = &broker->desks[i];
        const bool was_there = desk->notice.there;
        desk->notice = broker->event->notices[i];
        if (desk->notice.there != was_there && i + 1 != broker->config.desk)
            GM_TRY(gm_broker_out_line(broker->out, was_there ? GM_LOG_WARN : GM_LOG_INFO,
                                      "%s serves partition %u",
                                      was_there ? "no broker" : "a broker", (unsigned)i + 1));
        const uint64_t seen = desk->notice.seen[broker->config.desk - 1];
        while (desk->gone < seen && desk->gone < desk->sent) {
            GM_TRY(gm_broker_out_drop(broker->out, gm_broker_letter_key(i + 1, ++desk->gone)));
            desk->dirty = true;
        }
        if (is_there(broker, i + 1))
            GM_TRY(numbers_agree(broker, i + 1, seen));
    }
    return GM_OK;
}

enum gm_status gm_broker_logs_note(struct gm_broker *broker)
{
    struct gm_buf leaf;
    enum gm_status status = GM_OK;
    gm_buf_init(&leaf, GM_LEAF_BYTES_MAX);
    for (uint32_t desk = 1; desk <= broker->config.desks && status == GM_OK; desk++) {
        const char *text = broker->desks[desk - 1].notice.log;
        if (desk == broker->config.desk || text[0] == '\0')
            continue;
        leaf.size_bytes = 0;
        gm_leaf_put_other(&leaf, (struct gm_bytes){(const uint8_t *)text, strlen(text)});
        status =
            leaf.status != GM_OK ? leaf.status : gm_broker_leaf_add(broker, gm_buf_view(&leaf));
    }
    gm_buf_fini(&leaf);
    return status;
}

/* ---- who has work, and who has room ---- */

static bool replay_waits(const struct gm_broker_task *task)
{
    return task->replay == GM_BROKER_FORCED && task->state >= GM_BROKER_UPLOADED &&
           !task->replaying;
}

static uint64_t houses_count(const struct gm_broker *broker, uint64_t now_ms)
{
    uint64_t count = 0;
    for (size_t i = 0; i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        count += peer->house && !peer->sent && now_ms < peer->heard_mono_ms + HEARD_MS;
    }
    return count;
}

void gm_broker_notice_make(struct gm_broker *broker, uint64_t mono_ms, struct gm_broker_notice *out)
{
    struct gm_broker_wants wants = {0, 0};
    *out = (struct gm_broker_notice){.there = true, .houses = houses_count(broker, mono_ms)};
    for (size_t i = 0; i < broker->index.active_count; i++) {
        const struct gm_broker_job *job = broker->index.active[i];
        out->jobs += job->state == GM_JOB_RUNNING;
        if (job->state != GM_JOB_RUNNING || job->broken || job->budget.stopped_unix_ms != 0 ||
            gm_broker_segment_tip(job) != NULL)
            continue;
        for (size_t j = 0; j < job->task_count; j++) {
            const struct gm_broker_task *task = job->tasks[j];
            const bool ready = task->state == GM_BROKER_READY;
            out->sites += ready && gm_broker_is_sites(job, task->id.kind);
            wants.workers += ready && task->id.kind == GM_TASK_GRADIENT;
            wants.house += (ready && task->id.kind != GM_TASK_GRADIENT) || replay_waits(task);
        }
    }
    for (size_t i = 0; i < broker->lease_count; i++) /* their keys' escrow waits for a rerun */
        wants.house += gm_broker_unanswered(broker->leases[i]);
    wants.house += out->sites > 0; /* it stands in for a site that does not come */
    for (size_t i = 0; i < broker->parked_count; i++) {
        uint64_t *want = broker->parked[i].house ? &wants.house : &wants.workers;
        *want -= *want > 0;
    }
    /* What waits twice in a row is not about to be taken. */
    out->waiting = gm_u64_min(wants.workers, broker->wants.workers);
    out->house = gm_u64_min(wants.house, broker->wants.house);
    broker->wants = wants;
    for (uint32_t i = 0; i < broker->config.desks; i++)
        out->seen[i] = broker->desks[i].seen;
}

static bool is_needed_site(const struct gm_broker *broker, const struct gm_broker_parked *request)
{
    for (size_t i = 0; i < broker->index.active_count; i++) {
        const struct gm_broker_job *job = broker->index.active[i];
        if (job->state == GM_JOB_RUNNING && gm_broker_site_named(job, request))
            return true;
    }
    return false;
}

/* A site that a job needs here leaves only for another federated job: ordinary tasks could keep it
   away for good. A trusted worker leaves those alone who have more of them, unless there is nothing
   to do here. */
static bool has_work(const struct gm_broker *broker, const struct gm_broker_partition *desk,
                     const struct gm_broker_parked *request, uint64_t now_ms)
{
    const uint64_t guests = now_ms < desk->guests_mono_ms + TRAVEL_MS ? desk->guests : 0;
    if (request->site_count > 0 && desk->notice.sites > 0)
        return true;
    if (!request->house)
        return desk->notice.waiting > guests && !is_needed_site(broker, request);
    return desk->notice.house > 0 && guests == 0 &&
           (gm_broker_jobs_running(broker) == 0 ||
            houses_count(broker, now_ms) > desk->notice.houses);
}

uint32_t gm_broker_partition_with_work(struct gm_broker *broker,
                                       const struct gm_broker_parked *request)
{
    const uint64_t now_ms = broker->event->now.mono_ms;
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    if (peer == NULL || (peer->features & GM_FEATURE_PARTITIONS) == 0 ||
        now_ms < request->since_mono_ms + IDLE_MS)
        return 0;
    for (uint32_t number = 1; number <= broker->config.desks; number++) {
        struct gm_broker_partition *desk = &broker->desks[number - 1];
        if (!is_there(broker, number) || !has_work(broker, desk, request, now_ms))
            continue;
        desk->guests = now_ms < desk->guests_mono_ms + TRAVEL_MS ? desk->guests + 1 : 1;
        desk->guests_mono_ms = now_ms;
        peer->sent = true;
        return number;
    }
    return 0;
}

uint32_t gm_broker_partition_with_room(const struct gm_broker *broker)
{
    uint32_t best = 0;
    uint64_t least = gm_broker_jobs_running(broker);
    for (uint32_t desk = 1; desk <= broker->config.desks; desk++) {
        const struct gm_broker_notice *notice = &broker->desks[desk - 1].notice;
        if (!is_there(broker, desk) || notice->jobs >= least)
            continue;
        least = notice->jobs;
        best = desk;
    }
    return best;
}
