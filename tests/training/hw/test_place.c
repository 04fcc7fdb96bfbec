/* Where a device sits, on a machine from a file with two packages: one GPU beside the second, and
   one beside neither. */
#include <stdlib.h>
#include <string.h>

#include "gm_test.h"
#include "training/hw/place.h"

static struct gm_hw_machine *machine_open(void)
{
    struct gm_hw_machine *machine = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_hw_machine_new(&machine, &err), GM_OK, "%s", err.text);
    return machine;
}

Test(place, a_device_sits_beside_its_package)
{
    cr_assert_eq(setenv("HWLOC_XMLFILE", GM_TEST_MACHINE, 1), 0);
    struct gm_hw_machine *machine = machine_open();
    cr_assert_eq(gm_hw_machine_packages(machine), 2);
    cr_assert_eq(gm_hw_machine_numa_nodes(machine), 2);
    struct gm_hw_place place = gm_hw_place_of(machine, "0000:65:00.0");
    cr_assert_eq(place.package, 1);
    cr_assert_eq(place.numa_node, 1);
    place = gm_hw_place_of(machine, "0001:03:00.1");
    cr_assert_eq(place.package, -1, "it is as near to both");
    cr_assert_eq(place.numa_node, -1);
    gm_hw_machine_free(machine);
}

Test(place, this_machine_has_a_package_and_no_device_nowhere)
{
    static const char *const nowhere[] = {"", "ffff:1f:1f.7", "GPU", "::.", "0000:65:00"};
    struct gm_hw_machine *machine = machine_open();
    cr_assert_ge(gm_hw_machine_packages(machine), 1);
    cr_assert_ge(gm_hw_machine_numa_nodes(machine), 1);
    for (size_t i = 0; i < sizeof nowhere / sizeof *nowhere; i++) {
        struct gm_hw_place place = gm_hw_place_of(machine, nowhere[i]);
        cr_assert_eq(place.package, -1);
        cr_assert_eq(place.numa_node, -1);
    }
    gm_hw_machine_free(machine);
    gm_hw_machine_free(NULL);
}

Test(place, the_topology_describes_hardware_and_identifies_nobody)
{
    struct gm_buf xml;
    cr_assert_eq(setenv("HWLOC_XMLFILE", GM_TEST_MACHINE, 1), 0);
    struct gm_hw_machine *machine = machine_open();
    gm_buf_init(&xml, SIZE_MAX);
    cr_assert_eq(gm_hw_machine_xml(machine, &xml, NULL), GM_OK);
    gm_buf_append(&xml, "", 1);
    const char *text = (const char *)xml.data;
    cr_assert(strstr(text, "private") == NULL, "%s", text);
    cr_assert(strstr(text, "Xeon") != NULL && strstr(text, "[10de:2330]") != NULL, "%s", text);
    gm_buf_fini(&xml);
    gm_hw_machine_free(machine);
}
