/* fused.c replaces the toolchain's fmaf, which rounds twice where the result is subnormal, and its
   fma, which drops a small product beside a power of two. Code that is compiled for no vector level
   calls them, and must get the bits of the instruction. */
#ifndef GM_BASE_OS_WINDOWS_FUSED_H
#define GM_BASE_OS_WINDOWS_FUSED_H

/* These do the work on a CPU without the instruction. The second is exact unless a step leaves the
   range of doubles, which factors in the range of floats cannot cause. We have no others. */
float gm_fmaf_emulate(float a, float b, float c);
double gm_fma_emulate(double a, double b, double c);

#endif
