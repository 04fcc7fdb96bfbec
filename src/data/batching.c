#include "data/batching.h"

#include <assert.h>
#include <string.h>

#include "base/mem.h"
#include "kernels/num/feistel.h"

enum {
    TASK_TOKENS = 4096,  /* half of it keeps a GPU busy, and all of it lets 8B in NF4 fit 12 GB */
    PADDING_PERCENT = 3, /* a shape with more is taken only if there is no other */
    HEAD_PERCENT = 5,    /* of the operations, which skipping positions has to save */
    /* A sample tries so many others in one sweep: the more, the fewer samples are searching. */
    PARTNERS_MIN = 16,
    PARTNERS_MAX = 512,
    MOVES = 4, /* rows that it tries after those */
    /* Sweeps without progress before a limit is given up. A shape is chosen with little patience,
       so that the other epochs reach it too. */
    PATIENCE_CHOOSING = 12,
    PATIENCE_PLACING = 128,
};

__extension__ typedef unsigned __int128 wide;

static uint64_t divide_up(uint64_t a, uint64_t b)
{
    assert(b > 0);
    return (a + b - 1) / b;
}

static uint32_t blocks_up(uint64_t count)
{
    return (uint32_t)(divide_up(count, GM_PACKED_BLOCK) * GM_PACKED_BLOCK);
}

static uint32_t raised(uint32_t limit)
{
    return blocks_up((uint64_t)limit + 1 + limit / 128);
}

/* ---- sizes ---- */

struct totals {
    uint64_t count, tokens, targets;
    struct gm_sample_size most;
};

struct gm_sample_size gm_sample_size_cut(struct gm_sample_size size, uint32_t seq)
{
    const uint32_t longer = (uint32_t)gm_u64_min(size.longer, seq);
    const uint32_t tokens = longer + (uint32_t)gm_u64_min(size.tokens - size.longer, seq);
    const uint32_t lost = (uint32_t)gm_u64_min(size.tokens - tokens, size.targets);
    return (struct gm_sample_size){tokens, size.targets - lost, longer};
}

static struct totals totals_at(const struct gm_batching_request *request, uint32_t seq)
{
    struct totals all = {0};
    for (uint32_t i = 0; i < request->count; i++) {
        const struct gm_sample_size size = gm_sample_size_cut(request->sizes[i], seq);
        if (size.targets == 0)
            continue;
        all.count++;
        all.tokens += size.tokens;
        all.targets += size.targets;
        all.most.tokens = (uint32_t)gm_u64_max(all.most.tokens, size.tokens);
        all.most.targets = (uint32_t)gm_u64_max(all.most.targets, size.targets);
        all.most.longer = (uint32_t)gm_u64_max(all.most.longer, size.longer);
    }
    return all;
}

static bool is_tight(uint64_t tokens, uint64_t room)
{
    return (wide)tokens * 100 >= (wide)room * (100 - PADDING_PERCENT);
}

static bool forces_larger_steps(const struct gm_batching_request *request, const struct totals *all)
{
    const uint64_t tasks = divide_up(all->count, request->batch) * request->shards;
    return !is_tight(all->tokens, tasks * all->most.tokens);
}

uint32_t gm_batching_seq_whole(const struct gm_batching_request *request, uint32_t context)
{
    const wide twice = (wide)totals_at(request, UINT32_MAX).tokens * 2 * request->batch;
    uint32_t seq = 0;
    for (uint32_t i = 0; i < request->count; i++) {
        const struct gm_sample_size size = request->sizes[i];
        const bool split_anyway = size.longer > context && size.targets == size.tokens;
        if ((wide)size.tokens * request->count <= twice && !split_anyway)
            seq = (uint32_t)gm_u64_max(seq, size.longer);
    }
    return seq;
}

uint32_t gm_batching_seq_for_batch(const struct gm_batching_request *request)
{
    uint32_t low = 0, high = totals_at(request, UINT32_MAX).most.longer;
    while (low < high) {
        const uint32_t middle = high - (high - low) / 2;
        const struct totals all = totals_at(request, middle);
        if (forces_larger_steps(request, &all))
            high = middle - 1;
        else
            low = middle;
    }
    return totals_at(request, low).count > 0 ? low : 0;
}

static uint64_t task_count(const struct gm_batching *batching)
{
    return (uint64_t)batching->steps * batching->shards;
}

static uint64_t row_count(const struct gm_batching *batching)
{
    return task_count(batching) * batching->shape.rows;
}

