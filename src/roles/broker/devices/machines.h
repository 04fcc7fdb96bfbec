/* The state of devices, machines and keys, as every report gives it.

   A machine is a worker process. It sends PRESENCE for as long as it runs, whether or not it wants
   work, and names the devices that may not compute. Only a lease makes a device count as computing.
   Until the first PRESENCE, devices are here while they ask for work or hold some.

   Scheduling does not read these states, so a false report gains a key nothing. */
#ifndef GM_BROKER_DEVICES_MACHINES_H
#define GM_BROKER_DEVICES_MACHINES_H

#include "roles/broker/state/state.h"

/* A device's or machine's state. Only the operator may see the texts, which are valid until the
   broker's next event. */
struct gm_machine_state {
    enum gm_activity activity;
    const char *why, *label;
    bool online; /* The device takes work. This is not set for a machine. */
};

/* `peer` may be NULL. */
struct gm_machine_state gm_broker_device_state(const struct gm_broker *broker,
                                               const struct gm_broker_peer *peer, uint32_t slot,
                                               uint64_t mono_ms);
/* Whether the device is online, and has told this process what it offers. */
bool gm_broker_device_is_offered(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                                 uint32_t slot, uint64_t mono_ms);
/* Returns the name of the device's state if the lease's device is connected but may not compute, as
   when it is paused. Otherwise returns NULL. */
const char *gm_broker_lease_halt(const struct gm_broker *broker,
                                 const struct gm_broker_lease *lease, uint64_t mono_ms);

struct gm_broker_machines {
    /* This sums up the whole key, and has the labels of all its machines. */
    struct gm_machine_state whole;
    size_t count;
    struct gm_machine_state at[2 * GM_SLOTS_MAX];
};
/* Returns the states of a key's machines. A key that the broker knows only from its store is shown
   with one machine, which is gone. */
struct gm_broker_machines gm_broker_machines_of(const struct gm_broker *broker,
                                                const struct gm_key_public *key, uint64_t mono_ms);

void gm_broker_machine_note(const struct gm_broker *broker, struct gm_broker_peer *peer,
                            const struct gm_msg_presence *report);
void gm_broker_machine_exit_record(const struct gm_broker *broker, struct gm_broker_peer *peer,
                                   const struct gm_msg_trouble *farewell);

#endif
