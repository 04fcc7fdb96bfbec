#include "training/rollout/prefix.h"

struct gm_prefix gm_prefix_choose(const struct gm_decode_request *first,
                                  const struct gm_decode_request *end)
{
    struct gm_prefix best = {first->count - 1, first->answer_count};
    uint32_t common = best.count, saved = 0;
    /* No further request can save more per answer than what is still common. */
    for (uint32_t n = 1; first->answer_count == 1 && first + n < end && common > saved; n++) {
        const struct gm_decode_request *next = first + n;
        uint32_t same = 0;
        while (next->answer_count == 1 && same < common && same + 1 < next->count &&
               next->tokens[same] == first->tokens[same])
            same++;
        common = same;
        const uint32_t each = (uint32_t)((uint64_t)common * n / (n + 1));
        if (each > 0 && each >= saved) {
            saved = each;
            best = (struct gm_prefix){common, n + 1};
        }
    }
    return best;
}
