/* GM_CUDA_FATBIN is the path of the fatbin, GM_CUDA_TOOLKIT the version of what made it. */
#include "backends/cuda/image.h"

/* Windows' objects have another name for the section, and export nothing unasked. */
#if defined(_WIN32)
#define SECTION      ".section .rdata, \"dr\"\n"
#define SYMBOL(name) ".globl " name "\n" name ":\n"
#else
#define SECTION      ".section .rodata\n"
#define SYMBOL(name) ".globl " name "\n.hidden " name "\n" name ":\n"
#endif

/* clang-format off */
__asm__(SECTION
        ".balign 64\n"
        SYMBOL("gm_cuda_fatbin_first")
        ".incbin \"" GM_CUDA_FATBIN "\"\n"
        SYMBOL("gm_cuda_fatbin_last")
        ".byte 0\n"
        ".text\n");
/* clang-format on */

extern const unsigned char gm_cuda_fatbin_first[];
extern const unsigned char gm_cuda_fatbin_last[];

struct gm_cuda_image gm_cuda_image(void)
{
    return (struct gm_cuda_image){.data = gm_cuda_fatbin_first,
                                  .size_bytes =
                                      (size_t)(gm_cuda_fatbin_last - gm_cuda_fatbin_first),
                                  .toolkit = GM_CUDA_TOOLKIT};
}
