#include "foundations/text/bpe.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/text/unicode.h"

#define END UINT32_MAX

struct gm_symbol {
    uint32_t id, before, after; /* `before` and `after` index the neighbours, or are END. */
};

/* A possible merge of the symbol `at` with the next one. It is stale once either has changed. */
struct gm_candidate {
    uint32_t rank, at, id;
};

/* ---- merges ---- */

static struct gm_merge *merge_slot_find(const struct gm_bpe *bpe, uint64_t pair)
{
    for (size_t at = (size_t)(pair * 0x9e3779b97f4a7c15u >> 20);; at++) {
        struct gm_merge *place = &bpe->merges[at & (bpe->merge_places - 1)];
        if (place->pair == pair || place->pair == UINT64_MAX)
            return place;
    }
}

enum gm_status gm_bpe_merges_init(struct gm_bpe *bpe, size_t merge_count)
{
    bpe->merge_places = 8;
    while (bpe->merge_places <= 2 * merge_count)
        bpe->merge_places *= 2;
    bpe->merges = gm_mem_new(bpe->merge_places, sizeof *bpe->merges);
    bpe->reached = gm_mem_new(bpe->vocab.place_count, sizeof *bpe->reached);
    if (bpe->merges == NULL || bpe->reached == NULL)
        return GM_NO_MEMORY;
    memset(bpe->merges, 0xff, bpe->merge_places * sizeof *bpe->merges);
    return GM_OK;
}

void gm_bpe_merge_set(struct gm_bpe *bpe, struct gm_merge merge)
{
    *merge_slot_find(bpe, merge.pair) = merge;
}

void gm_bpe_fini(struct gm_bpe *bpe)
{
    gm_vocab_fini(&bpe->vocab);
    gm_mem_free(bpe->merges);
    gm_mem_free(bpe->reached);
    bpe->merges = NULL;
    bpe->reached = NULL;
}

void gm_bpe_scratch_fini(struct gm_bpe_room *room)
{
    gm_mem_free(room->symbols);
    gm_mem_free(room->heap);
    *room = (struct gm_bpe_room){.symbols = NULL};
}

/* ---- candidates: a heap, lowest rank first, then leftmost ---- */

static bool comes_before(struct gm_candidate a, struct gm_candidate b)
{
    return a.rank != b.rank ? a.rank < b.rank : a.at < b.at;
}

static void heap_push(struct gm_bpe_room *room, struct gm_candidate candidate)
{
    size_t at = room->heap_count++;
    for (; at > 0 && comes_before(candidate, room->heap[(at - 1) / 2]); at = (at - 1) / 2)
        room->heap[at] = room->heap[(at - 1) / 2];
    room->heap[at] = candidate;
}

static struct gm_candidate heap_pop(struct gm_bpe_room *room)
{
    struct gm_candidate first = room->heap[0], last = room->heap[--room->heap_count];
    size_t at = 0;
    for (size_t child = 1; child < room->heap_count; child = 2 * at + 1) {
        if (child + 1 < room->heap_count && comes_before(room->heap[child + 1], room->heap[child]))
            child++;
        if (!comes_before(room->heap[child], last))
            break;
        room->heap[at] = room->heap[child];
        at = child;
    }
    room->heap[at] = last;
    return first;
}

/* Returns the merge of the symbol `at` with the next one, or NULL if there is none. */
static const struct gm_merge *pair_merge_find(const struct gm_bpe *bpe,
                                              const struct gm_symbol *symbols, uint32_t at)
{
    if (symbols[at].after == END)
        return NULL;
    const struct gm_merge *merge =
        merge_slot_find(bpe, (uint64_t)symbols[at].id << 32 | symbols[symbols[at].after].id);
    return merge->pair == UINT64_MAX ? NULL : merge;
}

static void candidate_add(const struct gm_bpe *bpe, struct gm_bpe_room *room, uint32_t at)
{
    const struct gm_merge *merge = pair_merge_find(bpe, room->symbols, at);
    if (merge != NULL)
        heap_push(room, (struct gm_candidate){merge->rank, at, merge->id});
}

/* ---- encoding a word ---- */

/* Grows the scratch memory for a word. Each merge removes a symbol and adds at most two candidates,
   so the heap needs three entries per symbol. */
