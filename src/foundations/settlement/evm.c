#include "foundations/settlement/evm.h"

#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "foundations/base/mem.h"
#include "foundations/http/client/curl.h"
#include "foundations/trust/keccak.h"

enum { SELECTOR_BYTES = 4, ADDRESS_BYTES = 20, ANSWER_BYTES_MAX = 1 << 16 };

/* ---- ABI encoding ---- */

void gm_evm_put_function(struct gm_buf *out, const char *signature)
{
    const struct gm_bytes view = {(const uint8_t *)signature, strlen(signature)};
    const struct gm_hash hash = gm_keccak256(&view, 1);
    gm_buf_append(out, hash.bytes, SELECTOR_BYTES);
}

void gm_evm_put_number(struct gm_buf *out, struct gm_payout_amount number)
{
    struct gm_hash word = {{0}};
    for (size_t i = 0; i < 8; i++) {
        word.bytes[GM_EVM_WORD_BYTES - 1 - i] = (uint8_t)(number.low >> 8 * i);
        word.bytes[GM_EVM_WORD_BYTES - 9 - i] = (uint8_t)(number.high >> 8 * i);
    }
    gm_evm_put_hash(out, &word);
}

void gm_evm_put_address(struct gm_buf *out, const uint8_t *address)
{
    struct gm_hash word = {{0}};
    memcpy(word.bytes + GM_EVM_WORD_BYTES - ADDRESS_BYTES, address, ADDRESS_BYTES);
    gm_evm_put_hash(out, &word);
}

void gm_evm_put_hash(struct gm_buf *out, const struct gm_hash *hash)
{
    gm_buf_append(out, hash->bytes, sizeof hash->bytes);
}

char *gm_evm_hex_encode(struct gm_bytes bytes)
{
    char *text = gm_mem_new(bytes.size_bytes + 2, 2);
    if (text == NULL)
        return NULL;
    text[0] = '0';
    text[1] = 'x';
    gm_hex_encode(text + 2, bytes.data, bytes.size_bytes);
    return text;
}

bool gm_evm_number_decode(const struct gm_hash *word, struct gm_payout_amount *out)
{
    *out = (struct gm_payout_amount){0, 0};
    for (size_t i = 0; i < GM_EVM_WORD_BYTES; i++) {
        if (out->high >> 56 != 0)
            return false;
        out->high = out->high << 8 | out->low >> 56;
        out->low = out->low << 8 | word->bytes[i];
    }
    return true;
}

/* ---- JSON-RPC requests ---- */

/* Sends a JSON-RPC request, and releases the reference to `params`. *out is the server's result
   string, which is untrusted: the caller must validate it, and frees it. */
static enum gm_status rpc_ask(const char *url, const char *method, json_t *params, char **out,
                              struct gm_error *err)
{
    json_t *question = json_pack("{s:s, s:i, s:s, s:o}", "jsonrpc", "2.0", "id", 1, "method",
                                 method, "params", params);
    char *text = question != NULL ? json_dumps(question, JSON_COMPACT) : NULL;
    struct gm_buf answer;
    json_decref(question);
    if (text == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_buf_init(&answer, ANSWER_BYTES_MAX);
    enum gm_status status =
        gm_curl_post(url, (struct gm_bytes){(const uint8_t *)text, strlen(text)}, &answer, err);
    free(text); /* Jansson allocated the text with malloc. */
    json_t *said =
        status == GM_OK ? json_loadb((const char *)answer.data, answer.size_bytes, 0, NULL) : NULL;
    gm_buf_fini(&answer);
    GM_TRY(status);
    const char *result = json_string_value(json_object_get(said, "result"));
    const char *fault =
        json_string_value(json_object_get(json_object_get(said, "error"), "message"));
    *out = result != NULL ? gm_mem_copy_text(result) : NULL;
    if (result == NULL)
        status = gm_error_set(err, GM_PEER, "%s: %s: %.200s", url, method,
                              fault != NULL ? fault : "no answer of a JSON-RPC server");
    else if (*out == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    json_decref(said);
    return status;
}

enum gm_status gm_evm_view_call(const char *url, const uint8_t *contract, struct gm_bytes call,
                                struct gm_hash *word, struct gm_error *err)
{
    char *to = gm_evm_hex_encode((struct gm_bytes){contract, ADDRESS_BYTES}),
         *data = gm_evm_hex_encode(call);
    json_t *params = to != NULL && data != NULL
                         ? json_pack("[{s:s, s:s}, s]", "to", to, "data", data, "latest")
                         : NULL;
    char *text;
    gm_mem_free(to);
    gm_mem_free(data);
    if (params == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    GM_TRY(rpc_ask(url, "eth_call", params, &text, err));
    const bool whole = strncmp(text, "0x", 2) == 0 && gm_hash_from_hex(word, text + 2);
    gm_mem_free(text);
    return whole ? GM_OK
                 : gm_error_set(err, GM_PEER,
                                "%s: there is no such contract at that address of the chain", url);
}

enum gm_status gm_evm_chain_id_fetch(const char *url, uint64_t *out, struct gm_error *err)
{
    char *text, *end = NULL;
    GM_TRY(rpc_ask(url, "eth_chainId", json_array(), &text, err));
    *out = strtoull(text, &end, 16);
    const bool whole = strncmp(text, "0x", 2) == 0 && end != NULL && *end == '\0';
    gm_mem_free(text);
    return whole ? GM_OK : gm_error_set(err, GM_PEER, "%s: no chain's id", url);
}
