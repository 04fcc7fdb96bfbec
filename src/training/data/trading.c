/* Balances the rows of an epoch by swapping ("trading") pieces. A piece is what must fit in one
   row: a sample, or one side of a preference pair that may be split. The two pieces of such a pair
   are called mates, and always stay in the same task. */
#include "training/data/trading.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "kernels/num/feistel.h"

enum {
    /* In one sweep, a piece in an overfull row tries to swap with this many others. The fewer such
       pieces remain, the more partners each tries. */
    PARTNERS_MIN = 16,
    PARTNERS_MAX = 512,
    MOVES = 4, /* If no swap helps, the piece tries moving to this many rows. */
    DRAWS_AHEAD = 16,
};
#define NONE UINT32_MAX

typedef _BitInt(128) wide;

static uint32_t piece_count(const struct gm_trading *e)
{
    return e->request->count * e->plan.pieces;
}

static uint64_t task_count(const struct gm_trading *e)
{
    return (uint64_t)e->plan.steps * e->plan.shards;
}

static uint64_t row_count(const struct gm_trading *e)
{
    return task_count(e) * e->plan.shape.rows;
}

static uint32_t task_of(const struct gm_trading *e, uint32_t row)
{
    return row / e->plan.shape.rows;
}

static const struct gm_sample_size *size_of(const struct gm_trading *e, uint32_t piece)
{
    static const struct gm_sample_size nothing;
    return piece == NONE ? &nothing : &e->request->sizes[e->plan.pieces == 2 ? piece / 2 : piece];
}

static uint32_t pair_other_piece(uint32_t piece)
{
    return piece == NONE ? NONE : piece ^ 1;
}

static int64_t tokens_of(const struct gm_trading *e, uint32_t piece)
{
    const struct gm_sample_size *size = size_of(e, piece);
    if (e->plan.pieces == 1)
        return size->tokens;
    return piece % 2 == 0 ? size->longer : size->tokens - size->longer;
}

bool gm_trading_init(struct gm_trading *e, const struct gm_batching_request *request)
{
    const uint64_t steps = ((uint64_t)request->count + request->batch - 1) / request->batch;
    *e = (struct gm_trading){.request = request};
    e->rows_max = steps * gm_u64_max(request->batch, request->shards) *
                  gm_batching_pieces_per_sample(request);
    e->tokens = e->rows_max <= UINT32_MAX ? gm_mem_new(3 * e->rows_max, sizeof *e->tokens) : NULL;
    if (e->tokens == NULL)
        return false;
    e->targets = e->tokens + e->rows_max;
    e->own = e->targets + e->rows_max;
    return true;
}

void gm_trading_fini(struct gm_trading *e)
{
    gm_mem_free(e->tokens);
}

/* Knuth's linear congruential generator, of which only the upper half is used. */
static uint32_t lcg_next_below(uint64_t *state, uint64_t limit)
{
    *state = *state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)((*state >> 32) * limit >> 32);
}

/* Returns a random number below `limit`. Most draws pick a swap partner, which in a large dataset
   is a cache miss that stalls the next branch. Future draws are known, so this prefetches their
   pieces, and then their rows' loads. The results are not affected. */
static uint32_t random_below(struct gm_trading *e, uint64_t limit)
{
    const uint32_t sooner = lcg_next_below(&e->ahead[0], piece_count(e));
    const uint32_t later = lcg_next_below(&e->ahead[1], piece_count(e));
    __builtin_prefetch(size_of(e, later));
    __builtin_prefetch(&e->rows[later]);
    __builtin_prefetch(&e->tokens[e->rows[sooner]]);
    return lcg_next_below(&e->random, limit);
}

/* Adds a piece to its row's and task's loads, or removes it if `sign` is -1. A pair counts towards
   the task only through its first piece. */
static void piece_load_add(struct gm_trading *e, uint32_t piece, int64_t sign)
{
    const uint32_t row = e->rows[piece];
    e->tokens[row] += sign * tokens_of(e, piece);
    if (e->plan.pieces == 1 || piece % 2 == 0) {
        e->targets[task_of(e, row)] += sign * size_of(e, piece)->targets;
        e->own[task_of(e, row)] += sign * gm_sample_size_own(size_of(e, piece));
    }
}

/* Each epoch is seeded separately, so that its packing does not depend on the number of epochs. */
void gm_trading_epoch_state_reset(struct gm_trading *e, uint32_t number)
{
    e->random = e->request->seed ^ (uint64_t)number << 32;
    e->ahead[0] = e->ahead[1] = e->random;
    for (int i = 0; i < 3 * DRAWS_AHEAD; i++)
        (void)lcg_next_below(&e->ahead[i >= DRAWS_AHEAD], 1);
    assert(row_count(e) <= e->rows_max);
    memset(e->tokens, 0, 3 * e->rows_max * sizeof *e->tokens);
    for (uint32_t i = 0; i < piece_count(e); i++)
        piece_load_add(e, i, 1);
}

