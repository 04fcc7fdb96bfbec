/* Converts a decoded signed token to one JSON object. */
#include <string.h>

#include "features/verify/token/token_text.h"

static json_t *fact_value(const struct gm_token_fact *fact)
{
    if (fact->is_number && fact->number <= INT64_MAX)
        return json_integer((json_int_t)fact->number);
    return gm_json_text(fact->text, strlen(fact->text));
}

json_t *gm_token_text_json(const struct gm_token_text *token, bool trusted)
{
    struct gm_hash print = gm_key_thumbprint(&token->signer);
    json_t *says = json_object();
    bool whole = says != NULL;
    for (size_t i = 0; i < token->fact_count && whole; i++)
        whole = json_object_set_new(says, token->facts[i].name, fact_value(&token->facts[i])) == 0;
    if (!whole) {
        json_decref(says);
        return NULL;
    }
    /* json_pack takes ownership of its "o" arguments even when it fails. */
    return json_pack("{s:s, s:b, s:b, s:o, s:o, s:o, s:o, s:s}", "kind",
                     gm_token_kind_name(token->kind), "valid", 1, "trusted", trusted ? 1 : 0,
                     "token", gm_json_hex(token->name.bytes, sizeof token->name.bytes), "signer",
                     gm_json_hex(token->signer.bytes, sizeof token->signer.bytes),
                     "signer_thumbprint", gm_json_hex(print.bytes, sizeof print.bytes), "says",
                     says, "proves", gm_token_kind_explanation(token->kind));
}
