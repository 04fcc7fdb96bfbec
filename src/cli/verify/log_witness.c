/* gradmill log witness: cosigns a transparency log that has only grown (tlog/witness.h). */
#include <stdio.h>

#include "cli/json_print.h"
#include "cli/verify/log.h"
#include "features/call/dir_lock.h"
#include "foundations/base/file.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/plain_text.h"
#include "foundations/http/client/get.h"
#include "foundations/tlog/witness.h"

enum { NAP_MS = 20, URL_NAP_MS = 1000 };

static enum gm_status note_print(struct gm_bytes note, bool json, struct gm_error *err)
{
    if (json)
        return gm_json_print(
            json_pack("{s:o}", "note", gm_json_text((const char *)note.data, note.size_bytes)),
            err);
    (void)fwrite(note.data, 1, note.size_bytes, stdout);
    return GM_OK;
}

/* Checks the log once, and cosigns and prints its checkpoint if it has grown. With `anew`, a
   checkpoint that was signed before is signed again. */
static enum gm_status log_check_and_cosign(struct gm_witness *witness, const struct gm_args *args,
                                           bool anew, struct gm_error *err)
{
    struct gm_vkey vkey;
    struct gm_bytes note;
    bool vouched, grown;
    GM_TRY(gm_log_vkey_choose(args, &vkey, &vouched, err));
    GM_TRY(gm_witness_check(witness, args->operands[1], &vkey, &grown, err));
    if (!anew && !grown)
        return GM_OK;
    GM_TRY(gm_witness_sign(witness, gm_clock_unix_s(), &note, err));
    return note_print(note, gm_args_has(args, "--json"), err);
}

/* Keeps polling the log and cosigning it, since a federated site sends nothing until its step is
   cosigned. A log that is missing or unreachable is retried: it may not exist yet, or be in
   transit. */
static enum gm_status log_follow(struct gm_witness *witness, const struct gm_args *args,
                                 struct gm_error *err)
{
    const bool remote = gm_http_is_url(args->operands[1]);
    for (enum gm_status last = GM_OK;; gm_clock_wait_ms(remote ? URL_NAP_MS : NAP_MS)) {
        const enum gm_status status = log_check_and_cosign(witness, args, false, err);
        if (status != GM_OK && status != GM_NOT_FOUND && status != GM_PEER && status != GM_TIMEOUT)
            return status;
        if (status != GM_OK && last == GM_OK)
            gm_plain_print(stderr, "waiting: %s\n", err->text);
        (void)fflush(stdout);
        last = status;
    }
}

static enum gm_status key_print(const struct gm_witness *witness, bool json, struct gm_error *err)
{
    char text[GM_VKEY_TEXT_SIZE];
    (void)gm_vkey_text(text, &witness->self);
    if (json)
        return gm_json_print(json_pack("{s:s}", "vkey", text), err);
    (void)printf("%s\n", text);
    return GM_OK;
}

enum gm_status gm_log_witness(const struct gm_args *args, struct gm_error *err)
{
    struct gm_witness witness;
    struct gm_dir_lock lock;
    const char *state;
    GM_TRY(gm_args_required(args, "--state", &state, err));
    GM_TRY(gm_dir_make(state, 0755, err));
    GM_TRY(gm_dir_lock_take(&lock, state, err));
    enum gm_status status = gm_witness_open(&witness, state, err);
    if (status == GM_OK && args->operand_count == 1)
        status = key_print(&witness, gm_args_has(args, "--json"), err);
    else if (status == GM_OK && gm_args_has(args, "--follow"))
        status = log_follow(&witness, args, err);
    else if (status == GM_OK)
        status = log_check_and_cosign(&witness, args, true, err);
    gm_witness_close(&witness);
    gm_dir_lock_release(&lock);
    return status;
}
