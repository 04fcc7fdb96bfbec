#include "features/pool/rules.h"

#include <string.h>

#include "features/call/record.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/socket.h"
#include "foundations/base/retry.h"
#include "foundations/base/text.h"
#include "networking/message/heartbeat.h"
#include "networking/wire/address.h"

enum { STEADY_MS = 60000 };
enum {
    /* A host answers twice a second, so this much silence means that its SSH tunnel is down. The
       broker must be told before it has missed three of the worker's heartbeats, the last of which
       may have come a whole interval before the tunnel broke. */
    SILENT_MS = 2500,
    RENEW_MS = 5000,
    REGAIN_TIMES = 4,
};

/* ---- addresses ---- */

/* These are the private, shared and link-local ranges of RFC 6890. */
static bool ipv4_is_private(const uint8_t ip[static 4])
{
    return ip[0] == 10 || (ip[0] == 172 && (ip[1] & 0xf0) == 16) ||
           (ip[0] == 192 && ip[1] == 168) || (ip[0] == 100 && (ip[1] & 0xc0) == 64) ||
           (ip[0] == 169 && ip[1] == 254);
}

static enum gm_reach host_reachability(const char *host)
{
    struct gm_ip ip;
    const char *domain = strrchr(host, '.');
    if (strncmp(host, "127.", 4) == 0 ||
        gm_text_word_find("localhost ::1 :: 0.0.0.0", host) != NULL)
        return GM_REACH_MACHINE;
    bool is_private =
        domain == NULL ||
        gm_text_word_find(".local .localdomain .lan .home .arpa .internal", domain) != NULL;
    if (gm_ip_parse(host, &ip))
        is_private = ip.version == 4 ? ipv4_is_private(ip.bytes) : ip.bytes[0] >= 0xfc;
    return is_private ? GM_REACH_NETWORK : GM_REACH_ANYWHERE;
}

enum gm_reach gm_addresses_widest_reach(const char *addresses)
{
    char address[GM_ADDRESS_CHARS], host[GM_ADDRESS_CHARS], port[GM_ADDRESS_CHARS];
    enum gm_reach widest = GM_REACH_MACHINE;
    while (addresses != NULL) {
        addresses = gm_address_first(addresses, address);
        if (gm_address_split(address, host, port, NULL) == GM_OK &&
            host_reachability(host) > widest)
            widest = host_reachability(host);
    }
    return widest;
}

/* ---- restarts ---- */

void gm_restart_plan(struct gm_restart *restart, uint64_t now_ms)
{
    if (now_ms >= restart->due_ms + STEADY_MS)
        restart->failures = 0;
    restart->due_ms = now_ms + gm_retry_wait_ms(GM_RETRY_WORKER, restart->failures++);
}

bool gm_restart_may_fix_exit_code(int exit_code)
{
    return exit_code != 0 && exit_code != gm_status_exit_code(GM_USAGE) &&
           exit_code != gm_status_exit_code(GM_INVALID) &&
           exit_code != gm_status_exit_code(GM_UNTRUSTED);
}

/* ---- outages ---- */

/* Returns whether to tell the broker that a host's tunnel is down. Each report gives workers a
   whole GM_BROKER_RETURN_MS to reconnect, so even a short outage takes that much from the host's
   allowance. */
bool gm_outage_should_report(struct gm_outage *outage, uint64_t heard_ms, uint64_t now_ms)
{
    if (heard_ms == 0 || now_ms < heard_ms + SILENT_MS ||
        now_ms + GM_BROKER_RETURN_MS < outage->until_ms + RENEW_MS)
        return false;
    const uint64_t connected_ms = heard_ms - gm_u64_min(heard_ms, outage->until_ms);
    const uint64_t regained_ms = gm_u64_min(outage->used_ms, connected_ms / REGAIN_TIMES);
    const uint64_t added_ms = now_ms + GM_BROKER_RETURN_MS - gm_u64_max(now_ms, outage->until_ms);
    const uint64_t used_ms = outage->used_ms - regained_ms + added_ms;
    if (used_ms > GM_OUTAGE_ALLOWANCE_MS)
        return false;
    *outage = (struct gm_outage){.used_ms = used_ms, .until_ms = now_ms + GM_BROKER_RETURN_MS};
    return true;
}

/* ---- arrivals and departures ---- */

static const char *json_text_field(json_t *object, const char *name)
{
    return gradmill_record_text(&(gradmill_record){.object = object}, name);
}

static const json_t *machines_of(const json_t *workers, const char *key)
{
    for (size_t i = 0; i < json_array_size(workers); i++) {
        if (strcmp(json_text_field(json_array_get(workers, i), "worker"), key) == 0)
            return json_object_get(json_array_get(workers, i), "machines");
    }
    return NULL;
}

static bool is_gone(json_t *machine)
{
    return strcmp(json_text_field(machine, "activity"), "gone") == 0;
}

/* Counts the connected machines with this label among the first `end` of the list. Machines may
   share a key and a label, so two lists can only be compared by counting. */
static size_t connected_machines_count(const json_t *machines, size_t end, const char *label,
                                       const char **why_gone)
{
    size_t count = 0;
    for (size_t i = 0; i < end && i < json_array_size(machines); i++) {
        json_t *machine = json_array_get(machines, i);
        if (strcmp(json_text_field(machine, "label"), label) != 0)
            continue;
        count += !is_gone(machine);
        if (is_gone(machine) && why_gone != NULL)
            *why_gone = json_text_field(machine, "activity_why");
    }
    return count;
}

/* A restarted broker may list a machine before it has learned its label. */
static bool is_single_connected_machine(const json_t *machines)
{
    return json_array_size(machines) == 1 && !is_gone(json_array_get(machines, 0));
}

/* Calls `tell` for each machine that is connected in the list `workers`, but not in `others`. */
static void extra_machines_report(const json_t *workers, const json_t *others, bool arrived,
                                  void (*tell)(void *ctx, const struct gm_roster_change *change),
                                  void *ctx)
{
    for (size_t i = 0; i < json_array_size(workers); i++) {
        const char *key = json_text_field(json_array_get(workers, i), "worker");
        const json_t *own = json_object_get(json_array_get(workers, i), "machines");
        if (is_single_connected_machine(own) &&
            is_single_connected_machine(machines_of(others, key)))
            continue;
        for (size_t j = 0; j < json_array_size(own); j++) {
            json_t *machine = json_array_get(own, j);
            struct gm_roster_change change = {key, json_text_field(machine, "label"), "", arrived};
            if (!is_gone(machine) &&
                connected_machines_count(own, j, change.label, NULL) >=
                    connected_machines_count(machines_of(others, key), SIZE_MAX, change.label,
                                             arrived ? NULL : &change.why))
                tell(ctx, &change);
        }
    }
}

void gm_roster_compare(const json_t *before, const json_t *after,
                       void (*tell)(void *ctx, const struct gm_roster_change *change), void *ctx)
{
    extra_machines_report(before, after, false, tell, ctx);
    extra_machines_report(after, before, true, tell, ctx);
}
