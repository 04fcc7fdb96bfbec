/* Runs a kernel launch. The warps of a block take turns from barrier to barrier, in forward and in
   reverse order, so that a missing barrier shows. Within a warp, the lanes with the lowest program
   counter run first, which makes divergent lanes converge again. */
#include <assert.h>
#include <stdlib.h>

#include "ptx.h"

enum { WARPS_MAX = 32, CACHE_LINE_BYTES = 64 };

void ptx_fault(const struct ptx_warp *warp, const struct ptx_instruction *in, const char *what)
{
    const struct ptx_kernel *kernel = warp->launch->kernel;
    fake_fail("%s:%u: %s: %s in %s, block (%u, %u), warp %u", kernel->path, in->line, what,
              in->opcode, kernel->base.name, warp->rows[PTX_ROW_CTAID_X][0],
              warp->rows[PTX_ROW_CTAID_Y][0], warp->index);
}

/* ---- rows of the register file ---- */

void ptx_row_write(uint32_t *restrict row, const uint32_t *restrict values, uint32_t mask)
{
    if (mask == PTX_ALL_LANES) {
        memcpy(row, values, PTX_LANES * sizeof *row);
        return;
    }
    for (uint32_t lane = 0; lane < PTX_LANES; lane++)
        row[lane] ^= (row[lane] ^ values[lane]) & -(mask >> lane & 1);
}

uint32_t ptx_row_mask(const uint32_t *row)
{
    uint32_t mask = 0;
    for (uint32_t lane = 0; lane < PTX_LANES; lane++)
        mask |= (row[lane] & 1) << lane;
    return mask;
}

static void row_fill(uint32_t *row, uint32_t value, uint32_t mask)
{
    for (uint32_t lane = 0; lane < PTX_LANES; lane++)
        row[lane] ^= (row[lane] ^ value) & -(mask >> lane & 1);
}

static void register64_fill(struct ptx_warp *warp, uint32_t row, uint64_t value)
{
    row_fill(warp->rows[row], (uint32_t)value, PTX_ALL_LANES);
    row_fill(warp->rows[row + 1], (uint32_t)(value >> 32), PTX_ALL_LANES);
}

/* ---- a warp ---- */

/* A path is a set of lanes that are at the same instruction. */
struct path {
    uint32_t pc, lanes;
};

enum outcome { YIELDED, WAITS_FOR_LANES, AT_BARRIER };

/* Returns the lowest program counter among `lanes`, or UINT32_MAX if that mask is empty. */
static uint32_t lowest_pc(const struct ptx_warp *warp, uint32_t lanes)
{
    uint32_t lowest = UINT32_MAX;
    for (uint32_t lane = 0; lane < PTX_LANES; lane++) {
        const uint32_t pc = warp->pcs[lane] | ((lanes >> lane & 1) - 1);
        lowest = pc < lowest ? pc : lowest;
    }
    return lowest;
}

static struct path lanes_at_pc(const struct ptx_warp *warp, uint32_t pc)
{
    uint32_t lanes = 0;
    for (uint32_t lane = 0; lane < PTX_LANES; lane++)
        lanes |= (uint32_t)(warp->pcs[lane] == pc) << lane;
    return (struct path){pc, lanes & warp->live};
}

/* The lanes that must execute a synchronizing instruction together with those of `mask`. */
static uint32_t lanes_awaited(const struct ptx_warp *warp, const struct ptx_instruction *in,
                              uint32_t mask)
{
    if (in->flow != PTX_SYNC_MEMBERS)
        return in->flow == PTX_SYNC_WARP ? PTX_ALL_LANES : warp->live;
    const uint32_t *members = ptx_row(warp, in, in->operand_count - 1);
    uint32_t awaited = 0;
    PTX_EACH_LANE (lane, mask) {
        if ((members[lane] >> lane & 1) == 0)
            ptx_fault(warp, in, "a lane is not in its own member mask");
        awaited |= members[lane];
    }
    return awaited & warp->live;
}

/* Runs the path until it splits, must wait, or has caught up with other lanes at `end_pc`. */
static enum outcome path_run(struct ptx_warp *warp, struct path *path, uint32_t end_pc)
{
    struct ptx_kernel *kernel = warp->launch->kernel;
    while (path->pc < end_pc) {
        struct ptx_instruction *in = &kernel->code[path->pc];
        uint32_t mask = path->lanes;
        if (in->guarded)
            mask &= ptx_row_mask(warp->rows[in->guard_row]) ^ -(uint32_t)in->guard_negated;
        if (in->flow >= PTX_SYNC_MEMBERS && mask != 0 && (lanes_awaited(warp, in, mask) & ~mask))
            return WAITS_FOR_LANES;
        path->pc++;
        warp->launch->cost += in->cost;
        kernel->usage.reached_count += !in->reached;
        in->reached = true;
        if (mask == 0)
            continue;
        if (in->execute != NULL) {
            in->execute(warp, in, mask);
        } else if (in->flow == PTX_BRANCH && mask == path->lanes) {
            path->pc = in->target;
        } else if (in->flow == PTX_BRANCH) {
            row_fill(warp->pcs, in->target, mask);
            path->lanes &= ~mask;
            break;
        } else if (in->flow == PTX_EXIT) {
            warp->live &= ~mask;
            break;
        } else if (in->flow == PTX_SYNC_BLOCK) {
            return AT_BARRIER;
        }
    }
    return YIELDED;
}