/* Shuffled samples go round-robin to steps, tasks and rows. A pair's two sides swap order in every
   other pass over the rows, since longer sides would otherwise share rows only with each other. */
void gm_trading_samples_assign(struct gm_trading *e, uint32_t number)
{
    const struct gm_batching *plan = &e->plan;
    const struct gm_feistel order = gm_feistel_begin(e->request->seed, number, e->request->count);
    const uint32_t pieces = e->plan.pieces, rows = plan->shape.rows;
    for (uint32_t i = 0; i < e->request->count; i++) {
        const uint32_t turn = i / plan->steps, place = turn / plan->shards * pieces;
        const uint32_t task = i % plan->steps * plan->shards + turn % plan->shards;
        uint32_t *sample_rows = &e->rows[gm_feistel_at(&order, i) * pieces];
        for (uint32_t side = 0; side < pieces; side++)
            sample_rows[(side + place / rows) % pieces] = task * rows + (place + side) % rows;
    }
    gm_trading_epoch_state_reset(e, number);
}

/* ---- swapping pieces between rows ---- */

/* A move of `piece` to row `to`. Unless `other` is NONE, that piece moves the opposite way. */
struct trade {
    uint32_t piece, other;
    uint32_t to;
};

static void piece_move(struct gm_trading *e, uint32_t piece, uint32_t row)
{
    piece_load_add(e, piece, -1);
    e->rows[piece] = row;
    piece_load_add(e, piece, 1);
}

static void trade_apply(struct gm_trading *e, struct trade trade)
{
    if (trade.other != NONE)
        piece_move(e, trade.other, e->rows[trade.piece]);
    piece_move(e, trade.piece, trade.to);
}

/* When one side of a pair moves to another task, the other side must follow, and this returns that
   second move. If there is no piece to swap with, it goes to the row after `trade.to`. */
static struct trade pair_partner_trade(const struct gm_trading *e, struct trade trade)
{
    const uint32_t rows = e->plan.shape.rows, other = pair_other_piece(trade.other);
    const uint32_t next = task_of(e, trade.to) * rows + (trade.to + 1) % rows;
    return (struct trade){pair_other_piece(trade.piece), other,
                          other != NONE ? e->rows[other] : next};
}

/* Returns the square of the load above the limit. Squaring makes a large excess spread over full
   rows until it reaches free space. */
static wide excess_squared(int64_t load, uint32_t limit)
{
    const int64_t over = limit > 0 && load > limit ? load - limit : 0;
    return (wide)over * over;
}

/* Returns how much the total squared excess grows if `amount` moves from one load to the other. */
static inline wide excess_change(const int64_t *from, const int64_t *to, int64_t amount,
                                 uint32_t limit)
{
    if (from == to)
        return 0;
    return excess_squared(*from - amount, limit) + excess_squared(*to + amount, limit) -
           excess_squared(*from, limit) - excess_squared(*to, limit);
}

static inline int64_t net_tokens_moved(const struct gm_trading *e, struct trade trade)
{
    return tokens_of(e, trade.piece) - tokens_of(e, trade.other);
}

static inline wide row_excess_change(const struct gm_trading *e, struct trade trade)
{
    return excess_change(&e->tokens[e->rows[trade.piece]], &e->tokens[trade.to],
                         net_tokens_moved(e, trade), e->plan.shape.length);
}

/* Returns the growth in the rows' excess when both sides of a pair move. They may involve the same
   rows, so the second move is judged by the loads after the first. */
static wide pair_row_excess_change(struct gm_trading *e, struct trade trade)
{
    const int64_t amount = net_tokens_moved(e, trade);
    int64_t *from = &e->tokens[e->rows[trade.piece]], *to = &e->tokens[trade.to];
    wide harm = row_excess_change(e, trade);
    *from -= amount;
    *to += amount;
    harm += row_excess_change(e, pair_partner_trade(e, trade));
    *from += amount;
    *to -= amount;
    return harm;
}

static int64_t net_targets_moved(const struct gm_trading *e, struct trade trade)
{
    return (int64_t)size_of(e, trade.piece)->targets - size_of(e, trade.other)->targets;
}

static int64_t unshared_tokens_shifted(const struct gm_trading *e, struct trade trade)
{
    return (int64_t)gm_sample_size_own(size_of(e, trade.piece)) -
           gm_sample_size_own(size_of(e, trade.other));
}

/* Returns whether the swap lowers the load that is currently being balanced (targets, unshared
   tokens or all tokens) in the piece's row or task. */
