#include "backends/common/steps.h"

#include <assert.h>
#include <inttypes.h>

#include "backends/common/lower/lower_hash.h"
#include "backends/common/lower/lower_slices.h"
#include "foundations/base/bytes.h"
#include "foundations/base/mem.h"

/* Wanted for rounds and slices when the program had to be made to fit. */
enum { TIGHT_SCRATCH_BYTES = 64 << 20 };

/* One operation on its way into the list. */
struct adding {
    struct gm_steps *steps;
    uint32_t node;
    uint32_t parts;
    bool aside, root;       /* as in struct gm_step */
    uint64_t scratch_first; /* where its scratch memory begins */
    bool checked; /* its input `check.input` is read from `checked_at` in the scratch memory */
    struct gm_index_check check;
    uint64_t checked_at;
};

static const struct gm_node *node_of(const struct adding *a)
{
    return &a->steps->program->nodes[a->node];
}

/* ---- appending ---- */

static enum gm_status grow(void **array, uint32_t *capacity, uint32_t needed, size_t size)
{
    if (needed <= *capacity)
        return GM_OK;
    uint32_t next = *capacity < 64 ? 64 : *capacity * 2;
    next = next < needed ? needed : next;
    void *grown = gm_mem_resize(*array, next, size);
    if (grown == NULL)
        return GM_NO_MEMORY;
    *array = grown;
    *capacity = next;
    return GM_OK;
}

static enum gm_status step_open(struct gm_steps *s, struct gm_step step)
{
    GM_TRY(grow((void **)&s->steps, &s->capacity, s->count + 1, sizeof *s->steps));
    step.arg_first = s->arg_total;
    step.scratch_bytes = s->reserved_bytes;
    s->steps[s->count++] = step;
    return GM_OK;
}

static enum gm_status arg_add(struct gm_steps *s, struct gm_launch_arg arg)
{
    GM_TRY(grow((void **)&s->args, &s->arg_capacity, s->arg_total + 1, sizeof *s->args));
    s->args[s->arg_total++] = arg;
    s->steps[s->count - 1].arg_count++;
    return GM_OK;
}

static enum gm_status arg_number(struct gm_steps *s, enum gm_launch_arg_kind kind, uint64_t number)
{
    return arg_add(s, (struct gm_launch_arg){.kind = kind, .number = number});
}

/* ---- one operation ---- */

static struct gm_launch_arg translated(const struct adding *a, const struct gm_launch_arg *arg)
{
    const struct gm_node *node = node_of(a);
    switch (arg->kind) {
    case GM_ARG_INPUT:
        if (a->checked && arg->number == a->check.input)
            return (struct gm_launch_arg){.kind = GM_ARG_SCRATCH, .number = a->checked_at};
        return (struct gm_launch_arg){.kind = GM_ARG_VALUE, .number = node->inputs[arg->number]};
    case GM_ARG_OUTPUT:
        return (struct gm_launch_arg){.kind = GM_ARG_VALUE,
                                      .number = node->output_first + arg->number};
    case GM_ARG_SCRATCH:
        return (struct gm_launch_arg){.kind = GM_ARG_SCRATCH,
                                      .number = a->scratch_first + arg->number};
    default:
        return *arg;
    }
}

static enum gm_status launch_add(struct adding *a, const struct gm_launch *launch)
{
    struct gm_step step = {.kernel = launch->kernel,
                           .count = launch->count,
                           .rows = launch->rows,
                           .parts = a->parts,
                           .node = a->node,
                           .aside = a->aside,
                           .root = a->root};
    GM_TRY(step_open(a->steps, step));
    for (uint32_t i = 0; i < launch->arg_count; i++)
        GM_TRY(arg_add(a->steps, translated(a, &launch->args[i])));
    return GM_OK;
}

static enum gm_status check_add(struct adding *a)
{
    struct gm_steps *s = a->steps;
    const struct gm_node *node = node_of(a);
    gm_value value = node->inputs[a->check.input];
    struct gm_step step = {.kernel = GM_KERNEL_check_indices,
                           .count = gm_tensor_count(&s->program->values[value]),
                           .rows = 1,
                           .node = a->node};
    uint32_t slot = s->check_count++;
    s->checks[slot] = (struct gm_step_check){a->node, a->check.limit};
    GM_TRY(step_open(s, step));
    GM_TRY(arg_number(s, GM_ARG_VALUE, value));
    GM_TRY(arg_number(s, GM_ARG_SCRATCH, a->checked_at));
    GM_TRY(arg_number(s, GM_ARG_FAULTS, 0));
    GM_TRY(arg_number(s, GM_ARG_U64, slot));
    GM_TRY(arg_number(s, GM_ARG_U64, a->check.limit));
    return arg_number(s, GM_ARG_U32, a->check.exception);
}

/* Watchdogs wait for two seconds or more. At these rates of one compute unit a launch takes a tenth
   of one, and only a kernel that emulates tensor cores is nearly as slow. Tensor cores and the
   vendors' libraries need no parts. */
