/* A device's row in a table of tunings, src/backends/opencl/tuning.def or cuda/tuning.def. Pure:
 * text in, text out. */
#ifndef GM_BENCH_TUNE_ROW_H
#define GM_BENCH_TUNE_ROW_H

#include "foundations/base/bytes.h"

enum { ROW_NUMBERS_MAX = 8, ROW_CHARS = 320 };

struct row {
    const char *macro;  /* "GM_OPENCL_GPU" */
    const char *device; /* its name; a row holds as much of its head as C can quote */
    uint32_t number_count;
    uint32_t numbers[ROW_NUMBERS_MAX];
    const char *date, *driver; /* for the comment beside it */
};

/* GM_OPENCL_GPU("NVIDIA H200", 100, 83, 51, 128, 128, 64) / * 2026-12-17, driver 580.95 * / */
char *row_text(char out[ROW_CHARS], const struct row *row);

/* Appends the table with the row in it: in the place of the device's own, if it has one, and above
   every row that would be taken for the device instead. GM_INVALID: the device has no name to tell
   it from others. */
enum gm_status row_place(const struct row *row, struct gm_bytes table, struct gm_buf *out,
                         struct gm_error *err) GM_MUST_USE;

#endif
