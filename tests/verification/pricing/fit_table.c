/* Generates pricing/fit.def, the table of how much memory each model size needs. */
#include <stdio.h>

#include "fit_plan.h"

static const uint32_t CONTEXTS[] = {512, 2048, 8192, 32768};

/* Converts to MiB with a margin of 1 %, for what real jobs add, such as packed samples. */
static unsigned long long mib_with_margin(uint64_t bytes)
{
    return bytes == 0 ? 0 : ((bytes + bytes / 100) >> 20) + 1;
}

static enum gm_status shape_print(enum gm_lora_kind kind, enum gm_shape_id id, struct gm_error *err)
{
    static const char *const ids[GM_SHAPE_COUNT] = {"135M", "1B", "3B", "8B", "14B", "32B", "70B"};
    for (size_t i = 0; i < sizeof CONTEXTS / sizeof *CONTEXTS; i++) {
        const struct gm_fit_row row = {.kind = kind, .shape = id, .context = CONTEXTS[i]};
        struct gm_task_memory m;
        if (row.context > gm_shapes[id].positions)
            break;
        /* This profile needs the most memory. */
        GM_TRY(fit_plan(&row, GM_PROFILE_TENSOR24, &m, err));
        (void)printf("GM_FIT(%s, %s, %u, %llu, %llu, %llu, %llu, %llu)\n",
                     kind == GM_LORA ? "LORA" : "QLORA", ids[id], row.context,
                     mib_with_margin(m.plain_bytes), mib_with_margin(m.least_bytes),
                     mib_with_margin(m.offloaded_bytes), mib_with_margin(m.host_bytes),
                     mib_with_margin(m.host_tensor_bytes));
    }
    return GM_OK;
}

int main(void)
{
    struct gm_error err = {.text = ""};
    (void)printf(
        "/* GM_FIT(method, shape, context, the fields of struct gm_task_memory in MiB): the "
        "planner's\n   results and 1 %% more. After a change to the planner, write this "
        "file again with\n   build/tests/verification/pricing/fit_table. */\n");
    for (enum gm_lora_kind kind = 0; kind < GM_LORA_KIND_COUNT; kind++) {
        for (enum gm_shape_id id = 0; id < GM_SHAPE_COUNT; id++) {
            if (shape_print(kind, id, &err) != GM_OK) {
                (void)fprintf(stderr, "%s: %s\n", gm_shapes[id].name, err.text);
                return 1;
            }
        }
    }
    return 0;
}
