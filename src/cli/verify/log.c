/* gradmill log: verifies a broker's transparency log, or cosigns it as a witness. */
#include "cli/verify/log.h"

#include <string.h>

#include "cli/verb.h"
#include "foundations/tlog/files.h"

enum gm_status gm_log_vkey_choose(const struct gm_args *args, struct gm_vkey *out, bool *vouched,
                                  struct gm_error *err)
{
    const char *vkey = gm_args_given(args, "--vkey");
    *vouched = vkey != NULL;
    return *vouched ? gm_vkey_parse(out, vkey, err)
                    : gm_tlog_vkey_read(args->operands[1], out, err);
}

static enum gm_status log_run(const struct gm_args *args, struct gm_error *err)
{
    const char *what = args->operands[0];
    if (args->operand_count > 2 && !gm_args_has(args, "--entries"))
        return gm_error_set(err, GM_USAGE, "unexpected argument \"%s\"", args->operands[2]);
    if (strcmp(what, "key") == 0)
        return args->operand_count == 1
                   ? gm_log_witness(args, err)
                   : gm_error_set(err, GM_USAGE, "unexpected argument \"%s\"", args->operands[1]);
    if (args->operand_count == 1)
        return gm_error_set(err, GM_USAGE,
                            "expected verify or witness, and a log's folder or URL; or key");
    if (strcmp(what, "verify") == 0)
        return gm_log_verify(args, err);
    if (strcmp(what, "witness") == 0)
        return gm_log_witness(args, err);
    return gm_error_set(err, GM_USAGE, "\"%s\": expected verify or witness, or key", what);
}

static const struct gm_option log_options[] = {
    {"--vkey", "VKEY", "the log's verifier key, as NAME+HASH+KEY, from a source that you trust",
     NULL},
    {"--beside", "DIR",
     "verify: the log of another partition, which must match the checkpoints that this log "
     "recorded of it; may be given several times",
     NULL},
    {"--account", "KEY",
     "verify: print this account's balance, day by day (a public key as a file or 64 hex digits)",
     NULL},
    {"--entries", NULL, "verify: look for the entry tokens in FILE..., which may be folders", NULL},
    {"--claims", "DAY",
     "verify: write the payout claims of that day's settlement (such as 2026-12-24), as gradmill "
     "settle does",
     NULL},
    {"--out", "DIR", "verify: the folder for --claims", "settlement"},
    {"--since", "DAY",
     "verify, with --json: list each payout address's total, and its total before that day", NULL},
    {"--state", "DIR", "witness, key: the folder for the witness's key and its last checkpoint",
     NULL},
    {"--follow", NULL, "witness: keep signing whenever the log grows, until stopped", NULL},
    {"--json", NULL, "print one JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

static const char log_details[] =
    "DIR is a copy of the transparency log that a broker publishes (docs/internals/format-log.md), "
    "or its URL, such as http://broker:8080/log/.\n"
    "\n"
    "verify recomputes every hash up to the signed Merkle root, and then every day's balances. If "
    "something is wrong, it names the file or the day and exits with 7. With --entries, each token "
    "must be in the log, and it reports the days for which they are all the entries of an "
    "account.\n"
    "\n"
    "witness checks that the log has only been appended to since the last run, then cosigns its "
    "checkpoint and prints it. It exits with 7 if history was rewritten.\n"
    "\n"
    "key prints the witness's public key, for a site's policy (docs/reference/privacy.md).";

const struct gm_verb gm_verb_log = {
    .text = {.name = "log",
             .usage = "verify DIR [--vkey VKEY] [--account KEY] [--claims DAY] [--entries FILE...] "
                      "| witness DIR "
                      "--state DIR [--follow] | key --state DIR",
             .summary = "verify a broker's transparency log, or cosign it as a witness",
             .details = log_details,
             .options = log_options,
             .operands_min = 1,
             .operands_max = GM_ARGS_VALUES_MAX},
    .run = log_run,
};