static inline bool trade_lowers_load(const struct gm_trading *e, struct trade trade)
{
    if (e->plan.shape.head > 0)
        return net_targets_moved(e, trade) > 0;
    return (e->own_max > 0 ? unshared_tokens_shifted(e, trade) : net_tokens_moved(e, trade)) > 0;
}

static bool trade_overloads_tasks(const struct gm_trading *e, struct trade trade)
{
    const uint32_t from = task_of(e, e->rows[trade.piece]), to = task_of(e, trade.to);
    return excess_change(&e->targets[from], &e->targets[to], net_targets_moved(e, trade),
                         e->plan.shape.head) > 0 ||
           excess_change(&e->own[from], &e->own[to], unshared_tokens_shifted(e, trade),
                         e->own_max) > 0;
}

/* Makes the swap if it lowers the piece's load and increases no excess, and returns whether it did.
   Planning spends most of its time here. */
static inline bool trade_try(struct gm_trading *e, struct trade trade)
{
    const uint32_t row = e->rows[trade.piece];
    if (row == trade.to || !trade_lowers_load(e, trade))
        return false;
    const bool mates = e->plan.pieces == 2 && task_of(e, row) != task_of(e, trade.to);
    if ((mates ? pair_row_excess_change(e, trade) : row_excess_change(e, trade)) > 0 ||
        trade_overloads_tasks(e, trade))
        return false;
    if (mates)
        trade_apply(e, pair_partner_trade(e, trade));
    trade_apply(e, trade);
    return true;
}

/* Tries to move a piece out of an overfull row. Swaps come first, because they keep each step's
   sample count. So do moves of a pair's side within its task, which come next since a random row
   would rarely be in that task. */
static void piece_relocate_try(struct gm_trading *e, uint32_t piece, uint64_t partners)
{
    const uint32_t rows = e->plan.shape.rows, first_row = task_of(e, e->rows[piece]) * rows;
    for (uint64_t i = 0; i < partners; i++) {
        const uint32_t other = random_below(e, piece_count(e));
        if (trade_try(e, (struct trade){piece, other, e->rows[other]}))
            return;
    }
    for (int i = 0; e->plan.pieces == 2 && i < MOVES; i++) {
        if (trade_try(e, (struct trade){piece, NONE, first_row + random_below(e, rows)}))
            return;
    }
    for (int i = 0; i < MOVES; i++) {
        if (trade_try(e, (struct trade){piece, NONE, random_below(e, row_count(e))}))
            return;
    }
}

static wide row_overload_score(const struct gm_trading *e, uint32_t row)
{
    const uint32_t task = task_of(e, row);
    return excess_squared(e->tokens[row], e->plan.shape.length) +
           excess_squared(e->targets[task], e->plan.shape.head) +
           excess_squared(e->own[task], e->own_max);
}

bool gm_trading_swap_until_fit(struct gm_trading *e, uint32_t patience)
{
    /* Getting the total excess below this counts as progress. It is 0 before the first sweep. */
    wide goal = 0;
    uint64_t partners = PARTNERS_MIN;
    for (uint32_t idle = 0; idle < patience; idle++) {
        wide sum = 0;
        uint64_t searching = 1;
        for (uint32_t i = 0; i < piece_count(e); i++) {
            if (row_overload_score(e, e->rows[i]) > 0) {
                piece_relocate_try(e, i, partners);
                searching++;
            }
        }
        partners =
            gm_u64_min(PARTNERS_MIN + 2 * (uint64_t)piece_count(e) / searching, PARTNERS_MAX);
        for (uint32_t row = 0; row < row_count(e); row++)
            sum += row_overload_score(e, row);
        if (sum == 0)
            return true;
        if (goal == 0 || sum < goal) {
            goal = sum - sum / 8;
            idle = 0;
        }
    }
    return false;
}

/* ---- counting ---- */

uint32_t gm_trading_max_task_samples(struct gm_trading *e)
{
    uint32_t most = 0;
    memset(e->targets, 0, task_count(e) * sizeof *e->targets);
    for (uint32_t i = 0; i < piece_count(e); i += e->plan.pieces)
        most += ++e->targets[task_of(e, e->rows[i])] > most;
    return most;
}

uint64_t gm_trading_max_distinct_tokens(struct gm_trading *e)
{
    uint64_t most = 0;
    memset(e->targets, 0, task_count(e) * sizeof *e->targets);
    for (uint32_t i = 0; i < piece_count(e); i += e->plan.pieces) {
        const uint32_t task = task_of(e, e->rows[i]);
        uint32_t present = (uint32_t)e->targets[task];
        e->own[task] += gm_prefix_set_add(&present, size_of(e, i)->prefix);
        e->targets[task] = present;
        most = gm_u64_max(most, (uint64_t)e->own[task]);
    }
    return most;
}
