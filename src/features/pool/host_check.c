/* Checks that an SSH host can run a worker, and installs gradmill on it. */
#include <stdio.h>
#include <string.h>

#include "features/call/version.h"
#include "features/pool/host.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/text.h"
#include "networking/message/protocol.h"

enum {
    WORDS_CHARS = 256,
    HOME_UP_BYTES_PER_S = 2500000,
    /* A portable build needs this version 2.x of glibc, as in packaging/check-linkage. */
    GLIBC_MINOR_MIN = 28,
};

/* These variables of the host's login shell configure caches, access to the Hub, and GPUs. The last
   one carries the login's PATH. */
#define VARIABLES                                                                                  \
    "HF_HOME HF_HUB_CACHE HUGGINGFACE_HUB_CACHE XDG_CACHE_HOME HF_ENDPOINT https_proxy "           \
    "HTTPS_PROXY no_proxy NO_PROXY CUDA_VISIBLE_DEVICES CUDA_DEVICE_ORDER LD_LIBRARY_PATH "        \
    "GRADMILL_SSH_PATH"

static const struct gm_bytes NO_INPUT = {.size_bytes = 0};

/* Returns the number in the text, or 0 if it is not a number up to `max`. */
static uint64_t number_read(const char *text, uint64_t max)
{
    uint64_t number;
    return gm_text_u64("", text, 0, max, &number, NULL) == GM_OK ? number : 0;
}

const char *gm_host_upload_time(uint64_t size_bytes, char out[static GM_HOST_WORD_CHARS])
{
    char size[GM_TEXT_SIZE_CHARS], time[GM_TEXT_SIZE_CHARS];
    out[0] = '\0';
    gm_text_append(out, GM_HOST_WORD_CHARS, "%s, %s at 20 Mbit/s up",
                   gm_text_from_size(size, size_bytes),
                   gm_text_from_seconds(time, 1 + (double)size_bytes / HOME_UP_BYTES_PER_S));
    return out;
}

/* ---- the --ssh argument ---- */

static enum gm_status duplicate_host_refuse(const struct gm_host *host, const struct gm_host *other,
                                            struct gm_error *err)
{
    return gm_error_set(err, GM_USAGE, "--ssh: %s and %s are the same host",
                        other->remote.link.name, host->remote.link.name);
}

/* An SSH gateway may pick the machine by the user name, so two users at one address count as two
   hosts until probing shows otherwise. */
enum gm_status gm_host_open(struct gm_host *host, struct gm_error *err)
{
    struct gm_ssh_link *link = &host->remote.link;
    const char *threads = host->hosts->config.threads;
    uint64_t count;
    if (threads != NULL)
        GM_TRY(gm_text_u64("--threads", threads, 0, UINT16_MAX, &count, err));
    GM_TRY(gm_ssh_link_open(link, host->argument, err));
    (void)snprintf(host->remote.folder, sizeof host->remote.folder, "%s", link->destination.folder);
    for (struct gm_host *other = host->hosts->all; other < host; other++) {
        if (strcmp(other->remote.link.address, link->address) != 0)
            continue;
        if (strcmp(other->remote.link.user, link->user) == 0)
            return duplicate_host_refuse(host, other, err);
        host->shares_address = other->shares_address = true;
    }
    if (link->destination.ignored[0] != '\0')
        gm_host_log(host, GM_LOG_INFO, "this part of the command is ignored: %s",
                    link->destination.ignored);
    if (link->has_remote_command)
        gm_host_log(host, GM_LOG_WARN,
                    "its RemoteCommand is not run, so the worker runs on the machine that takes "
                    "the login");
    return GM_OK;
}

enum gm_status gm_host_compare(const struct gm_host *host, const struct gm_host *other,
                               struct gm_error *err)
{
    if (host->facts.boot[0] == '\0' || strcmp(host->facts.boot, other->facts.boot) != 0)
        return GM_OK;
    if (strcmp(host->facts.processes, other->facts.processes) == 0)
        return duplicate_host_refuse(host, other, err);
    gm_host_log(host, GM_LOG_INFO, "it shares a machine with %s, so one owner controls both",
                other->remote.link.name);
    return GM_OK;
}

