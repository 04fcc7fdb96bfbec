/* Writes what other people's readers are to read, and reads what they wrote:

     trust_foreign write DIR SEED    tokens of every kind, arrays with their blobs, records,
   openings trust_foreign open DIR          checks an opening that lies in DIR

   facts.txt lists what was meant, for comparison. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/audit_seed.h"
#include "foundations/trust/cbor/record.h"
#include "foundations/trust/merkle/opening.h"
#include "foundations/trust/merkle/root.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_answer.h"
#include "foundations/trust/token/token_challenge.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_receipt.h"
#include "foundations/trust/token/token_verdict.h"

enum { PATH_SIZE = 512, RUNS_MAX = 8 };

struct writer {
    const char *dir;
    uint64_t random;
    FILE *facts;
    struct gm_key worker, broker;
    uint32_t tensor_count;
    struct gm_record records[16];
};

static void check(bool good, const char *what)
{
    if (good)
        return;
    (void)fprintf(stderr, "trust_foreign: %s\n", what);
    exit(1);
}

static uint64_t draw(struct writer *w)
{
    w->random = w->random * 6364136223846793005u + 1442695040888963407u;
    return w->random >> 16 ^ w->random << 40;
}

static void fill(struct writer *w, void *out, size_t size_bytes)
{
    for (size_t i = 0; i < size_bytes; i++)
        ((uint8_t *)out)[i] = (uint8_t)draw(w);
}

static struct gm_hash some_hash(struct writer *w)
{
    struct gm_hash hash;
    fill(w, hash.bytes, sizeof hash.bytes);
    return hash;
}

static void put_file(const struct writer *w, const char *name, struct gm_bytes bytes)
{
    char path[PATH_SIZE];
    (void)snprintf(path, sizeof path, "%s/%s", w->dir, name);
    check(gm_file_write(path, 0644, bytes, NULL) == GM_OK, path);
}

static void fact_hash(const struct writer *w, const char *name, const struct gm_hash *hash)
{
    char hex[GM_HASH_HEX_SIZE];
    (void)fprintf(w->facts, "%s %s\n", name, gm_hash_hex(hex, hash));
}

/* ---- tensors ---- */

/* The array as NumPy stores it: https://numpy.org/neps/nep-0001-npy-format.html */
static void put_npy(const struct writer *w, uint32_t index, const char *type,
                    const struct gm_record *record, const uint8_t *data, size_t size_bytes)
{
    char head[128], name[64], shape[64] = "";
    struct gm_buf file;
    size_t at = 0;
    for (uint32_t d = 0; d < record->rank; d++)
        at += (size_t)snprintf(shape + at, sizeof shape - at, "%" PRIu64 ", ", record->dims[d]);
    int length = snprintf(head, sizeof head - 10,
                          "{'descr': '<%s', 'fortran_order': False, 'shape': (%s)}", type, shape);
    memset(head + length, ' ', sizeof head - 11 - (size_t)length);
    head[sizeof head - 11] = '\n';
    gm_buf_init(&file, 1 << 24);
    gm_buf_append(&file, "\x93NUMPY\x01\x00\x76\x00", 10);
    gm_buf_append(&file, head, sizeof head - 10);
    gm_buf_append(&file, data, size_bytes);
    check(file.status == GM_OK, "npy");
    (void)snprintf(name, sizeof name, "tensor_%u.npy", index);
    put_file(w, name, gm_buf_view(&file));
    gm_buf_fini(&file);
}

