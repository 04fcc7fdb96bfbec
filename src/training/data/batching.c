#include "training/data/batching.h"

#include <assert.h>

#include "foundations/base/mem.h"
#include "training/data/trading.h"

enum {
    PADDING_PERCENT = 3, /* A shape with at most this percentage of padding counts as tight. */
    /* The model's head skips positions without a target only if that saves this percentage of the
       FLOPs. */
    HEAD_PERCENT = 5,
    /* After this many sweeps of swaps without progress, a limit is raised. Choosing a shape gives
       up early, so that every epoch can be packed into the shape that it finds. */
    PATIENCE_CHOOSING = 12,
    PATIENCE_PLACING = 128,

    /* The remaining constants apply to version 3 of the job file. */
    /* Steps may grow by this percentage, so that long samples fit into smaller tasks. */
    BATCH_PERCENT = 10,
    /* A shape must save this percentage of the FLOPs for each drawback (see plan_rank). */
    BLEMISH_PERCENT = 2,
    /* A preference pair that spans two rows rarely finds a swap, since both sides have to fit.
       Fully balancing the targets then takes hundreds of sweeps and saves 0.1 %, so more than
       FEW_PAIRS pairs get HEAD_SLACK_PERCENT of slack instead. */
    HEAD_SLACK_PERCENT = 2,
    FEW_PAIRS = 1024,
};

typedef unsigned _BitInt(128) wide;

static uint32_t round_up_to_block(uint64_t count)
{
    return (uint32_t)(gm_u64_divide_up(count, GM_PACKED_BLOCK) * GM_PACKED_BLOCK);
}

static uint32_t limit_raise(uint32_t limit)
{
    return round_up_to_block((uint64_t)limit + 1 + limit / 128);
}

/* ---- sizes ---- */

struct totals {
    uint64_t count, tokens, targets;
    struct gm_sample_size most;
};

struct gm_sample_size gm_sample_size_truncate(struct gm_sample_size size, uint32_t seq)
{
    const uint32_t longer = (uint32_t)gm_u64_min(size.longer, seq);
    const uint32_t tokens = longer + (uint32_t)gm_u64_min(size.tokens - size.longer, seq);
    const uint32_t lost = (uint32_t)gm_u64_min(size.tokens - tokens, size.targets);
    const struct gm_prefix *prefix = size.prefix;
    while (gm_prefix_length(prefix) > seq)
        prefix = prefix->parent;
    return (struct gm_sample_size){.tokens = tokens,
                                   .targets = size.targets - lost,
                                   .longer = longer,
                                   .repeated = (uint32_t)gm_u64_min(size.repeated, seq),
                                   .prefix = prefix};
}

