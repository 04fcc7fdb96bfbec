/* gradmill_verify: the checks of each kind of file. A file that is valid has a
   result, also when it is not trusted. */
#ifndef GM_VERIFY_VERIFY_H
#define GM_VERIFY_VERIFY_H

#include "base/bytes.h"
#include "buyer/buyer.h"
#include "trust/key.h"

/* clang-format off */
#define GM_VERIFY_REPLAY_OPTION                                                                    \
    {"--replay", "all|N",                                                                          \
     "for a result, all: train it again; for a job: recompute N stored results, sampled on this "  \
     "machine", "0"}
#define GM_VERIFY_JOB_OPTIONS                                                                      \
    GM_VERIFY_REPLAY_OPTION,                                                                       \
    {"--job", "FILE", "for a job: the job file that it must have come from", NULL}
/* clang-format on */

/* Of gradmill_job_verify. */
extern const struct gm_option gm_verify_job_options[];

struct gm_verify {
    struct gm_call *call;
    const char *path;
    size_t key_count; /* named with --key */
    struct gm_key_public keys[GM_ARGS_VALUES_MAX];
};

bool gm_verify_names(const struct gm_verify *verify, const struct gm_key_public *key);
/* Takes the result, and adds "proves" to it. */
enum gm_status gm_verify_result(const struct gm_verify *verify, json_t *result, const char *proves,
                                struct gm_error *err) GM_MUST_USE;

/* If keys are named, the accused worker must be among them. */
enum gm_status gm_verify_fraud(const struct gm_verify *verify, struct gm_bytes proof,
                               struct gm_error *err) GM_MUST_USE;
/* If keys are named, the signer must be among them, or a broker to whom something was proven. */
enum gm_status gm_verify_report(const struct gm_verify *verify, struct gm_bytes report,
                                struct gm_error *err) GM_MUST_USE;
/* A folder of tokens, lease by lease. GM_UNTRUSTED if keys are named and a broker is not among
   them, or if a broker's signed statements contradict each other. */
enum gm_status gm_verify_papers(const struct gm_verify *verify, struct gm_error *err) GM_MUST_USE;

/* Whether an option is given that only a result has. */
bool gm_verify_asks_for_result(const struct gm_args *args);
bool gm_verify_has_model(const char *folder);
bool gm_verify_has_record(const char *folder);
/* Whether the operand is no path, but the ORG/NAME of a model or adapter that was pulled. */
bool gm_verify_is_pulled(const char *operand);
/* Adds the command that would pull a missing operand to the error, and returns GM_NOT_FOUND. */
enum gm_status gm_verify_pull_advise(const char *operand, struct gm_error *err) GM_MUST_USE;
/* GM_NOT_FOUND: the folder is that of a run that has no result yet, or of a sweep. */
enum gm_status gm_verify_unfinished_refuse(const char *folder, struct gm_error *err) GM_MUST_USE;
/* Checks a folder or a pulled model against its provenance.json. If that is well-formed, there is a
   result, which says what was established before any failure. */
enum gm_status gm_verify_result_folder(struct gm_call *call, const char *operand,
                                       struct gm_error *err) GM_MUST_USE;
/* The broker's report on the job that is the buyer's `value`. GM_UNTRUSTED, with a result: the
   weights are in doubt. */
enum gm_status gm_verify_job_report(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;

#endif
