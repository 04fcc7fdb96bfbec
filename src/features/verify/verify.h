/* The checks that gradmill_verify runs on each kind of file. A valid file always gives the call a
   JSON result, even if it turns out not to be trusted. */
#ifndef GM_VERIFY_VERIFY_H
#define GM_VERIFY_VERIFY_H

#include "features/buying/buyer.h"
#include "foundations/base/bytes.h"
#include "foundations/trust/key.h"

/* clang-format off */
#define GM_VERIFY_REPLAY_OPTION                                                                    \
    {"--replay", "all|N",                                                                          \
     "for a result, all: train it again; for a job: recompute N stored results, sampled on this "  \
     "machine", "0"}
#define GM_VERIFY_JOB_OPTIONS                                                                      \
    GM_VERIFY_REPLAY_OPTION,                                                                       \
    {"--job", "FILE", "for a job: the job file that it must have come from", NULL}
/* clang-format on */

/* The options of gradmill_job_verify. */
extern const struct gm_option gm_verify_job_options[];

struct gm_verify {
    struct gm_call *call;
    const char *path;
    size_t key_count; /* how many keys were given with --key */
    struct gm_key_public keys[GM_ARGS_VALUES_MAX];
};

bool gm_verify_key_is_listed(const struct gm_verify *verify, const struct gm_key_public *key);
/* Adds the field "proves" to `result`, and makes that the call's result. It takes ownership of
   `result`. */
enum gm_status gm_verify_outcome_set(const struct gm_verify *verify, json_t *result,
                                     const char *proves, struct gm_error *err) GM_MUST_USE;

/* Verifies a fraud proof. If --key was given, the accused worker must be among those keys. */
enum gm_status gm_verify_fraud(const struct gm_verify *verify, struct gm_bytes proof,
                               struct gm_error *err) GM_MUST_USE;
/* Verifies a signed hardware report. If --key was given, those keys must include its signer, or a
   broker to which it proved its capacity. */
enum gm_status gm_verify_report(const struct gm_verify *verify, struct gm_bytes report,
                                struct gm_error *err) GM_MUST_USE;
/* Verifies a folder of signed tokens, lease by lease. Returns GM_UNTRUSTED if --key was given and a
   broker is not among those keys, or if a broker's signed statements contradict each other. */
enum gm_status gm_verify_token_folder(const struct gm_verify *verify,
                                      struct gm_error *err) GM_MUST_USE;

/* Returns whether an option is given that applies only to verifying a trained model. */
bool gm_verify_asks_for_result(const struct gm_args *args);
bool gm_verify_has_model(const char *folder);
bool gm_verify_has_record(const char *folder);
/* Returns whether the operand is not a path, but the ORG/NAME of a pulled model or adapter. */
bool gm_verify_is_pulled(const char *operand);
/* Adds the command that would pull a missing operand to the error, and returns GM_NOT_FOUND. */
enum gm_status gm_verify_pull_hint_append(const char *operand, struct gm_error *err) GM_MUST_USE;
/* Returns GM_NOT_FOUND if the folder belongs to a run that has no result yet, or to a sweep. */
enum gm_status gm_verify_run_finished_check(const char *folder, struct gm_error *err) GM_MUST_USE;
/* Checks a folder or a pulled model against its provenance.json. If that is well-formed, the call
   gets a JSON result even on failure, which says what was verified until then. */
enum gm_status gm_verify_result_folder(struct gm_call *call, const char *operand,
                                       struct gm_error *err) GM_MUST_USE;
/* Gets the broker's report on the checks of the job whose id is `buyer->value`. If the job's
   weights are in doubt, it returns GM_UNTRUSTED, and still sets the call's result. */
enum gm_status gm_verify_job_report(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;

#endif
