#include "kit.h"

#include "gm_test.h"

void test_audit(const struct gm_program *program, const struct gm_tensor *values, gm_value value,
                uint64_t chunk, struct audit_cost *cost, const char *text)
{
    struct gm_error err = {0};
    cr_assert_eq(audit_chunk(program, values, value, chunk, cost, &err), GM_OK,
                 "%s: chunk %llu: %s", text, (unsigned long long)chunk, err.text);
    cr_assert_eq(cost->wrong, 0, "%s: chunk %llu of value %u", text, (unsigned long long)chunk,
                 value);
}
