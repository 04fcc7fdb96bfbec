#include "training/data/packing.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/data/text/text_rows.h"

enum { TOKEN_BYTES = 4 };
#define NONE UINT32_MAX

/* ---- assigning samples to rows ---- */

/* The state of best-fit packing. A row is identified by its first sample, and all linked lists use
   arrays indexed by sample. */
struct fit {
    uint32_t seq;
    uint32_t *of_length; /* for each length from 0 to seq, the first sample of that length */
    /* For each amount of free space from 0 to seq, the newest row with that much. */
    uint32_t *with_room;
    uint64_t *rooms;    /* Bit r is set if with_room[r] holds a row. */
    uint32_t *next;     /* the next sample of the same length or, once placed, in the same row */
    uint32_t *next_row; /* the next row with the same free space */
    uint32_t *last;     /* each row's last sample, or NONE for a sample that begins no row */
};

/* Returns the smallest free space of any row that can take `length` tokens, or NONE. */
static uint32_t best_fit_space_find(const struct fit *fit, uint32_t length)
{
    uint32_t word = length / 64;
    uint64_t bits = fit->rooms[word] & UINT64_MAX << length % 64;
    while (bits == 0 && word < fit->seq / 64)
        bits = fit->rooms[++word];
    return bits == 0 ? NONE : 64 * word + (uint32_t)__builtin_ctzll(bits);
}

static void sample_place(struct fit *fit, uint32_t sample, uint32_t length)
{
    uint32_t room = best_fit_space_find(fit, length), row = sample;
    if (room == NONE) {
        room = fit->seq;
    } else {
        row = fit->with_room[room];
        fit->with_room[room] = fit->next_row[row];
        if (fit->with_room[room] == NONE)
            fit->rooms[room / 64] &= ~((uint64_t)1 << room % 64);
        fit->next[fit->last[row]] = sample;
    }
    fit->next[sample] = NONE;
    fit->last[row] = sample;
    room -= length;
    fit->next_row[row] = fit->with_room[room];
    fit->with_room[room] = row;
    fit->rooms[room / 64] |= (uint64_t)1 << room % 64;
}

static void samples_place(struct fit *fit, const uint32_t *lengths, uint32_t count)
{
    for (uint32_t sample = count; sample-- > 0;) {
        assert(lengths[sample] <= fit->seq);
        fit->next[sample] = fit->of_length[lengths[sample]];
        fit->of_length[lengths[sample]] = sample;
    }
    for (uint32_t length = fit->seq; length > 0; length--) {
        for (uint32_t sample = fit->of_length[length], next; sample != NONE; sample = next) {
            next = fit->next[sample];
            sample_place(fit, sample, length);
        }
    }
}

bool gm_packing_order(const uint32_t *lengths, uint32_t count, uint32_t seq, uint32_t *order,
                      uint32_t *order_count)
{
    const size_t sizes = (size_t)seq + 1, words = 2 * sizes + 3 * (size_t)count;
    uint32_t *links = gm_mem_new(words, sizeof *links);
    uint64_t *rooms = gm_mem_new(seq / 64 + 1, sizeof *rooms);
    const bool there = links != NULL && rooms != NULL;
    *order_count = 0;
    if (there) {
        uint32_t *next = links + 2 * sizes;
        struct fit fit = {seq,  links,        links + sizes,           rooms,
                          next, next + count, next + 2 * (size_t)count};
        memset(links, 0xff, words * sizeof *links);
        samples_place(&fit, lengths, count);
        for (uint32_t row = 0; row < count; row++) {
            for (uint32_t at = row; fit.last[row] != NONE && at != NONE; at = next[at])
                order[(*order_count)++] = at | (at == row ? GM_TOKEN_BEGINS : 0);
        }
    }
    gm_mem_free(links);
    gm_mem_free(rooms);
    return there;
}

/* ---- writing ---- */

static enum gm_status sample_copy(const struct gm_samples *samples, uint32_t sample,
                                  struct gm_text_rows *rows, struct gm_error *err)
{
    const struct gm_dataset *data = &samples->data;
    uint64_t first;
    const uint64_t length = gm_samples_place(samples, sample, &first);
    uint8_t *x = rows->rows[0] + TOKEN_BYTES * rows->filled;
    for (uint32_t i = 0; i < 2; i++)
        GM_TRY(gm_blob_store_read(data->store, &data->fields[i].root, TOKEN_BYTES * first,
                                  rows->rows[i] + TOKEN_BYTES * rows->filled, TOKEN_BYTES * length,
                                  err));
    gm_store_u32(x, gm_load_u32(x) | GM_TOKEN_BEGINS);
    rows->filled += length;
    /* This only marks the row as having a target. Every sample has one, and they were counted
       earlier. */
    rows->targets_open++;
    return GM_OK;
}

static enum gm_status rows_write(const struct gm_samples *samples, const uint32_t *order,
                                 uint32_t count, uint32_t seq, struct gm_dataset *out,
                                 struct gm_error *err)
{
    struct gm_text_rows rows;
    GM_TRY(gm_text_rows_open(&rows, out->store, seq, err));
    rows.padding = GM_TOKEN_BEGINS;
    enum gm_status status = GM_OK;
    for (uint32_t i = 0; i < count && status == GM_OK; i++) {
        if ((order[i] & GM_TOKEN_BEGINS) != 0)
            status = gm_text_rows_end_row(&rows, err);
        if (status == GM_OK)
            status = sample_copy(samples, order[i] & ~GM_TOKEN_BEGINS, &rows, err);
    }
    if (status == GM_OK)
        return gm_text_rows_commit(&rows, out, err);
    gm_text_rows_discard(&rows);
    return status;
}

enum gm_status gm_packing_rows_write(const struct gm_samples *samples, const bool *held, bool side,
                                     uint32_t seq, struct gm_dataset *out, struct gm_error *err)
{
    const uint64_t count = gm_samples_count(samples);
    *out = (struct gm_dataset){.store = samples->data.store};
    if (count >= GM_TOKEN_BEGINS)
        return gm_error_set(err, GM_LIMIT, "at most 2^31 - 1 samples can be packed");
    uint32_t *lengths = gm_mem_new(2 * count, sizeof *lengths), placed;
    for (uint64_t i = 0, first; lengths != NULL && i < count; i++)
        lengths[i] = held[i] == side ? (uint32_t)gm_samples_place(samples, i, &first) : 0;
    const enum gm_status status =
        lengths != NULL && gm_packing_order(lengths, (uint32_t)count, seq, lengths + count, &placed)
            ? rows_write(samples, lengths + count, placed, seq, out, err)
            : gm_error_set(err, GM_NO_MEMORY, "not enough memory to pack the samples");
    gm_mem_free(lengths);
    return status;
}
