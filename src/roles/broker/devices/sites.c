#include "roles/broker/devices/sites.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/members.h"
#include "roles/broker/state/table.h"
#include "training/job/card.h"
#include "training/job/cost.h"
#include "training/job/secagg.h"

enum { SITE_WAIT_MS = 30000, SITE_AWAY_WAIT_MS = 5000, SITES_NAMED_MAX = 12 };

/* A site's time of last contact has this value from when it declines a task until it delivers one.
 */
static const uint64_t DECLINED_MONO_MS = UINT64_MAX;

static bool has_declined(const struct gm_broker_job *job, size_t site)
{
    return job->federation.seen_mono_ms[site] == DECLINED_MONO_MS;
}

/* ---- the index of sites, by their datasets' hashes ---- */

/* Orders datasets by hash. Equal ones keep the order that they have in the job's recipe. */
static int compare_places(const void *a, const void *b)
{
    const struct gm_hash *x = *(struct gm_hash *const *)a, *y = *(struct gm_hash *const *)b;
    const int order = memcmp(x, y, GM_HASH_SIZE);
    return order != 0 ? order : (x > y) - (x < y);
}

enum gm_status gm_broker_sites_sort(struct gm_broker_job *job)
{
    const uint32_t count = job->recipe.site_count;
    gm_mem_free(job->federation.sites);
    job->federation.sites = gm_mem_new(count, sizeof(struct gm_hash *));
    gm_mem_free(job->federation.seen_mono_ms);
    job->federation.seen_mono_ms = gm_mem_new(count, sizeof(uint64_t));
    if (job->federation.sites == NULL || job->federation.seen_mono_ms == NULL)
        return GM_NO_MEMORY;
    for (uint32_t i = 0; i < count; i++)
        job->federation.sites[i] = &job->recipe.sites[i];
    qsort(job->federation.sites, count, sizeof(struct gm_hash *), compare_places);
    return GM_OK;
}

static int compare_hash_lower_bound(const void *key, const void *element)
{
    return memcmp(key, element, GM_HASH_SIZE) <= 0 ? -1 : 1;
}

/* Returns the first index of this dataset in the sorted job->federation.sites, or where it would
   be. */
static size_t dataset_index(const struct gm_broker_job *job, const struct gm_hash *set)
{
    int found;
    return gm_list_find((void *const *)job->federation.sites, job->recipe.site_count, set,
                        compare_hash_lower_bound, &found);
}

static bool dataset_is_at(const struct gm_broker_job *job, size_t at, const struct gm_hash *set)
{
    return at < job->recipe.site_count && gm_hash_equal(job->federation.sites[at], set);
}

size_t gm_broker_sites_skip(const struct gm_broker_job *job, size_t at)
{
    while (at < job->task_count && gm_broker_is_sites(job, job->tasks[at]->id.kind))
        at = gm_broker_task_place(
            job, (struct gm_task_id){GM_TASK_REDUCE, job->tasks[at]->id.step, 0, 0});
    return at;
}

/* ---- late sites ---- */

/* Whether a site's task is overdue. `away` means that the site missed its previous task. */
static bool is_site_task_overdue(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 uint32_t level, bool away)
{
    const uint64_t begun_ms = gm_u64_max(job->step_mono_ms, job->federation.gathered_mono_ms);
    const uint64_t since_ms = gm_u64_max(begun_ms, level > 0 ? job->federation.site_mono_ms : 0);
    if (level > 0 && away)
        /* A site that has just missed this round's first task is not awaited for the second. */
        return true;
    return gm_broker_listened_ms(broker, (int64_t)since_ms, broker->event->now.mono_ms) >=
           (away ? SITE_AWAY_WAIT_MS : SITE_WAIT_MS);
}

static bool stands_in_for_late_site(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    const struct gm_broker_parked *request)
{
    const bool away = job->federation.away_count > 0;
    return gm_broker_is_house(broker, &request->key) &&
           (is_site_task_overdue(broker, job, 0, away) ||
            is_site_task_overdue(broker, job, gm_cost_gradient_levels(&job->recipe) - 1, away));
}

static bool has_missed(const struct gm_broker_job *job, uint32_t site)
{
    const struct gm_broker_text *missed = &job->federation.missed;
    return site / 8 < missed->size_bytes && (missed->data[site / 8] >> site % 8 & 1) != 0;
}

