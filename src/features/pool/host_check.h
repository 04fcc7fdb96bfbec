/* Probes a remote host's system, disks and devices (host_check.c, host_devices.c). This header is
   private to src/features/pool. */
#ifndef GM_POOL_HOST_CHECK_H
#define GM_POOL_HOST_CHECK_H

#include <string.h>

#include "features/pool/hosts.h"
#include "features/pool/ssh/link.h"
#include "foundations/base/plain_text.h"

struct gm_host;

struct gm_host_disk {
    /* `held_bytes` is what Gradmill's folder on this disk already holds. */
    uint64_t free_bytes, held_bytes;
    char mount[GM_SSH_NAME_CHARS];
};

/* What the host has reported about itself. A host that lies harms only its own work. */
struct gm_host_facts {
    char system[GM_HOST_WORD_CHARS], libc[GM_HOST_WORD_CHARS];
    /* These identify the machine and its PID namespace. Containers on one machine share the boot
       id, but not their processes. */
    char boot[GM_HOST_WORD_CHARS], processes[GM_SSH_NAME_CHARS];
    bool has_gpu, has_amd, has_scheduler;
    bool forbids_programs; /* The disk with the work folder is mounted with noexec. */
    bool hides_variables;  /* Some environment variables of the login shell could not be read. */
    bool exposes_tunnel;   /* The tunnel's port listens on more than the loopback interface. */
    /* These are the compute capabilities of its NVIDIA cards, such as "75,89". */
    char capabilities[GM_HOST_WORD_CHARS];
    uint64_t driver; /* This is the major version of the NVIDIA driver, such as 550. */
    struct gm_host_disk work, hub;
    /* This is the alternative with the most free space. Its `mount` holds the folder to suggest. */
    struct gm_host_disk spare;
};

static inline void gm_host_text_sanitize(char *out, size_t size_bytes, const char *text)
{
    gm_plain_copy(out, size_bytes, (struct gm_bytes){(const uint8_t *)text, strlen(text)});
}

/* Parses the host's --ssh argument, and prepares its SSH link and folder without contacting it. The
   hosts before it must be open already. */
enum gm_status gm_host_open(struct gm_host *host, struct gm_error *err) GM_MUST_USE;
/* Fails if two hosts turn out to be the same machine. `other` comes earlier among the arguments,
   and both must have been checked, so that their facts are valid. A long-running pool (`up`) does
   not wait for that, and skips the comparison. */
enum gm_status gm_host_compare(const struct gm_host *host, const struct gm_host *other,
                               struct gm_error *err) GM_MUST_USE;

/* gm_host_program_ensure makes sure that the host has a gradmill program, and
   gm_host_devices_inspect lists its devices. Both need a login and host.sh's `greet`. The first
   also runs after a reconnection, since the host may have lost its disk. */
enum gm_status gm_host_program_ensure(struct gm_host *host, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_host_devices_inspect(struct gm_host *host, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_host_disks_check(const struct gm_host *host, const struct gm_host_need *need,
                                   struct gm_error *err) GM_MUST_USE;
/* Appends advice with the command that builds gradmill for the host's GPUs. */
void gm_host_build_advice_append(const struct gm_host *host, char *text, size_t size_bytes);

#endif