/* Some runs of chunks of the tensor, opened. */
static void put_opening(struct writer *w, uint32_t index, const struct gm_tile_layout *layout,
                        const uint8_t *tensor)
{
    struct gm_chunk_run runs[RUNS_MAX];
    uint32_t count = 0;
    char name[64];
    struct gm_buf data, siblings;
    for (uint64_t at = draw(w) % layout->tile_count; at < layout->tile_count && count < RUNS_MAX;) {
        uint64_t n = 1 + draw(w) % 3;
        n = n < layout->tile_count - at ? n : layout->tile_count - at;
        runs[count++] = (struct gm_chunk_run){at, n};
        at += n + 1 + draw(w) % layout->tile_count;
    }
    uint8_t *cvs = gm_mem_new((size_t)layout->tile_count, GM_HASH_SIZE);
    check(cvs != NULL, "memory");
    gm_chunk_values(layout, tensor, 0, layout->tile_count, cvs);
    gm_buf_init(&data, 1 << 24);
    gm_buf_init(&siblings, 1 << 24);
    gm_opening_make(cvs, layout->tile_count, runs, count, &siblings);
    (void)fprintf(w->facts, "opening_%u %" PRIu64, index, layout->tile_count);
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *room = gm_buf_extend(&data, (size_t)runs[i].count * GM_TILE_BYTES);
        check(room != NULL, "memory");
        gm_tile_pack(layout, tensor, runs[i].first * GM_TILE_BYTES, room,
                     (size_t)runs[i].count * GM_TILE_BYTES);
        (void)fprintf(w->facts, " %" PRIu64 "+%" PRIu64, runs[i].first, runs[i].count);
    }
    (void)fprintf(w->facts, "\n");
    (void)snprintf(name, sizeof name, "opening_%u.data", index);
    put_file(w, name, gm_buf_view(&data));
    (void)snprintf(name, sizeof name, "opening_%u.siblings", index);
    put_file(w, name, gm_buf_view(&siblings));
    gm_buf_fini(&data);
    gm_buf_fini(&siblings);
    gm_mem_free(cvs);
}

static void put_tensor(struct writer *w, const char *type, uint32_t element_bytes, uint32_t rank,
                       const uint64_t *dims)
{
    struct gm_tile_layout layout;
    char name[64];
    uint32_t index = w->tensor_count++;
    struct gm_record *record = &w->records[index];
    check(gm_tile_layout_init(&layout, element_bytes, rank, dims, NULL) == GM_OK, "layout");
    uint8_t *tensor = gm_mem_new((size_t)layout.data_bytes + 1, 1);
    uint8_t *blob = gm_mem_new((size_t)layout.blob_bytes + 1, 1);
    check(tensor != NULL && blob != NULL, "memory");
    fill(w, tensor, (size_t)layout.data_bytes);
    gm_tile_pack(&layout, tensor, 0, blob, (size_t)layout.blob_bytes);
    *record = (struct gm_record){.iteration = index / 3,
                                 .op = 10 * (uint64_t)(index % 3) + 1,
                                 .output = index % 2,
                                 .dtype = index + 1,
                                 .rank = rank,
                                 .root = gm_tensor_root(&layout, tensor)};
    memcpy(record->dims, dims, rank * sizeof *dims);
    put_npy(w, index, type, record, tensor, (size_t)layout.data_bytes);
    (void)snprintf(name, sizeof name, "tensor_%u.blob", index);
    put_file(w, name, (struct gm_bytes){blob, (size_t)layout.blob_bytes});
    (void)snprintf(name, sizeof name, "root_%u", index);
    fact_hash(w, name, &record->root);
    if (layout.tile_count > 0)
        put_opening(w, index, &layout, tensor);
    gm_mem_free(tensor);
    gm_mem_free(blob);
}

static struct gm_hash put_tensors(struct writer *w)
{
    uint8_t bytes[sizeof w->records / sizeof w->records[0] * GM_RECORD_BYTES];
    struct gm_hash root;
    put_tensor(w, "f4", 4, 2, (const uint64_t[]){40, 50});
    put_tensor(w, "f4", 4, 3, (const uint64_t[]){3, 17, 16});
    put_tensor(w, "f4", 4, 2, (const uint64_t[]){100, 15});
    put_tensor(w, "u4", 4, 1, (const uint64_t[]){1000});
    put_tensor(w, "u2", 2, 2, (const uint64_t[]){33, 65});
    put_tensor(w, "u1", 1, 1, (const uint64_t[]){1024});
    put_tensor(w, "i8", 8, 2, (const uint64_t[]){20, 20});
    put_tensor(w, "f4", 4, 0, NULL);
    put_tensor(w, "f4", 4, 2, (const uint64_t[]){0, 20});
    check(gm_trace_root(w->records, w->tensor_count, &root, NULL) == GM_OK, "trace root");
    for (uint32_t i = 0; i < w->tensor_count; i++)
        gm_record_encode(bytes + (size_t)i * GM_RECORD_BYTES, &w->records[i]);
    put_file(w, "records", (struct gm_bytes){bytes, (size_t)w->tensor_count * GM_RECORD_BYTES});
    fact_hash(w, "trace_root", &root);
    return root;
}