/* ---- the login shell's environment ---- */

/* Stores a variable that the host reports, but only if it was asked for and fits without
   truncation. */
static void env_variable_store(void *ctx, const char *name, const char *value)
{
    struct gm_host *host = ctx;
    char *variables = host->remote.variables, word[GM_HOST_WORD_CHARS];
    const size_t length = strcspn(value, "= ");
    (void)snprintf(word, sizeof word, "%.*s", (int)length, value);
    if (strcmp(name, "unanswered") == 0)
        host->facts.hides_variables = true;
    if (strcmp(name, "variable") != 0 || length == 0 || value[length] != '=' ||
        gm_text_word_find(VARIABLES, word) == NULL)
        return;
    if (strlen(variables) + strlen(value) + 1 < sizeof host->remote.variables)
        gm_text_append(variables, sizeof host->remote.variables, "%s\n", value);
    else
        host->facts.hides_variables = true;
}

static enum gm_status env_variables_fetch(struct gm_host *host, struct gm_error *err)
{
    struct gm_remote_reader reader = {.take = env_variable_store, .ctx = host};
    host->remote.variables[0] = '\0';
    GM_TRY(gm_remote_run(&host->remote, "variables " VARIABLES, NO_INPUT, &reader, err));
    if (host->facts.hides_variables)
        gm_host_log(host, GM_LOG_WARN,
                    "the variables of its login shell could not all be read, so the worker may "
                    "lack one such as HF_HOME or LD_LIBRARY_PATH");
    return GM_OK;
}

/* ---- the machine ---- */

/* Parses a GPU's compute capability and driver, as in "8.9, 550.54.14". Only numbers are kept,
   since they go into a command that the user may run. */
static void gpu_info_parse(struct gm_host_facts *facts, const char *card)
{
    char digits[GM_HOST_WORD_CHARS];
    const char *driver = strstr(card, ", "), *dot = strchr(card, '.');
    if (driver == NULL || dot == NULL || dot + 2 != driver)
        return;
    (void)snprintf(digits, sizeof digits, "%.*s%c", (int)(dot - card), card, dot[1]);
    if (number_read(digits, 999) != 0 && strstr(facts->capabilities, digits) == NULL)
        gm_text_append(facts->capabilities, sizeof facts->capabilities, "%s%s",
                       facts->capabilities[0] != '\0' ? "," : "", digits);
    (void)snprintf(digits, sizeof digits, "%.*s", (int)strcspn(driver + 2, "."), driver + 2);
    facts->driver = number_read(digits, 9999);
}

static void disk_field_parse(struct gm_host_disk *disk, const char *name, const char *value)
{
    const uint64_t size_bytes = number_read(value, UINT64_MAX >> 16) << 10;
    if (strcmp(name, "free_kib") == 0)
        disk->free_bytes = size_bytes;
    else if (strcmp(name, "held_kib") == 0)
        disk->held_bytes = size_bytes;
    else
        gm_host_text_sanitize(disk->mount, sizeof disk->mount, value);
}

/* Parses "KIB FOLDER", and keeps the folder with the most free space. Its name must be plain, since
   it goes into an argument for the user to paste. */
static void spare_disk_parse(struct gm_host_disk *spare, const char *value)
{
    char digits[GM_HOST_WORD_CHARS];
    struct gm_host_disk disk = {.free_bytes = 0};
    const char *folder = strchr(value, ' ');
    if (folder == NULL || !gm_ssh_folder_is_plain(folder + 1))
        return;
    (void)snprintf(digits, sizeof digits, "%.*s", (int)(folder - value), value);
    disk_field_parse(&disk, "free_kib", digits);
    disk_field_parse(&disk, "disk", folder + 1);
    if (disk.free_bytes > spare->free_bytes)
        *spare = disk;
}

