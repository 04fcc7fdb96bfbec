#include "foundations/trust/account.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

enum { CHAIN_AT = 2, CONTRACT_AT = CHAIN_AT + 8 };

static uint64_t chain_of(const uint8_t *name)
{
    uint64_t chain = 0;
    for (size_t i = CHAIN_AT; i < CONTRACT_AT; i++)
        chain = chain << 8 | name[i];
    return chain;
}

/* Returns the size of the owner's id in an account's name. `name` has GM_ACCOUNT_SIZE bytes. */
static size_t owner_id_size_bytes(const uint8_t *name)
{
    static const uint8_t bytes[GM_ACCOUNT_KINDS] = {
        [GM_ACCOUNT_FREE] = GM_KEY_SIZE,
        [GM_ACCOUNT_HELD] = GM_KEY_SIZE,
        [GM_ACCOUNT_JOB] = GM_ACCOUNT_JOB_BYTES,
        [GM_ACCOUNT_STAKE] = GM_KEY_SIZE,
    };
    return name[0] == GM_ACCOUNT_CHAIN
               ? CONTRACT_AT - 1 + 2 * gm_chain_address_bytes(chain_of(name))
               : bytes[name[0]];
}

struct gm_account gm_account_make(enum gm_account_kind kind, const uint8_t *id)
{
    struct gm_account account = {{(uint8_t)kind}};
    assert(kind != GM_ACCOUNT_CHAIN);
    const size_t size_bytes = owner_id_size_bytes(account.bytes);
    if (size_bytes > 0)
        memcpy(account.bytes + 1, id, size_bytes);
    return account;
}

struct gm_account gm_account_of_chain(const struct gm_chain_contract *contract,
                                      const uint8_t *address)
{
    struct gm_account account = {{GM_ACCOUNT_CHAIN, (uint8_t)contract->decimals}};
    const size_t address_bytes = gm_chain_address_bytes(contract->chain);
    for (size_t i = 0; i < 8; i++)
        account.bytes[CHAIN_AT + i] = (uint8_t)(contract->chain >> (56 - 8 * i));
    memcpy(account.bytes + CONTRACT_AT, contract->address, address_bytes);
    memcpy(account.bytes + CONTRACT_AT + address_bytes, address, address_bytes);
    return account;
}

const uint8_t *gm_account_chain_decode(const struct gm_account *account,
                                       struct gm_chain_contract *contract)
{
    assert(account->bytes[0] == GM_ACCOUNT_CHAIN);
    *contract = (struct gm_chain_contract){.chain = chain_of(account->bytes),
                                           .decimals = account->bytes[1]};
    const size_t address_bytes = gm_chain_address_bytes(contract->chain);
    memcpy(contract->address, account->bytes + CONTRACT_AT, address_bytes);
    return account->bytes + CONTRACT_AT + address_bytes;
}

struct gm_bytes gm_account_name(const struct gm_account *account)
{
    return (struct gm_bytes){account->bytes, 1 + owner_id_size_bytes(account->bytes)};
}

struct gm_bytes gm_account_owner_id(const struct gm_account *account)
{
    return (struct gm_bytes){account->bytes + 1, owner_id_size_bytes(account->bytes)};
}

bool gm_account_from_name(struct gm_account *out, struct gm_bytes name)
{
    *out = (struct gm_account){{0}};
    if (name.size_bytes == 0 || name.size_bytes > GM_ACCOUNT_SIZE ||
        name.data[0] >= GM_ACCOUNT_KINDS)
        return false;
    memcpy(out->bytes, name.data, name.size_bytes);
    return name.size_bytes == 1 + owner_id_size_bytes(out->bytes) &&
           (out->bytes[0] != GM_ACCOUNT_CHAIN ||
            out->bytes[1] <= gm_chain_decimals_max(chain_of(out->bytes)));
}

void gm_account_put(struct gm_buf *out, const struct gm_account *account)
{
    const struct gm_bytes name = gm_account_name(account);
    gm_cbor_put_bytes(out, name.data, name.size_bytes);
}

enum gm_status gm_account_read(struct gm_cbor_reader *reader, const char *field,
                               struct gm_account *out)
{
    struct gm_bytes name;
    GM_TRY(gm_cbor_read_bytes(reader, field, &name));
    if (!gm_account_from_name(out, name))
        return gm_error_set(reader->err, GM_INVALID, "%s: %zu bytes that name no account", field,
                            name.size_bytes);
    return GM_OK;
}

/* Formats a blockchain account as "chain 8453:0x...:0x...": chain, contract and payee's address. */
static void chain_text(char out[GM_ACCOUNT_CHARS], const struct gm_account *account)
{
    char chain[GM_CHAIN_CHARS], payer[GM_CHAIN_ADDRESS_CHARS], address[GM_CHAIN_ADDRESS_CHARS];
    struct gm_chain_contract contract;
    const uint8_t *bytes = gm_account_chain_decode(account, &contract);
    (void)snprintf(out, GM_ACCOUNT_CHARS, "chain %s:%s:%s", gm_chain_text(chain, contract.chain),
                   gm_chain_address_text(payer, contract.chain, contract.address),
                   gm_chain_address_text(address, contract.chain, bytes));
}

char *gm_account_text(char out[GM_ACCOUNT_CHARS], const struct gm_account *account)
{
    static const char *const names[GM_ACCOUNT_KINDS] = {"outside", "free",  "held", "job",
                                                        "house",   "chain", "bond", "burnt"};
    char hex[2 * GM_KEY_SIZE + 1] = "";
    if (account->bytes[0] == GM_ACCOUNT_CHAIN) {
        chain_text(out, account);
        return out;
    }
    const struct gm_bytes party = gm_account_owner_id(account);
    gm_hex_encode(hex, party.data, party.size_bytes);
    (void)snprintf(out, GM_ACCOUNT_CHARS, "%s%s%s", names[account->bytes[0]],
                   party.size_bytes > 0 ? " " : "", hex);
    return out;
}

int gm_account_compare(const struct gm_account *a, const struct gm_account *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes);
}
