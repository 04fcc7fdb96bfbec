/* Tracks what a worker's electricity costs. This covers the options, the energy used, and the price
   below which a device would lose money (lending/profit.h).

   Energy counts only while a device computes for the worker, and not while it runs the owner's
   games. lending/tally.h stores the total together with the pay. Any thread may call these
   functions. */
#ifndef GM_LENDING_ENERGY_H
#define GM_LENDING_ENERGY_H

#include <jansson.h>

#include "features/call/args.h"
#include "roles/worker/server/runner.h"
#include "training/hw/sensors.h"

/* clang-format off */
#define GM_ENERGY_OPTIONS                                                                          \
    {"--power-price", "AMOUNT",                                                                    \
     "the price of a kWh, in the broker's currency; a worker then declines work that would lose "  \
     "money", NULL},                                                                               \
    {"--watts", "WATTS", "what a device without a power sensor draws while it computes", NULL}
/* clang-format on */

/* These are the values of GM_ENERGY_OPTIONS. */
struct gm_energy_options {
    bool priced; /* --power-price is given. */
    uint64_t kwh_nano, watts;
};

enum gm_status gm_energy_options_read(const struct gm_args *args, struct gm_energy_options *out,
                                      struct gm_error *err) GM_MUST_USE;

struct gm_energy;

/* Sets *out to NULL unless --power-price is given. `folder` is the worker's --dir. */
enum gm_status gm_energy_open(const struct gm_args *args, const char *folder,
                              const struct gm_log *log, struct gm_energy **out,
                              struct gm_error *err) GM_MUST_USE;
void gm_energy_close(struct gm_energy *energy); /* `energy` may be NULL. */

/* Restores the totals that gm_energy_store has written; `stored` may be empty. Each device's own
   numbers are restored when the device is added. */
void gm_energy_restore(struct gm_energy *energy, const json_t *stored);
/* Writes the state into the JSON object `stored`, and keeps its entries for devices that the worker
   does not have now. */
void gm_energy_store(struct gm_energy *energy, json_t *stored);
/* Adds the worker's next device. `name` is borrowed, and identifies it across restarts. */
void gm_energy_device_add(struct gm_energy *energy, const char *name,
                          const struct gm_runner_slot *slot);
void gm_energy_price_and_fee_set(struct gm_energy *energy, uint64_t price, uint64_t fee_ppm);
/* Records a paid lease (a task assignment) on which the broker has given its verdict. `paid_flops`
   is 0 if the result was not accepted. */
void gm_energy_paid_lease_record(struct gm_energy *energy, uint64_t paid_flops, uint64_t busy_ns);

/* The monitor thread calls this for each device, at least once a second, so it must not block.
   Returns the lowest price at which the device's pay covers its electricity, in the unit of
   --min-price. */
uint64_t gm_energy_tick(struct gm_energy *energy, uint32_t device,
                        const struct gm_sensors_reading *reading,
                        const struct gm_runner_look *look);

/* Returns true if the device's power draw is unknown, because it has no sensor and --watts is not
   given. */
bool gm_energy_is_unmetered(struct gm_energy *energy, uint32_t device);
/* Returns the JSON object "energy" that `gradmill top` shows. `pay_nano` is the pay, before the
   broker's fee, for the work whose energy was counted. */
json_t *gm_energy_json(struct gm_energy *energy, uint64_t pay_nano);
/* Returns the JSON object "energy" that `gradmill top` shows for one device. Amounts in its text
   are in `currency`. */
json_t *gm_energy_device_json(struct gm_energy *energy, uint32_t device, const char *currency);

#endif
