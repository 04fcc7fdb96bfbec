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

/* An operand as it lies in memory. */
struct operand {
    int transpose;
    size_t rows, cols;
};

static struct operand operand_of(const struct gm_tensor_desc *desc, bool batched, bool transposed)
{
    return (struct operand){
        transposed ? TRANSPOSED : AS_IT_IS,
        (size_t)(batched ? desc->dims[desc->rank - 2] : gm_tensor_rows(desc)),
        (size_t)gm_tensor_cols(desc),
    };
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
                                      const struct gm_opencl_api *api, const struct gm_node *node,
                                      const struct gm_tensor_desc *values,
                                      const struct gm_opencl_matrix *a,
                                      const struct gm_opencl_matrix *b,
                                      const struct gm_opencl_matrix *y, struct gm_error *err)
{
    struct gm_cl_queue *queue = api->home;
    bool batched = node->attrs[2] != 0;
    struct operand left = operand_of(&values[node->inputs[0]], batched, node->attrs[0] != 0);
    struct operand right = operand_of(&values[node->inputs[1]], batched, node->attrs[1] != 0);
    size_t m = left.transpose == TRANSPOSED ? left.cols : left.rows;
    size_t k = left.transpose == TRANSPOSED ? left.rows : left.cols;
    size_t n = right.transpose == TRANSPOSED ? right.rows : right.cols;
    size_t batch = (size_t)(gm_tensor_rows(&values[node->output_first]) / m);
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