static void host_fact_parse(void *ctx, const char *name, const char *value)
{
    struct gm_host_facts *facts = ctx;
    if (strcmp(name, "system") == 0)
        gm_host_text_sanitize(facts->system, sizeof facts->system, value);
    else if (strcmp(name, "libc") == 0)
        gm_host_text_sanitize(facts->libc, sizeof facts->libc, value);
    else if (strcmp(name, "gpu") == 0)
        facts->has_gpu = true;
    else if (strcmp(name, "amd") == 0)
        facts->has_gpu = facts->has_amd = true;
    else if (strcmp(name, "boot") == 0)
        gm_host_text_sanitize(facts->boot, sizeof facts->boot, value);
    else if (strcmp(name, "processes") == 0)
        gm_host_text_sanitize(facts->processes, sizeof facts->processes, value);
    else if (strcmp(name, "scheduler") == 0)
        facts->has_scheduler = true;
    else if (strcmp(name, "noexec") == 0)
        facts->forbids_programs = true;
    else if (strcmp(name, "exposed") == 0)
        facts->exposes_tunnel = true;
    else if (strcmp(name, "spare") == 0)
        spare_disk_parse(&facts->spare, value);
    else if (strcmp(name, "card") == 0)
        gpu_info_parse(facts, value);
    else if (strstr(name, "work_") == name)
        disk_field_parse(&facts->work, name + strlen("work_"), value);
    else if (strstr(name, "hub_") == name)
        disk_field_parse(&facts->hub, name + strlen("hub_"), value);
}

static enum gm_status host_facts_probe(struct gm_host *host, struct gm_error *err)
{
    const char *name = host->hosts->config.need.cached;
    const size_t first = strcspn(name, "/");
    char folder[2 * GM_HUB_NAME_SIZE] = "", words[WORDS_CHARS];
    struct gm_remote_reader reader = {.take = host_fact_parse, .ctx = &host->facts};
    if (name[0] != '\0')
        gm_text_append(folder, sizeof folder, "models--%.*s%s%s\n", (int)first, name,
                       name[first] == '/' ? "--" : "", name + first + (name[first] == '/'));
    (void)snprintf(words, sizeof words, "probe %04X", host->remote.link.tunnel_port);
    GM_TRY(gm_remote_run(&host->remote, words,
                         (struct gm_bytes){(const uint8_t *)folder, strlen(folder)}, &reader, err));
    if (host->facts.exposes_tunnel)
        gm_host_log(host, GM_LOG_WARN,
                    "its SSH server opens the tunnel's port %u to its network, as GatewayPorts yes "
                    "does; others there can reach your broker, which serves only its members",
                    host->remote.link.tunnel_port);
    return GM_OK;
}

/* Appends advice to the error: a complete --ssh argument that moves the work to a disk with
   `needed_bytes` free. */
static enum gm_status other_disk_advice_append(const struct gm_host *host, uint64_t needed_bytes,
                                               enum gm_status status, struct gm_error *err)
{
    const struct gm_host_disk *spare = &host->facts.spare;
    struct gm_ssh_destination there = host->remote.link.destination;
    char text[GM_SSH_TEXT_CHARS], size[GM_TEXT_SIZE_CHARS];
    const bool fits = spare->free_bytes > needed_bytes && strcmp(spare->mount, there.folder) != 0;
    (void)snprintf(there.folder, sizeof there.folder, "%s", fits ? spare->mount : "/FOLDER");
    if (fits)
        gm_text_append(err->text, sizeof err->text, "; %s has %s, so use", spare->mount,
                       gm_text_from_size(size, spare->free_bytes));
    else
        gm_text_append(err->text, sizeof err->text, "; %sname a folder on another disk",
                       status == GM_NO_SPACE ? "make room, or " : "");
    gm_text_append(err->text, sizeof err->text, ": --ssh '%s'",
                   gm_ssh_destination_text(&there, text));
    return status;
}

static enum gm_status disk_space_check(const struct gm_host_disk *disk, uint64_t needed_bytes,
                                       struct gm_error *err)
{
    char needed[GM_TEXT_SIZE_CHARS], spare[GM_TEXT_SIZE_CHARS];
    if (needed_bytes <= disk->free_bytes)
        return GM_OK;
    return gm_error_set(err, GM_NO_SPACE, "the job needs %s more on the disk %s, which has %s",
                        gm_text_from_size(needed, needed_bytes), disk->mount,
                        gm_text_from_size(spare, disk->free_bytes));
}