/* ---- tokens ---- */

static struct gm_hash put_token(const struct writer *w, const char *name, enum gm_status status,
                                struct gm_buf *token)
{
    char file[64];
    check(status == GM_OK, name);
    struct gm_hash hash = gm_token_hash(gm_buf_view(token));
    (void)snprintf(file, sizeof file, "%s.cose", name);
    put_file(w, file, gm_buf_view(token));
    token->size_bytes = 0;
    return hash;
}

static struct gm_hash put_attestation(struct writer *w, const struct gm_lease_token *lease,
                                      const struct gm_hash *trace, struct gm_buf *token)
{
    struct gm_attestation a = {.audience = gm_key_thumbprint(&w->broker.public_key),
                               .issued_s = draw(w) % 4000000000,
                               .software = "gradmill",
                               .version = "\xce\xb2 1",
                               .work = {.task = lease->task,
                                        .program = lease->program,
                                        .inputs_root = lease->inputs_root,
                                        .outputs_root = some_hash(w),
                                        .has_trace = true,
                                        .trace_root = *trace,
                                        .record_count = w->tensor_count,
                                        .profile = "exact-f32/1",
                                        .flops = draw(w)},
                               .time = {draw(w), draw(w), draw(w), draw(w)},
                               .chain = {.sequence = draw(w), .previous = some_hash(w)}};
    memcpy(a.nonce, lease->nonce, sizeof a.nonce);
    memcpy(a.work.lease, lease->lease, sizeof a.work.lease);
    fill(w, a.chain.instance, sizeof a.chain.instance);
    return put_token(w, "attestation", gm_attestation_sign(&a, &w->worker, token, NULL), token);
}

static void put_judgement(struct writer *w, const struct gm_hash *attestation,
                          const struct gm_lease_token *lease, struct gm_buf *token)
{
    struct gm_challenge_token c = {.worker = lease->worker,
                                   .attestation = *attestation,
                                   .samples = 8,
                                   .kind = (enum gm_challenge_kind)(1 + draw(w) % 3),
                                   .draw = (enum gm_challenge_draw)(1 + draw(w) % 2),
                                   .deadline_unix_ms = draw(w)};
    gm_audit_nonce(c.nonce, &w->broker, lease->lease, lease->nonce);
    memcpy(c.lease, lease->lease, sizeof c.lease);
    struct gm_hash seed = gm_audit_seed(c.nonce, attestation);
    fact_hash(w, "audit_seed", &seed);
    struct gm_hash challenge =
        put_token(w, "challenge", gm_challenge_token_sign(&c, &w->broker, token, NULL), token);
    struct gm_answer_token a = {.audience = gm_key_thumbprint(&w->broker.public_key),
                                .challenge = challenge,
                                .root = some_hash(w),
                                .size_bytes = draw(w)};
    memcpy(a.lease, lease->lease, sizeof a.lease);
    struct gm_hash answer =
        put_token(w, "answer", gm_answer_token_sign(&a, &w->worker, token, NULL), token);
    struct gm_verdict_token v = {.worker = lease->worker,
                                 .attestation = *attestation,
                                 .finding = GM_FINDING_AUDITED,
                                 .reason = "nothing wrong in 8 tiles",
                                 .has_challenge = true,
                                 .challenge = challenge,
                                 .has_answer = true,
                                 .answer = answer,
                                 .tile_count = 8,
                                 .recall_ns = 12000000};
    memcpy(v.lease, lease->lease, sizeof v.lease);
    (void)put_token(w, "verdict", gm_verdict_token_sign(&v, &w->broker, token, NULL), token);
}

