/* A figure: how much work was done in a sample, and how long each sample took. Everything else is
   computed from these whole numbers, so that a report holds what was measured and nothing else.
   Pure. */
#ifndef GM_HW_FIGURE_H
#define GM_HW_FIGURE_H

#include <stdbool.h>
#include <stdint.h>

#include "foundations/tensors/profile.h"

enum gm_figure_kind {
#define GM_FIGURE(NAME, number, name, unit, what) GM_FIGURE_##NAME = (number),
#include "training/hw/figure.def"
#undef GM_FIGURE
    GM_FIGURE_KIND_LIMIT /* numbers are below this */
};

enum {
    GM_FIGURE_SAMPLES_MAX = 16,
    GM_FIGURE_NAME_SIZE = 48,
    GM_FIGURE_LABEL_SIZE = 96,
    GM_FIGURE_TEXT_SIZE = 32
};

struct gm_figure {
    enum gm_figure_kind kind;
    enum gm_profile profile;        /* GM_PROFILE_END: the figure knows none */
    char name[GM_FIGURE_NAME_SIZE]; /* "1024 x 1024 x 1024"; "": the kind says it all */
    uint64_t work;                  /* of one sample: operations, bytes, tokens, ...; at least 1 */
    uint64_t flops, bytes; /* of one sample: where it stands in a roofline; 0, 0: nowhere */
    uint32_t sample_count; /* at least 1 */
    uint64_t samples_ns[GM_FIGURE_SAMPLES_MAX]; /* as they came; none is 0 */
};

/* Of all samples, in the kind's unit. `low` <= `median` <= `high`. */
struct gm_figure_spread {
    double low, median, high;
};

const char *gm_figure_kind_name(enum gm_figure_kind kind);
const char *gm_figure_unit(enum gm_figure_kind kind);
bool gm_figure_kind_valid(uint64_t number);
/* Whether a smaller value is a better one. */
bool gm_figure_is_time(enum gm_figure_kind kind);

struct gm_figure_spread gm_figure_spread(const struct gm_figure *figure);
/* Floating-point operations per second in the median sample; 0 where `flops` is. */
double gm_figure_flops_per_s(const struct gm_figure *figure);
/* "exact-f32/1 matmul 1024 x 1024 x 1024"; returns `out`. */
char *gm_figure_label(char out[GM_FIGURE_LABEL_SIZE], const struct gm_figure *figure);
/* "1.23 TFLOP/s", "45.6 us"; returns `out`. */
char *gm_figure_text(char out[GM_FIGURE_TEXT_SIZE], enum gm_figure_kind kind, double value);
/* The number alone, in the unit that gm_figure_text gives `beside`. */
char *gm_figure_number(char out[GM_FIGURE_TEXT_SIZE], enum gm_figure_kind kind, double value,
                       double beside);
/* Whether both measure the same thing: kind, profile and name. */
bool gm_figure_same(const struct gm_figure *a, const struct gm_figure *b);

/* How a figure is, beside an older one of the same thing. */
struct gm_figure_change {
    double factor; /* how many times as fast as before */
    bool beyond;   /* the samples of the two do not overlap: more than their own spread */
};
struct gm_figure_change gm_figure_compare(const struct gm_figure *before,
                                          const struct gm_figure *now);

#endif
