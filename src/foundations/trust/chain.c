#include "foundations/trust/chain.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"
#include "foundations/trust/keccak.h"
#include "foundations/trust/key.h"

enum { EVM_BYTES = 20, EVM_CHARS = 2 + 2 * EVM_BYTES, SOLANA_BYTES = 32, BASE58 = 58 };

static const char base58[] = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";

enum gm_status gm_chain_parse(const char *text, uint64_t *out, struct gm_error *err)
{
    if (strcmp(text, "solana") != 0)
        return gm_text_u64("chain", text, 1, INT64_MAX, out, err);
    *out = GM_CHAIN_SOLANA;
    return GM_OK;
}

char *gm_chain_text(char out[GM_CHAIN_CHARS], uint64_t chain)
{
    if (chain == GM_CHAIN_SOLANA)
        (void)snprintf(out, GM_CHAIN_CHARS, "solana");
    else
        (void)snprintf(out, GM_CHAIN_CHARS, "%" PRIu64, chain);
    return out;
}

size_t gm_chain_address_bytes(uint64_t chain)
{
    return chain == GM_CHAIN_SOLANA ? SOLANA_BYTES : EVM_BYTES;
}

uint64_t gm_chain_decimals_max(uint64_t chain)
{
    return chain == GM_CHAIN_SOLANA ? 9 : 18;
}

bool gm_chain_address_is_wallet(uint64_t chain, const uint8_t *address)
{
    struct gm_key_public key;
    if (chain != GM_CHAIN_SOLANA)
        return true;
    memcpy(key.bytes, address, sizeof key.bytes);
    return gm_key_public_valid(&key);
}

/* ---- EVM chains ---- */

/* Formats an address with EIP-55's checksum: a letter is upper case where the hash of the
   lower-case address has a hex digit of 8 or more. */
static void evm_text(char out[static EVM_CHARS + 1], const uint8_t *address)
{
    char *const digits = out + 2;
    out[0] = '0';
    out[1] = 'x';
    gm_hex_encode(digits, address, EVM_BYTES);
    const struct gm_bytes view = {(const uint8_t *)digits, (size_t)2 * EVM_BYTES};
    const struct gm_hash hash = gm_keccak256(&view, 1);
    for (size_t i = 0; i < view.size_bytes; i++) {
        const unsigned digit = hash.bytes[i / 2] >> (i % 2 == 0 ? 4 : 0) & 15U;
        if (digit >= 8)
            digits[i] = (char)toupper((unsigned char)digits[i]);
    }
}

static bool has_letter(const char *digits, int (*is)(int))
{
    while (*digits != '\0' && !is((unsigned char)*digits))
        digits++;
    return *digits != '\0';
}

static enum gm_status evm_parse(const char *text, uint8_t *out, struct gm_error *err)
{
    char again[EVM_CHARS + 1], small[EVM_CHARS + 1] = "";
    const bool sized = strlen(text) == EVM_CHARS && strncmp(text, "0x", 2) == 0;
    for (size_t i = 0; sized && i < EVM_CHARS; i++)
        small[i] = (char)tolower((unsigned char)text[i]);
    if (!sized || !gm_hex_decode(out, EVM_BYTES, small + 2))
        return gm_error_set(err, GM_INVALID, "\"%.64s\": no address, which is 0x and 40 hex digits",
                            text);
    evm_text(again, out);
    if (has_letter(text + 2, islower) && has_letter(text + 2, isupper) && strcmp(text, again) != 0)
        return gm_error_set(err, GM_INVALID,
                            "%s: its capital letters do not fit the others, so something in it is "
                            "mistyped",
                            text);
    return GM_OK;
}

/* ---- Solana ---- */

static void solana_text(char out[static GM_CHAIN_ADDRESS_CHARS], const uint8_t *address)
{
    uint8_t number[SOLANA_BYTES];
    size_t at = GM_CHAIN_ADDRESS_CHARS - 1, zeros = 0;
    char digits[GM_CHAIN_ADDRESS_CHARS] = "";
    memcpy(number, address, sizeof number);
    while (zeros < sizeof number && number[zeros] == 0)
        zeros++;
    for (size_t first = zeros; first < sizeof number;) {
        unsigned rest = 0;
        for (size_t i = first; i < sizeof number; i++) {
            rest = rest << 8 | number[i];
            number[i] = (uint8_t)(rest / BASE58);
            rest %= BASE58;
        }
        digits[--at] = base58[rest];
        while (first < sizeof number && number[first] == 0)
            first++;
    }
    while (zeros-- > 0) /* Base58 writes each leading zero byte as one digit. */
        digits[--at] = base58[0];
    memcpy(out, digits + at, GM_CHAIN_ADDRESS_CHARS - at);
}

