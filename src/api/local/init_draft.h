/* A job file that `init` has not written yet, and the choices that go into it. A field that the
   user has set is never chosen. */
#ifndef GM_API_LOCAL_INIT_DRAFT_H
#define GM_API_LOCAL_INIT_DRAFT_H

#include "train/compose/compose.h"

/* The caller sets the first two fields, and zeroes the others. */
struct gm_draft {
    const char *path;
    struct gm_blob_store *store;
    json_t *given; /* the job before any choice */
    /* These are set by gm_draft_suit. */
    json_t *job;
    json_t *choices; /* by field, a sentence that explains its value */
    char *text;
    struct gm_composed composed; /* an outline */
};

enum gm_draft_fit { GM_DRAFT_FITS, GM_DRAFT_OFFLOADS, GM_DRAFT_TOO_LARGE };

/* The devices that the job is for. */
struct gm_draft_target {
    const char *name;
    bool remote;            /* they are a broker's */
    enum gm_profile native; /* as in gm_device */
    bool int8_gains;        /* int8 would be much faster there */
    uint32_t card_count;    /* that could share a step; 0 or 1: one device */
    const char *cards_hint; /* how to use them, if that takes an option; may be NULL */
    enum gm_status (*holds)(const void *ctx, const struct gm_composed *composed,
                            enum gm_draft_fit *out, struct gm_error *err);
    const void *ctx;
};

/* `base` and `data` start from the working directory. `settings` has the draft's path. */
enum gm_status gm_draft_begin(struct gm_draft *draft, const char *base, const char *data,
                              const struct gm_job_source *settings,
                              struct gm_error *err) GM_MUST_USE;
/* Makes all choices, in place of those for an earlier target. */
enum gm_status gm_draft_suit(struct gm_draft *draft, const struct gm_draft_target *target,
                             enum gm_draft_fit *fit, struct gm_error *err) GM_MUST_USE;
void gm_draft_fini(struct gm_draft *draft);

#endif
