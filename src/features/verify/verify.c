#include "features/verify/verify.h"

#include "features/device_choice/device.h"
#include "features/verify/calls.h"
#include "features/verify/token/token_text.h"
#include "foundations/base/file.h"
#include "foundations/trust/cbor/cose.h"
#include "training/hw/report.h"
#include "verification/proof/fraud/fraud.h"

bool gm_verify_key_is_listed(const struct gm_verify *verify, const struct gm_key_public *key)
{
    return gm_key_public_among(key, verify->keys, verify->key_count);
}

/* Sets an error that says why the bytes are not one of Gradmill's signed tokens. */
static enum gm_status not_a_token_error(const char *path, struct gm_bytes bytes,
                                        struct gm_error *err)
{
    struct gm_cose cose;
    enum gm_status status = gm_cose_parse(&cose, bytes, err);
    if (status == GM_OK)
        return gm_error_set(err, GM_INVALID,
                            "%s: a signed message of type \"%s\", no token of ours", path,
                            cose.typ);
    return gm_error_at(err, status, "%s: not a token", path);
}

enum gm_status gm_verify_outcome_set(const struct gm_verify *verify, json_t *result,
                                     const char *proves, struct gm_error *err)
{
    (void)json_object_set_new(result, "proves", json_string(proves));
    return gm_call_result(verify->call, result, err);
}

static enum gm_status token_check(const struct gm_verify *verify, struct gm_bytes bytes,
                                  struct gm_error *err)
{
    struct gm_token_text token;
    enum gm_status status = gm_token_text_open(&token, bytes, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "%s: not valid", verify->path);
    const bool trusted = gm_verify_key_is_listed(verify, &token.signer);
    GM_TRY(gm_call_result(verify->call, gm_token_text_json(&token, trusted), err));
    if (verify->key_count > 0 && !trusted)
        return gm_error_set(err, GM_UNTRUSTED,
                            "%s: valid, but signed by a key that --key does not name",
                            verify->path);
    return GM_OK;
}

static enum gm_status token_too_long_error(const char *path, struct gm_error *err)
{
    return gm_error_set(err, GM_INVALID, "%s: not a token: no token is longer than %d bytes", path,
                        GM_TOKEN_BYTES_MAX);
}

static enum gm_status bytes_check(const struct gm_verify *verify, struct gm_bytes bytes,
                                  struct gm_error *err)
{
    if (gm_fraud_recognise(bytes))
        return gm_verify_fraud(verify, bytes, err);
    if (gm_report_recognise(bytes))
        return gm_verify_report(verify, bytes, err);
    if (bytes.size_bytes > GM_TOKEN_BYTES_MAX)
        return token_too_long_error(verify->path, err);
    if (gm_token_kind_of(bytes) == GM_TOKEN_UNKNOWN)
        return not_a_token_error(verify->path, bytes, err);
    return token_check(verify, bytes, err);
}

enum gm_status gm_verify_run(struct gm_call *call, void *path, struct gm_error *err)
{
    struct gm_verify verify = {.call = call, .path = path};
    struct gm_buf bytes;
    if (path == NULL)
        return gm_error_set(err, GM_USAGE, "verify needs the path of a file or folder");
    if (gm_verify_has_record(path) || gm_verify_is_pulled(path) ||
        gm_verify_asks_for_result(&call->args))
        return gm_verify_result_folder(call, path, err);
    /* The keys come only from --key, never from the environment, where GRADMILL_KEY is a secret
       key. */
    GM_TRY(gm_args_keys(&call->args, "--key", verify.keys, &verify.key_count, err));
    if (gm_path_is_folder(path)) {
        const enum gm_status status = gm_verify_token_folder(&verify, err);
        if (status == GM_NOT_FOUND)
            GM_TRY(gm_verify_run_finished_check(path, err));
        return status == GM_NOT_FOUND && gm_verify_has_model(path)
                   ? gm_verify_result_folder(call, path, err)
                   : status;
    }
    gm_buf_init(&bytes, GM_FRAUD_BYTES_MAX);
    enum gm_status status = gm_file_read(path, &bytes, err);
    if (status == GM_NOT_FOUND)
        status = gm_verify_pull_hint_append(path, err);
    if (status == GM_LIMIT)
        status = token_too_long_error(path, err);
    if (status == GM_OK)
        status = bytes_check(&verify, gm_buf_view(&bytes), err);
    gm_buf_fini(&bytes);
    return status;
}
