/* Loads, stores, atomics and asynchronous copies, with checks of their alignment and bounds. */
#include "ptx.h"

enum { ACCESS_COST = 6 };
enum { ZERO_EXTENDED, SIGN_EXTENDED };

/* ---- addresses ---- */

/* Returns the valid memory range that contains a generic address, which is empty if nothing is
   mapped there. */
static struct ptx_window window_find(const struct ptx_launch *launch, uint64_t address)
{
    if (address < PTX_SPACE_BASE(PTX_SHARED)) {
        uint8_t *data = fake_memory_at(PTX_INTERPRETER, address, 1);
        return (struct ptx_window){address, data != NULL ? fake_memory_rest(address) : 0, data, 0,
                                   launch->number};
    }
    for (uint32_t i = 0; i < launch->kernel->variable_count; i++) {
        const struct ptx_variable *variable = &launch->kernel->variables[i];
        const struct ptx_window window = {
            .address = PTX_SPACE_BASE(variable->space) + variable->address,
            .size_bytes = variable->size_bytes > 0 ? variable->size_bytes : launch->shared_bytes,
            .data = variable->data,
            .thread_stride_bytes = variable->space == PTX_LOCAL ? variable->size_bytes : 0,
            .launch = launch->number};
        if (address - window.address < window.size_bytes)
            return window;
    }
    return (struct ptx_window){0};
}

static inline bool window_holds(const struct ptx_window *window, uint64_t address,
                                uint32_t size_bytes)
{
    const uint64_t offset = address - window->address;
    return (offset < window->size_bytes) & (offset + size_bytes <= window->size_bytes);
}

static inline uint8_t *window_at(const struct ptx_window *window, uint64_t address, uint32_t thread)
{
    return window->data + (address - window->address) + thread * window->thread_stride_bytes;
}

static uint64_t space_base(const struct ptx_instruction *in)
{
    return in->space == PTX_GENERIC ? 0 : PTX_SPACE_BASE(in->space);
}

uint8_t *ptx_memory_at(struct ptx_warp *warp, struct ptx_instruction *in, uint64_t address,
                       uint32_t size_bytes, uint32_t lane)
{
    if ((address & (size_bytes - 1)) != 0)
        ptx_fault(warp, in, "a misaligned address");
    if (in->space != PTX_GENERIC && address >= PTX_SPACE_BASE(PTX_SHARED))
        ptx_fault(warp, in, "an address of another state space");
    address += space_base(in);
    if (in->window.launch != warp->launch->number ||
        !window_holds(&in->window, address, size_bytes))
        in->window = window_find(warp->launch, address);
    if (!window_holds(&in->window, address, size_bytes))
        ptx_fault(warp, in, "an address out of bounds");
    return window_at(&in->window, address, warp->index * PTX_LANES + lane);
}

/* Does ptx_memory_at for all active lanes. Most addresses stay within the range that the
   instruction accessed last, which the first loop checks in vector code. */
static void lanes_locate(struct ptx_warp *warp, struct ptx_instruction *in,
                         struct ptx_operand operand, uint32_t size_bytes, uint32_t mask,
                         uint8_t *places[restrict PTX_LANES])
{
    if (in->window.launch == warp->launch->number) {
        const struct ptx_window window = in->window;
        const uint64_t base = space_base(in);
        uint32_t found = 0;
        for (uint32_t lane = 0; lane < PTX_LANES; lane++) {
            const uint64_t address = base + ptx_value(warp, operand, lane);
            const bool aligned = (address & (size_bytes - 1)) == 0;
            found |= (uint32_t)(aligned & window_holds(&window, address, size_bytes)) << lane;
            places[lane] = window_at(&window, address, warp->index * PTX_LANES + lane);
        }
        mask &= ~found;
    }
    PTX_EACH_LANE (lane, mask)
        places[lane] = ptx_memory_at(warp, in, ptx_value(warp, operand, lane), size_bytes, lane);
}

/* ---- loads and stores ---- */

static uint64_t element_read(const struct ptx_instruction *in, const uint8_t *place)
{
    const uint64_t sign =
        in->variant == SIGN_EXTENDED ? UINT64_C(1) << (8 * in->element_bytes - 1) : 0;
    uint64_t value = 0;
    for (uint32_t i = 0; i < in->element_bytes; i++)
        value |= (uint64_t)place[i] << 8 * i;
    return (value ^ sign) - sign;
}

static void load(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    uint8_t *places[PTX_LANES];
    const uint32_t count = in->operand_count - 1, size_bytes = in->element_bytes;
    lanes_locate(warp, in, in->operands[count], count * size_bytes, mask, places);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t *row = ptx_row(warp, in, i);
        if (size_bytes == sizeof *row && !in->operands[i].wide) {
            PTX_EACH_LANE (lane, mask)
                memcpy(&row[lane], places[lane] + i * sizeof *row, sizeof *row);
            continue;
        }
        PTX_EACH_LANE (lane, mask) {
            const uint64_t value = element_read(in, places[lane] + i * size_bytes);
            row[lane] = (uint32_t)value;
            if (in->operands[i].wide)
                row[PTX_LANES + lane] = (uint32_t)(value >> 32);
        }
    }
}

static void store(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    uint8_t *places[PTX_LANES];
    const uint32_t count = in->operand_count - 1, size_bytes = in->element_bytes;
    lanes_locate(warp, in, in->operands[0], count * size_bytes, mask, places);
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t *row = ptx_row(warp, in, 1 + i);
        if (size_bytes == sizeof *row) {
            PTX_EACH_LANE (lane, mask)
                memcpy(places[lane] + i * sizeof *row, &row[lane], sizeof *row);
            continue;
        }
        PTX_EACH_LANE (lane, mask) {
            const uint64_t value = ptx_value(warp, in->operands[1 + i], lane);
            memcpy(places[lane] + i * size_bytes, &value, size_bytes);
        }
    }
}

