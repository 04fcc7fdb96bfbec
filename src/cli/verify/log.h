/* The subcommands of `gradmill log`, which work on a copy of a transparency log. */
#ifndef GM_CLI_VERIFY_LOG_H
#define GM_CLI_VERIFY_LOG_H

#include "features/call/args.h"
#include "foundations/tlog/note.h"

enum gm_status gm_log_verify(const struct gm_args *args, struct gm_error *err) GM_MUST_USE;
/* Runs `gradmill log witness`. If no log is named, it prints the witness's public key instead. */
enum gm_status gm_log_witness(const struct gm_args *args, struct gm_error *err) GM_MUST_USE;

/* Gets the log's verifier key from --vkey, which counts only on the command line. Otherwise it
   reads the unauthenticated key that is stored in the log's folder, and sets *vouched to false. */
enum gm_status gm_log_vkey_choose(const struct gm_args *args, struct gm_vkey *out, bool *vouched,
                                  struct gm_error *err) GM_MUST_USE;

#endif
