/* Manages the remote machines of --ssh. Each gets a gradmill program, one key and a worker, which
   reaches the pool's broker through a reverse tunnel. A thread for each host restores the tunnel
   and the worker when they fail.

   One thread, which must outlive the hosts, makes the calls in this order: open, vouch, check,
   serve, await and close. It may skip ahead to close at any point. */
#ifndef GM_POOL_HOSTS_H
#define GM_POOL_HOSTS_H

#include <stdatomic.h>

#include "features/call/args.h"
#include "features/call/record.h"
#include "foundations/base/log.h"
#include "foundations/hub/hub.h"
#include "foundations/tensors/profile.h"

enum { GM_HOSTS_MAX = GM_ARGS_VALUES_MAX, GM_HOST_NAME_CHARS = 128, GM_HOST_WORD_CHARS = 64 };
enum { GM_HOST_DEVICES_CHARS = 768 };

/* What a job needs on each host. */
struct gm_host_need {
    /* The job needs this much disk for data, states and an unpublished base model. */
    uint64_t work_bytes;
    /* The host is to download this base model. Its name is empty if there is none. */
    struct gm_hub_model base;
    /* This is the base model's name, which is set even in a dry run that downloads nothing. */
    char cached[GM_HUB_NAME_SIZE];
    uint64_t download_bytes; /* This is the size of the base model's files. */
    /* The base model has this size if it must be sent through the tunnel instead. */
    uint64_t tunnel_bytes;
};

struct gm_hosts_config {
    const char *names[GM_HOSTS_MAX];
    size_t count;
    /* The pool's folder stores the hosts' keys. It is NULL if the hosts are only inspected. */
    const char *folder;
    bool tolerant;   /* A host that fails at the start is reported, but is not a fatal error. */
    bool vouches;    /* The user vouches for all of these hosts. */
    const char *hub; /* This is the value of the workers' --hub, and may be NULL. */
    char devices[GM_HOST_DEVICES_CHARS]; /* the values of --device, with commas between them */
    const char *threads;                 /* the value of --threads; may be NULL */
    struct gm_host_need need;
    const struct gm_log *log;
    /* Setting this flag cancels gm_hosts_open, gm_hosts_check and gm_hosts_workers_await. */
    const atomic_bool *stop;
};

/* A host's devices, as it reports them. Of several GPUs, the one with the least memory is
   described. */
struct gm_host_devices {
    char name[GM_HOST_NAME_CHARS];
    uint32_t gpu_count; /* If this is 0, the other fields describe the host's CPU. */
    uint64_t memory_bytes, host_memory_bytes;
    enum gm_profile native; /* This is the profile of the device's tensor cores, as in gm_device. */
};

/* Returns the pinned host memory for each GPU. A worker pins up to half of the RAM, for all of its
   GPUs together. */
static inline uint64_t gm_host_pinned_bytes(const struct gm_host_devices *devices)
{
    return devices->gpu_count > 0 ? devices->host_memory_bytes / 2 / devices->gpu_count : 0;
}

struct gm_hosts;

/* Writes the size and its upload time over a typical home connection, and returns `out`. */
const char *gm_host_upload_time(uint64_t size_bytes, char out[static GM_HOST_WORD_CHARS]);
/* Returns the Hugging Face endpoint that hosts use, without a token. It is the user's HF_ENDPOINT,
   unless that URL holds a password. */
const char *gm_hosts_hub_url(void);
/* Adds the values of --ssh, --device and --threads to the config. */
void gm_hosts_config_from_args(struct gm_hosts_config *config, const struct gm_args *args);
void gm_hosts_device_add(struct gm_hosts_config *config, const char *names);

/* Logs in to one host after the other, since ssh may prompt. Call gm_hosts_close even after a
   failure. */
enum gm_status gm_hosts_open(const struct gm_hosts_config *config, struct gm_hosts **out,
                             struct gm_error *err) GM_MUST_USE;
/* Finds out which hosts are vouched for, by the config or by an earlier command at this broker.
   `broker` must have the operator's key, and outlive the hosts' threads. */
enum gm_status gm_hosts_vouched_find(struct gm_hosts *hosts, gradmill_broker *broker,
                                     struct gm_error *err) GM_MUST_USE;
bool gm_hosts_is_vouched(const struct gm_hosts *hosts, size_t index);
/* Opens the tunnels to the broker of this join line (NULL: none), installs the program, and checks
   the hosts' devices and disks. Nothing larger than the program is transferred. */
enum gm_status gm_hosts_check(struct gm_hosts *hosts, const char *line,
                              struct gm_error *err) GM_MUST_USE;
const struct gm_host_devices *gm_hosts_devices(const struct gm_hosts *hosts, size_t index);
/* Checks the hosts' disks again, once the job's needs are known more exactly. */
enum gm_status gm_hosts_disks_check(const struct gm_hosts *hosts, const struct gm_host_need *need,
                                    struct gm_error *err) GM_MUST_USE;

/* Admits the hosts' keys at the broker, removes those of earlier hosts, and starts the workers.
   When fewer than `needed` hosts are left and none of them is vouched for, `dependent`
   (which may be NULL) is cancelled. With a `needed` of 0, the pool keeps retrying every host that
   is not banned. */
enum gm_status gm_hosts_serve(struct gm_hosts *hosts, size_t needed, gradmill_context *dependent,
                              struct gm_error *err) GM_MUST_USE;
/* Waits until the needed workers have joined the broker, and gives the others some seconds more. */
enum gm_status gm_hosts_workers_await(struct gm_hosts *hosts, struct gm_error *err) GM_MUST_USE;
/* Fails if too few hosts are left, with the reason why one was given up. A ban is reported in
   preference to other reasons. */
enum gm_status gm_hosts_enough_check(const struct gm_hosts *hosts,
                                     struct gm_error *err) GM_MUST_USE;
/* Asks the broker at once which hosts are banned. If any is, returns the result of
   gm_hosts_enough_check. */
enum gm_status gm_hosts_bans_check(struct gm_hosts *hosts, gradmill_context *context,
                                   struct gm_error *err) GM_MUST_USE;
/* Returns whether a host's tunnel is down and the broker should extend its deadlines for that. One
   other thread may call this until the hosts are freed. It does not block. */
bool gm_hosts_have_outage(struct gm_hosts *hosts, uint64_t now_ms);

enum gm_hosts_end {
    /* The workers have nothing left to upload, so they are killed and their data is deleted. */
    GM_HOSTS_DONE,
    /* The workers first upload their finished steps, for which the broker must still run. */
    GM_HOSTS_DRAIN,
    /* This is like GM_HOSTS_DRAIN, but the data stays, so that the job can resume. */
    GM_HOSTS_PAUSE,
};

/* Ends the workers and the logins, and logs what is left on each host. `hosts` may be NULL. */
void gm_hosts_close(struct gm_hosts *hosts, enum gm_hosts_end end);
/* Call this after gm_hosts_close. `hosts` may be NULL. */
void gm_hosts_free(struct gm_hosts *hosts);

/* Logs in to the config's hosts only to end the workers of the pool in its `folder`, and to remove
   their files. It needs none of the other calls. It tries every host, logs each outcome, and fails
   with the reason of the first host that is not known to be clean. */
enum gm_status gm_hosts_clean(const struct gm_hosts_config *config,
                              struct gm_error *err) GM_MUST_USE;

#endif