static void atomic_min(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    uint8_t *places[PTX_LANES];
    lanes_locate(warp, in, in->operands[1], sizeof(uint32_t), mask, places);
    PTX_EACH_LANE (lane, mask) {
        uint32_t *word = (uint32_t *)places[lane];
        const uint32_t old = *word, offered = ptx_row(warp, in, 2)[lane];
        *word = offered < old ? offered : old;
        ptx_row(warp, in, 0)[lane] = old;
    }
}

/* ---- cp.async: the target is undefined from the start of a copy until it is awaited ---- */

/* Starts "cp.async [target], [source], size". An optional fourth operand says how many bytes are
   read, and the rest is filled with zeros. */
static void copy_start(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    uint8_t *targets[PTX_LANES];
    const uint32_t size_bytes = ptx_row(warp, in, 2)[0];
    struct ptx_window window = {0};
    lanes_locate(warp, in, in->operands[0], size_bytes, mask, targets);
    PTX_EACH_LANE (lane, mask) {
        struct ptx_copy copy = {lane, warp->committed_groups[lane], size_bytes, targets[lane], {0}};
        const uint64_t source = ptx_value(warp, in->operands[1], lane);
        const uint32_t read_bytes = ptx_row(warp, in, in->operand_count - 1)[lane];
        if (size_bytes > sizeof copy.data || read_bytes > size_bytes)
            ptx_fault(warp, in, "too many bytes");
        if ((source & (size_bytes - 1)) != 0)
            ptx_fault(warp, in, "a misaligned source");
        if (read_bytes > 0) {
            if (!window_holds(&window, source, read_bytes))
                window = window_find(warp->launch, source);
            if (!window_holds(&window, source, read_bytes))
                ptx_fault(warp, in, "a source out of bounds");
            memcpy(copy.data, window_at(&window, source, 0), read_bytes);
        }
        memset(copy.target, (uint8_t)PTX_POISON, size_bytes);
        PTX_APPEND(warp->copies, warp->copy_count, copy);
    }
}

static void copies_commit(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    (void)in;
    PTX_EACH_LANE (lane, mask)
        warp->committed_groups[lane]++;
}

/* wait_group N leaves the N latest groups pending. wait_all is commit_group and wait_group 0. */
static void copies_wait(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    uint32_t pending_groups = 0, kept = 0;
    if (in->operand_count == 0)
        copies_commit(warp, in, mask);
    else
        pending_groups = ptx_row(warp, in, 0)[0];
    for (uint32_t i = 0; i < warp->copy_count; i++) {
        const struct ptx_copy copy = warp->copies[i];
        const uint32_t age = warp->committed_groups[copy.lane] - copy.group;
        if ((mask >> copy.lane & 1) != 0 && age > pending_groups)
            memcpy(copy.target, copy.data, copy.size_bytes);
        else
            warp->copies[kept++] = copy;
    }
    warp->copy_count = kept;
}

/* ---- decoding ---- */

static enum ptx_space state_space_parse(const char **text)
{
    static const char *const names[PTX_GENERIC] = {[PTX_GLOBAL] = ".global",
                                                   [PTX_SHARED] = ".shared",
                                                   [PTX_LOCAL] = ".local",
                                                   [PTX_CONST] = ".const"};
    enum ptx_space space = PTX_GLOBAL;
    while (space < PTX_GENERIC && !ptx_prefix_skip(text, names[space]))
        space++;
    return space;
}

/* Decodes the qualifiers of ld and st, such as ".global.v4.f32". */
static bool qualifiers_decode(struct ptx_instruction *in, const char *rest)
{
    (void)ptx_prefix_skip(&rest, ".volatile");
    in->space = state_space_parse(&rest);
    (void)ptx_prefix_skip(&rest, ".nc");
    const uint32_t count = ptx_prefix_skip(&rest, ".v2")   ? 2
                           : ptx_prefix_skip(&rest, ".v4") ? 4
                                                           : 1;
    in->element_bytes = ptx_type_bytes(rest);
    in->variant = ptx_prefix_skip(&rest, ".s") ? SIGN_EXTENDED : ZERO_EXTENDED;
    in->cost = ACCESS_COST + count;
    return in->element_bytes != 0 && in->operand_count == count + 1;
}

bool ptx_access_decode(struct ptx_instruction *in, const char *opcode)
{
    static const struct ptx_form forms[] = {
        {"atom.global.min.u32", atomic_min, .space = PTX_GLOBAL, .cost = ACCESS_COST},
        {"atom.min.u32", atomic_min, .space = PTX_GLOBAL, .cost = ACCESS_COST},
        {"cp.async.ca.shared.global", copy_start, .space = PTX_SHARED, .cost = 8 * ACCESS_COST},
        {"cp.async.cg.shared.global", copy_start, .space = PTX_SHARED, .cost = 8 * ACCESS_COST},
        {"cp.async.commit_group", copies_commit, .cost = 1},
        {"cp.async.wait_group", copies_wait, .cost = 1},
        {"cp.async.wait_all", copies_wait, .cost = 1},
        {0},
    };
    if (strncmp(opcode, "ld.", 3) != 0 && strncmp(opcode, "st.", 3) != 0)
        return ptx_form_apply(in, opcode, forms);
    in->execute = *opcode == 'l' ? load : store;
    return qualifiers_decode(in, opcode + 2);
}
