#include "training/data/documents.h"

#include <assert.h>
#include <inttypes.h>

#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/data/text/text_rows.h"

enum { TOKEN_BYTES = 4, PIECE = 2048 };

/* A range of consecutive positions whose next token counts in the loss. */
struct run {
    uint64_t from, to;
};

static enum gm_status buffer_check(const struct gm_buf *buffer, struct gm_error *err)
{
    return buffer->status == GM_OK ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

static uint64_t document_count(const struct gm_documents *documents)
{
    return documents->list.size_bytes / sizeof(struct gm_document);
}

static struct gm_document *document_at(const struct gm_documents *documents, uint64_t index)
{
    return (struct gm_document *)(void *)documents->list.data + index;
}

static struct run *run_at(const struct gm_documents *documents, uint64_t index)
{
    return (struct run *)(void *)documents->runs.data + index;
}

static uint32_t token_at(const struct gm_sample_tokens *tokens, size_t at)
{
    return gm_load_u32(tokens->ids.data + TOKEN_BYTES * at);
}

/* ---- how a sequence length truncates or drops a record ---- */

/* Returns how many input positions a sample may have. For preference pairs, "seq" is TRL's
   max_length, which also counts the last target. */
static uint64_t position_limit(const struct gm_documents *documents, uint64_t seq)
{
    return seq - documents->pairs;
}

struct fit {
    uint64_t length;
    uint64_t prompt; /* tokens before the first target */
    bool empty, dropped, unfinished;
};

static struct fit record_fit_at_seq(const struct gm_documents *documents, uint64_t index,
                                    uint64_t seq)
{
    const uint64_t limit = position_limit(documents, seq);
    struct fit fit = {0};
    for (uint64_t side = index; side <= index + documents->pairs; side++) {
        const struct gm_document *document = document_at(documents, side);
        fit.length = gm_u64_max(fit.length, document->length);
        fit.empty |= document->run_first == document->run_end;
        if (!fit.empty)
            fit.prompt = gm_u64_max(fit.prompt, run_at(documents, document->run_first)->from + 1);
        for (uint64_t i = document->run_first; i < document->run_end; i++)
            fit.unfinished |=
                run_at(documents, i)->from < limit && run_at(documents, i)->to > limit;
    }
    fit.dropped = fit.empty || fit.prompt > limit;
    return fit;
}

uint64_t gm_documents_truncations_count(const struct gm_documents *documents, uint64_t seq,
                                        struct gm_text_facts *facts)
{
    const uint64_t room = position_limit(documents, seq) + 1, before = facts->dropped;
    uint64_t equal_pairs = 0;
    for (uint64_t i = 0; i < document_count(documents); i += 1 + documents->pairs) {
        if (!document_at(documents, i)->alone)
            continue;
        const struct fit fit = record_fit_at_seq(documents, i, seq);
        facts->longest = gm_u64_max(facts->longest, fit.length);
        if (fit.empty) {
            facts->empty++;
        } else if (fit.dropped) {
            if (facts->dropped++ == 0 || fit.prompt < facts->prompt_least)
                facts->prompt_least = fit.prompt;
            facts->prompt_most = gm_u64_max(facts->prompt_most, fit.prompt);
        } else {
            facts->cut += fit.length > room;
            facts->unfinished += fit.unfinished;
            equal_pairs += document_at(documents, i)->alike >= gm_u64_min(fit.length, room);
        }
    }
    if (equal_pairs > 0)
        gm_text_facts_note(
            facts, documents->validation,
            "In %" PRIu64 " pair%s, both answers are the same within \"seq\" tokens, so nothing is "
            "learned. Remove such pairs, or raise \"seq\" if they differ later.",
            equal_pairs, gm_text_s(equal_pairs));
    return facts->dropped - before;
}

/* ---- adding ---- */

enum gm_status gm_documents_begin(struct gm_documents *documents, struct gm_blob_store *store,
                                  const struct gm_text_rules *rules, struct gm_error *err)
{
    documents->seq_max = rules->seq;
    documents->pairs = rules->pairs;
    documents->validation = rules->validation;
    documents->data.store = store;
    gm_buf_init(&documents->list, SIZE_MAX);
    gm_buf_init(&documents->runs, SIZE_MAX);
    gm_blake3_init(&documents->hasher);
    for (int i = 0; i < 2 && documents->kept_positions > 0; i++)
        GM_TRY(gm_blob_writer_new(store, &documents->writers[i], err));
    return GM_OK;
}

/* Stores the input and the target of each position whose target is a token in [from, to). */
static enum gm_status inputs_and_targets_write(struct gm_documents *documents,
                                               const struct gm_sample_tokens *tokens, size_t from,
                                               size_t to, struct gm_error *err)
{
    const uint64_t kept = documents->kept_positions;
    const size_t end = from + gm_u64_min(to - from, kept - gm_u64_min(kept, documents->positions));
    documents->positions += to - from;
    while (from < end) {
        uint8_t fields[2][PIECE * TOKEN_BYTES];
        size_t size_bytes = 0;
        for (; from < end && size_bytes < sizeof *fields; from++, size_bytes += TOKEN_BYTES) {
            gm_store_u32(fields[0] + size_bytes,
                         from > 0 ? token_at(tokens, from - 1) : documents->last_token);
            gm_store_u32(fields[1] + size_bytes,
                         tokens->learned.data[from] != 0 ? token_at(tokens, from) : GM_TARGET_NONE);
        }
        for (int i = 0; i < 2; i++)
            GM_TRY(gm_blob_writer_write(documents->writers[i], fields[i], size_bytes, err));
    }
    return GM_OK;
}

static enum gm_status tokens_add(struct gm_documents *documents,
                                 const struct gm_sample_tokens *tokens, bool alone,
                                 struct gm_error *err)
{
    struct gm_document *open = &documents->open;
    const size_t count = tokens->learned.size_bytes, from = open->length == 0;
    assert(!alone || open->length == 0);
    open->alone = alone;
    if (count == 0)
        return GM_OK;
    for (size_t i = from; i < count; i++) {
        const uint64_t at = open->length + i - 1;
        if (tokens->learned.data[i] == 0)
            continue;
        if (open->run_end == open->run_first || run_at(documents, open->run_end - 1)->to != at) {
            gm_buf_append(&documents->runs, &(struct run){at, at}, sizeof(struct run));
            GM_TRY(buffer_check(&documents->runs, err));
            open->run_end++;
        }
        run_at(documents, open->run_end - 1)->to++;
    }
    GM_TRY(inputs_and_targets_write(
        documents, tokens, from, alone ? gm_u64_min(count, documents->seq_max + 1) : count, err));
    gm_blake3_update(&documents->hasher, tokens->ids.data, TOKEN_BYTES * count);
    documents->last_token = token_at(tokens, count - 1);
    open->length += count;
    return GM_OK;
}

enum gm_status gm_documents_add(struct gm_documents *documents,
                                const struct gm_sample_tokens *tokens, bool alone,
                                struct gm_error *err)
{
    if (documents->open.length == 0 && tokens->learned.size_bytes > 0)
        GM_TRY(gm_prefixes_add(&documents->prefixes, tokens->ids.data, tokens->learned.size_bytes,
                               &documents->open.record, err));
    return tokens_add(documents, tokens, alone, err);
}

static uint64_t digest_mix(uint64_t digest, uint64_t more)
{
    uint8_t bytes[2 * sizeof digest];
    gm_store_u64(bytes, digest);
    gm_store_u64(bytes + sizeof digest, more);
    const struct gm_hash hash = gm_blake3(bytes, sizeof bytes);
    return gm_load_u64(hash.bytes);
}

enum gm_status gm_documents_finish_current(struct gm_documents *documents, bool plain,
                                           struct gm_error *err)
{
    struct gm_document *open = &documents->open;
    const struct gm_hash ids = gm_blake3_final(&documents->hasher);
    gm_blake3_init(&documents->hasher);
    open->plain = plain;
    open->digest = gm_load_u64(ids.bytes);
    for (uint64_t i = open->run_first; i < open->run_end; i++)
        open->digest =
            digest_mix(open->digest, run_at(documents, i)->from << 32 ^ run_at(documents, i)->to);
    gm_buf_append(&documents->list, open, sizeof *open);
    *open = (struct gm_document){
        .first = documents->positions, .run_first = open->run_end, .run_end = open->run_end};
    if (document_count(documents) == documents->kept_documents)
        documents->kept_positions = gm_u64_min(documents->kept_positions, documents->positions);
    return buffer_check(&documents->list, err);
}

enum gm_status gm_documents_add_pair(struct gm_documents *documents,
                                     const struct gm_text_record *pair, bool *kept,
                                     struct gm_error *err)
{
    const uint64_t index = document_count(documents);
    for (int i = 0; i < 2; i++) {
        GM_TRY(tokens_add(documents, i == 0 ? &pair->tokens : &pair->rejected, true, err));
        GM_TRY(gm_documents_finish_current(documents, false, err));
    }
    struct gm_document *sides = document_at(documents, index);
    uint32_t alike = 0;
    while (alike < gm_u64_min(sides[0].length, sides[1].length) &&
           token_at(&pair->tokens, alike) == token_at(&pair->rejected, alike))
        alike++;
    sides[0].alike = sides[1].alike = alike;
    GM_TRY(
        gm_prefixes_add(&documents->prefixes, pair->tokens.ids.data, alike, &sides[0].record, err));
    sides[1].record = sides[0].record;
    sides[0].digest = sides[1].digest = digest_mix(sides[0].digest, sides[1].digest);
    *kept = !record_fit_at_seq(documents, index, documents->seq_max).dropped;
    return GM_OK;
}

enum gm_status gm_documents_commit(struct gm_documents *documents, struct gm_error *err)
{
    struct gm_dataset *data = &documents->data;
    const uint64_t count = gm_u64_min(documents->kept_positions, documents->positions);
    for (int i = 0; i < 2 && count > 0; i++) {
        struct gm_blob_writer *writer = documents->writers[i];
        documents->writers[i] = NULL;
        GM_TRY(gm_blob_writer_commit(writer, &data->fields[i].root, err));
        data->fields[data->field_count++].desc = gm_tensor_desc_make(GM_DTYPE_U32, 1, &count);
    }
    return gm_prefixes_finish(&documents->prefixes, err);
}

void gm_documents_fini(struct gm_documents *documents)
{
    gm_blob_writer_discard(documents->writers[0]);
    gm_blob_writer_discard(documents->writers[1]);
    gm_dataset_fini(&documents->data);
    gm_buf_fini(&documents->list);
    gm_buf_fini(&documents->runs);
    gm_prefixes_fini(&documents->prefixes);
}

/* ---- cutting ---- */

/* Returns the document's sequence of at most `limit` positions from `offset` on. It ends at its
   last target, since later tokens cannot affect the loss. *run advances past the runs of targets
   that end within it. */
static struct gm_sequence document_sequence_at(const struct gm_documents *documents, uint64_t index,
                                               uint64_t offset, uint64_t limit, uint64_t *run)
{
    const struct gm_document *document = document_at(documents, index);
    struct gm_sequence sequence = {.first = document->first + offset,
                                   .digest = offset > 0 ? digest_mix(document->digest, offset)
                                                        : document->digest,
                                   .document = (uint32_t)index,
                                   .offset = (uint32_t)gm_u64_min(offset, UINT32_MAX)};
    for (; *run < document->run_end && run_at(documents, *run)->from < offset + limit; ++*run) {
        const struct run *targets = run_at(documents, *run);
        const uint64_t to = gm_u64_min(targets->to, offset + limit);
        sequence.targets += (uint32_t)(to - gm_u64_max(targets->from, offset));
        sequence.length = (uint32_t)(to - offset);
        if (to < targets->to)
            break;
    }
    sequence.alike = document->alike;
    if (offset == 0 && sequence.length > 0)
        sequence.prefix = gm_prefixes_at(&documents->prefixes, document->record, sequence.length);
    return sequence;
}

static const struct gm_prefix *prefix_copy_find(const struct gm_record_sizes *sizes,
                                                const struct gm_prefix *prefix)
{
    return prefix != NULL ? &sizes->prefixes[prefix->number] : NULL;
}

enum gm_status gm_documents_measure(const struct gm_documents *documents,
                                    struct gm_record_sizes *sizes, struct gm_error *err)
{
    for (uint32_t i = 0; i < GM_PREFIXES_MAX; i++) {
        sizes->prefixes[i] = documents->prefixes.found[i];
        sizes->prefixes[i].parent = prefix_copy_find(sizes, sizes->prefixes[i].parent);
    }
    for (uint64_t i = 0; i < document_count(documents); i += 1 + documents->pairs) {
        struct gm_sample_size size = {0};
        for (uint64_t side = i; side <= i + documents->pairs; side++) {
            uint64_t run = document_at(documents, side)->run_first;
            const struct gm_sequence whole =
                document_sequence_at(documents, side, 0, INT32_MAX - 1, &run);
            gm_sample_size_add(&size, &whole);
        }
        size.prefix = prefix_copy_find(sizes, size.prefix);
        if (size.targets > 0 && !document_at(documents, i)->plain)
            gm_buf_append(&sizes->list, &size, sizeof size);
    }
    return buffer_check(&sizes->list, err);
}

static void document_cut(const struct gm_documents *documents, uint64_t index, uint64_t limit,
                         struct gm_text_facts *facts, struct gm_buf *sequences)
{
    const struct gm_document *document = document_at(documents, index);
    uint64_t run = document->run_first, offset = 0;
    do {
        const struct gm_sequence sequence =
            document_sequence_at(documents, index, offset, limit, &run);
        if (sequence.targets > 0)
            gm_buf_append(sequences, &sequence, sizeof sequence);
        facts->targets += sequence.targets;
        facts->real_tokens += documents->validation ? 0 : sequence.length;
        offset += limit;
    } while (run < document->run_end && !document->alone);
}

enum gm_status gm_documents_cut(const struct gm_documents *documents, uint64_t seq,
                                const char *pattern, struct gm_text_facts *facts,
                                struct gm_samples *out, struct gm_error *err)
{
    assert(seq > 0 && seq <= documents->seq_max);
    const uint64_t dropped = gm_documents_truncations_count(documents, seq, facts);
    *out = (struct gm_samples){.data = documents->data, .documents = documents};
    gm_buf_init(&out->sequences, SIZE_MAX);
    for (uint64_t i = 0; i < document_count(documents); i++) {
        if (!documents->pairs || !record_fit_at_seq(documents, i - i % 2, seq).dropped)
            document_cut(documents, i, position_limit(documents, seq), facts, &out->sequences);
    }
    GM_TRY(buffer_check(&out->sequences, err));
    return out->sequences.size_bytes > 0 ? GM_OK
                                         : gm_text_facts_refuse(facts, pattern, seq, dropped, err);
}

enum gm_status gm_documents_digest(const struct gm_documents *documents, struct gm_buf *digests,
                                   struct gm_error *err)
{
    for (uint64_t i = 0; i < document_count(documents); i += 1 + documents->pairs) {
        const struct gm_document *document = document_at(documents, i);
        const struct fit fit = record_fit_at_seq(documents, i, documents->seq_max);
        if (document->alone ? !fit.dropped : !fit.empty)
            gm_buf_append(digests, &document->digest, sizeof document->digest);
    }
    return buffer_check(digests, err);
}

bool gm_documents_equal(const struct gm_documents *a, const struct gm_documents *b)
{
    bool equal = document_count(a) == document_count(b);
    for (uint64_t i = 0; equal && i < document_count(a); i++)
        equal = document_at(a, i)->digest == document_at(b, i)->digest;
    return equal;
}