static enum gm_status site_mark_missed(struct gm_broker_job *job, uint32_t site)
{
    static const uint8_t none[GM_RECIPE_SHARDS_MAX / 8];
    struct gm_broker_text *missed = &job->federation.missed;
    if (missed->size_bytes <= site / 8)
        GM_TRY(
            gm_broker_text_set(missed, (struct gm_bytes){none, (job->recipe.site_count + 7) / 8}));
    missed->data[site / 8] |= (uint8_t)(1u << site % 8);
    job->dirty = true;
    return GM_OK;
}

enum gm_status gm_broker_site_note(const struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_task_id task, const struct gm_key_public *key)
{
    const bool away = gm_broker_is_house(broker, key);
    if (!gm_broker_is_sites(job, task.kind))
        return GM_OK;
    if (job->federation.away == NULL)
        job->federation.away = gm_mem_new(job->recipe.site_count, sizeof *job->federation.away);
    if (job->federation.away == NULL)
        return GM_NO_MEMORY;
    job->federation.away_count =
        job->federation.away_count + away - job->federation.away[task.index];
    job->federation.away[task.index] = away;
    job->federation.site_mono_ms = broker->event->now.mono_ms;
    if (!away && has_declined(job, task.index))
        job->federation.seen_mono_ms[task.index] = broker->event->now.mono_ms;
    return away && !has_missed(job, task.index) ? site_mark_missed(job, task.index) : GM_OK;
}

/* ---- present sites and the quorum ---- */

static uint32_t quorum_of(const struct gm_broker_job *job)
{
    return job->recipe.keys != NULL ? gm_secagg_threshold(job->recipe.site_count) : 1;
}

static bool is_absent(const struct gm_broker_job *job, uint32_t site, uint64_t mono_ms)
{
    const uint64_t seen_ms = job->federation.seen_mono_ms[site];
    return seen_ms == 0 || has_declined(job, site) || mono_ms > seen_ms + SITE_AWAY_WAIT_MS;
}

static bool is_federated(const struct gm_broker_job *job)
{
    return job->loaded && job->recipe.site_count > 0 && job->state == GM_JOB_RUNNING;
}

/* Whether the round waits for its quorum: too few sites are present, and none has been given a
   task. A site that has declined is still offered its task, to learn whether it has relented. */
static bool awaits_quorum(const struct gm_broker_job *job)
{
    for (uint32_t i = 0; !job->federation.quorate && i < job->recipe.site_count; i++) {
        const struct gm_broker_task *task =
            gm_broker_task_find(job, (struct gm_task_id){GM_TASK_GRADIENT, job->step, 0, i});
        if (task == NULL || (task->state != GM_BROKER_READY &&
                             !(task->state == GM_BROKER_LEASED && has_declined(job, i))))
            return false;
    }
    return !job->federation.quorate;
}

static void sites_mark_seen(const struct gm_broker *broker, struct gm_broker_job *job,
                            const struct gm_broker_parked *request)
{
    for (uint32_t i = 0; i < request->site_count; i++) {
        const struct gm_hash *set = &request->sites[i];
        for (size_t at = dataset_index(job, set);
             dataset_is_at(job, at, set) && gm_broker_job_admits(broker, job, &request->key);
             at++) {
            const size_t site = (size_t)(job->federation.sites[at] - job->recipe.sites);
            if (!has_declined(job, site))
                job->federation.seen_mono_ms[site] = broker->event->now.mono_ms;
        }
    }
}

static void quorum_state_update(const struct gm_broker *broker, struct gm_broker_job *job)
{
    const uint64_t now = broker->event->now.mono_ms;
    uint32_t present = 0;
    for (uint32_t i = 0; i < job->recipe.site_count && present < quorum_of(job); i++)
        present += !is_absent(job, i, now);
    if (awaits_quorum(job))
        job->federation.gathered_mono_ms = now;
    job->news |= !job->federation.quorate && present == quorum_of(job);
    job->federation.quorate = present == quorum_of(job);
}

void gm_broker_site_declined(const struct gm_broker *broker, struct gm_broker_job *job,
                             const struct gm_broker_lease *lease)
{
    if (!is_federated(job) || !gm_broker_is_sites(job, lease->task.kind) ||
        gm_broker_is_house(broker, &lease->key))
        return;
    job->federation.seen_mono_ms[lease->task.index] = DECLINED_MONO_MS;
    job->news = true;
    quorum_state_update(broker, job);
}

