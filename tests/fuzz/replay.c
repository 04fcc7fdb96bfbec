/* Passes each file on the command line once to a fuzz target, as libFuzzer would. This runs the
   seed inputs in every build, without needing clang. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"

enum { SEED_BYTES_MAX = 1 << 20 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

/* Runs the fuzz target on a heap copy of the exact size, so that a sanitizer catches even a
   one-byte overrun. */
static void input_try(struct gm_bytes input)
{
    uint8_t *data = calloc(1, input.size_bytes > 0 ? input.size_bytes : 1);
    if (data == NULL)
        abort();
    if (input.size_bytes > 0)
        memcpy(data, input.data, input.size_bytes);
    (void)LLVMFuzzerTestOneInput(data, input.size_bytes);
    free(data);
}

int main(int argc, char **argv)
{
    input_try((struct gm_bytes){NULL, 0});
    for (int i = 1; i < argc; i++) {
        struct gm_buf seed;
        struct gm_error err = {0};
        gm_buf_init(&seed, SEED_BYTES_MAX);
        if (gm_file_read(argv[i], &seed, &err) != GM_OK) {
            (void)fprintf(stderr, "%s\n", err.text);
            return EXIT_FAILURE;
        }
        /* After a crash, the last name printed is the input that caused it. */
        (void)fprintf(stderr, "%s\n", argv[i]);
        input_try(gm_buf_view(&seed));
        gm_buf_fini(&seed);
    }
    return EXIT_SUCCESS;
}