static bool solana_read(const char *text, uint8_t out[static SOLANA_BYTES])
{
    char again[GM_CHAIN_ADDRESS_CHARS];
    memset(out, 0, SOLANA_BYTES);
    for (const char *c = text; *c != '\0'; c++) {
        const char *found = strchr(base58, *c);
        if (found == NULL)
            return false;
        unsigned carry = (unsigned)(found - base58);
        for (size_t i = SOLANA_BYTES; i-- > 0; carry >>= 8) {
            carry += BASE58 * (unsigned)out[i];
            out[i] = (uint8_t)carry;
        }
        if (carry != 0)
            return false;
    }
    solana_text(again, out);
    return strcmp(text, again) == 0;
}

/* ---- addresses on any chain ---- */

enum gm_status gm_chain_address_parse(uint64_t chain, const char *text,
                                      uint8_t out[static GM_CHAIN_ADDRESS_MAX],
                                      struct gm_error *err)
{
    static const uint8_t nobody[GM_CHAIN_ADDRESS_MAX];
    memset(out, 0, GM_CHAIN_ADDRESS_MAX);
    if (chain != GM_CHAIN_SOLANA)
        GM_TRY(evm_parse(text, out, err));
    else if (!solana_read(text, out))
        return gm_error_set(err, GM_INVALID, "\"%.64s\": no address of Solana", text);
    if (memcmp(out, nobody, sizeof nobody) == 0)
        return gm_error_set(err, GM_INVALID, "%s is nobody's address", text);
    return GM_OK;
}

char *gm_chain_address_text(char out[GM_CHAIN_ADDRESS_CHARS], uint64_t chain,
                            const uint8_t *address)
{
    if (chain == GM_CHAIN_SOLANA)
        solana_text(out, address);
    else
        evm_text(out, address);
    return out;
}

bool gm_chain_contract_names_token(const struct gm_chain_contract *contract)
{
    static const uint8_t none[GM_CHAIN_ADDRESS_MAX];
    return memcmp(contract->token, none, sizeof none) != 0;
}

enum gm_status gm_chain_contract_parse(const char *text, struct gm_chain_contract *out,
                                       struct gm_error *err)
{
    char chain[GM_CHAIN_CHARS] = "", contract[GM_CHAIN_ADDRESS_CHARS] = "";
    const size_t chain_chars = strcspn(text, ":");
    const char *second = text + chain_chars + (text[chain_chars] == ':');
    const size_t contract_chars = strcspn(second, ":");
    *out = (struct gm_chain_contract){0};
    if (second[contract_chars] != ':' || chain_chars >= sizeof chain ||
        contract_chars >= sizeof contract)
        return gm_error_set(err, GM_USAGE, "\"%.128s\": expected CHAIN:CONTRACT:DECIMALS", text);
    memcpy(chain, text, chain_chars);
    memcpy(contract, second, contract_chars);
    GM_TRY(gm_chain_parse(chain, &out->chain, err));
    GM_TRY(gm_chain_address_parse(out->chain, contract, out->address, err));
    const char *third = second + contract_chars + 1, *token = strchr(third, ':');
    char decimals[GM_CHAIN_CHARS];
    if (token != NULL && out->chain != GM_CHAIN_SOLANA) {
        GM_TRY(gm_chain_address_parse(out->chain, token + 1, out->token, err));
        (void)snprintf(decimals, sizeof decimals, "%.*s", (int)(token - third), third);
        third = decimals;
    }
    return gm_text_u64("decimals", third, 0, gm_chain_decimals_max(out->chain), &out->decimals,
                       err);
}

char *gm_chain_contract_text(char out[GM_CHAIN_CONTRACT_CHARS],
                             const struct gm_chain_contract *contract)
{
    char chain[GM_CHAIN_CHARS], address[GM_CHAIN_ADDRESS_CHARS];
    (void)snprintf(
        out, GM_CHAIN_CONTRACT_CHARS, "%s:%s:%" PRIu64, gm_chain_text(chain, contract->chain),
        gm_chain_address_text(address, contract->chain, contract->address), contract->decimals);
    if (gm_chain_contract_names_token(contract))
        gm_text_append(out, GM_CHAIN_CONTRACT_CHARS, ":%s",
                       gm_chain_address_text(address, contract->chain, contract->token));
    return out;
}