static uint32_t parts_of(const struct adding *a, const struct gm_lowered *lowered,
                         const struct gm_tuning *tuning)
{
    const double unit_flops = node_of(a)->tc != 0 ? 1e8 : 5e9;
    for (uint32_t i = 0; i < lowered->launch_count; i++) {
        const enum gm_kernel kernel = lowered->launches[i].kernel;
        if (gm_kernel_is_tensor(kernel) || kernel == GM_KERNEL_library_matmul)
            return 0;
    }
    const double parts = (double)gm_node_flops(a->steps->program, node_of(a)) /
                         (unit_flops * (double)gm_u64_max(tuning->compute_units, 1));
    return (uint32_t)gm_u64_min((uint64_t)parts + 1, UINT32_MAX);
}

static enum gm_status lowered_add(struct adding *a, const struct gm_lowered *lowered)
{
    for (uint32_t i = 0; !a->steps->measures && i < lowered->launch_count; i++)
        GM_TRY(launch_add(a, &lowered->launches[i]));
    return GM_OK;
}

static void scratch_reserve(struct gm_steps *s, uint64_t bytes)
{
    s->reserved_bytes = bytes;
    s->scratch_bytes = bytes > s->scratch_bytes ? bytes : s->scratch_bytes;
}

/* All slices but the last have one shape, so those between need not be measured. */
static enum gm_status slices_add(struct adding *a, const struct gm_tuning *tuning,
                                 const struct gm_node *node, uint64_t width)
{
    const struct gm_tensor_desc *values = a->steps->program->values;
    const uint64_t columns = gm_tensor_cols(&values[node->output_first]);
    const uint64_t count = gm_u64_divide_up(columns, width);
    for (uint64_t slice = 0; slice < count;
         slice += a->steps->measures && count > 1 ? count - 1 : 1) {
        struct gm_lowered stages[GM_SLICE_STAGES];
        gm_lower_slice(tuning, node, values, slice * width, width, stages);
        for (int i = 0; i < GM_SLICE_STAGES; i++) {
            const bool multiplies = i == 1;
            a->parts =
                multiplies ? (uint32_t)gm_u64_divide_up(parts_of(a, &stages[i], tuning), count) : 0;
            scratch_reserve(a->steps,
                            a->scratch_first + gm_plan_aligned_bytes(stages[i].scratch_bytes));
            GM_TRY(lowered_add(a, &stages[i]));
        }
    }
    return GM_OK;
}

/* ---- roots ---- */

/* Nothing writes over it before the run is over. */
static bool stays(const struct gm_plan *plan, gm_value value)
{
    return plan->trace == GM_TRACE_KEPT || plan->values[value].place == GM_PLACE_OUTPUT;
}

static void lower_root(const struct gm_steps *s, const struct gm_tuning *tuning, uint32_t r,
                       struct gm_lowered *out)
{
    const struct gm_plan_record *record = &s->plan->records[r];
    gm_lower_hash(tuning, &s->program->nodes[record->node], s->program->values, record->output, r,
                  out);
}

/* Scratch memory that steps aside share: it comes first, that of all others after it. */
static uint64_t aside_bytes(const struct gm_steps *s, const struct gm_tuning *tuning)
{
    uint64_t most = 0;
    for (uint32_t r = 0; r < s->plan->record_count; r++) {
        struct gm_lowered lowered;
        if (!stays(s->plan, s->plan->records[r].value))
            continue;
        lower_root(s, tuning, r, &lowered);
        most = lowered.scratch_bytes > most ? lowered.scratch_bytes : most;
    }
    return gm_plan_aligned_bytes(most);
}

/* Of what the operation wrote and the trace holds. Operations come in order. */
static enum gm_status roots_add(struct adding *a, const struct gm_tuning *tuning)
{
    struct gm_steps *s = a->steps;
    const struct gm_plan *plan = s->plan;
    const uint64_t first = a->scratch_first;
    for (; s->root_next < plan->record_count && plan->records[s->root_next].node == a->node;
         s->root_next++) {
        struct gm_lowered lowered;
        lower_root(s, tuning, s->root_next, &lowered);
        a->root = true;
        a->parts = 0;
        a->aside = stays(plan, plan->records[s->root_next].value);
        a->scratch_first = a->aside ? 0 : first;
        scratch_reserve(s, a->scratch_first + gm_plan_aligned_bytes(lowered.scratch_bytes));
        GM_TRY(lowered_add(a, &lowered));
    }
    return GM_OK;
}

/* ---- the list ---- */