enum gm_status gm_host_disks_check(const struct gm_host *host, const struct gm_host_need *need,
                                   struct gm_error *err)
{
    const struct gm_host_disk *work = &host->facts.work, *hub = &host->facts.hub;
    const uint64_t work_bytes = need->work_bytes - gm_u64_min(need->work_bytes, work->held_bytes);
    const uint64_t hub_bytes =
        need->download_bytes - gm_u64_min(need->download_bytes, hub->held_bytes);
    const bool shared = strcmp(work->mount, hub->mount) == 0;
    if (disk_space_check(work, work_bytes + (shared ? hub_bytes : 0), err) == GM_OK &&
        disk_space_check(hub, hub_bytes, err) == GM_OK)
        return GM_OK;
    return other_disk_advice_append(host, need->work_bytes + need->download_bytes, GM_NO_SPACE,
                                    err);
}

/* Refuses what looks like a cluster's login node, which all users share and which is not meant for
   computing. */
static enum gm_status login_node_refuse(const struct gm_host *host, struct gm_error *err)
{
    if (!host->facts.has_scheduler || host->facts.has_gpu || host->hosts->config.devices[0] != '\0')
        return GM_OK;
    return gm_error_set(err, GM_UNAVAILABLE,
                        "it has a batch scheduler and no GPU, as a cluster's login node has: "
                        "allocate a node, and reach it by ProxyJump or --ssh 'ssh -J LOGIN NODE'. "
                        "If this machine's CPU is yours to use, add --device cpu");
}

/* ---- installing gradmill ---- */

void gm_host_build_advice_append(const struct gm_host *host, char *text, size_t size_bytes)
{
    const struct gm_host_facts *facts = &host->facts;
    gm_text_append(text, size_bytes, "in Gradmill's clone, run: ./run portable");
    if (facts->capabilities[0] != '\0' && facts->driver != 0)
        gm_text_append(text, size_bytes, " %s %u", facts->capabilities, (unsigned)facts->driver);
}

struct program {
    char commit[GM_HOST_WORD_CHARS]; /* It is empty if the program is missing or does not run. */
    uint64_t protocol;
};

static void program_reply_parse(void *ctx, const char *name, const char *value)
{
    struct program *out = ctx;
    if (strcmp(name, "commit") == 0)
        gm_host_text_sanitize(out->commit, sizeof out->commit, value);
    if (strcmp(name, "protocol") == 0)
        out->protocol = gm_u64_max(number_read(value, UINT32_MAX), GM_PROTOCOL_UNNUMBERED);
}

static enum gm_status program_ask(struct gm_host *host, const char *program, struct program *out,
                                  struct gm_error *err)
{
    char words[WORDS_CHARS];
    struct gm_remote_reader reader = {.take = program_reply_parse, .ctx = out};
    *out = (struct program){.commit = ""};
    (void)snprintf(words, sizeof words, "has %s", program);
    return gm_remote_run(&host->remote, words, NO_INPUT, &reader, err);
}

/* `libc` is a text such as "glibc 2.17". One without a version 2.x is assumed to be new enough. */
static bool libc_is_old(const char *libc)
{
    char digits[GM_HOST_WORD_CHARS];
    const char *minor = strstr(libc, " 2.");
    if (minor == NULL)
        return false;
    (void)snprintf(digits, sizeof digits, "%.*s", (int)strspn(minor + 3, "0123456789"), minor + 3);
    return number_read(digits, UINT16_MAX) < GLIBC_MINOR_MIN;
}