static void put_tokens(struct writer *w, const struct gm_hash *trace)
{
    struct gm_buf token;
    uint8_t audit_nonce[GM_TOKEN_NONCE_BYTES];
    struct gm_lease_token lease = {.worker = gm_key_thumbprint(&w->worker.public_key),
                                   .task = some_hash(w),
                                   .program = some_hash(w),
                                   .inputs_root = some_hash(w),
                                   .iterations = draw(w),
                                   .seed = draw(w),
                                   .deadline_unix_ms = draw(w),
                                   .profile = "exact-f32/1"};
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    fill(w, lease.nonce, sizeof lease.nonce);
    fill(w, lease.job, sizeof lease.job);
    fill(w, lease.lease, sizeof lease.lease);
    gm_audit_nonce(audit_nonce, &w->broker, lease.lease, lease.nonce);
    lease.audit = gm_audit_commitment(audit_nonce);
    (void)put_token(w, "lease", gm_lease_token_sign(&lease, &w->broker, &token, NULL), &token);
    struct gm_hash attestation = put_attestation(w, &lease, trace, &token);
    struct gm_receipt_token receipt = {
        .worker = lease.worker, .attestation = attestation, .t1_ns = draw(w)};
    memcpy(receipt.lease, lease.lease, sizeof receipt.lease);
    (void)put_token(w, "receipt", gm_receipt_token_sign(&receipt, &w->broker, &token, NULL),
                    &token);
    put_judgement(w, &attestation, &lease, &token);
    gm_buf_fini(&token);
}

static void write_all(const char *dir, uint64_t seed)
{
    static struct writer w;
    char path[PATH_SIZE];
    uint8_t secret[GM_KEY_SIZE];
    w = (struct writer){.dir = dir, .random = seed};
    (void)snprintf(path, sizeof path, "%s/facts.txt", dir);
    w.facts = fopen(path, "w");
    check(w.facts != NULL, path);
    fill(&w, secret, sizeof secret);
    gm_key_from_seed(&w.worker, secret);
    fill(&w, secret, sizeof secret);
    gm_key_from_seed(&w.broker, secret);
    struct gm_hash trace = put_tensors(&w);
    put_tokens(&w, &trace);
    check(fclose(w.facts) == 0, path);
}

/* ---- reading ---- */

static void get_file(const char *dir, const char *name, struct gm_buf *out)
{
    char path[PATH_SIZE];
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    gm_buf_init(out, 1 << 24);
    check(gm_file_read(path, out, NULL) == GM_OK, path);
}

/* opening: root, chunks, then runs, as 64-bit words; opening.data; opening.siblings. */
static void open_all(const char *dir)
{
    struct gm_buf head, data, siblings;
    struct gm_chunk_run runs[RUNS_MAX];
    struct gm_hash root;
    struct gm_error err = {.text = ""};
    get_file(dir, "opening", &head);
    get_file(dir, "opening.data", &data);
    get_file(dir, "opening.siblings", &siblings);
    check(head.size_bytes >= GM_HASH_SIZE + 8 &&
              head.size_bytes <= GM_HASH_SIZE + 8 + 16 * RUNS_MAX,
          "opening: its size");
    memcpy(root.bytes, head.data, GM_HASH_SIZE);
    uint32_t count = (uint32_t)((head.size_bytes - GM_HASH_SIZE - 8) / 16);
    for (uint32_t i = 0; i < count; i++) {
        const uint8_t *at = head.data + GM_HASH_SIZE + 8 + (size_t)16 * i;
        runs[i] = (struct gm_chunk_run){gm_load_u64(at), gm_load_u64(at + 8)};
    }
    enum gm_status status =
        gm_opening_check(&root, gm_load_u64(head.data + GM_HASH_SIZE), runs, count,
                         gm_buf_view(&data), gm_buf_view(&siblings), &err);
    check(status == GM_OK, err.text);
    gm_buf_fini(&head);
    gm_buf_fini(&data);
    gm_buf_fini(&siblings);
}

int main(int argc, char **argv)
{
    if (argc == 4 && strcmp(argv[1], "write") == 0)
        write_all(argv[2], strtoull(argv[3], NULL, 10));
    else if (argc == 3 && strcmp(argv[1], "open") == 0)
        open_all(argv[2]);
    else
        check(false, "write DIR SEED, or open DIR");
    return 0;
}
