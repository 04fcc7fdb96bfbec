/* gradmill selftest --for: checks that devices give the same results under sustained full load. */
#include <stdio.h>

#include "backends/registry.h"
#include "cli/hardware/selftest.h"
#include "features/diagnostics/load_test.h"
#include "foundations/base/plain_text.h"

static bool stop_is_asked(void *ctx, const struct gm_load_subject *subject)
{
    (void)subject;
    return atomic_load((atomic_bool *)ctx);
}

/* Prints one device's result. A device has not passed if another device's fault or Ctrl-C cut its
   test short. */
static void device_result_print(const struct gm_load_subject *subject, uint64_t for_ms, bool json)
{
    const bool failed = subject->fault.status != GM_OK;
    char text[GM_ERROR_TEXT_SIZE];
    gm_load_test_result_text(subject, text);
    if (!json) {
        gm_plain_print(stdout, "%s\n", text);
        return;
    }
    json_t *object =
        json_pack("{s:s, s:b, s:I, s:I, s:f, s:o?}", "device", subject->label, "passed",
                  !failed && subject->elapsed_ms >= for_ms, "results",
                  (json_int_t)subject->product_count, "memory_bytes",
                  (json_int_t)subject->memory_bytes, "seconds", (double)subject->elapsed_ms / 1000,
                  "fault", failed ? json_string(subject->fault.text) : NULL);
    if (object != NULL && json_dumpf(object, stdout, JSON_COMPACT | JSON_ENSURE_ASCII) == 0)
        (void)printf("\n");
    json_decref(object);
}

enum gm_status gm_selftest_load_run(const struct gm_selftest_load *load, struct gm_error *err)
{
    struct gm_load_subject subjects[GM_DEVICES_MAX];
    char labels[GM_DEVICES_MAX][GM_DEVICE_LABEL_CHARS];
    uint64_t for_ms;
    uint32_t count = 0;
    enum gm_status status = GM_OK;
    GM_TRY(gm_args_duration(load->args, "--for", &for_ms, err));
    while (status == GM_OK && count < load->count) {
        struct gm_load_subject *subject = &subjects[count];
        gm_device_label(labels[count], load->list, load->infos[count]);
        *subject = (struct gm_load_subject){.label = labels[count]};
        status = gm_device_open_info(load->infos[count], load->options, &subject->device, err);
        if (status == GM_OK)
            count++;
        else
            (void)gm_error_at(err, status, "%s", subject->label);
    }
    const bool opened = status == GM_OK;
    if (opened)
        status = gm_load_test(subjects, count, for_ms,
                              (struct gm_load_calls){stop_is_asked, load->stop}, err);
    for (uint32_t i = 0; i < count; i++) {
        if (opened)
            device_result_print(&subjects[i], for_ms, gm_args_has(load->args, "--json"));
        subjects[i].device->ops->close(subjects[i].device);
    }
    return status;
}
