/* Writes a fake broker's transparency log, with deposits, budgets, pay, releases from escrow, fees
   and settlements.

     log_sample write DIR DAYS TURN   extends the log to DAYS days; from day 3 on, another TURN
                                      gives another history, as if the log had been rewritten
     log_sample note DIR PUBLIC       records the current checkpoint of the log in PUBLIC
     log_sample prove DIR OLD         prints inclusion proofs, and a consistency proof from size OLD

   DIR/mine/DAY has the signed entries that affect the accounts of the first key, DIR/mine/key. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/tlog/files.h"
#include "foundations/tlog/writer.h"
#include "foundations/trust/base64.h"
#include "foundations/trust/key.h"
#include "foundations/trust/sha256.h"
#include "foundations/trust/token/token_terms.h"

enum { KEYS = 6, JOBS = 900, ACCOUNTS = 3 + 2 * KEYS + JOBS, FIRST_DAY = 20810 };
enum {
    OUTSIDE,
    FREE,
    HELD = FREE + KEYS,
    JOB = HELD + KEYS,
    HOUSE = JOB + JOBS,
    CHAIN
}; /* These indexes follow the sort order of the accounts' names. */

static struct gm_tlog_writer *writer;
static const char *folder;
static struct gm_tlog_row accounts[ACCOUNTS]; /* Each account's row for the current day. */
static int64_t balances[ACCOUNTS];
static uint64_t leaf_count, seed;

static void must(enum gm_status status, const struct gm_error *err)
{
    if (status == GM_OK)
        return;
    (void)fprintf(stderr, "log_sample: %s\n", err->text);
    exit(EXIT_FAILURE);
}

static int64_t random_below(int64_t below)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (int64_t)((seed >> 33) % (uint64_t)below);
}

/* Appends a leaf, or, like a restarted broker, checks that the leaf already at that position is the
   same. */
static void leaf_add(struct gm_buf *leaf)
{
    struct gm_error err = {0};
    struct gm_hash there;
    assert(leaf->status == GM_OK);
    if (leaf_count < gm_tlog_writer_size(writer)) {
        const struct gm_hash ours = gm_merkle_leaf(gm_buf_view(leaf));
        must(gm_tlog_writer_leaf_hash(writer, leaf_count, &there, &err), &err);
        if (!gm_hash_equal(&there, &ours))
            must(gm_error_set(&err, GM_UNTRUSTED, "leaf %" PRIu64 " is another one", leaf_count),
                 &err);
    } else {
        gm_tlog_writer_add(writer, gm_buf_view(leaf));
        if (leaf_count % 97 == 0)
            must(gm_tlog_writer_publish(writer, 1798000000000, &err), &err);
    }
    leaf_count++;
    leaf->size_bytes = 0;
}

static void file_write(const char *name, struct gm_bytes content)
{
    char path[512];
    (void)snprintf(path, sizeof path, "%s/mine/%s", folder, name);
    FILE *file = fopen(path, "wb");
    assert(file != NULL);
    assert(fwrite(content.data, 1, content.size_bytes, file) == content.size_bytes);
    (void)fclose(file);
}

static void token_write(unsigned day, const struct gm_hash *entry, struct gm_bytes token)
{
    char name[64], hex[GM_HASH_HEX_SIZE];
    (void)snprintf(name, sizeof name, "%u/%.16s.cose", day, gm_hash_hex(hex, entry));
    file_write(name, token);
}

/* Logs a transfer between two accounts. With `fee`, a hundredth of it goes to the operator. */
static void transfer_log(struct gm_buf *leaf, unsigned day, int from, int to, int64_t nano,
                         bool fee)
{
    uint64_t token[4] = {day, (uint64_t)random_below(INT32_MAX), (uint64_t)nano, leaf_count};
    const struct gm_bytes bytes = {(const uint8_t *)token, sizeof token};
    const struct gm_hash entry = gm_sha256(&bytes, 1);
    const int64_t house = fee ? nano / 100 : 0;
    const struct {
        int account;
        int64_t nano;
    } changes[] = {{from, -nano}, {to, nano - house}, {HOUSE, house}};
    for (int i = 0; i < (fee ? 3 : 2); i++) {
        struct gm_tlog_row *row = &accounts[changes[i].account];
        row->change_nano += changes[i].nano;
        row->count++;
        gm_tlog_chain_add(&row->chain, &entry);
        balances[changes[i].account] += changes[i].nano;
        if (changes[i].account == HELD)
            token_write(day, &entry, bytes);
    }
    gm_leaf_put_entry(leaf, &entry);
    leaf_add(leaf);
}