static enum gm_status scratch_reserve(struct gm_bpe_room *room, size_t size_bytes)
{
    if (size_bytes >= END / 3)
        return GM_LIMIT;
    if (size_bytes <= room->symbol_capacity)
        return GM_OK;
    size_t capacity = size_bytes + size_bytes / 2 + 64;
    struct gm_symbol *symbols = gm_mem_resize(room->symbols, capacity, sizeof *symbols);
    if (symbols == NULL)
        return GM_NO_MEMORY;
    room->symbols = symbols;
    struct gm_candidate *heap = gm_mem_resize(room->heap, 3 * capacity, sizeof *heap);
    if (heap == NULL)
        return GM_NO_MEMORY;
    room->heap = heap;
    room->symbol_capacity = capacity;
    return GM_OK;
}

static uint32_t symbols_read(const struct gm_bpe *bpe, struct gm_symbol *symbols,
                             struct gm_bytes word)
{
    uint32_t count = 0;
    bool unknown = false;
    uint32_t code;
    for (size_t at = 0, size = 1; at < word.size_bytes; at += size) {
        struct gm_bytes rest = {word.data + at, word.size_bytes - at};
        size = bpe->characters ? gm_utf8_read(rest, &code) : 1;
        size = size == 0 ? 1 : size;
        uint32_t id = gm_vocab_find(&bpe->vocab, (struct gm_bytes){rest.data, size});
        bool known = id != GM_VOCAB_ENTRY_NONE;
        if (known) {
            symbols[count++].id = id;
        } else if (bpe->bytes[rest.data[0]] != GM_VOCAB_ENTRY_NONE) {
            for (size_t i = 0; i < size; i++)
                symbols[count++].id = bpe->bytes[rest.data[i]];
            known = true;
        } else if (bpe->unknown != GM_VOCAB_ENTRY_NONE && !(bpe->unknown_fused && unknown)) {
            symbols[count++].id = bpe->unknown;
        }
        unknown = !known;
    }
    for (uint32_t i = 0; i < count; i++) {
        symbols[i].before = i == 0 ? END : i - 1;
        symbols[i].after = i + 1 == count ? END : i + 1;
    }
    return count;
}

static void merge_apply(const struct gm_bpe *bpe, struct gm_bpe_room *room,
                        struct gm_candidate candidate)
{
    struct gm_symbol *symbols = room->symbols;
    struct gm_symbol *symbol = &symbols[candidate.at];
    /* The symbol was already merged into the previous one. */
    if (symbol->id == GM_VOCAB_ENTRY_NONE)
        return;
    const struct gm_merge *merge = pair_merge_find(bpe, symbols, candidate.at);
    if (merge == NULL || merge->id != candidate.id)
        return;
    struct gm_symbol *gone = &symbols[symbol->after];
    symbol->id = merge->id;
    symbol->after = gone->after;
    gone->id = GM_VOCAB_ENTRY_NONE;
    if (symbol->after != END)
        symbols[symbol->after].before = candidate.at;
    if (symbol->before != END)
        candidate_add(bpe, room, symbol->before);
    candidate_add(bpe, room, candidate.at);
}

static void id_put(struct gm_buf *ids, uint32_t id)
{
    uint8_t *place = gm_buf_extend(ids, sizeof id);
    if (place != NULL)
        gm_store_u32(place, id);
}

enum gm_status gm_bpe_word_encode(const struct gm_bpe *bpe, struct gm_bpe_room *room,
                                  struct gm_bytes word, struct gm_buf *ids)
{
    const uint32_t whole = gm_vocab_find(&bpe->vocab, word);
    atomic_bool *reached = whole < bpe->vocab.place_count ? &bpe->reached[whole] : NULL;
    if (whole != GM_VOCAB_ENTRY_NONE &&
        (bpe->whole_first || word.size_bytes == 1 ||
         (reached != NULL && atomic_load_explicit(reached, memory_order_relaxed)))) {
        id_put(ids, whole);
        return ids->status;
    }
    GM_TRY(scratch_reserve(room, word.size_bytes));
    uint32_t count = symbols_read(bpe, room->symbols, word);
    room->heap_count = 0;
    for (uint32_t i = 0; i < count; i++)
        candidate_add(bpe, room, i);
    while (room->heap_count > 0)
        merge_apply(bpe, room, heap_pop(room));
    if (reached != NULL && count > 0 && room->symbols[0].after == END &&
        room->symbols[0].id == whole)
        atomic_store_explicit(reached, true, memory_order_relaxed);
    for (uint32_t i = 0; count > 0 && i != END; i = room->symbols[i].after)
        id_put(ids, room->symbols[i].id);
    return ids->status;
}