void gm_broker_sites_heard(struct gm_broker *broker, const struct gm_broker_parked *request)
{
    for (size_t i = 0; request->site_count > 0 && i < broker->index.active_count; i++) {
        struct gm_broker_job *job = broker->index.active[i];
        if (!is_federated(job))
            continue;
        sites_mark_seen(broker, job, request);
        if (!job->federation.quorate)
            quorum_state_update(broker, job);
    }
}

void gm_broker_sites_tick(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->index.active_count; i++) {
        struct gm_broker_job *job = broker->index.active[i];
        if (!is_federated(job))
            continue;
        for (size_t j = 0; j < broker->parked_count; j++)
            sites_mark_seen(broker, job, &broker->parked[j]);
        quorum_state_update(broker, job);
        /* A site is not late while the budget keeps its task from being leased. */
        if (gm_broker_need_nano(broker, job, GM_TASK_GRADIENT) > gm_broker_spare_nano(broker, job))
            job->federation.gathered_mono_ms = broker->event->now.mono_ms;
    }
}

/* Appends the next of a list of sites, which the job's owner knows by their place in data.sets. */
static void site_append(char out[static GM_WIRE_TEXT_MAX], uint32_t site, uint32_t *count)
{
    const size_t length = strlen(out);
    if (*count < SITES_NAMED_MAX)
        (void)snprintf(out + length, GM_WIRE_TEXT_MAX - length, "%s%u", *count > 0 ? ", " : "",
                       site + 1);
    else if (*count == SITES_NAMED_MAX)
        (void)snprintf(out + length, GM_WIRE_TEXT_MAX - length, " and more");
    ++*count;
}

bool gm_broker_sites_awaited(const struct gm_broker_job *job, uint64_t mono_ms,
                             char out[static GM_WIRE_TEXT_MAX])
{
    if (!is_federated(job) || !awaits_quorum(job))
        return false;
    (void)snprintf(out, GM_WIRE_TEXT_MAX,
                   "waits for the sites that have the data: a round needs %u of %u; absent, by "
                   "their place in data.sets: ",
                   quorum_of(job), job->recipe.site_count);
    for (uint32_t i = 0, count = 0; i < job->recipe.site_count; i++) {
        if (is_absent(job, i, mono_ms))
            site_append(out, i, &count);
    }
    if (job->failure[0] != '\0')
        gm_text_append(out, GM_WIRE_TEXT_MAX, "; last failure: %.300s", job->failure);
    return true;
}

static void declining_sites_append(const struct gm_broker_job *job,
                                   char out[static GM_WIRE_TEXT_MAX])
{
    for (uint32_t i = 0, count = 0; is_federated(job) && i < job->recipe.site_count; i++) {
        if (!has_declined(job, i))
            continue;
        if (count == 0)
            gm_text_append(out, GM_WIRE_TEXT_MAX, "%ssites that decline this job or its buyer: ",
                           out[0] != '\0' ? "; " : "");
        site_append(out, i, &count);
    }
}

void gm_broker_sites_missed(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX])
{
    declining_sites_append(job, out);
    const size_t length = strlen(out);
    if (job->federation.missed.size_bytes == 0)
        return;
    (void)snprintf(
        out + length, GM_WIRE_TEXT_MAX - length,
        "%ssites that missed a round, by their place in data.sets: ", length > 0 ? "; " : "");
    for (uint32_t i = 0, count = 0; i < 8 * job->federation.missed.size_bytes; i++) {
        if (has_missed(job, i))
            site_append(out, i, &count);
    }
}

/* ---- sites that are left out ---- */

/* Returns the position in the job, counted from 1, of the slot's first dataset that the job uses,
   or 0 if there is none. */
static size_t dataset_number(const struct gm_broker_job *job,
                             const struct gm_broker_parked *request)
{
    for (uint32_t i = 0; i < request->site_count; i++) {
        const size_t at = dataset_index(job, &request->sites[i]);
        if (dataset_is_at(job, at, &request->sites[i]))
            return (size_t)(job->federation.sites[at] - job->recipe.sites) + 1;
    }
    return 0;
}

