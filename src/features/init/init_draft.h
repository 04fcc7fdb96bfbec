/* A job file that `init` has not written yet, and the choices that go into it. A field that the
   user has set is never chosen. */
#ifndef GM_INIT_INIT_DRAFT_H
#define GM_INIT_INIT_DRAFT_H

#include "features/call/context.h"
#include "training/trainer/compose/compose.h"

/* The caller sets the first three fields, and zeroes the others. */
struct gm_draft {
    struct gm_call *call;
    const char *path;
    struct gm_blob_store *store;
    json_t *job;
    json_t *choices; /* Maps each chosen field to a sentence that explains its value. */
    /* gm_draft_begin sets the next six members. */
    /* Snapshots from before any choice that depends on the devices. */
    json_t *begun_job, *begun_choices;
    /* The draft failed because the data must first be converted to JSON Lines. */
    bool needs_conversion;
    bool unreadable; /* No training objective can read the records. */
    bool is_tuned;   /* The base is a fine-tuned model, so its weights must not be rounded. */
    /* gm_draft_adapt_to_devices sets the remaining members. */
    char *text;
    struct gm_composed composed; /* The job, composed only as far as planning its memory needs. */
    /* If only a "seq" that truncates too many records would fit, this describes that loss. */
    char cost[GM_ERROR_TEXT_SIZE];
};

/* How well a job fits a device's memory, from the best to the worst. */
enum gm_draft_fit { GM_DRAFT_FITS, GM_DRAFT_OFFLOADS, GM_DRAFT_TOO_LARGE };

/* How many times as fast as in f32 a step is in int8. The first is measured
   (bench/results/accuracy.md), and the second calculated for a T4 (bench/results/gpu.md). */
static constexpr double GM_INT8_GAIN_OF_DOTS = 1.9;
static constexpr double GM_INT8_GAIN_OF_TENSOR_CORES = 3.3;

/* The devices that the job is for. This is all that the draft's choices know about the hardware. */
struct gm_draft_target {
    const char *name;
    bool remote;            /* The devices belong to other machines. */
    enum gm_profile native; /* The numerics profile of the tensor cores, as in struct gm_device. */
    double int8_gain;    /* int8 would be about this many times as fast. 0: it would gain little. */
    uint32_t card_count; /* How many GPUs could share a step; 0 or 1 means one device. */
    const char *cards_hint; /* Tells the user which option enables those GPUs; may be NULL. */
    enum gm_status (*holds)(const void *ctx, const struct gm_composed *composed,
                            enum gm_draft_fit *out, struct gm_error *err);
    const void *ctx;
};

/* Starts a draft with the choices that follow from the model and the data (init_data.c). `base` may
   be an adapter. It and `data` are relative to the working directory. */
enum gm_status gm_draft_begin(struct gm_draft *draft, const char *base, const char *data,
                              struct gm_error *err) GM_MUST_USE;
/* Makes the choices that depend on the target devices, and replaces those for any earlier target.
   The data is tokenized only on the first call. */
enum gm_status gm_draft_adapt_to_devices(struct gm_draft *draft,
                                         const struct gm_draft_target *target,
                                         enum gm_draft_fit *fit, struct gm_error *err) GM_MUST_USE;
void gm_draft_fini(struct gm_draft *draft);

/* ---- helpers for the source files that make choices ---- */

/* These get and set a field of the draft job. `section` is NULL for a top-level field. gm_draft_set
   takes ownership of `value`. */
json_t *gm_draft_get(const struct gm_draft *draft, const char *section, const char *field);
enum gm_status gm_draft_set(struct gm_draft *draft, const char *section, const char *field,
                            json_t *value, struct gm_error *err) GM_MUST_USE;
void gm_draft_choice_explain(struct gm_draft *draft, const char *field, const char *format, ...)
    GM_PRINTF(3, 4);
/* Returns the draft job as allocated JSON text, or NULL if memory runs out. */
char *gm_draft_text(const struct gm_draft *draft) GM_MUST_USE;
/* Rebuilds draft->text and draft->composed from the current job, and reports how it fits the
   target. If the job cannot be composed, both are unchanged. */
enum gm_status gm_draft_fit_check(struct gm_draft *draft, const struct gm_draft_target *target,
                                  enum gm_draft_fit *fit, struct gm_error *err) GM_MUST_USE;

#endif
