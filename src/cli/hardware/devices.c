/* gradmill devices: prints what gradmill_devices finds. */
#include "api/hardware_options.h"

#include <stdio.h>
#include <string.h>

#include "cli/call.h"
#include "cli/json_print.h"
#include "cli/verb.h"
#include "foundations/base/text.h"

static void line_print(const char *name, const char *value)
{
    if (value[0] != '\0')
        (void)printf("    %-9s %s\n", name, value);
}

static void machine_print(const gradmill_record *all)
{
    const unsigned packages = (unsigned)gradmill_record_number(all, "machine.packages");
    const unsigned nodes = (unsigned)gradmill_record_number(all, "machine.numa_nodes");
    (void)printf("    %-9s %u package%s, %u memory node%s\n", "at", packages, gm_text_s(packages),
                 nodes, gm_text_s(nodes));
}

static void place_print(const gradmill_record *device)
{
    const char *pci = gradmill_record_text(device, "pci");
    const double package = gradmill_record_number(device, "package");
    const double node = gradmill_record_number(device, "numa_node");
    if (pci[0] == '\0')
        return;
    (void)printf("    %-9s PCI %s", "at", pci);
    if (package >= 0)
        (void)printf(", package %.0f", package);
    if (node >= 0)
        (void)printf(", memory node %.0f", node);
    (void)putchar('\n');
}

static void profiles_print(const json_t *profiles)
{
    (void)printf("    %-9s %s", "profiles", json_array_size(profiles) == 0 ? "none" : "");
    for (size_t i = 0; i < json_array_size(profiles); i++)
        (void)printf("%s%s", i > 0 ? ", " : "", json_string_value(json_array_get(profiles, i)));
    (void)putchar('\n');
}

static void device_print(const gradmill_record *all, const gradmill_record *device)
{
    char size[GM_TEXT_SIZE_CHARS];
    const char *label = gradmill_record_text(device, "device");
    const char *id = gradmill_record_text(device, "id");
    const bool cpu = json_object_get(device->object, "threads") != NULL;
    const bool tested = gradmill_record_number(device, "tested") == 1;
    const unsigned units =
        (unsigned)gradmill_record_number(device, cpu ? "threads" : "compute_units");
    gm_text_from_size(size, (uint64_t)gradmill_record_number(device, "memory_bytes"));
    (void)printf("%s: %s, %s, %u %s%s\n", label, gradmill_record_text(device, "name"), size, units,
                 cpu ? "thread" : "compute unit", gm_text_s(units));
    line_print("id", strcmp(label, id) == 0 ? "" : id);
    if (cpu)
        machine_print(all);
    else
        place_print(device);
    line_print("driver", gradmill_record_text(device, "driver"));
    if (tested)
        profiles_print(json_object_get(device->object, "profiles"));
    line_print("native", gradmill_record_text(device, "native"));
    line_print("int8", gradmill_record_text(device, "int8"));
    line_print(tested ? "lacks" : "unusable", gradmill_record_text(device, "reason"));
    if (gradmill_record_number(device, "cpu_again") == 1)
        line_print("note", "the same hardware as device cpu: used only when named");
}

static enum gm_status devices_show(struct gm_cli_call *call)
{
    GM_TRY(gm_cli_status(call, gradmill_devices(call->context, call->options)));
    const gradmill_record *all = gradmill_context_result(call->context);
    if (gm_args_has(call->args, "--json"))
        return gm_json_print(json_incref(all->object), call->err);
    const json_t *devices = json_object_get(all->object, "devices");
    const json_t *backends = json_object_get(all->object, "backends");
    for (size_t i = 0; i < json_array_size(devices); i++)
        device_print(all, &(gradmill_record){.object = json_array_get(devices, i)});
    for (size_t i = 0; i < json_array_size(backends); i++) {
        const char *note = json_string_value(json_object_get(json_array_get(backends, i), "note"));
        if (note != NULL)
            (void)puts(note);
    }
    return GM_OK;
}

static enum gm_status devices_run(const struct gm_args *args, struct gm_error *err)
{
    return gm_cli_call_run(&(struct gm_cli_call){.args = args}, gm_devices_options, devices_show,
                           err);
}

static const struct gm_option devices_options[] = {
    GM_DEVICES_LIST_OPTIONS,
    {"--json", NULL, "print one JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_devices = {
    .text = {.name = "devices",
             .usage = "[options]",
             .summary = "list this machine's CPUs and GPUs",
             .details = "Opens every device, runs the start-up test of exact arithmetic on it, and "
                        "lists the profiles that it supports; missing backends and profiles are "
                        "listed with the reason. The names before the colons, the ids and the PCI "
                        "addresses can be given to --device of other verbs.",
             .options = devices_options,
             .operands_min = 0,
             .operands_max = 0},
    .run = devices_run,
};
