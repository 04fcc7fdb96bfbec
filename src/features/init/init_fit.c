#include "features/init/init_fit.h"

#include <inttypes.h>

#include "features/init/init_shards.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/model/job/job_base.h"
#include "training/trainer/compose/compose_documents.h"

enum {
    SEQ_LEAST = 128,
    /* The search for a sequence length uses multiples of 16, and stops within a sixteenth. */
    SEQ_UNIT = 16,
    TRIALS_KEPT = 64,
};

/* Changes to try on the draft job. A member that is 0 leaves that setting alone. */
struct change {
    uint64_t seq;
    uint32_t shards;
    bool quantize;
};

struct trial {
    struct change change;
    enum gm_draft_fit fit;
    /* Larger numbers of shards to try; empty if the change sets the shards. */
    struct gm_init_shards_list more;
};

struct fitting {
    struct gm_draft *draft;
    const struct gm_draft_target *target;
    json_t *job; /* The job before any change. */
    /* The number of shards must be a multiple of this; 0 means that it is fixed. */
    uint32_t shards_unit;
    bool quantizes;
    /* A cache, since each trial takes a second for an 8B model. */
    struct trial trials[TRIALS_KEPT];
    size_t trial_count;
};

/* ---- trials ---- */

static enum gm_status change_apply_and_check_fit(const struct fitting *f, struct change change,
                                                 enum gm_draft_fit *fit, struct gm_error *err)
{
    struct gm_draft *draft = f->draft;
    json_decref(draft->job);
    draft->job = json_deep_copy(f->job);
    if (atomic_load(draft->call->cancelled))
        return GM_CANCELLED;
    if (change.quantize)
        GM_TRY(gm_draft_set(draft, "model", "quantize", json_string("nf4"), err));
    if (change.seq != 0)
        GM_TRY(gm_draft_set(draft, "train", "seq", json_integer((json_int_t)change.seq), err));
    if (change.shards != 0)
        GM_TRY(gm_init_shards_set(draft, change.shards, err));
    return gm_draft_fit_check(draft, f->target, fit, err);
}

/* Caches a trial. If the draft does not fit, this also lists the numbers of shards to try next. */
static enum gm_status fit_trial_cache(struct fitting *f, struct trial *trial, struct gm_error *err)
{
    if (trial->change.shards == 0 && trial->fit != GM_DRAFT_FITS && f->shards_unit != 0)
        GM_TRY(gm_init_shards_list(&f->draft->composed, f->shards_unit, &trial->more, err));
    f->trials[f->trial_count++ % TRIALS_KEPT] = *trial;
    return GM_OK;
}

/* Tests how the job fits with a change, or finds that in the cache. A change that makes the job
   invalid, such as a "seq" that drops all records, counts as not fitting. */
static enum gm_status fit_trial_find_or_run(struct fitting *f, struct change change,
                                            struct trial *out, struct gm_error *err)
{
    for (size_t i = 0; i < gm_u64_min(f->trial_count, TRIALS_KEPT); i++) {
        *out = f->trials[i];
        if (out->change.seq == change.seq && out->change.shards == change.shards &&
            out->change.quantize == change.quantize)
            return GM_OK;
    }
    *out = (struct trial){.change = change, .fit = GM_DRAFT_TOO_LARGE};
    const enum gm_status status = change_apply_and_check_fit(f, change, &out->fit, err);
    if (status == GM_OK)
        return fit_trial_cache(f, out, err);
    return status == GM_CANCELLED || status == GM_NO_MEMORY ? status : GM_OK;
}

/* Searches for a number of shards with which the change fits at least as well as `needed`. It finds
   the smallest if `fewest` is set, and otherwise any. */
static enum gm_status shards_find(struct fitting *f, enum gm_draft_fit needed, bool fewest,
                                  struct change *change, bool *found, struct gm_error *err)
{
    struct trial own, trial;
    GM_TRY(fit_trial_find_or_run(f, *change, &own, err));
    *found = own.fit <= needed;
    for (uint32_t low = 0, high = *found ? 0 : own.more.count; low < high;) {
        const uint32_t at = *found ? low + (high - low) / 2 : high - 1;
        GM_TRY(fit_trial_find_or_run(
            f, (struct change){change->seq, own.more.shards[at], change->quantize}, &trial, err));
        if (trial.fit > needed) {
            low = at + 1;
            continue;
        }
        *change = trial.change;
        *found = true;
        high = fewest ? at : 0;
    }
    return GM_OK;
}

/* Tries the remedies that truncate no more records, in order: more shards, quantization, and host
   memory. */
static enum gm_status mildest_change_find(struct fitting *f, uint64_t seq, struct change *out,
                                          bool *found, struct gm_error *err)
{
    *found = false;
    for (int step = 0; step < 3 && !*found; step++) {
        *out = (struct change){.seq = seq, .quantize = step > 0 && f->quantizes};
        GM_TRY(shards_find(f, step < 2 ? GM_DRAFT_FITS : GM_DRAFT_OFFLOADS, true, out, found, err));
    }
    return GM_OK;
}

/* ---- the length of samples ---- */

static uint64_t records_cut_count(const struct fitting *f, uint64_t seq)
{
    const struct gm_seq_loss loss = gm_composed_seq_loss(&f->draft->composed, seq);
    return loss.truncated + loss.dropped;
}

/* Returns the smallest sequence length from `low` to `high` that truncates or drops at most
   `records` records. */
static uint64_t shortest_seq_within_loss(const struct fitting *f, uint64_t records, uint64_t low,
                                         uint64_t high)
{
    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;
        if (records_cut_count(f, middle) <= records)
            high = middle;
        else
            low = middle + 1;
    }
    return high;
}

