/* What a result promises. A task names one. A program means the same under `exact-f32/1`, to the
   bit (docs/internals/numerics.md), and under `fast/1`, within stated bounds. Under the tensor
   profiles products add up as tensor cores add, to the bit as well: a program is made for one of
   them. So it is with the int8 profiles, under which linear layers multiply 8-bit codes. */
#ifndef GM_TENSORS_PROFILE_H
#define GM_TENSORS_PROFILE_H

#include <stdbool.h>

/* Numbers are stable: messages hold sets of them. */
enum gm_profile {
    GM_PROFILE_EXACT = 0, /* "exact-f32/1" */
    GM_PROFILE_FAST = 1,  /* "fast/1" */
    GM_PROFILE_COUNT,     /* of those that devices offer, each by itself */
    /* Whoever offers exact-f32/1 computes these, too. */
    GM_PROFILE_TENSOR25_1 = 2, /* "tensor25/1": treats zeros as no hardware does */
    GM_PROFILE_TENSOR24_1 = 3, /* "tensor24/1": likewise */
    GM_PROFILE_TENSOR25 = 4,   /* "tensor25/2" */
    GM_PROFILE_TENSOR24 = 5,   /* "tensor24/2" */
    GM_PROFILE_TENSOR_END,
    GM_PROFILE_INT8 = 6,   /* "int8/1": the products with frozen weights */
    GM_PROFILE_INT8_2 = 7, /* "int8/2": the products that the program marks */
    GM_PROFILE_END,
    GM_PROFILE_PRIVATE = 31, /* "private/1": no device's, but a site's (federated/site.h) */
};

/* The names of those below GM_PROFILE_END, by number. */
#define GM_PROFILE_NAMES                                                                           \
    "exact-f32/1|fast/1|tensor25/1|tensor24/1|tensor25/2|tensor24/2|int8/1|int8/2"

/* As it stands in job files, tasks, leases and attestations. */
const char *gm_profile_name(enum gm_profile profile);
/* Whether it names every bit of a result, so that anybody can check it. */
static inline bool gm_profile_is_exact(enum gm_profile profile)
{
    return profile != GM_PROFILE_FAST && profile != GM_PROFILE_PRIVATE;
}
static inline bool gm_profile_is_tensor(enum gm_profile profile)
{
    return profile >= GM_PROFILE_COUNT && profile < GM_PROFILE_TENSOR_END;
}
static inline bool gm_profile_is_int8(enum gm_profile profile)
{
    return profile == GM_PROFILE_INT8 || profile == GM_PROFILE_INT8_2;
}
/* The version that replaces it; itself where there is none. */
static inline enum gm_profile gm_profile_latest(enum gm_profile profile)
{
    return profile == GM_PROFILE_TENSOR25_1   ? GM_PROFILE_TENSOR25
           : profile == GM_PROFILE_TENSOR24_1 ? GM_PROFILE_TENSOR24
                                              : profile;
}
/* What a device that computes it offers. */
static inline enum gm_profile gm_profile_offer(enum gm_profile profile)
{
    return gm_profile_is_exact(profile) ? GM_PROFILE_EXACT : profile;
}
/* False: no profile has this name. */
bool gm_profile_find(const char *name, enum gm_profile *out);

#endif
