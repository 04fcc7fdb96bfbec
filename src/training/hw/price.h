/* From figures to a price: per hour, and per operation that was proven. A figure counts fully when
   a broker whose key is trusted proved it, and in part when it is only claimed. Pure. */
#ifndef GM_HW_PRICE_H
#define GM_HW_PRICE_H

#include "training/hw/report.h"

enum gm_price_constant {
#define GM_PRICE(NAME, name, standard, low, high, what) GM_PRICE_##NAME,
#include "training/hw/price.def"
#undef GM_PRICE
    GM_PRICE_CONSTANT_COUNT
};

struct gm_price_policy {
    double constants[GM_PRICE_CONSTANT_COUNT];
};

/* What a device is priced by. */
struct gm_price_facts {
    double flops_per_s; /* exact products; 0: the device is not offered for exact work */
    bool flops_proven;
    uint64_t memory_bytes;
    bool memory_proven;
    double copy_bytes_per_s; /* can only be claimed; 0: not measured */
    /* Products under the tensor profiles, likewise. Their claims have no weight. */
    double tensor_flops_per_s[GM_PROFILE_END];
    /* If the machine has proven more with its tensor cores than without, the device is priced by
       its part of that, under `best_profile`. */
    bool best_proven;
    double best_flops_per_s;
    enum gm_profile best_profile;
};

struct gm_price {
    double per_hour;    /* credits */
    double per_exaflop; /* credits for 10^18 operations that are proven; 0: none is */
    bool claimed;       /* some of it rests on figures that are only claimed */
};

struct gm_price_policy gm_price_standard(void);
const char *gm_price_constant_name(enum gm_price_constant constant);
/* Both allowed. */
void gm_price_constant_bounds(enum gm_price_constant constant, double *low, double *high);

/* As the report has them, all claimed. */
struct gm_price_facts gm_price_claims(const struct gm_report_device *device);
/* The first figure that lies far outside the device's own roofline: more than GM_PRICE_OUTSIDE
   times the operations of its fastest product in that profile, or the bytes of its copies. NULL:
   there is none. Uneven load can cause one, so the benchmark then measures again. A consistent lie
   has none. */
enum { GM_PRICE_OUTSIDE = 3 };
const struct gm_figure *gm_price_outside(const struct gm_report_device *device);
/* Returns the proven rate that the device is priced by, or 0 if it has none. */
double gm_price_proven_rate(const struct gm_price_facts *facts);
struct gm_price gm_price_of(const struct gm_price_facts *facts,
                            const struct gm_price_policy *policy);

#endif