static enum gm_status seq_fits(struct fitting *f, uint64_t seq, bool *fits, struct gm_error *err)
{
    struct change change = {.seq = seq, .quantize = f->quantizes};
    return shards_find(f, GM_DRAFT_OFFLOADS, false, &change, fits, err);
}

/* Finds about the largest "seq" below `high` that fits, or 0. `first` is tried first. */
static enum gm_status longest_fitting_seq_find(struct fitting *f, uint64_t first, uint64_t high,
                                               uint64_t *out, struct gm_error *err)
{
    uint64_t low = SEQ_LEAST - SEQ_UNIT;
    *out = 0;
    for (uint64_t seq = first; seq > low && seq < high;) {
        bool fits;
        GM_TRY(seq_fits(f, seq, &fits, err));
        if (fits)
            *out = low = seq;
        else
            high = seq;
        if (high - low <= low / SEQ_UNIT)
            break;
        seq = (low + high) / 2 / SEQ_UNIT * SEQ_UNIT;
    }
    return GM_OK;
}

/* Looks for a shorter sequence length that fits and truncates few records. If some are truncated
   anyway, it takes the shortest length that loses no others, so that they do not set the length for
   all. */
static enum gm_status shorter_seq_choose(struct fitting *f, uint64_t own, struct change *out,
                                         bool *found, struct gm_error *err)
{
    const struct gm_composed *composed = &f->draft->composed;
    const uint64_t allowed =
        gm_u64_max(gm_composed_seq_loss(composed, own).records * GM_SEQ_LOSS_PERCENT / 100,
                   records_cut_count(f, own));
    char loss[GM_SEQ_LOSS_CHARS];
    uint64_t seq;
    GM_TRY(longest_fitting_seq_find(
        f, gm_u64_min(shortest_seq_within_loss(f, allowed, SEQ_LEAST, own), own - 1), own, &seq,
        err));
    if (seq == 0)
        return GM_OK;
    const uint64_t lost = records_cut_count(f, seq);
    if (lost > allowed) {
        gm_text_append(f->draft->cost, sizeof f->draft->cost,
                       "with --set train.seq=%" PRIu64 ", which %s", seq,
                       gm_seq_loss_text(loss, gm_composed_seq_loss(composed, seq)));
        return GM_OK;
    }
    const uint64_t usual = gm_u64_min(seq, gm_job_batched_seq(composed->model, 0));
    if (lost > 0)
        GM_TRY(
            mildest_change_find(f, shortest_seq_within_loss(f, lost, usual, seq), out, found, err));
    return *found ? GM_OK : mildest_change_find(f, seq, out, found, err);
}

/* ---- the choice ---- */

static void change_explain(const struct fitting *f, struct change change, enum gm_draft_fit fit)
{
    struct gm_draft *draft = f->draft;
    const char *name = f->target->name;
    char loss[GM_SEQ_LOSS_CHARS];
    if (change.shards != 0)
        gm_draft_choice_explain(draft, "shards", "%u, because fewer do not fit the memory of %s",
                                change.shards, name);
    if (change.quantize)
        gm_draft_choice_explain(draft, "quantize",
                                "nf4, because the base does not fit the memory of %s otherwise",
                                name);
    if (fit == GM_DRAFT_OFFLOADS)
        gm_draft_choice_explain(draft, "memory",
                                "the job fits %s only with host memory, which is slower", name);
    if (change.seq != 0)
        gm_draft_choice_explain(
            draft, "seq", "%" PRIu64 ", so that the job fits the memory of %s; that %s", change.seq,
            name, gm_seq_loss_text(loss, gm_composed_seq_loss(&draft->composed, change.seq)));
}

static enum gm_status change_choose(struct fitting *f, enum gm_draft_fit *fit, struct gm_error *err)
{
    const struct gm_job *job = f->draft->composed.job;
    const uint64_t seq = job->data.batched && job->train.seq_open ? job->train.seq : 0;
    struct change change;
    bool found;
    GM_TRY(fit_trial_cache(f, &(struct trial){.fit = *fit}, err));
    GM_TRY(mildest_change_find(f, 0, &change, &found, err));
    if (!found && seq > SEQ_LEAST)
        GM_TRY(shorter_seq_choose(f, seq, &change, &found, err));
    if (!found)
        change = (struct change){.quantize = f->quantizes};
    GM_TRY(change_apply_and_check_fit(f, change, fit, err));
    change_explain(f, change, *fit);
    return GM_OK;
}

/* The base is not quantized if the job continues an adapter, which needs the base that it was
   trained on, or if it is a fine-tuned model, whose training the rounding can undo. */
enum gm_status gm_draft_shrink(struct gm_draft *draft, const struct gm_draft_target *target,
                               bool shards_open, enum gm_draft_fit *fit, struct gm_error *err)
{
    const struct gm_job *job = draft->composed.job;
    const struct gm_model *base = draft->composed.model->base;
    const uint64_t cards = gm_u64_min(target->card_count, job->train.shards);
    const uint64_t replicas = job->train.diloco.outer.replicas;
    struct fitting f = {
        .draft = draft,
        .target = target,
        .job = json_deep_copy(draft->job),
        .shards_unit = shards_open ? (uint32_t)(replicas > 0 ? replicas : gm_u64_max(cards, 1)) : 0,
        .quantizes = base != NULL && !gm_model_is_quantized(base) && job->from == NULL &&
                     !draft->is_tuned && gm_job_keeps_types(job)};
    const enum gm_status status = f.job != NULL
                                      ? change_choose(&f, fit, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    json_decref(f.job);
    return status;
}
