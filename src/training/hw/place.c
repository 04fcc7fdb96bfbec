#include "training/hw/place.h"

#include <hwloc.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/text.h"

struct gm_hw_machine {
    hwloc_topology_t topology;
};

enum gm_status gm_hw_machine_new(struct gm_hw_machine **out, struct gm_error *err)
{
    struct gm_hw_machine *machine = gm_mem_new(1, sizeof *machine);
    if (machine == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for the machine's topology");
    if (hwloc_topology_init(&machine->topology) != 0) {
        gm_mem_free(machine);
        return gm_error_set(err, GM_NO_MEMORY, "no memory for the machine's topology");
    }
    if (hwloc_topology_set_io_types_filter(machine->topology, HWLOC_TYPE_FILTER_KEEP_IMPORTANT) !=
            0 ||
        hwloc_topology_set_type_filter(machine->topology, HWLOC_OBJ_OS_DEVICE,
                                       HWLOC_TYPE_FILTER_KEEP_NONE) != 0 ||
        hwloc_topology_load(machine->topology) != 0) {
        gm_hw_machine_free(machine);
        return gm_error_set(err, GM_UNAVAILABLE, "hwloc cannot read the machine's topology");
    }
    *out = machine;
    return GM_OK;
}

void gm_hw_machine_free(struct gm_hw_machine *machine)
{
    if (machine == NULL)
        return;
    hwloc_topology_destroy(machine->topology);
    gm_mem_free(machine);
}

static uint32_t count_of(const struct gm_hw_machine *machine, hwloc_obj_type_t type)
{
    int count = hwloc_get_nbobjs_by_type(machine->topology, type);
    return count > 0 ? (uint32_t)count : 0;
}

uint32_t gm_hw_machine_packages(const struct gm_hw_machine *machine)
{
    return count_of(machine, HWLOC_OBJ_PACKAGE);
}

uint32_t gm_hw_machine_numa_nodes(const struct gm_hw_machine *machine)
{
    return count_of(machine, HWLOC_OBJ_NUMANODE);
}

/* The one object of a type whose processors are all those near the device; a device that is as near
   to several has none. */
static int32_t nearest(const struct gm_hw_machine *machine, hwloc_obj_t beside,
                       hwloc_obj_type_t type)
{
    hwloc_obj_t found = NULL;
    hwloc_obj_t at = NULL;
    while ((at = hwloc_get_next_obj_by_type(machine->topology, type, at)) != NULL) {
        if (!hwloc_bitmap_intersects(at->cpuset, beside->cpuset))
            continue;
        if (found != NULL)
            return -1;
        found = at;
    }
    return found != NULL ? (int32_t)found->logical_index : -1;
}

struct gm_hw_place gm_hw_place_of(const struct gm_hw_machine *machine, const char *pci)
{
    struct gm_hw_place place = {.package = -1, .numa_node = -1};
    hwloc_obj_t device = hwloc_get_pcidev_by_busidstring(machine->topology, pci);
    hwloc_obj_t beside =
        device != NULL ? hwloc_get_non_io_ancestor_obj(machine->topology, device) : NULL;
    if (beside == NULL)
        return place;
    place.package = nearest(machine, beside, HWLOC_OBJ_PACKAGE);
    place.numa_node = nearest(machine, beside, HWLOC_OBJ_NUMANODE);
    return place;
}

/* These describe a kind of hardware. Others of hwloc's notes identify one machine or its user, as
   host names, MAC addresses, serial numbers, asset tags and control groups do. */
static const char chosen_notes[] = "Architecture CPUVendor CPUModel CPUFamilyNumber CPUModelNumber "
                                   "CPUStepping CPUImplementer CPUArchitecture CPUVariant CPUPart "
                                   "CPURevision Inclusive PCIVendor PCIDevice";

/* hwloc 2 has no function that removes a note, so its own tools edit the list like this. */
static void notes_choose(hwloc_topology_t topology, hwloc_obj_t object)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < object->infos_count; i++) {
        if (gm_text_word_find(chosen_notes, object->infos[i].name) != NULL) {
            object->infos[kept++] = object->infos[i];
        } else {
            free(object->infos[i].name);
            free(object->infos[i].value);
        }
    }
    object->infos_count = kept;
    free(object->name);
    object->name = NULL;
    for (hwloc_obj_t child = NULL; (child = hwloc_get_next_child(topology, object, child)) != NULL;)
        notes_choose(topology, child);
}

enum gm_status gm_hw_machine_xml(struct gm_hw_machine *machine, struct gm_buf *out,
                                 struct gm_error *err)
{
    char *xml = NULL;
    int length = 0;
    notes_choose(machine->topology, hwloc_get_root_obj(machine->topology));
    if (hwloc_topology_export_xmlbuffer(machine->topology, &xml, &length, 0) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "hwloc cannot write the machine's topology");
    gm_buf_append(out, xml, strnlen(xml, (size_t)length));
    hwloc_free_xmlbuffer(machine->topology, xml);
    return out->status == GM_OK ? GM_OK
                                : gm_error_set(err, out->status, "the topology does not fit");
}
