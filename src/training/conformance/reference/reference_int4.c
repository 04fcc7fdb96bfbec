/* Reference implementations of pack_int4 and unpack_int4, written from their definitions without
   the kernels' bit tricks. */
#include <math.h>

#include "training/conformance/case.h"
#include "training/conformance/reference/reference.h"

enum { BLOCK = GM_INT4_GROUP / 2 };

static const double SCALE_MIN = 0x1p-126, SCALE_MAX = 0x1.fep31;

static double clamped_element(const double *x, uint64_t count, uint64_t i)
{
    return i >= count || isnan(x[i]) ? 0 : fmax(-7 * SCALE_MAX, fmin(7 * SCALE_MAX, x[i]));
}

/* Decodes a block's scale from its bf16 bits. A scale outside the valid range counts as 0. */
static double block_scale_decode(uint32_t field)
{
    const double scale = ldexp(1 + field % 128 / 128.0, (int)(field / 128) - 127);
    return scale >= SCALE_MIN && scale <= SCALE_MAX ? scale : 0;
}

/* Returns the bf16 bits of the smallest scale at which the largest 4-bit value, 7, reaches
   `top`. */
static uint32_t scale_bits_for(double top)
{
    if (top < 7 * SCALE_MIN)
        return 0;
    uint32_t field = 128 * (uint32_t)(ilogb(top / 7) + 127);
    while (7 * block_scale_decode(field) < top)
        field++;
    return field;
}

void gm_reference_pack_int4(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t count = gm_tensor_count(&c->inputs[0].desc);
    for (uint64_t i = 0; i < gm_int4_words(count); i++)
        out[0][i] = 0;
    for (uint64_t first = 0; first < count; first += BLOCK) {
        double *group = out[0] + first / GM_INT4_GROUP * GM_INT4_GROUP_WORDS;
        double top = 0;
        for (uint64_t i = first; i < first + BLOCK; i++)
            top = fmax(top, fabs(clamped_element(in[0], count, i)));
        const uint32_t field = scale_bits_for(top);
        group[0] += ldexp(field, first % GM_INT4_GROUP == 0 ? 0 : 16);
        for (uint64_t i = first; field != 0 && i < first + BLOCK; i++) {
            const double code =
                nearbyint(clamped_element(in[0], count, i) / block_scale_decode(field));
            group[1 + i % GM_INT4_GROUP / 8] +=
                ldexp(code < 0 ? code + 16 : code, (int)(i % 8) * 4);
        }
    }
}

void gm_reference_unpack_int4(const struct gm_case *c, double *const *in, double *const *out)
{
    for (uint64_t i = 0; i < gm_tensor_count(gm_case_output_desc(c, 0)); i++) {
        const double *group = in[0] + c->attrs[0] + i / GM_INT4_GROUP * GM_INT4_GROUP_WORDS;
        const uint32_t place = (uint32_t)(i % GM_INT4_GROUP), fields = (uint32_t)group[0];
        const double scale = block_scale_decode(place < BLOCK ? fields % 65536 : fields / 65536);
        const double code = fmod(floor(ldexp(group[1 + place / 8], -(int)(place % 8) * 4)), 16);
        out[0][i] = scale == 0 ? 0 : (code < 8 ? code : code - 16) * scale;
    }
}
