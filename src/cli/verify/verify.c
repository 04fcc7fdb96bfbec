/* gradmill verify: what a token says, what that proves, and whether its signer is trusted. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "api/device.h"
#include "api/job_options.h"
#include "base/file.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "cli/verify/token_text.h"
#include "cli/verify/verify_fraud.h"
#include "cli/verify/verify_job.h"
#include "cli/verify/verify_papers.h"
#include "cli/verify/verify_report.h"
#include "hw/report.h"
#include "proof/fraud.h"
#include "trust/cose.h"

enum { VERIFY_KEYS_MAX = GM_ARGS_VALUES_MAX };

struct verify {
    const char *path;
    bool json;
    size_t key_count; /* named with --key */
    struct gm_key_public keys[VERIFY_KEYS_MAX];
};

/* From the command line alone: for other verbs GRADMILL_KEY is a secret key, which is not who a
   person trusts. */
static enum gm_status keys_read(const struct gm_args *args, struct verify *verify,
                                struct gm_error *err)
{
    for (size_t i = 0; i < args->repeat_count; i++) {
        if (strcmp(args->repeats[i].name, "--key") != 0)
            continue;
        GM_TRY(gm_key_public_load(&verify->keys[verify->key_count++], args->repeats[i].value, err));
    }
    return GM_OK;
}

static bool signer_named(const struct verify *verify, const struct gm_key_public *signer)
{
    for (size_t i = 0; i < verify->key_count; i++) {
        if (gm_key_public_equal(&verify->keys[i], signer))
            return true;
    }
    return false;
}

/* Says why bytes are no token at all. */
static enum gm_status not_a_token(const char *path, struct gm_bytes bytes, struct gm_error *err)
{
    struct gm_cose cose;
    enum gm_status status = gm_cose_parse(&cose, bytes, err);
    if (status == GM_OK)
        return gm_error_set(err, GM_INVALID,
                            "%s: a signed message of type \"%s\", no token of ours", path,
                            cose.typ);
    return gm_error_at(err, status, "%s: not a token", path);
}

static enum gm_status report(const struct verify *verify, struct gm_bytes bytes,
                             struct gm_error *err)
{
    struct gm_token_text token;
    if (gm_fraud_recognise(bytes))
        return gm_verify_fraud(verify->path, bytes, verify->json, verify->keys, verify->key_count,
                               err);
    if (gm_report_recognise(bytes))
        return gm_verify_report(verify->path, bytes, verify->json, verify->keys, verify->key_count,
                                err);
    if (gm_token_kind_of(bytes) == GM_TOKEN_UNKNOWN)
        return not_a_token(verify->path, bytes, err);
    enum gm_status status = gm_token_text_open(&token, bytes, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "%s: not valid", verify->path);
    bool trusted = signer_named(verify, &token.signer);
    if (verify->json)
        GM_TRY(gm_token_text_json(&token, trusted, err));
    else
        gm_token_text_print(&token, trusted, verify->key_count > 0);
    if (verify->key_count > 0 && !trusted)
        return gm_error_set(err, GM_UNTRUSTED,
                            "%s: valid, but signed by a key that --key does not name",
                            verify->path);
    return GM_OK;
}

/* A job, unless there is a file of that name or it looks like the name of one. */
static bool names_job(const struct gm_args *args)
{
    const char *operand = args->operands[0];
    uint8_t id[GM_ID_BYTES];
    return access(operand, F_OK) != 0 &&
           (gm_hex_decode(id, sizeof id, operand) ||
            (strpbrk(operand, "./") == NULL && gm_market_named(args)));
}

static bool is_folder(const char *path)
{
    struct stat about;
    return stat(path, &about) == 0 && S_ISDIR(about.st_mode);
}

static enum gm_status verify_run(const struct gm_args *args, struct gm_error *err)
{
    if (names_job(args))
        return gm_verify_job(args, err);
    struct verify verify = {.path = args->operands[0], .json = gm_args_has(args, "--json")};
    struct gm_buf bytes;
    GM_TRY(keys_read(args, &verify, err));
    if (is_folder(verify.path))
        return gm_verify_papers(verify.path, gm_args_value(args, "--unpack"), verify.json,
                                verify.keys, verify.key_count, err);
    gm_buf_init(&bytes, GM_FRAUD_BYTES_MAX);
    enum gm_status status = gm_file_read(verify.path, &bytes, err);
    if (status == GM_LIMIT ||
        (status == GM_OK && bytes.size_bytes > GM_TOKEN_BYTES_MAX &&
         !gm_fraud_recognise(gm_buf_view(&bytes)) && !gm_report_recognise(gm_buf_view(&bytes))))
        status = gm_error_set(err, GM_INVALID, "%s: not a token: no token is longer than %d bytes",
                              verify.path, GM_TOKEN_BYTES_MAX);
    if (status == GM_OK)
        status = report(&verify, gm_buf_view(&bytes), err);
    gm_buf_fini(&bytes);
    return status;
}

static const struct gm_option verify_options[] = {
    {"--key", "KEY",
     "a public key that you trust, as a file or 64 hex digits; may be given several times. For a "
     "job: your secret key",
     NULL},
    {"--broker", "ADDRESS", "for a job: the broker's control port, such as tcp://host:7700", NULL},
    {"--broker-key", "KEY", "for a job: the broker's public key, pinned", NULL},
    {"--proxy", "URL", "connect to the broker through this HTTP proxy, or none", NULL},
    {"--replay", "N", "for a job: recompute N stored results, sampled on this machine", "0"},
    {"--job", "FILE", "for a job: the job file that it must have come from", NULL},
    GM_SET_OPTION,
    {"--unpack", "DIR", "for a folder: write each of its tokens into DIR as a separate file", NULL},
    GM_DEVICE_OPTIONS,
    {"--json", NULL, "print one JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

static const char verify_details[] =
    "Files are verified offline. A token is valid if it is strictly encoded and signed by the key "
    "it carries; it is trusted only if you name that key with --key. The exit code is 7 if the "
    "signature is wrong or --key names another signer, and 3 if FILE is not a token "
    "(docs/internals/format-attest.md).\n"
    "\n"
    "For a folder of tokens, such as a worker's DIR/receipts, it prints what they prove together, "
    "lease by lease. The exit code is 7 if the broker's signed statements contradict each other.\n"
    "\n"
    "A fraud proof is recomputed. The exit code is 0 if the fraud is proven, 7 if signatures, "
    "hashes or openings do not match or nothing in it is wrong, and 3 if it is malformed. Here "
    "--key names workers (docs/internals/audits.md).\n"
    "\n"
    "For a benchmark report, it prints the signer, what its proofs of capacity prove and to which "
    "broker, and then its claims. The exit code is 7 if a proof does not hold.\n"
    "\n"
    "Given a job's id and a broker, it reports how the job's results were verified and bounds the "
    "share that may still be wrong. --replay samples results of the last step and recomputes them "
    "on this machine; if it has all of them, it recomputes the job's weights too. The exit code is "
    "7 if a result is wrong or missing.";

const struct gm_verb gm_verb_verify = {
    .text =
        {.name = "verify",
         .usage =
             "FILE|DIR [--key KEY]... [--json] | JOB --broker ADDRESS --broker-key KEY --key FILE",
         .summary = "verify signed tokens, fraud proofs, benchmark reports or a job",
         .details = verify_details,
         .options = verify_options,
         .operands_min = 1,
         .operands_max = 1},
    .run = verify_run,
};
