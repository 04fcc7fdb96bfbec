/* Where in the machine a device sits: which processor package and memory node is nearest to it. */
#ifndef GM_HW_PLACE_H
#define GM_HW_PLACE_H

#include <stdint.h>

#include "foundations/base/bytes.h"

struct gm_hw_machine; /* the machine's topology, read once */

/* Counts of the whole machine; places count from 0, and -1 stands for unknown. */
struct gm_hw_place {
    int32_t package;
    int32_t numa_node;
};

/* Takes some milliseconds. */
enum gm_status gm_hw_machine_new(struct gm_hw_machine **out, struct gm_error *err) GM_MUST_USE;
void gm_hw_machine_free(struct gm_hw_machine *machine); /* NULL is allowed */
uint32_t gm_hw_machine_packages(const struct gm_hw_machine *machine);
uint32_t gm_hw_machine_numa_nodes(const struct gm_hw_machine *machine);

/* Of the device at a PCI address, "0000:65:00.0"; both unknown where there is none, as in a virtual
   machine that hides its buses. */
struct gm_hw_place gm_hw_place_of(const struct gm_hw_machine *machine, const char *pci);

/* The whole topology as hwloc's XML, which lstopo -i reads, appended to `out`. It has no
   names, addresses or serial numbers. */
enum gm_status gm_hw_machine_xml(struct gm_hw_machine *machine, struct gm_buf *out,
                                 struct gm_error *err) GM_MUST_USE;

#endif
