/* A broker that lies to its worker, with its own good key:  slander BROKER-KEY TOKEN

   Signs another token in place of this one: for a verdict, that no answer ever came; for a
   challenge, one that the lease had not committed to. */
#include <stdio.h>

#include "foundations/base/file.h"
#include "foundations/trust/token/token_challenge.h"
#include "foundations/trust/token/token_verdict.h"

static enum gm_status verdict_forge(struct gm_bytes token, const struct gm_key *key,
                                    struct gm_buf *out, struct gm_error *err)
{
    struct gm_verdict_token verdict;
    GM_TRY(gm_verdict_token_open(&verdict, token, err));
    verdict.finding = GM_FINDING_SILENT;
    verdict.has_answer = false;
    verdict.tile_count = 0;
    return gm_verdict_token_sign(&verdict, key, out, err);
}

static enum gm_status challenge_forge(struct gm_bytes token, const struct gm_key *key,
                                      struct gm_buf *out, struct gm_error *err)
{
    struct gm_challenge_token challenge;
    GM_TRY(gm_challenge_token_open(&challenge, token, err));
    challenge.nonce[0] ^= 1;
    return gm_challenge_token_sign(&challenge, key, out, err);
}

int main(int argc, char **argv)
{
    struct gm_error err = {.text = ""};
    struct gm_buf token;
    struct gm_buf forged;
    struct gm_key key;
    if (argc != 3)
        return 2;
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    gm_buf_init(&forged, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_key_load(&key, argv[1], &err);
    if (status == GM_OK)
        status = gm_file_read(argv[2], &token, &err);
    struct gm_bytes view = gm_buf_view(&token);
    if (status == GM_OK)
        status = gm_token_kind_of(view) == GM_TOKEN_VERDICT
                     ? verdict_forge(view, &key, &forged, &err)
                     : challenge_forge(view, &key, &forged, &err);
    if (status == GM_OK)
        status = gm_file_write(argv[2], 0644, gm_buf_view(&forged), &err);
    if (status != GM_OK)
        (void)fprintf(stderr, "slander: %s\n", err.text);
    gm_buf_fini(&token);
    gm_buf_fini(&forged);
    return status == GM_OK ? 0 : 1;
}
