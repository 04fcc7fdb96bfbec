/* Many launches of one kernel as a single launch (batch.h). An optimizer's update has a few short
   kernels for each of hundreds of tensors, which would take longer to start than to run. */
#include "backends/cuda/kernels/batch.h"
#include "backends/cuda/kernels/table.h"
#include "kernels/check.cl"
#include "kernels/groups/map.cl"
#include "kernels/groups/sum.cl"
#include "kernels/optimizer.cl"

#define GM_BATCH_FLOATS(i) ((float *)w[i])
#define GM_BATCH_F32(i)    gm_bits_f32((gm_u32)w[i])

GM_FN void gm_batch_plain_item(gm_u64 kind, const gm_u64 *w, gm_u64 i)
{
    if (kind == GM_BATCH_CHECK_FINITE)
        gm_finite_check(GM_BATCH_FLOATS(1), (gm_u32 *)w[2] + w[3], i);
    else if (kind == GM_BATCH_COPY_COLS) /* Members have one row. */
        GM_BATCH_FLOATS(2)[w[6] + i] = gm_f32_canonical(GM_BATCH_FLOATS(1)[w[4] + i]);
    else
        gm_adamw_constants(GM_BATCH_FLOATS(1), (const gm_u32 *)w[2], GM_BATCH_FLOATS(3),
                           GM_BATCH_FLOATS(4), GM_BATCH_F32(5), GM_BATCH_F32(6), (gm_u32)w[7]);
}

GM_TENSOR_KERNEL(batch, const struct gm_batch batch)
{
    GM_LOCAL GM_ALIGNED16 float sets[8 * GM_LANES_PITCH];
    const gm_u32 pitch = (gm_u32)batch.member_words;
    gm_u32 member = 0;
    for (gm_u32 end = (gm_u32)batch.member_count - 1; member < end;) {
        const gm_u32 middle = (member + end) / 2;
        if (GM_GROUP(0) < batch.words[middle * pitch])
            end = middle;
        else
            member = middle + 1;
    }
    const gm_u64 group = GM_GROUP(0) - (member == 0 ? 0 : batch.words[(member - 1) * pitch]);
    gm_u64 w[13]; /* AdamW has the most parameters. */
    GM_UNROLL
    for (gm_u32 i = 0; i < 13; i++)
        w[i] = i + 1 < pitch ? batch.words[member * pitch + 1 + i] : 0;
    if (batch.kind == GM_BATCH_ADAMW) {
        gm_map_adamw_group(group, GM_BATCH_FLOATS(0), GM_BATCH_FLOATS(1), GM_BATCH_FLOATS(2),
                           GM_BATCH_FLOATS(3), GM_BATCH_FLOATS(4), GM_BATCH_FLOATS(5),
                           GM_BATCH_FLOATS(6), GM_BATCH_FLOATS(7), w[8], GM_BATCH_F32(9),
                           GM_BATCH_F32(10), GM_BATCH_F32(11), GM_BATCH_F32(12));
    } else if (batch.kind == GM_BATCH_SUM) {
        gm_sum_group(group, sets, GM_BATCH_FLOATS(0), GM_BATCH_FLOATS(1), w[2], false);
    } else if (batch.kind == GM_BATCH_SUM_SQUARES) {
        gm_sum_group(group, sets, GM_BATCH_FLOATS(0), GM_BATCH_FLOATS(1), w[2], true);
    } else {
        const gm_u64 first = group * GM_BATCH_PLAIN_ITEMS;
        for (gm_u32 i = GM_LOCAL_ID; i < GM_BATCH_PLAIN_ITEMS && first + i < w[0]; i += 256)
            gm_batch_plain_item(batch.kind, w, first + i);
    }
}
