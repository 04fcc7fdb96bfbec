/* fused.c replaces two buggy functions of the Windows toolchain. Its fmaf rounds twice where the
   result is subnormal, and its fma drops a small product that is added to a power of two. Code that
   is compiled without FMA instructions calls them, and must get the same bits as the instruction
   gives. */
#ifndef GM_BASE_OS_WINDOWS_FUSED_H
#define GM_BASE_OS_WINDOWS_FUSED_H

/* These emulate a fused multiply-add on a CPU without the instruction. gm_fma_emulate is exact
   unless an intermediate result leaves the range of doubles. That cannot happen with factors in the
   range of floats, which are the only ones we use. */
float gm_fmaf_emulate(float a, float b, float c);
double gm_fma_emulate(double a, double b, double c);

#endif