static void terms_write(struct gm_buf *leaf)
{
    const struct gm_terms_token terms = {.issued_s = 1, .from_s = 1, .terms = {.price = 7}};
    const uint8_t key_seed[GM_KEY_SIZE] = {7};
    struct gm_key key;
    struct gm_buf token;
    struct gm_error err = {0};
    gm_key_from_seed(&key, key_seed);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    must(gm_terms_token_sign(&terms, &key, &token, &err), &err);
    gm_leaf_put_terms(leaf, gm_buf_view(&token));
    gm_buf_fini(&token);
    leaf_add(leaf);
}

static void day_write(unsigned day, uint64_t turn)
{
    struct gm_tlog_row rows[ACCOUNTS];
    size_t row_count = 0;
    struct gm_buf leaf;
    struct gm_error err = {0};
    char path[512];
    (void)snprintf(path, sizeof path, "%s/mine/%u", folder, day);
    must(gm_dir_make(path, 0755, &err), &err);
    gm_buf_init(&leaf, GM_LEAF_BYTES_MAX);
    seed = 1000 * (day < 3 ? 0 : turn) + day;
    if (day == 0) {
        terms_write(&leaf);
        transfer_log(&leaf, day, OUTSIDE, FREE, 2000000000000, false);
        for (int job = 0; job < JOBS; job++)
            transfer_log(&leaf, day, FREE, JOB + job, 1 + random_below(2000000000), false);
    }
    for (int64_t i = random_below(90) + 9; i > 0; i--) {
        int key = (int)random_below(KEYS), job = JOB + (int)random_below(JOBS);
        if (balances[job] > 0)
            transfer_log(&leaf, day, job, HELD + key, 1 + random_below(balances[job]), false);
        if (balances[HELD + key] > 0 && random_below(3) == 0)
            transfer_log(&leaf, day, HELD + key, FREE + key, 1 + random_below(balances[HELD + key]),
                         true);
        if (balances[FREE + key] > 0 && random_below(5) == 0)
            transfer_log(&leaf, day, FREE + key, OUTSIDE, 1 + random_below(balances[FREE + key]),
                         false);
    }
    if (day % 3 == 1 && balances[FREE] > 0)
        transfer_log(&leaf, day, FREE, CHAIN, 1 + random_below(balances[FREE]), false);
    for (int i = 0; i < ACCOUNTS; i++) {
        if (accounts[i].count > 0)
            rows[row_count++] = accounts[i];
        accounts[i] = (struct gm_tlog_row){.account = accounts[i].account};
    }
    for (size_t part = 0; part < gm_leaf_day_part_count(rows, row_count); part++) {
        gm_leaf_put_day(&leaf, FIRST_DAY + 2 * day, rows, row_count, part);
        leaf_add(&leaf);
    }
    gm_buf_fini(&leaf);
}

static void accounts_init(void)
{
    const struct gm_chain_contract purse = {.chain = 8453, .decimals = 6, .address = {1}};
    accounts[CHAIN].account = gm_account_of_chain(&purse, (const uint8_t[20]){2});
    accounts[OUTSIDE].account = gm_account_make(GM_ACCOUNT_OUTSIDE, NULL);
    accounts[HOUSE].account = gm_account_make(GM_ACCOUNT_OPERATOR, NULL);
    uint8_t last = 0;
    /* Search for keys in ascending order, so that the accounts stay sorted. */
    for (unsigned key = 0, tried = 0; key < KEYS; tried++) {
        struct gm_key pair;
        gm_key_from_seed(&pair,
                         (const uint8_t[GM_KEY_SIZE]){(uint8_t)tried, (uint8_t)(tried >> 8)});
        const uint8_t *id = pair.public_key.bytes;
        if (id[0] <= last || id[0] > last + 40)
            continue;
        last = id[0];
        accounts[FREE + key].account = gm_account_make(GM_ACCOUNT_FREE, id);
        accounts[HELD + key++].account = gm_account_make(GM_ACCOUNT_HELD, id);
    }
    for (int job = 0; job < JOBS; job++)
        accounts[JOB + job].account =
            gm_account_make(GM_ACCOUNT_JOB, (const uint8_t[16]){(uint8_t)(job >> 8), (uint8_t)job});
}

