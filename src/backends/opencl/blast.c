#include "backends/opencl/blast.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/os/library.h"

enum { ROW_MAJOR = 101, AS_IT_IS = 111, TRANSPOSED = 112 };

void gm_opencl_blast_load(struct gm_opencl_blast *blast)
{
    *blast = (struct gm_opencl_blast){0};
    void *library = gm_library_open(GM_LIBRARY_NAME("libclblast.so.1", "clblast.dll"));
    if (library == NULL)
        return;
    if (!gm_library_entry_find(library, "CLBlastSgemm", &blast->gemm) ||
        !gm_library_entry_find(library, "CLBlastSgemmStridedBatched", &blast->gemm_batched) ||
        !gm_library_entry_find(library, "CLBlastClearCache", &blast->clear_cache))
        *blast = (struct gm_opencl_blast){0};
    gm_library_close(library);
}

static enum gm_status error_of(const struct gm_opencl_api *api, int code, struct gm_error *err)
{
    if (code == 0)
        return GM_OK;
    if (code > -100)
        return gm_opencl_error(api, err, code, "CLBlast");
    return gm_error_set(err, GM_UNSUPPORTED, "opencl: CLBlast failed with its error %d", code);
}

enum gm_status gm_opencl_blast_matmul(const struct gm_opencl_blast *blast,
                                      const struct gm_opencl_api *api,
                                      const struct gm_matmul_args *args, size_t batch,
                                      const struct gm_opencl_matrix *a,
                                      const struct gm_opencl_matrix *b,
                                      const struct gm_opencl_matrix *y, struct gm_error *err)
{
    struct gm_cl_queue *queue = api->home;
    const size_t m = (size_t)args->m.number, n = (size_t)args->n.number, k = (size_t)args->k.number;
    const bool trans_a = args->flags.number & GM_MATMUL_TURNED_LEFT;
    const bool trans_b = !(args->flags.number & GM_MATMUL_TURNED_RIGHT);
    const struct {
        int transpose;
        size_t cols;
    } left = {trans_a ? TRANSPOSED : AS_IT_IS, trans_a ? m : k},
      right = {trans_b ? TRANSPOSED : AS_IT_IS, trans_b ? k : n};
    if (batch == 1)
        return error_of(api,
                        blast->gemm(ROW_MAJOR, left.transpose, right.transpose, m, n, k, 1.0f,
                                    a->mem, (size_t)a->offset, left.cols, b->mem, (size_t)b->offset,
                                    right.cols, 0.0f, y->mem, (size_t)y->offset, n, &queue, NULL),
                        err);
    return error_of(api,
                    blast->gemm_batched(ROW_MAJOR, left.transpose, right.transpose, m, n, k, 1.0f,
                                        a->mem, (size_t)a->offset, left.cols, m * k, b->mem,
                                        (size_t)b->offset, right.cols, k * n, 0.0f, y->mem,
                                        (size_t)y->offset, n, m * n, batch, &queue, NULL),
                    err);
}