/* Returns the barrier that the warp has reached, or NULL if it has exited. */
static const struct ptx_instruction *warp_run(struct ptx_warp *warp)
{
    const struct ptx_instruction *code = warp->launch->kernel->code;
    uint32_t waiting = 0;
    while (warp->live != 0) {
        const uint32_t live = warp->live, ready = live & ~waiting;
        if (ready == 0)
            ptx_fault(warp, &code[lowest_pc(warp, live)], "only a part of the warp arrives");
        struct path path = lanes_at_pc(warp, lowest_pc(warp, ready));
        waiting &= ~path.lanes;
        const enum outcome outcome = path_run(warp, &path, lowest_pc(warp, ready & ~path.lanes));
        row_fill(warp->pcs, path.pc, path.lanes);
        if (outcome == AT_BARRIER)
            return &code[path.pc - 1];
        /* The path waits only if no other lanes are at its instruction. Otherwise it tries again
           together with them. */
        if (outcome == WAITS_FOR_LANES && lanes_at_pc(warp, path.pc).lanes == path.lanes)
            waiting |= path.lanes;
        if (warp->live != live) /* exited lanes are no longer awaited */
            waiting = 0;
    }
    return NULL;
}

/* ---- a block ---- */

static void variables_poison(const struct ptx_launch *launch)
{
    for (uint32_t i = 0; i < launch->kernel->variable_count; i++) {
        const struct ptx_variable *variable = &launch->kernel->variables[i];
        size_t size_bytes = variable->size_bytes > 0 ? variable->size_bytes : launch->shared_bytes;
        if (variable->space == PTX_LOCAL)
            size_bytes *= launch->thread_count;
        if (variable->space != PTX_CONST)
            memset(variable->data, (uint8_t)PTX_POISON, size_bytes);
    }
}

static void block_run(struct ptx_warp *warps, uint32_t warp_count, uint64_t block)
{
    const struct ptx_launch *launch = warps->launch;
    variables_poison(launch);
    for (struct ptx_warp *warp = warps; warp < warps + warp_count; warp++) {
        const uint32_t rest = launch->thread_count - warp->index * PTX_LANES;
        warp->live = rest < PTX_LANES ? (1u << rest) - 1 : PTX_ALL_LANES;
        warp->copy_count = 0;
        row_fill(warp->pcs, 0, PTX_ALL_LANES);
        row_fill(warp->rows[PTX_ROW_CTAID_X], block % launch->grid.x, PTX_ALL_LANES);
        row_fill(warp->rows[PTX_ROW_CTAID_Y], block / launch->grid.x, PTX_ALL_LANES);
    }
    const struct ptx_instruction *barrier = NULL;
    bool backwards = (block + launch->kernel->usage.run_count) % 2 != 0;
    do {
        for (uint32_t i = 0; i < warp_count; i++) {
            struct ptx_warp *warp = &warps[backwards ? warp_count - 1 - i : i];
            const struct ptx_instruction *reached = warp_run(warp);
            if (i > 0 && reached != barrier)
                ptx_fault(warp, reached != NULL ? reached : barrier,
                          "only a part of the block arrives");
            barrier = reached;
        }
        backwards = !backwards;
    } while (barrier != NULL);
}

/* ---- a grid ---- */

/* Sets the special registers and constants that are the same in every block. */
static void constants_fill(struct ptx_warp *warp)
{
    const struct ptx_launch *launch = warp->launch;
    const struct ptx_kernel *kernel = launch->kernel;
    for (uint32_t lane = 0; lane < PTX_LANES; lane++) {
        warp->rows[PTX_ROW_TID][lane] = warp->index * PTX_LANES + lane;
        warp->rows[PTX_ROW_LANEID][lane] = lane;
        warp->rows[PTX_ROW_NTID][lane] = launch->thread_count;
        warp->rows[PTX_ROW_NCTAID_X][lane] = launch->grid.x;
        warp->rows[PTX_ROW_NCTAID_Y][lane] = launch->grid.y;
    }
    for (uint32_t i = 0; i < kernel->base.param_count; i++) {
        uint64_t value = 0;
        memcpy(kernel->param_bytes[i] > sizeof value ? (void *)kernel->structure : &value,
               launch->params[i], kernel->param_bytes[i]);
        register64_fill(warp, PTX_ROW_PARAMS + 2 * i, value);
    }
    for (uint32_t i = 0; i < kernel->immediate_count; i++)
        register64_fill(warp, kernel->immediates[i].row, kernel->immediates[i].value);
}

/* Returns memory for the register files. It is reused by the next launch, whose registers thus
   begin with stale values. */
static void *registers_get(size_t size_bytes)
{
    static char *memory;
    static size_t capacity_bytes;
    if (size_bytes > capacity_bytes) {
        free(memory);
        memory = ptx_new(size_bytes + CACHE_LINE_BYTES, 1);
        capacity_bytes = size_bytes;
    }
    return memory + -(uintptr_t)memory % CACHE_LINE_BYTES;
}

void ptx_grid_run(struct ptx_launch *launch)
{
    struct ptx_warp warps[WARPS_MAX];
    const uint32_t warp_count = (launch->thread_count + PTX_LANES - 1) / PTX_LANES;
    const size_t row_count = launch->kernel->row_count;
    uint32_t(*rows)[PTX_LANES] = registers_get(warp_count * row_count * sizeof *rows);
    assert(warp_count > 0 && rows != NULL);
    for (uint32_t i = 0; i < warp_count; i++) {
        warps[i] = (struct ptx_warp){.launch = launch, .rows = rows + i * row_count, .index = i};
        constants_fill(&warps[i]);
    }
    /* No kernel may rely on the order of blocks, so it changes with every launch. */
    const uint64_t count = (uint64_t)launch->grid.x * launch->grid.y;
    for (uint64_t i = 0; i < count; i++)
        block_run(warps, warp_count, launch->kernel->usage.run_count % 2 == 0 ? count - 1 - i : i);
    for (uint32_t i = 0; i < warp_count; i++)
        free(warps[i].copies);
}
