#include "cli/figure.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/plain_text.h"
#include "foundations/base/utf8.h"

void gm_figure_print(const char *name, float value)
{
    if (isnan(value) || isinf(value))
        (void)printf(",\"%s\":null", name);
    else
        (void)printf(",\"%s\":%.9g", name, (double)value);
}

void gm_figure_print_best(uint32_t step, float loss)
{
    if (step == 0)
        (void)fputs(",\"best_step\":null", stdout);
    else
        (void)printf(",\"best_step\":%u", step);
    gm_figure_print("best_loss_validation", step == 0 ? NAN : loss);
}

void gm_figure_print_text(const char *name, const char *text)
{
    (void)printf(",\"%s\":\"", name);
    const size_t length = strlen(text);
    for (size_t at = 0; at < length;) {
        uint32_t code = 0;
        const size_t size =
            gm_utf8_read((struct gm_bytes){(const uint8_t *)text + at, length - at}, &code);
        if (size == 0)
            (void)printf("\\ufffd");
        else if (code == '"' || code == '\\')
            (void)printf("\\%c", text[at]);
        else if (gm_char_is_control(code))
            (void)printf("\\u%04x", (unsigned)code);
        else
            (void)printf("%.*s", (int)size, text + at);
        at += size == 0 ? 1 : size;
    }
    (void)putchar('"');
}

void gm_figure_print_losses(const gradmill_record *result)
{
    const double start = gradmill_record_number(result, "loss_validation_first");
    const double kept = gradmill_record_number(result, "update_kept");
    if (gradmill_record_number(result, "loss_validation") > start)
        (void)printf(
            "start   the model was better before training, with a validation loss of %.4f\n",
            start);
    if (!isnan(kept))
        (void)printf("half    bfloat16 keeps %.1f %% of what training changed\n", 100 * kept);
}
