/* A binary that was built where there is no nvcc. */
#include <string.h>

#include "backends/registry.h"
#include "gm_test.h"

Test(cuda_no_kernels, a_binary_without_kernels_says_so_where_there_is_a_driver)
{
    struct gm_device_list list = {0};
    struct gm_error err = {0};
    cr_assert_neq(gm_backend_probe("cuda", &list, &err), GM_OK);
    cr_assert_eq(list.count, 0);
    cr_assert_not_null(strstr(err.text, "built without CUDA kernels"), "%s", err.text);
}