static enum gm_status node_add(struct gm_steps *s, uint32_t index, struct gm_tuning *tuning,
                               uint64_t scratch_first)
{
    struct adding a = {.steps = s, .node = index, .scratch_first = scratch_first};
    struct gm_node own = *node_of(&a), *node = &own;
    const struct gm_tensor_desc *values = s->program->values;
    gm_lower_fast_apply(tuning, node, values);
    const uint64_t width = gm_lower_slice_width(tuning, node, values);
    if (width != 0) {
        GM_TRY(slices_add(&a, tuning, node, width));
        return roots_add(&a, tuning);
    }
    struct gm_lowered lowered;
    gm_lower_tuned(tuning, node, values, &lowered);
    a.parts = parts_of(&a, &lowered, tuning);
    uint64_t scratch = scratch_first + gm_plan_aligned_bytes(lowered.scratch_bytes);
    a.checked = gm_lower_index_check(node, values, &a.check);
    if (a.checked) {
        a.checked_at = scratch;
        scratch +=
            gm_plan_aligned_bytes(gm_tensor_size_bytes(&values[node->inputs[a.check.input]]));
    }
    scratch_reserve(s, scratch);
    if (a.checked && !s->measures)
        GM_TRY(check_add(&a));
    GM_TRY(lowered_add(&a, &lowered));
    return roots_add(&a, tuning);
}

static uint32_t count_checks(const struct gm_program *program)
{
    uint32_t count = 0;
    struct gm_index_check check;
    for (uint32_t n = 0; n < program->node_count; n++)
        count += gm_lower_index_check(&program->nodes[n], program->values, &check);
    return count;
}

static enum gm_status nodes_add(struct gm_steps *s, struct gm_tuning tuning)
{
    if (tuning.scratch_bytes == 0 && s->program != s->plan->task)
        tuning.scratch_bytes = TIGHT_SCRATCH_BYTES;
    const uint64_t scratch_first = aside_bytes(s, &tuning);
    for (uint32_t n = 0; n < s->program->node_count; n++) {
        if (!gm_transfer_serves(s->plan, n))
            GM_TRY(node_add(s, n, &tuning, scratch_first));
    }
    assert(s->root_next == s->plan->record_count);
    return GM_OK;
}

static enum gm_status list_make(struct gm_steps *s, const struct gm_tuning *tuning)
{
    uint32_t checks = count_checks(s->program);
    if (checks > 0) {
        s->checks = gm_mem_new(checks, sizeof *s->checks);
        if (s->checks == NULL)
            return GM_NO_MEMORY;
    }
    GM_TRY(gm_transfers_find(s->plan, &s->transfers, &s->transfer_count));
    GM_TRY(nodes_add(s, *tuning));
    assert(s->check_count == checks);
    return GM_OK;
}

enum gm_status gm_steps_init(struct gm_steps *steps, const struct gm_plan *plan,
                             const struct gm_tuning *tuning, struct gm_error *err)
{
    *steps =
        (struct gm_steps){.plan = plan,
                          .program = plan->program,
                          .roots_bytes = (uint64_t)plan->record_count * sizeof(struct gm_hash)};
    enum gm_status status = list_make(steps, tuning);
    if (status != GM_OK)
        return gm_error_set(err, status, "no memory for the launches of a program");
    return GM_OK;
}

uint64_t gm_steps_scratch_bytes(const struct gm_plan *plan, const struct gm_tuning *tuning)
{
    struct gm_steps steps = {.plan = plan, .program = plan->program, .measures = true};
    [[maybe_unused]] const enum gm_status status = nodes_add(&steps, *tuning);
    assert(status == GM_OK);
    return steps.scratch_bytes;
}

void gm_steps_fini(struct gm_steps *steps)
{
    gm_mem_free(steps->steps);
    gm_mem_free(steps->args);
    gm_mem_free(steps->transfers);
    gm_mem_free(steps->checks);
    *steps = (struct gm_steps){0};
}

/* Rows are cut first, and columns only where single rows would still take too long. */
struct gm_step_part gm_step_part_of(const struct gm_step *step, uint64_t columns, uint64_t rows)
{
    const uint64_t parts = gm_u64_max(step->parts, 1);
    return (struct gm_step_part){gm_u64_divide_up(columns, gm_u64_divide_up(parts, rows)),
                                 gm_u64_divide_up(rows, parts)};
}

enum gm_status gm_steps_faults(const struct gm_steps *steps, const uint32_t *words,
                               struct gm_error *err)
{
    for (uint32_t i = 0; i < steps->check_count; i++) {
        if (words[i] == UINT32_MAX)
            continue;
        const struct gm_step_check *check = &steps->checks[i];
        const struct gm_node *node = &steps->program->nodes[check->node];
        return gm_error_set(err, GM_INVALID,
                            "operation %" PRIu32 ": %s: the index at position %" PRIu32
                            " is beyond the table, expected less than %" PRIu64,
                            check->node, gm_op_find(node->op)->name, words[i], check->limit);
    }
    return GM_OK;
}

void gm_steps_roots(const struct gm_steps *steps, const uint32_t *words, struct gm_hash *out)
{
    for (uint32_t r = 0; r < steps->plan->record_count; r++) {
        for (uint32_t w = 0; w < GM_ROOT_WORDS; w++)
            gm_store_u32(out[r].bytes + 4 * w, words[GM_ROOT_WORDS * r + w]);
    }
}
