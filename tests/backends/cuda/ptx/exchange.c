/* Implements shuffles, votes and barriers. grid.c makes their lanes converge first. */
#include "ptx.h"

enum { SHUFFLE_COST = 6 };
enum { UP, DOWN, BUTTERFLY, INDEX };
enum { ANY, ALL, BALLOT };

/* The lane to read from, or -1 if it is out of range. `c` holds a clamp and a segment mask. */
static int shuffle_source(int mode, int lane, int b, int c)
{
    const int segment_mask = c >> 8 & 31;
    const int first = lane & segment_mask, limit = first | (c & 31 & ~segment_mask);
    if (mode == UP)
        return lane - b >= limit ? lane - b : -1;
    const int source = mode == DOWN        ? lane + b
                       : mode == BUTTERFLY ? lane ^ b
                                           : first | (b & ~segment_mask);
    return source <= limit ? source : -1;
}

/* shfl.sync d[|p], a, b, c, members */
static void shuffle(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    const uint32_t result_count = in->operand_count - 4;
    const uint32_t *a = ptx_row(warp, in, result_count), *b = ptx_row(warp, in, result_count + 1);
    const uint32_t *c = ptx_row(warp, in, result_count + 2);
    const uint32_t *members = ptx_row(warp, in, result_count + 3);
    uint32_t values[PTX_LANES], in_range[PTX_LANES];
    for (int lane = 0; lane < PTX_LANES; lane++) {
        const int found = shuffle_source(in->variant, lane, (int)b[lane] & 31, (int)c[lane]);
        const int source = found >= 0 ? found : lane;
        values[lane] = ((mask & members[lane]) >> source & 1) != 0 ? a[source] : PTX_POISON;
        in_range[lane] = found >= 0;
    }
    ptx_row_write(ptx_row(warp, in, 0), values, mask);
    if (result_count == 2)
        ptx_row_write(ptx_row(warp, in, 1), in_range, mask);
}

/* vote.sync d, a, members */
static void vote(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    const uint32_t holds = ptx_row_mask(ptx_row(warp, in, 1));
    PTX_EACH_LANE (lane, mask) {
        const uint32_t voters = mask & ptx_row(warp, in, 2)[lane], votes = holds & voters;
        const uint32_t results[] = {[ANY] = votes != 0, [ALL] = votes == voters, [BALLOT] = votes};
        ptx_row(warp, in, 0)[lane] = results[in->variant];
    }
}

static void trap(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    (void)mask;
    ptx_fault(warp, in, "the kernel aborts");
}

bool ptx_exchange_decode(struct ptx_instruction *in, const char *opcode)
{
    static const struct ptx_form forms[] = {
        {"shfl.sync.up.b32", shuffle, PTX_SYNC_MEMBERS, UP, .cost = SHUFFLE_COST},
        {"shfl.sync.down.b32", shuffle, PTX_SYNC_MEMBERS, DOWN, .cost = SHUFFLE_COST},
        {"shfl.sync.bfly.b32", shuffle, PTX_SYNC_MEMBERS, BUTTERFLY, .cost = SHUFFLE_COST},
        {"shfl.sync.idx.b32", shuffle, PTX_SYNC_MEMBERS, INDEX, .cost = SHUFFLE_COST},
        {"vote.sync.any.pred", vote, PTX_SYNC_MEMBERS, ANY, .cost = SHUFFLE_COST},
        {"vote.sync.all.pred", vote, PTX_SYNC_MEMBERS, ALL, .cost = SHUFFLE_COST},
        {"vote.sync.ballot.b32", vote, PTX_SYNC_MEMBERS, BALLOT, .cost = SHUFFLE_COST},
        {"bar.warp.sync", .flow = PTX_SYNC_MEMBERS},
        {"bar.sync", .flow = PTX_SYNC_BLOCK},
        {"exit", .flow = PTX_EXIT},
        {"trap", .execute = trap},
        {0},
    };
    /* A barrier with a second operand would cover only part of the block, which is not
       supported. */
    return ptx_form_apply(in, opcode, forms) &&
           (in->flow != PTX_SYNC_BLOCK || in->operand_count == 1);
}