/* Writes a dataset's name, from the dataset cards that the site sent with HELLO, one to a line. If
   no card matches, writes the dataset's number. */
static void dataset_label_write(const struct gm_broker_job *job, const struct gm_broker_peer *peer,
                                size_t number, char out[static GM_CARD_TEXT_SIZE])
{
    const size_t size = peer == NULL ? 0 : peer->sites.size_bytes;
    for (size_t at = 0; at < size;) {
        const char *line = (const char *)peer->sites.data + at;
        const char *end = memchr(line, '\n', size - at);
        const size_t length = end == NULL ? size - at : (size_t)(end - line);
        struct gm_card card;
        at += length + 1;
        (void)snprintf(out, GM_CARD_TEXT_SIZE, "%.*s", (int)length, line);
        out[strcspn(out, " ")] = '\0';
        if (gm_card_parse(&card, out, NULL) != GM_OK)
            continue;
        const struct gm_hash root = gm_card_root(&card);
        if (gm_hash_equal(&root, &job->recipe.sites[number - 1])) {
            (void)snprintf(out, GM_CARD_TEXT_SIZE, "\"%s\"", card.name);
            return;
        }
    }
    (void)snprintf(out, GM_CARD_TEXT_SIZE, "number %zu", number);
}

bool gm_broker_sites_left_out(const struct gm_broker *broker, const struct gm_broker_job *job,
                              char out[static GM_WIRE_TEXT_MAX])
{
    if (!job->loaded || job->recipe.site_count == 0)
        return false;
    for (size_t i = 0; i < broker->parked_count; i++) {
        const struct gm_broker_parked *request = &broker->parked[i];
        const size_t number = dataset_number(job, request);
        const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
        if (number > 0 && !gm_broker_job_admits(broker, job, &request->key)) {
            char label[GM_CARD_TEXT_SIZE];
            dataset_label_write(job, peer, number, label);
            (void)snprintf(out, GM_WIRE_TEXT_MAX,
                           "dataset %.40s is left out: its worker is not among the job's --workers",
                           label);
            return true;
        }
    }
    return false;
}

/* ---- assigning tasks to sites ---- */

bool gm_broker_slot_has_job_dataset(const struct gm_broker_job *job,
                                    const struct gm_broker_parked *request)
{
    return job->loaded && dataset_number(job, request) > 0;
}

bool gm_broker_slot_serves_site(const struct gm_broker *broker, const struct gm_broker_job *job,
                                const struct gm_broker_parked *request)
{
    return dataset_number(job, request) > 0 || stands_in_for_late_site(broker, job, request);
}

static struct gm_broker_task *dataset_task_pick(const struct gm_broker_job *job,
                                                const struct gm_hash *set, uint32_t level,
                                                bool waits)
{
    for (size_t at = dataset_index(job, set); dataset_is_at(job, at, set); at++) {
        const uint32_t shard = (uint32_t)(job->federation.sites[at] - job->recipe.sites);
        struct gm_broker_task *task = gm_broker_task_find(
            job, (struct gm_task_id){GM_TASK_GRADIENT, job->step, level, shard});
        if (task != NULL && task->state == GM_BROKER_READY && (!waits || has_declined(job, shard)))
            return task;
    }
    return NULL;
}

static struct gm_broker_task *late_site_task_pick(const struct gm_broker *broker,
                                                  const struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->task_count; i++) {
        struct gm_broker_task *task = job->tasks[i];
        if (task->state == GM_BROKER_READY && task->id.kind == GM_TASK_GRADIENT &&
            is_site_task_overdue(broker, job, task->id.level,
                                 job->federation.away != NULL &&
                                     job->federation.away[task->id.index]))
            return task;
    }
    return NULL;
}

struct gm_broker_task *gm_broker_site_pick(const struct gm_broker *broker,
                                           const struct gm_broker_job *job,
                                           const struct gm_broker_parked *request)
{
    const bool waits = awaits_quorum(job);
    for (uint32_t level = 0; level < gm_cost_gradient_levels(&job->recipe); level++) {
        for (uint32_t i = 0; i < request->site_count; i++) {
            struct gm_broker_task *task = dataset_task_pick(job, &request->sites[i], level, waits);
            if (task != NULL)
                return task;
        }
    }
    return !waits && stands_in_for_late_site(broker, job, request)
               ? late_site_task_pick(broker, job)
               : NULL;
}