static struct totals totals_at_seq(const struct gm_batching_request *request, uint32_t seq)
{
    struct totals all = {0};
    for (uint32_t i = 0; i < request->count; i++) {
        const struct gm_sample_size size = gm_sample_size_truncate(request->sizes[i], seq);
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

static bool has_little_padding(uint64_t tokens, uint64_t room)
{
    return (wide)tokens * 100 >= (wide)room * (100 - PADDING_PERCENT);
}

static bool forces_larger_steps(const struct gm_batching_request *request, const struct totals *all)
{
    const uint64_t tasks = gm_u64_divide_up(all->count, request->batch) * request->shards;
    return !has_little_padding(all->tokens, tasks * all->most.tokens);
}

uint32_t gm_batching_seq_untruncated(const struct gm_batching_request *request, uint32_t context)
{
    const wide twice = (wide)totals_at_seq(request, UINT32_MAX).tokens * 2 * request->batch;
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
    uint32_t low = 0, high = totals_at_seq(request, UINT32_MAX).most.longer;
    while (low < high) {
        const uint32_t middle = high - (high - low) / 2;
        const struct totals all = totals_at_seq(request, middle);
        if (forces_larger_steps(request, &all))
            high = middle - 1;
        else
            low = middle;
    }
    return totals_at_seq(request, low).count > 0 ? low : 0;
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
    return task_count(batching) *
           (tokens * (costs->repeat + (wide)costs->attention * shape->length) +
            (wide)gm_packed_layer_token_count(shape) * (costs->token - costs->repeat) +
            (wide)gm_packed_head_token_count(shape) * costs->head);
}

double gm_batching_flops(const struct gm_batching *batching, const struct gm_batching_costs *costs)
{
    return (double)cost_of(batching, costs);
}

/* ---- the search ---- */

struct search {
    const struct gm_batching_request *request;
    struct gm_trading epoch;
    struct totals all;
    struct {
        uint64_t sum, most;
    } own;
    uint64_t prefix_tokens; /* the total length of all shared prefixes */
    uint32_t steps;         /* the steps per epoch, from steps_choose() */
    bool shares;            /* The search is currently for a shape that shares prefixes. */
};

/* Returns false if out of memory. Otherwise the caller frees s->epoch with gm_trading_fini. */
static bool search_init(struct search *s, const struct gm_batching_request *request)
{
    uint32_t prefixes = 0;
    *s = (struct search){.request = request, .all = totals_at_seq(request, UINT32_MAX)};
    assert(s->all.count == request->count && request->count > 0);
    for (uint32_t i = 0; i < request->count; i++) {
        s->own.sum += gm_sample_size_own(&request->sizes[i]);
        s->own.most = gm_u64_max(s->own.most, gm_sample_size_own(&request->sizes[i]));
        s->prefix_tokens += gm_prefix_set_add(&prefixes, request->sizes[i].prefix);
    }
    return gm_trading_init(&s->epoch, request);
}

static uint32_t longest_piece_tokens(const struct search *s)
{
    return gm_batching_pieces_per_sample(s->request) == 2 ? s->all.most.longer : s->all.most.tokens;
}

/* Returns the lowest possible limit on a task's tokens outside shared prefixes. */
static uint32_t unshared_tokens_min(const struct search *s, const struct gm_batching *plan)
{
    return round_up_to_block(
        gm_u64_max(gm_u64_divide_up(s->own.sum + 1, task_count(plan)), s->own.most));
}

/* The first limit that is tried for a task's targets. */
static uint32_t targets_limit_min(const struct search *s, const struct gm_batching *plan)
{
    const uint64_t mean = gm_u64_divide_up(s->all.targets, task_count(plan));
    const bool slow = plan->pieces == 2 && s->request->count > FEW_PAIRS;
    const uint64_t slack = slow ? mean * HEAD_SLACK_PERCENT / 100 : 0;
    return round_up_to_block(gm_u64_max(mean + slack, s->all.most.targets));
}

/* ---- placing ---- */

static void epoch_select(struct gm_trading *e, uint32_t *rows, uint32_t number)
{
    e->rows = rows + (size_t)number * e->request->count * gm_batching_pieces_per_sample(e->request);
}

/* Returns whether the model's head should run only on a list of target positions. Preference pairs
   always need the lists, to tell their sequences apart, and so do shared prefixes. */
static bool target_lists_needed(const struct gm_trading *e)
{
    struct gm_batching plain = e->plan;
    plain.shape.head = 0;
    return e->request->pairs || e->plan.shape.distinct > 0 ||
           cost_of(&e->plan, &e->request->costs) * 100 <=
               cost_of(&plain, &e->request->costs) * (100 - HEAD_PERCENT);
}

/* Assigns the samples of all epochs to rows. The fullest row or task sets the size of all, so three
   loads are balanced in turn: the tokens per row, the unshared tokens per task if prefixes are
   shared, and the targets per task. */
static void epochs_rows_assign(struct search *s, uint32_t epochs, struct gm_batching *plan,
                               uint32_t *rows)
{
    struct gm_trading *e = &s->epoch;
    struct gm_packed_shape *shape = &e->plan.shape;
    const bool shares = plan->shape.distinct > 0;
    uint64_t distinct = 0;
    e->plan = *plan;
    for (uint32_t number = 0; number < epochs; number++) {
        epoch_select(e, rows, number);
        gm_trading_samples_assign(e, number);
        while (!gm_trading_swap_until_fit(e, PATIENCE_PLACING))
            shape->length = limit_raise(shape->length);
    }
    e->own_max = shares ? unshared_tokens_min(s, plan) : 0;
    for (uint32_t number = 0; shares && number < epochs; number++) {
        epoch_select(e, rows, number);
        gm_trading_epoch_state_reset(e, number);
        while (!gm_trading_swap_until_fit(e, PATIENCE_CHOOSING))
            e->own_max = limit_raise(e->own_max);
    }
    shape->head = targets_limit_min(s, plan);
    for (uint32_t number = 0; number < epochs; number++) {
        epoch_select(e, rows, number);
        gm_trading_epoch_state_reset(e, number);
        while (target_lists_needed(e) && !gm_trading_swap_until_fit(e, PATIENCE_CHOOSING))
            shape->head = limit_raise(shape->head);
        if (s->request->pairs)
            shape->pairs = (uint32_t)gm_u64_max(shape->pairs, gm_trading_max_task_samples(e));
        if (shares)
            distinct = gm_u64_max(distinct, gm_trading_max_distinct_tokens(e));
    }
    shape->head = target_lists_needed(e) ? shape->head : 0;
    shape->longest = s->all.most.longer;
    shape->distinct = round_up_to_block(distinct);
    e->own_max = 0;
    *plan = e->plan;
}

enum gm_status gm_batching_rows_assign(const struct gm_batching_request *request, uint32_t epochs,
                                       struct gm_batching *batching, uint32_t *rows,
                                       struct gm_error *err)
{
    struct search s;
    if (!search_init(&s, request))
        return gm_error_no_memory_for(err, "packing the samples");
    epochs_rows_assign(&s, epochs, batching, rows);
    gm_trading_fini(&s.epoch);
    return GM_OK;
}

/* ---- choosing a shape ---- */

static struct gm_batching batching_plan_make(const struct search *s, uint32_t steps,
                                             uint32_t shards, uint32_t rows)
{
    struct gm_batching plan = {
        steps, shards, {.rows = rows}, gm_batching_pieces_per_sample(s->request)};
    const uint64_t least =
        gm_u64_max(longest_piece_tokens(s), gm_u64_divide_up(s->all.most.tokens, rows));
    plan.shape.length =
        round_up_to_block(gm_u64_max(gm_u64_divide_up(s->all.tokens, row_count(&plan)), least));
    if (s->shares) /* This is an estimate until the samples are placed. */
        plan.shape.distinct = round_up_to_block(unshared_tokens_min(s, &plan) + s->prefix_tokens);
    return plan;
}

/* Returns the steps per epoch that `batch` implies. If the longest sample forces larger steps, it
   returns the fewest that hold all samples in rows of that sample's length. */
static uint32_t steps_choose(struct search *s)
{
    const struct gm_batching_request *request = s->request;
    const uint32_t usual = (uint32_t)gm_u64_divide_up(request->count, request->batch);
    const uint32_t length = s->all.most.tokens;
    if (!forces_larger_steps(request, &s->all))
        return usual;
    uint32_t steps = (uint32_t)gm_u64_divide_up(s->all.tokens, (uint64_t)length * request->shards);
    for (; steps < usual; steps += 1 + steps / 64) {
        s->epoch.plan = batching_plan_make(s, steps, request->shards, 1);
        s->epoch.plan.shape.length = length;
        gm_trading_samples_assign(&s->epoch, 0);
        if (gm_trading_swap_until_fit(&s->epoch, PATIENCE_CHOOSING))
            return steps;
    }
    return usual;
}

/* Returns the shards per step at which tasks have a good size for a GPU. It returns fewer if a task
   would otherwise be too small for the longest sample, even in steps of `percent` % of their
   size. */
static uint32_t preferred_shard_count(const struct search *s, uint32_t steps, uint32_t percent)
{
    const uint32_t unit = s->request->shards;
    const uint64_t parts = (uint64_t)steps * unit, tokens = gm_u64_divide_up(s->all.tokens, parts);
    uint64_t times = gm_u64_divide_up(tokens, GM_TASK_TOKENS);
    if (s->shares) {
        const uint64_t own = gm_u64_divide_up(s->own.sum, parts);
        const uint64_t own_room = GM_TASK_TOKENS - gm_u64_min(s->prefix_tokens, GM_TASK_TOKENS / 2);
        const uint64_t rows_room =
            GM_SHARED_ROWS_TIMES * gm_u64_max(GM_TASK_TOKENS, longest_piece_tokens(s));
        times =
            gm_u64_min(gm_u64_divide_up(own, own_room), own * percent / 100 / (s->own.most + 1));
        times = gm_u64_max(times, gm_u64_divide_up(tokens, rows_room));
    }
    times = gm_u64_min(times, tokens * percent / 100 / s->all.most.tokens);
    times = gm_u64_min(times, gm_u64_min(s->epoch.rows_max / parts, s->request->shards_max / unit));
    return (uint32_t)gm_u64_max(1, times) * unit;
}

/* Returns whether the plan has little padding. With shared prefixes it always counts as tight,
   since padding is cheap there and already included in the cost. */
static bool plan_has_little_padding(const struct search *s, const struct gm_batching *plan)
{
    return s->shares || has_little_padding(s->all.tokens, row_count(plan) * plan->shape.length);
}

/* Scores a plan; lower is better. Version 2 of the job file prefers any plan with little padding.
   Version 3 adds a penalty to the cost for much padding, another for tasks that need more memory
   than necessary, and two for a changed batch size. */
static wide plan_rank(const struct search *s, const struct gm_batching *plan)
{
    const wide cost = cost_of(plan, &s->request->costs);
    const bool loose = !plan_has_little_padding(s, plan);
    if (!s->request->seeks_cheapest_shape)
        return cost + ((wide)loose << 127);
    const bool large = plan->shards < preferred_shard_count(s, plan->steps, 100 + BATCH_PERCENT);
    const unsigned blemishes = (plan->steps != s->steps ? 2U : 0U) + loose + large;
    return cost * (100 + BLEMISH_PERCENT * blemishes);
}

static bool plan_is_better(const struct search *s, const struct gm_batching *best)
{
    return best->shards == 0 || plan_rank(s, &s->epoch.plan) < plan_rank(s, best);
}

/* Tries several numbers of rows per task, and keeps the cheapest in `best`. Shorter rows make
   attention cheaper, but are harder to fill. */
static void row_counts_try(struct search *s, uint32_t steps, uint32_t shards,
                           struct gm_batching *best)
{
    struct gm_trading *e = &s->epoch;
    for (uint32_t rows = 1; (uint64_t)steps * shards * rows <= e->rows_max; rows += 1 + rows / 8) {
        e->plan = batching_plan_make(s, steps, shards, rows);
        if (!plan_is_better(s, best))
            continue;
        gm_trading_samples_assign(e, 0);
        while (plan_is_better(s, best) && !gm_trading_swap_until_fit(e, PATIENCE_CHOOSING))
            e->plan.shape.length = limit_raise(e->plan.shape.length);
        if (plan_is_better(s, best))
            *best = e->plan;
    }
}

/* Other numbers of shards are tried only if those that suit a GPU leave much padding. */
static void shard_counts_try(struct search *s, uint32_t steps, struct gm_batching *best)
{
    const uint32_t unit = s->request->shards, usual = preferred_shard_count(s, steps, 100);
    const uint32_t smaller = s->request->seeks_cheapest_shape
                                 ? preferred_shard_count(s, steps, 100 + BATCH_PERCENT)
                                 : usual;
    const uint64_t tokens = gm_u64_divide_up(s->all.tokens, (uint64_t)steps * unit);
    if (smaller != usual)
        row_counts_try(s, steps, smaller, best);
    row_counts_try(s, steps, usual, best);
    if (plan_has_little_padding(s, best) || tokens <= GM_TASK_TOKENS)
        return;
    for (uint64_t times =
             gm_u64_divide_up(tokens, gm_u64_max(GM_TASK_TOKENS, 2 * (uint64_t)s->all.most.tokens));
         times * unit <= gm_u64_min(2 * (uint64_t)usual, s->request->shards_max);
         times += 1 + times / 16) {
        if (times * unit != usual && times * unit != smaller)
            row_counts_try(s, steps, (uint32_t)times * unit, best);
    }
}

/* Tries slightly fewer, larger steps. If a long sample sets the row length, these may fill one more
   row of that length, instead of making all rows longer. */
static void larger_steps_try(struct search *s, struct gm_batching *best)
{
    const struct gm_batching_request *request = s->request;
    if ((wide)s->all.most.tokens * request->count <= (wide)2 * s->all.tokens)
        return;
    const uint64_t row = (uint64_t)longest_piece_tokens(s) * request->shards;
    const uint64_t filling = s->all.tokens / row / gm_u64_divide_up(s->all.tokens, row * s->steps);
    const uint64_t fewest = gm_u64_divide_up((uint64_t)request->count * 100,
                                             (uint64_t)request->batch * (100 + BATCH_PERCENT));
    for (uint64_t steps = gm_u64_max(filling, fewest);
         steps < s->steps && steps <= gm_u64_max(filling + 1, fewest); steps++)
        shard_counts_try(s, (uint32_t)steps, best);
}

static struct gm_batching plan_find(struct search *s)
{
    struct gm_batching best = {0};
    shard_counts_try(s, s->steps, &best);
    if (s->request->seeks_cheapest_shape)
        larger_steps_try(s, &best);
    return best;
}

/* Places the first epoch, and returns its FLOPs with the real counts of targets and distinct
   tokens. */
static wide packed_plan_flops(struct search *s, struct gm_batching plan)
{
    epochs_rows_assign(s, 1, &plan, s->epoch.rows);
    return cost_of(&plan, &s->request->costs);
}

static void prefix_sharing_try(struct search *s, struct gm_batching *best)
{
    if ((wide)s->own.sum * 100 > (wide)s->all.tokens * (100 - GM_SHARING_PERCENT))
        return;
    s->shares = true;
    const struct gm_batching shared = plan_find(s);
    const wide cost = packed_plan_flops(s, shared);
    /* Placing samples is slow, so first compare with a lower bound on the unshared plan's cost. */
    struct gm_batching ideal = *best;
    ideal.shape.head = targets_limit_min(s, best);
    if (cost * 100 <= cost_of(&ideal, &s->request->costs) * (100 - GM_SHARING_PERCENT) ||
        cost * 100 <= packed_plan_flops(s, *best) * (100 - GM_SHARING_PERCENT))
        *best = shared;
}

enum gm_status gm_batching_choose(const struct gm_batching_request *request,
                                  struct gm_batching *out, struct gm_error *err)
{
    struct search s;
    enum gm_status status = GM_OK;
    if (!search_init(&s, request))
        return gm_error_no_memory_for(err, "packing the samples");
    uint32_t *rows =
        gm_mem_new((size_t)request->count * gm_batching_pieces_per_sample(request), sizeof *rows);
    if (rows == NULL) {
        status = gm_error_no_memory_for(err, "packing the samples");
    } else if (s.all.tokens / gm_u64_divide_up(request->count, request->batch) > INT32_MAX / 2) {
        status = gm_error_set(err, GM_LIMIT, "a batch has more than 2^30 tokens");
    } else {
        s.epoch.rows = rows;
        s.steps = steps_choose(&s);
        *out = plan_find(&s);
        if (request->shares_prefixes)
            prefix_sharing_try(&s, out);
    }
    gm_mem_free(rows);
    gm_trading_fini(&s.epoch);
    return status;
}