static wide cost_of(const struct gm_batching *batching, const struct gm_batching_costs *costs)
{
    const struct gm_packed_shape *shape = &batching->shape;
    const wide tokens = gm_packed_x_words(shape);
    const wide head = shape->head > 0 ? shape->head + GM_PACKED_BLOCK : tokens;
    return task_count(batching) *
           (tokens * (costs->token + (wide)costs->attention * shape->length) + head * costs->head);
}

double gm_batching_flops(const struct gm_batching *batching, const struct gm_batching_costs *costs)
{
    return (double)cost_of(batching, costs);
}

/* ---- one epoch ---- */

struct epoch {
    const struct gm_batching_request *request;
    struct totals all;
    struct gm_batching plan; /* its length, and its head unless that is 0, are the limits */
    uint32_t *rows;          /* by sample */
    int64_t *tokens;         /* by row */
    int64_t *targets;        /* by task */
    uint64_t rows_max;
    uint64_t random;
};

/* On success the caller frees `tokens`. */
static bool epoch_init(struct epoch *e, const struct gm_batching_request *request)
{
    *e = (struct epoch){.request = request, .all = totals_at(request, UINT32_MAX)};
    assert(e->all.count == request->count && request->count > 0);
    e->rows_max =
        divide_up(request->count, request->batch) * gm_u64_max(request->batch, request->shards);
    e->tokens = e->rows_max <= UINT32_MAX ? gm_mem_new(2 * e->rows_max, sizeof *e->tokens) : NULL;
    e->targets = e->tokens != NULL ? e->tokens + e->rows_max : NULL;
    return e->tokens != NULL;
}

/* Knuth's linear congruential generator, of which only the upper half is used. */
static uint32_t random_below(struct epoch *e, uint64_t limit)
{
    e->random = e->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)((e->random >> 32) * limit >> 32);
}

static void load_add(struct epoch *e, uint32_t sample, int64_t sign)
{
    e->tokens[e->rows[sample]] += sign * e->request->sizes[sample].tokens;
    e->targets[e->rows[sample] / e->plan.shape.rows] += sign * e->request->sizes[sample].targets;
}

/* Each epoch has its own random numbers, so that it does not depend on how many follow. */
static void trading_begin(struct epoch *e, uint32_t number)
{
    e->random = e->request->seed ^ (uint64_t)number << 32;
    assert(row_count(&e->plan) <= e->rows_max);
    memset(e->tokens, 0, 2 * e->rows_max * sizeof *e->tokens);
    for (uint32_t i = 0; i < e->request->count; i++)
        load_add(e, i, 1);
}

/* Every step gets a sample before any gets another, and so does every task and row. */
static void samples_deal(struct epoch *e, uint32_t number)
{
    const struct gm_batching *plan = &e->plan;
    const struct gm_feistel order = gm_feistel_begin(e->request->seed, number, e->request->count);
    for (uint32_t i = 0; i < e->request->count; i++) {
        const uint32_t turn = i / plan->steps;
        const uint32_t task = i % plan->steps * plan->shards + turn % plan->shards;
        e->rows[gm_feistel_at(&order, i)] =
            task * plan->shape.rows + turn / plan->shards % plan->shape.rows;
    }
    trading_begin(e, number);
}

static void sample_move(struct epoch *e, uint32_t sample, uint32_t row)
{
    load_add(e, sample, -1);
    e->rows[sample] = row;
    load_add(e, sample, 1);
}

/* It is squared, so that a large excess spreads over full rows until it finds room. */
static wide excess(int64_t load, uint32_t limit)
{
    const uint64_t over = limit > 0 && load > limit ? (uint64_t)(load - limit) : 0;
    return (wide)over * over;
}

static bool shift_harms(const int64_t *from, const int64_t *to, int64_t amount, uint32_t limit)
{
    return from != to && excess(*from - amount, limit) + excess(*to + amount, limit) >
                             excess(*from, limit) + excess(*to, limit);
}

/* Whether the sample should go to the row in exchange for one of the size `back`. */
static bool trade_helps(const struct epoch *e, uint32_t sample, uint32_t to,
                        struct gm_sample_size back)
{
    const struct gm_packed_shape *shape = &e->plan.shape;
    const uint32_t from = e->rows[sample];
    const int64_t tokens = (int64_t)e->request->sizes[sample].tokens - back.tokens;
    const int64_t targets = (int64_t)e->request->sizes[sample].targets - back.targets;
    return from != to && (shape->head > 0 ? targets : tokens) > 0 &&
           !shift_harms(&e->tokens[from], &e->tokens[to], tokens, shape->length) &&
           !shift_harms(&e->targets[from / shape->rows], &e->targets[to / shape->rows], targets,
                        shape->head);
}

