#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/federated/dataset/change.h"
#include "roles/federated/privacy/clip.h"
#include "roles/federated/privacy/secagg_rules.h"
#include "roles/federated/state.h"
#include "roles/federated/step_name.h"

enum { NAP_MS = 100, WITNESS_WAIT_S = 300, READER_BYTES_MAX = 256 << 20 };

/* ---- opening ---- */

struct gm_budget_log *gm_site_budget_log_find(struct gm_site *site, const char *name)
{
    for (size_t i = 0; i < site->budget_count; i++) {
        if (strcmp(site->budgets[i].name, name) == 0)
            return &site->budgets[i].ledger;
    }
    return NULL;
}

static enum gm_status ledger_open(struct gm_site *site, const char *name, struct gm_error *err)
{
    if (gm_site_budget_log_find(site, name) != NULL)
        return GM_OK;
    struct gm_site_budget *budget = &site->budgets[site->budget_count];
    char *folder = gm_site_path(site->dir, "budgets", name);
    enum gm_status status = folder != NULL ? gm_budget_log_open(&budget->ledger, folder, true, err)
                                           : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(folder);
    (void)snprintf(budget->name, sizeof budget->name, "%s", name);
    site->budget_count += status == GM_OK;
    return status;
}

/* Appends a line with the dataset's card and policy summary to the site's public description. */
static void dataset_describe(struct gm_site *site, const struct gm_site_dataset *set)
{
    char card[GM_CARD_TEXT_SIZE], policy[GM_SITE_POLICY_TEXT_SIZE];
    (void)gm_card_text(card, &set->card);
    (void)gm_site_policy_text(policy, &set->policy);
    gm_buf_append(&site->told, card, strlen(card));
    gm_buf_append(&site->told, " ", 1);
    gm_buf_append(&site->told, policy, strlen(policy));
    gm_buf_append(&site->told, "\n", 1);
}

static enum gm_status dataset_open_and_register(void *ctx, const char *name, struct gm_error *err)
{
    struct gm_site *site = ctx;
    if (site->set_count == GM_SITE_DATASETS_MAX)
        return gm_error_set(err, GM_LIMIT, "%s: more than %d datasets", site->dir,
                            GM_SITE_DATASETS_MAX);
    struct gm_site_dataset *set = &site->sets[site->set_count];
    GM_TRY(gm_site_dataset_open(site->dir, name, site->store, set, err));
    if (set->card.hides)
        GM_TRY(gm_site_key_load(site->dir, &site->key, err));
    site->roots[site->set_count++] = set->root;
    dataset_describe(site, set);
    return ledger_open(site, set->policy.budget, err);
}