static enum gm_status upload_check(const struct gm_host *host, struct gm_error *err)
{
    const struct gm_host_facts *facts = &host->facts;
    char system[sizeof "Linux " + GM_MACHINE_TEXT_SIZE];
    struct gm_machine_names here;
    gm_machine_names_read(&here);
    (void)snprintf(system, sizeof system, "Linux %s", here.architecture);
    if (strcmp(facts->system, system) != 0 || facts->libc[0] == '\0')
        return gm_error_set(err, GM_UNSUPPORTED,
                            "it runs %s%s, but a program from here needs %s with glibc: install "
                            "gradmill there (docs/reference/install.md)",
                            facts->system, facts->libc[0] == '\0' ? " without glibc" : "", system);
    if (libc_is_old(facts->libc))
        return gm_error_set(err, GM_UNSUPPORTED,
                            "it has %s, but a program from here needs 2.%d or later: build "
                            "gradmill there (docs/reference/install.md)",
                            facts->libc, GLIBC_MINOR_MIN);
    if (facts->forbids_programs) {
        const struct gm_host_need *need = &host->hosts->config.need;
        (void)gm_error_set(err, GM_UNSUPPORTED, "its disk %s lets no program run (noexec)",
                           facts->work.mount);
        return other_disk_advice_append(host, need->work_bytes + need->download_bytes,
                                        GM_UNSUPPORTED, err);
    }
    if (host->hosts->portable.count > 0)
        return GM_OK;
    (void)gm_error_set(err, GM_UNAVAILABLE,
                       "it has no gradmill, and this one runs only where it was built; ");
    gm_host_build_advice_append(host, err->text, sizeof err->text);
    return GM_UNAVAILABLE;
}

static enum gm_status program_upload(struct gm_host *host, struct gm_error *err)
{
    const struct gm_portable *portable = &host->hosts->portable;
    struct gm_remote_reader reader = {.take = NULL};
    char words[WORDS_CHARS], text[GM_HOST_WORD_CHARS];
    struct program there;
    GM_TRY(program_ask(host, portable->name, &there, err));
    if (there.commit[0] != '\0')
        return GM_OK;
    gm_host_log(host, GM_LOG_INFO, "uploading this version of gradmill, once (%s)",
                gm_host_upload_time(portable->size_bytes, text));
    for (size_t i = 0; i < portable->count; i++) {
        const struct gm_portable_file *file = &portable->files[i];
        (void)snprintf(words, sizeof words, "receive upload/%s %zu", file->name,
                       file->content.size_bytes);
        GM_TRY(gm_remote_run(&host->remote, words, gm_buf_view(&file->content), &reader, err));
    }
    (void)snprintf(words, sizeof words, "install %s", portable->name);
    const enum gm_status status = gm_remote_run(&host->remote, words, NO_INPUT, &reader, err);
    return status == GM_UNAVAILABLE ? gm_error_at(err, status, "the program does not run there")
                                    : status;
}

/* The host's own gradmill is used if it is from this commit, or if none can be uploaded and it
 * speaks this protocol. */
enum gm_status gm_host_program_ensure(struct gm_host *host, struct gm_error *err)
{
    const bool is_first = atomic_load(&host->phase) == GM_HOST_CHECKING;
    struct program own;
    if (is_first) {
        host->facts = (struct gm_host_facts){.has_gpu = false};
        GM_TRY(env_variables_fetch(host, err));
        GM_TRY(host_facts_probe(host, err));
        GM_TRY(login_node_refuse(host, err));
        GM_TRY(gm_host_disks_check(host, &host->hosts->config.need, err));
    }
    GM_TRY(program_ask(host, "own", &own, err));
    const bool is_same = strcmp(own.commit, gm_commit) == 0 && strcmp(own.commit, "unknown") != 0;
    const enum gm_status status = upload_check(host, err);
    if (is_same || (status != GM_OK && own.commit[0] != '\0')) {
        if (own.protocol != gm_protocol)
            return gm_error_set(err, GM_OUTDATED,
                                "its gradmill speaks protocol %llu, yours speaks %u, and none can "
                                "be uploaded: upgrade %s",
                                (unsigned long long)own.protocol, (unsigned)gm_protocol,
                                own.protocol < gm_protocol ? "gradmill there" : "your gradmill");
        if (!is_same && is_first)
            gm_host_log(host, GM_LOG_WARN, "its own gradmill is used, which is another build (%s)",
                        own.commit);
        memcpy(host->program, "own", sizeof "own");
        return GM_OK;
    }
    GM_TRY(status);
    memcpy(host->program, host->hosts->portable.name, sizeof host->program);
    return program_upload(host, err);
}