/* Swaps come first, because they keep the number of samples in each step. */
static void sample_trade(struct epoch *e, uint32_t sample, uint64_t partners)
{
    for (uint64_t i = 0; i < partners; i++) {
        const uint32_t other = random_below(e, e->request->count), row = e->rows[other];
        if (trade_helps(e, sample, row, e->request->sizes[other])) {
            sample_move(e, other, e->rows[sample]);
            sample_move(e, sample, row);
            return;
        }
    }
    for (int i = 0; i < MOVES; i++) {
        const uint32_t row = random_below(e, row_count(&e->plan));
        if (trade_helps(e, sample, row, (struct gm_sample_size){0})) {
            sample_move(e, sample, row);
            return;
        }
    }
}

static wide row_excess(const struct epoch *e, uint32_t row)
{
    const struct gm_packed_shape *shape = &e->plan.shape;
    return excess(e->tokens[row], shape->length) +
           excess(e->targets[row / shape->rows], shape->head);
}

/* Returns whether trading has brought everything within the limits. */
static bool epoch_settle(struct epoch *e, uint32_t patience)
{
    wide goal = ~(wide)0;
    uint64_t partners = PARTNERS_MIN;
    for (uint32_t idle = 0; idle < patience; idle++) {
        wide sum = 0;
        uint64_t searching = 1;
        for (uint32_t i = 0; i < e->request->count; i++) {
            if (row_excess(e, e->rows[i]) > 0) {
                sample_trade(e, i, partners);
                searching++;
            }
        }
        partners =
            gm_u64_min(PARTNERS_MIN + 2 * (uint64_t)e->request->count / searching, PARTNERS_MAX);
        for (uint32_t row = 0; row < row_count(&e->plan); row++)
            sum += row_excess(e, row);
        if (sum == 0)
            return true;
        if (sum < goal) {
            goal = sum - sum / 8;
            idle = 0;
        }
    }
    return false;
}

/* ---- choosing a shape ---- */

/* As many as `batch` asks for, or the fewest that hold all samples in rows of the longest. */
static uint32_t steps_choose(struct epoch *e)
{
    const struct gm_batching_request *request = e->request;
    const uint32_t usual = (uint32_t)divide_up(request->count, request->batch);
    const uint32_t length = e->all.most.tokens;
    if (!forces_larger_steps(request, &e->all))
        return usual;
    uint32_t steps = (uint32_t)divide_up(e->all.tokens, (uint64_t)length * request->shards);
    for (; steps < usual; steps += 1 + steps / 64) {
        e->plan = (struct gm_batching){steps, request->shards, {.rows = 1, .length = length}};
        samples_deal(e, 0);
        if (epoch_settle(e, PATIENCE_CHOOSING))
            return steps;
    }
    return usual;
}

static bool plan_is_tight(const struct epoch *e, const struct gm_batching *plan)
{
    return is_tight(e->all.tokens, row_count(plan) * plan->shape.length);
}

static bool plan_beats(const struct epoch *e, const struct gm_batching *best)
{
    if (best->shards == 0)
        return true;
    if (plan_is_tight(e, &e->plan) != plan_is_tight(e, best))
        return plan_is_tight(e, &e->plan);
    return cost_of(&e->plan, &e->request->costs) < cost_of(best, &e->request->costs);
}

/* Shorter rows make attention cheaper, but are harder to fill. */
static void rows_try(struct epoch *e, uint32_t shards, struct gm_batching *best)
{
    for (uint32_t rows = 1; (uint64_t)best->steps * shards * rows <= e->rows_max;
         rows += 1 + rows / 8) {
        e->plan = (struct gm_batching){best->steps, shards, {.rows = rows}};
        const uint64_t mean = divide_up(e->all.tokens, row_count(&e->plan));
        e->plan.shape.length = blocks_up(gm_u64_max(mean, e->all.most.tokens));
        if (!plan_beats(e, best))
            continue;
        samples_deal(e, 0);
        while (plan_beats(e, best) && !epoch_settle(e, PATIENCE_CHOOSING))
            e->plan.shape.length = raised(e->plan.shape.length);
        if (plan_beats(e, best))
            *best = e->plan;
    }
}

