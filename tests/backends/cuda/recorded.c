/* Checks kernels/num/tc.h and the fake driver's tensor core model against multiply-accumulate steps
   that were recorded on real GPUs, read from standard input. A line is "25/16 bf16" or "24/8 bf16",
   and then in hex 16 factors a, 16 factors b, the sum before and the sum after. Other lines begin
   with '#'. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fake/tensor_core_model.h"
#include "kernels/num/tc.h"

struct step {
    int wide;
    float factors[2 * GM_TC_TERMS], before;
    uint32_t after;
};

static int step_read(char *line, struct step *step)
{
    char *at = strstr(line, " bf16 ");
    uint32_t words[2 * GM_TC_TERMS + 2];
    if (at == NULL)
        return 0;
    step->wide = strncmp(line, "25/16 ", 6) == 0;
    at += strlen(" bf16 ");
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        const char *before = at;
        words[i] = (uint32_t)strtoul(before, &at, 16);
        if (at == before)
            return 0;
    }
    for (size_t i = 0; i < 2 * GM_TC_TERMS; i++)
        step->factors[i] = gm_bits_f32(words[i] << 16);
    step->before = gm_bits_f32(words[2 * GM_TC_TERMS]);
    step->after = words[2 * GM_TC_TERMS + 1];
    return 1;
}

/* Compares two results, ignoring the sign of a zero. That sign never matters, since every
   accumulator is added to a total that begins at +0. */
static int differs_beyond_zero_sign(float got, uint32_t want)
{
    return gm_f32_bits(gm_f32_canonical(0.0f + got)) !=
           gm_f32_bits(gm_f32_canonical(0.0f + gm_bits_f32(want)));
}

int main(void)
{
    char line[512];
    int steps = 0, model = 0, version_2 = 0, version_1 = 0;
    while (fgets(line, sizeof line, stdin) != NULL) {
        struct step s;
        if (line[0] == '#')
            continue;
        if (!step_read(line, &s)) {
            (void)fprintf(stderr, "not a step: %s", line);
            return 2;
        }
        const float *a = s.factors, *b = s.factors + GM_TC_TERMS;
        const struct fake_tensor_core core = fake_tensor_core_of(s.wide ? 90 : 80);
        steps++;
        model += differs_beyond_zero_sign(fake_tensor_core_dot(core, a, b, s.before), s.after);
        version_2 += differs_beyond_zero_sign(
            gm_tc_dot_accumulate(a, b, s.wide ? GM_TC_25 : GM_TC_24, s.before), s.after);
        version_1 += differs_beyond_zero_sign(
            gm_tc_dot_accumulate(a, b, s.wide ? GM_TC_25_1 : GM_TC_24_1, s.before), s.after);
    }
    (void)printf("of %d steps, %d differ from the stand-in, %d from version 2, %d from version 1\n",
                 steps, model, version_2, version_1);
    return steps == 0 || model != 0 || version_2 != 0;
}