static enum gm_status unused_budget_open(void *ctx, const char *name, struct gm_error *err)
{
    struct gm_site *site = ctx;
    if (gm_site_budget_log_find(site, name) != NULL)
        return GM_OK;
    struct gm_budget_log *all = gm_mem_resize(site->retired, site->retired_count + 1, sizeof *all);
    if (all == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    site->retired = all;
    char *folder = gm_site_path(site->dir, "budgets", name);
    const enum gm_status status =
        folder != NULL ? gm_budget_log_open(&all[site->retired_count], folder, false, err)
                       : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(folder);
    site->retired_count += status == GM_OK;
    /* A budget without a log has never been used. */
    return status == GM_NOT_FOUND ? GM_OK : status;
}

static bool uses_secure_aggregation(const struct gm_site *site)
{
    bool any = false;
    for (size_t i = 0; i < site->set_count; i++)
        any = any || site->sets[i].card.hides;
    return any;
}

static enum gm_status store_and_datasets_open(struct gm_site *site, struct gm_error *err)
{
    char *blobs = gm_path_join(site->dir, "blobs");
    enum gm_status status = blobs != NULL ? gm_blob_store_open(blobs, 0, &site->store, err)
                                          : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(blobs);
    GM_TRY(status);
    GM_TRY(gm_site_datasets_list(site->dir, dataset_open_and_register, site, err));
    return uses_secure_aggregation(site)
               ? gm_site_budgets_list(site->dir, unused_budget_open, site, err)
               : GM_OK;
}

static enum gm_status dataset_found_note(void *ctx, const char *name, struct gm_error *err)
{
    (void)name;
    (void)err;
    *(bool *)ctx = true;
    return GM_OK;
}

enum gm_status gm_site_open(const char *dir, struct gm_site **out, struct gm_error *err)
{
    bool any = false;
    char *private_dir = gm_path_join(dir, "private");
    *out = NULL;
    if (private_dir == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_site_change_settle(private_dir, err);
    if (status == GM_OK)
        status = gm_site_datasets_list(private_dir, dataset_found_note, &any, err);
    struct gm_site *site = status == GM_OK && any ? gm_mem_new(1, sizeof *site) : NULL;
    if (site == NULL) {
        gm_mem_free(private_dir);
        return status == GM_OK && any ? gm_error_set(err, GM_NO_MEMORY, "not enough memory")
                                      : status;
    }
    site->dir = private_dir;
    gm_buf_init(&site->told, SIZE_MAX);
    (void)pthread_mutex_init(&site->lock, NULL);
    (void)pthread_mutex_init(&site->texts_lock, NULL);
    status = store_and_datasets_open(site, err);
    if (status == GM_OK)
        *out = site;
    else
        gm_site_close(site);
    return status;
}

void gm_site_close(struct gm_site *site)
{
    if (site == NULL)
        return;
    for (size_t i = 0; i < GM_SITE_TEXTS_MAX; i++)
        gm_site_texts_fini(&site->texts[i]);
    for (size_t i = 0; i < site->set_count; i++)
        gm_site_dataset_close(&site->sets[i]);
    for (size_t i = 0; i < site->budget_count; i++)
        gm_budget_log_close(&site->budgets[i].ledger);
    for (size_t i = 0; i < site->retired_count; i++)
        gm_budget_log_close(&site->retired[i]);
    gm_mem_free(site->retired);
    gm_blob_store_close(site->store);
    (void)pthread_mutex_destroy(&site->lock);
    (void)pthread_mutex_destroy(&site->texts_lock);
    gm_buf_fini(&site->told);
    gm_key_wipe(&site->key);
    gm_mem_free(site->dir);
    gm_mem_free(site);
}

struct gm_bytes gm_site_told(const struct gm_site *site)
{
    return site == NULL ? (struct gm_bytes){NULL, 0} : gm_buf_view(&site->told);
}

const struct gm_hash *gm_site_roots(const struct gm_site *site, size_t *count)
{
    *count = site == NULL ? 0 : site->set_count;
    return site == NULL ? NULL : site->roots;
}

/* ---- texts ---- */

static uint64_t task_sequence_length(const struct gm_task *task)
{
    uint64_t seq = 0;
    for (uint32_t i = 0; i < task->input_count; i++) {
        const struct gm_task_input *input = &task->inputs[i];
        if (input->kind == GM_TASK_INPUT_SLICE && input->slice.desc.rank == 2)
            seq = input->slice.desc.dims[1];
    }
    return seq;
}

static enum gm_status texts_make(const struct gm_site_dataset *set, const struct gm_task *task,
                                 const struct gm_site_place *place, struct gm_site_texts *out,
                                 struct gm_error *err)
{
    struct gm_buf files;
    gm_buf_init(&files, READER_BYTES_MAX);
    enum gm_status status = place->source.program(place->source.ctx, &task->reader, &files, err);
    if (status == GM_OK && task_sequence_length(task) == 0)
        status = gm_error_set(err, GM_INVALID, "private data: texts, and a program for numbers");
    if (status == GM_OK)
        status = gm_site_texts_make(set, gm_buf_view(&files), task_sequence_length(task),
                                    place->log, out, err);
    out->reader = task->reader;
    gm_buf_fini(&files);
    return status;
}

/* Returns the cached tokenization for this task, or else an unused cache slot, or else NULL. */
static struct gm_site_texts *texts_find(struct gm_site *site, const struct gm_site_dataset *set,
                                        const struct gm_task *task)
{
    struct gm_site_texts *idle = NULL;
    for (size_t i = 0; i < GM_SITE_TEXTS_MAX; i++) {
        struct gm_site_texts *texts = &site->texts[i];
        if (gm_hash_equal(&texts->set, &set->root) &&
            gm_hash_equal(&texts->reader, &task->reader) &&
            texts->seq == task_sequence_length(task))
            return texts;
        idle = texts->users == 0 && (idle == NULL || idle->first != NULL) ? texts : idle;
    }
    return idle;
}

enum gm_status gm_site_texts_acquire(struct gm_site *site, const struct gm_site_dataset *set,
                                     const struct gm_task *task, const struct gm_site_place *place,
                                     struct gm_site_texts **out, struct gm_error *err)
{
    enum gm_status status = GM_OK;
    (void)pthread_mutex_lock(&site->texts_lock);
    struct gm_site_texts *texts = texts_find(site, set, task);
    if (texts == NULL) {
        status = gm_error_set(err, GM_BUSY, "private data: texts of too many jobs at once");
    } else if (texts->first == NULL || !gm_hash_equal(&texts->reader, &task->reader) ||
               !gm_hash_equal(&texts->set, &set->root) ||
               texts->seq != task_sequence_length(task)) {
        gm_site_texts_fini(texts);
        status = texts_make(set, task, place, texts, err);
    }
    if (texts != NULL && status == GM_OK) {
        texts->users++;
        *out = texts;
    }
    (void)pthread_mutex_unlock(&site->texts_lock);
    return status;
}

void gm_site_texts_release(struct gm_site *site, struct gm_site_texts *texts)
{
    if (texts == NULL)
        return;
    (void)pthread_mutex_lock(&site->texts_lock);
    texts->users--;
    (void)pthread_mutex_unlock(&site->texts_lock);
}

/* ---- what is allowed ---- */

static bool program_allowed(const struct gm_site_policy *policy, const struct gm_hash *program)
{
    bool allowed = policy->program_count == 0;
    for (size_t i = 0; i < policy->program_count; i++)
        allowed = allowed || gm_hash_equal(&policy->programs[i], program);
    return allowed;
}

static uint64_t steps_done(const struct gm_budget_log *ledger, const struct gm_hash *set)
{
    uint64_t count = 0;
    for (size_t i = 0; i < ledger->count; i++)
        count += gm_hash_equal(&ledger->entries[i].set, set);
    return count;
}

enum gm_status gm_site_policy_check(const struct gm_site_dataset *set, const struct gm_task *task,
                                    struct gm_error *err)
{
    const struct gm_site_policy *policy = &set->policy;
    char hex[GM_HASH_HEX_SIZE];
    const uint64_t people = gm_card_people_count(&set->card);
    const uint64_t most = policy->people < people ? policy->people : people;
    if (!program_allowed(policy, &task->program))
        return gm_error_set(err, GM_REFUSED, "dataset \"%s\": its policy does not name program %s",
                            set->card.name, gm_hash_hex(hex, &task->program));
    GM_TRY(gm_site_secagg_check(set, &task->sum, err));
    if (task->iterations > most)
        return gm_error_set(err, GM_REFUSED,
                            "dataset \"%s\": %u people a step, its policy allows %llu",
                            set->card.name, task->iterations, (unsigned long long)most);
    return GM_OK;
}

/* Returns the budget log's name for local step `number` of a task. Step 0 has the task's name. */
static struct gm_hash local_step_budget_id(const struct gm_hash *step, uint64_t number)
{
    struct {
        struct gm_hash step;
        uint8_t number[8];
    } text = {.step = *step};
    gm_store_u64(text.number, number);
    return number == 0 ? *step
                       : gm_blake3_derive("gradmill 2026-12-24 local step of private data 1", &text,
                                          sizeof text);
}

/* Charges a task's steps to the privacy budget, either all or none. The caller holds the lock. */
static enum gm_status budget_charge(struct gm_budget_log *ledger, const struct gm_site_dataset *set,
                                    const struct gm_spending *step, uint64_t count,
                                    struct gm_error *err)
{
    const struct gm_site_policy *policy = &set->policy;
    struct gm_rdp after = ledger->budget;
    struct gm_spending due[GM_LOCAL_STEPS_MAX];
    size_t due_count = 0;
    for (uint64_t i = 0; i < count; i++) {
        struct gm_spending *next = &due[due_count];
        *next = *step;
        next->step = local_step_budget_id(&step->step, i);
        if (gm_budget_log_find(ledger, &next->step) != NULL)
            continue;
        gm_rdp_add(&after, &next->cost);
        due_count++;
    }
    if (due_count == 0)
        return GM_OK;
    if (policy->steps > 0 && steps_done(ledger, &set->root) + due_count > policy->steps)
        return gm_error_set(err, GM_REFUSED, "dataset \"%s\": its %llu steps are done",
                            set->card.name, (unsigned long long)policy->steps);
    const double epsilon = gm_rdp_epsilon(&after, policy->delta, policy->epsilon);
    if (!(epsilon <= policy->epsilon))
        return gm_error_set(err, GM_REFUSED,
                            "dataset \"%s\": the privacy budget \"%s\" is spent: epsilon would be "
                            "%.4f, allowed are %.4f",
                            set->card.name, policy->budget, epsilon, policy->epsilon);
    return gm_budget_log_add(ledger, due, due_count, err);
}

/* Hashes what identifies a step and determines its noise. A step with per-record seeds gets a hash
   of its own, because earlier releases give every record the task's seed. If the step were repeated
   with other seeds but the same noise, subtracting the two results would cancel the noise. */
static bool task_and_noise_hash(const struct gm_task *task, const struct gm_site_step *step,
                                struct gm_hash *out)
{
    struct {
        struct gm_hash task;
        uint8_t deviation[8];
    } text;
    gm_store_u64(text.deviation, step->deviation);
    if (gm_task_hash(task, &text.task) != GM_OK)
        return false;
    *out = gm_blake3_derive(step->seeded ? "gradmill 2027-01-04 seeded step of private data 1"
                                         : "gradmill 2026-12-24 step of private data 1",
                            &text, sizeof text);
    return true;
}

/* Fixes the step's records and charges it to the budget. The caller holds the lock, or two devices
   could run the same task on different records. */
static enum gm_status step_charge_to_budget(struct gm_budget_log *ledger,
                                            const struct gm_site_dataset *set,
                                            const struct gm_task *task, const struct gm_log *log,
                                            struct gm_site_step *step, struct gm_error *err)
{
    struct gm_error fault = {0};
    struct gm_hash asked;
    if (!task_and_noise_hash(task, step, &asked))
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = gm_site_appended_read(
        set->folder, &set->card.commitment, set->people, set->policy.columns.count,
        gm_site_step_appended_count(set, &asked, ledger), &step->joined, &fault);
    GM_TRY(gm_site_error_redact(log, status, &fault, "later records", err));
    step->name = gm_site_step_name(set, &asked, &step->joined);
    const struct gm_spending spending = {
        .step = step->name, .set = set->root, .cost = step->cost, .unix_s = gm_clock_unix_s()};
    return budget_charge(ledger, set, &spending, gm_site_step_count(task), err);
}

enum gm_status gm_site_task_admit(struct gm_site *site, const struct gm_site_dataset *set,
                                  const struct gm_task *task, bool seeded, const struct gm_log *log,
                                  struct gm_site_step *out, struct gm_error *err)
{
    const uint64_t people = gm_card_people_count(&set->card);
    *out = (struct gm_site_step){.expected = task->iterations, .seeded = seeded};
    GM_TRY(gm_site_policy_check(set, task, err));
    out->slots = gm_rdp_padded_batch_size(out->expected, people, &out->cost.lost);
    out->deviation = (uint64_t)(set->policy.noise * GM_CLIP_UNIT + 1);
    out->cost.rate = (double)out->expected / (double)people;
    out->cost.noise = set->policy.noise;
    (void)pthread_mutex_lock(&site->lock);
    const enum gm_status status = step_charge_to_budget(
        gm_site_budget_log_find(site, set->policy.budget), set, task, log, out, err);
    (void)pthread_mutex_unlock(&site->lock);
    return status;
}

enum gm_status gm_site_witness_await(struct gm_site *site, const struct gm_site_dataset *set,
                                     const struct gm_device *device, struct gm_error *err)
{
    const struct gm_site_policy *policy = &set->policy;
    for (uint64_t ms = 0; policy->witness != NULL; ms += NAP_MS) {
        (void)pthread_mutex_lock(&site->lock);
        const enum gm_status status =
            gm_budget_log_witness_check(gm_site_budget_log_find(site, policy->budget),
                                        policy->witness, policy->checkpoint, err);
        (void)pthread_mutex_unlock(&site->lock);
        if (status != GM_BUSY)
            return status;
        if (ms >= WITNESS_WAIT_S * 1000)
            return gm_error_set(err, GM_TIMEOUT,
                                "%s: the witness has not signed what was spent for %d s",
                                policy->checkpoint, WITNESS_WAIT_S);
        if (gm_device_is_stopped(device))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        gm_clock_wait_ms(NAP_MS);
    }
    return GM_OK;
}
