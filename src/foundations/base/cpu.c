#include "foundations/base/cpu.h"

#if defined(__x86_64__)
#include <cpuid.h>

enum { ASKED = 1, AVX2 = 2, AVX2_DOT = 4, AVX512 = 8, AVX512_DOT = 16, SHA = 32 };

static bool has_all(unsigned bits, unsigned wanted)
{
    return (bits & wanted) == wanted;
}

/* An instruction counts only if the system also saves its registers, which XGETBV tells. Some
   toolchains' __builtin_cpu_supports finds nothing, and others lack F16C and AVX-VNNI. */
static unsigned features_ask(void)
{
    enum { SAVES_YMM = 0x06, SAVES_ZMM = 0xe6, AVX_VNNI = 1 << 4 };
    unsigned a, b, c, d, saved;
    if (!__get_cpuid(1, &a, &b, &c, &d) || !has_all(c, bit_OSXSAVE | bit_AVX | bit_FMA | bit_F16C))
        return ASKED;
    __asm__ volatile("xgetbv" : "=a"(saved), "=d"(d) : "c"(0));
    if (!has_all(saved, SAVES_YMM) || !__get_cpuid_count(7, 0, &a, &b, &c, &d) ||
        !has_all(b, bit_AVX2))
        return ASKED;
    unsigned features = ASKED | AVX2 | (has_all(b, bit_SHA) ? SHA : 0);
    if (has_all(saved, SAVES_ZMM) &&
        has_all(b, bit_AVX512F | bit_AVX512VL | bit_AVX512BW | bit_AVX512DQ))
        features |= AVX512 | (has_all(c, bit_AVX512VNNI) ? AVX512_DOT : 0);
    if (a >= 1 && __get_cpuid_count(7, 1, &a, &b, &c, &d) && has_all(a, AVX_VNNI))
        features |= AVX2_DOT;
    return features;
}

/* The answer is kept, since CPUID takes microseconds in a virtual machine. */
static bool has(unsigned feature)
{
    static _Atomic unsigned features;
    if (features == 0)
        features = features_ask();
    return has_all(features, feature);
}
#elif defined(__aarch64__)
#include "foundations/base/os/machine.h"
#endif

const char *gm_cpu_level_name(enum gm_cpu_level level)
{
    static const char *const names[] = {"scalar", "neon", "avx2", "avx512"};
    return level < GM_CPU_LEVEL_COUNT ? names[level] : "?";
}

bool gm_cpu_level_available(enum gm_cpu_level level)
{
    switch (level) {
    case GM_CPU_SCALAR:
        return true;
#if defined(__x86_64__)
    case GM_CPU_AVX2:
        return has(AVX2);
    case GM_CPU_AVX512:
        return has(AVX512);
#elif defined(__aarch64__)
    case GM_CPU_NEON:
        return true; /* part of the base architecture */
#endif
    default:
        return false;
    }
}

bool gm_cpu_has_dot(enum gm_cpu_level level)
{
    switch (level) {
#if defined(__x86_64__)
    case GM_CPU_AVX2:
        return has(AVX2_DOT);
    case GM_CPU_AVX512:
        return has(AVX512_DOT);
#elif defined(__aarch64__)
    case GM_CPU_NEON:
        return gm_machine_has_arm_dot();
#endif
    default:
        return false;
    }
}

bool gm_cpu_has_sha(void)
{
#if defined(__x86_64__)
    return has(SHA);
#else
    return false;
#endif
}

enum gm_cpu_level gm_cpu_level_best(void)
{
    enum gm_cpu_level best = GM_CPU_SCALAR;
    for (int level = GM_CPU_SCALAR; level < GM_CPU_LEVEL_COUNT; level++) {
        if (gm_cpu_level_available((enum gm_cpu_level)level))
            best = (enum gm_cpu_level)level;
    }
    return best;
}