static void history_write(unsigned days, uint64_t turn)
{
    struct gm_error err = {0};
    char hex[GM_KEY_HEX_SIZE];
    accounts_init();
    must(gm_tlog_writer_open(folder, &writer, &err), &err);
    for (unsigned day = 0; day < days; day++)
        day_write(day, turn);
    must(gm_tlog_writer_publish(writer, 1798000000000, &err), &err);
    gm_tlog_writer_close(writer);
    gm_hex_encode(hex, accounts[HELD].account.bytes + 1, GM_KEY_SIZE);
    file_write("key", (struct gm_bytes){(const uint8_t *)hex, 64});
}

/* Appends a leaf with another log's checkpoint, as brokers that share a market do. */
static void other_checkpoint_append(const char *other)
{
    struct gm_error err = {0};
    struct gm_vkey vkey;
    struct gm_checkpoint checkpoint;
    struct gm_bytes text;
    struct gm_buf note, leaf;
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    gm_buf_init(&leaf, GM_LEAF_BYTES_MAX);
    must(gm_tlog_vkey_read(other, &vkey, &err), &err);
    must(gm_tlog_checkpoint_read(other, &vkey, &note, &checkpoint, &err), &err);
    must(gm_note_open(gm_buf_view(&note), &vkey, &text, NULL, &err), &err);
    gm_leaf_put_other_checkpoint(&leaf, text);
    must(gm_tlog_writer_open(folder, &writer, &err), &err);
    gm_tlog_writer_add(writer, gm_buf_view(&leaf));
    must(gm_tlog_writer_publish(writer, 1798000000000, &err), &err);
    gm_tlog_writer_close(writer);
    gm_buf_fini(&note);
    gm_buf_fini(&leaf);
}

/* ---- proofs ---- */

static void proof_print(const char *files, uint64_t size, const struct gm_merkle_range *ranges,
                        size_t count)
{
    struct gm_error err = {0};
    for (size_t i = 0; i < count; i++) {
        struct gm_hash hash;
        char text[GM_BASE64_SIZE(GM_HASH_SIZE)];
        must(gm_tlog_range_read(files, size, ranges[i], &hash, &err), &err);
        (void)printf(" %s", gm_base64_encode(text, hash.bytes, GM_HASH_SIZE));
    }
    (void)putchar('\n');
}

static void proofs_print(uint64_t old)
{
    struct gm_error err = {0};
    struct gm_vkey vkey;
    struct gm_checkpoint head;
    struct gm_buf note;
    struct gm_merkle_range ranges[GM_MERKLE_PROOF_MAX];
    char *files = gm_path_join(folder, "public");
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    assert(files != NULL);
    must(gm_tlog_vkey_read(files, &vkey, &err), &err);
    must(gm_tlog_checkpoint_read(files, &vkey, &note, &head, &err), &err);
    for (uint64_t index = 0; index < head.size; index++) {
        (void)printf("leaf %" PRIu64, index);
        proof_print(files, head.size, ranges, gm_merkle_inclusion_ranges(index, head.size, ranges));
    }
    size_t count = gm_merkle_consistency_ranges(old, head.size, ranges);
    size_t known = ranges[0].begin == 0; /* RFC 6962 omits the old tree's root from the proof. */
    (void)printf("old %" PRIu64, old);
    proof_print(files, head.size, &(struct gm_merkle_range){0, old}, 1);
    (void)printf("grown %" PRIu64, old);
    proof_print(files, head.size, ranges + known, count - known);
    gm_buf_fini(&note);
    free(files);
}

int main(int argc, char **argv)
{
    if (argc < 4)
        return EXIT_FAILURE;
    folder = argv[2];
    if (strcmp(argv[1], "write") == 0 && argc == 5)
        history_write((unsigned)strtoul(argv[3], NULL, 10), strtoul(argv[4], NULL, 10));
    else if (strcmp(argv[1], "note") == 0)
        other_checkpoint_append(argv[3]);
    else
        proofs_print(strtoul(argv[3], NULL, 10));
    return EXIT_SUCCESS;
}