/* Other numbers of shards are tried only if the one that suits a GPU leaves much padding. */
static void shards_try(struct epoch *e, struct gm_batching *best)
{
    const uint32_t unit = e->request->shards;
    const uint64_t most = e->request->shards_max / unit, longest = e->all.most.tokens;
    const uint64_t tokens = divide_up(e->all.tokens, (uint64_t)best->steps * unit);
    const uint64_t fitting = gm_u64_min(tokens / longest, e->rows_max / best->steps / unit);
    const uint64_t usual =
        gm_u64_max(1, gm_u64_min(gm_u64_min(divide_up(tokens, TASK_TOKENS), fitting), most));
    rows_try(e, (uint32_t)usual * unit, best);
    if (plan_is_tight(e, best) || tokens <= TASK_TOKENS)
        return;
    for (uint64_t times = divide_up(tokens, gm_u64_max(TASK_TOKENS, 2 * longest));
         times <= gm_u64_min(2 * usual, most); times += 1 + times / 16) {
        if (times != usual)
            rows_try(e, (uint32_t)times * unit, best);
    }
}

static enum gm_status no_memory(struct gm_error *err)
{
    return gm_error_set(err, GM_NO_MEMORY, "not enough memory to pack the samples");
}

enum gm_status gm_batching_choose(const struct gm_batching_request *request,
                                  struct gm_batching *out, struct gm_error *err)
{
    struct epoch e;
    enum gm_status status = GM_OK;
    if (!epoch_init(&e, request))
        return no_memory(err);
    e.rows = gm_mem_new(request->count, sizeof *e.rows);
    if (e.rows == NULL) {
        status = no_memory(err);
    } else if (e.all.tokens / divide_up(request->count, request->batch) > INT32_MAX / 2) {
        status = gm_error_set(err, GM_LIMIT, "a batch has more than 2^30 tokens");
    } else {
        *out = (struct gm_batching){.steps = steps_choose(&e)};
        shards_try(&e, out);
    }
    gm_mem_free(e.rows);
    gm_mem_free(e.tokens);
    return status;
}

/* ---- placing ---- */

/* Pairs need the lists in any case, to tell their sequences apart. */
static bool lists_pay(const struct epoch *e)
{
    struct gm_batching plain = e->plan;
    plain.shape.head = 0;
    return e->request->pairs || cost_of(&e->plan, &e->request->costs) * 100 <=
                                    cost_of(&plain, &e->request->costs) * (100 - HEAD_PERCENT);
}

/* Uses the tasks' loads as counters. */
static void pairs_count(struct epoch *e)
{
    struct gm_packed_shape *shape = &e->plan.shape;
    memset(e->targets, 0, e->rows_max * sizeof *e->targets);
    for (uint32_t i = 0; i < e->request->count; i++) {
        if (++e->targets[e->rows[i] / shape->rows] > shape->pairs)
            shape->pairs++;
    }
}

enum gm_status gm_batching_place(const struct gm_batching_request *request, uint32_t epochs,
                                 struct gm_batching *batching, uint32_t *rows, struct gm_error *err)
{
    struct epoch e;
    if (!epoch_init(&e, request))
        return no_memory(err);
    struct gm_packed_shape *shape = &e.plan.shape;
    e.plan = *batching;
    for (uint32_t number = 0; number < epochs; number++) {
        e.rows = rows + (size_t)number * request->count;
        samples_deal(&e, number);
        while (!epoch_settle(&e, PATIENCE_PLACING))
            shape->length = raised(shape->length);
    }
    /* The task with the most targets sets the size of the head, so they are evened out too. */
    shape->head =
        blocks_up(gm_u64_max(divide_up(e.all.targets, task_count(batching)), e.all.most.targets));
    for (uint32_t number = 0; number < epochs; number++) {
        e.rows = rows + (size_t)number * request->count;
        trading_begin(&e, number);
        while (lists_pay(&e) && !epoch_settle(&e, PATIENCE_CHOOSING))
            shape->head = raised(shape->head);
        if (request->pairs)
            pairs_count(&e);
    }
    shape->head = lists_pay(&e) ? shape->head : 0;
    shape->longest = e.all.most.longer;
    *batching = e.plan;
    gm_mem_free(e.tokens);
    return GM_OK;
}
