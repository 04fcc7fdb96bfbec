/* Operations whose parts are computed as a whole: their outputs are small, or every element of them
   depends on every input. */
#include "verification/proof/part/part.h"

#define WHOLE(name)                                                                                \
    void gm_part_##name(struct gm_part *part)                                                      \
    {                                                                                              \
        gm_part_whole(part);                                                                       \
    }

WHOLE(attention_next)
WHOLE(sum)
WHOLE(sum_squares)
