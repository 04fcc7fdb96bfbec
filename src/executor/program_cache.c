#include "executor/program_cache.h"

#include "base/mem.h"
#include "trust/blake3/blake3.h"

/* What is left free after each failure, in parts of the device's memory. Drivers take a little more
   than is asked for, and some refuse a single allocation of more than a quarter. */
enum { MARGIN_PARTS = 32, MARGINS_MAX = 6 };
static const uint8_t MARGINS[MARGINS_MAX + 1] = {0, 1, 3, 8, 16, 24, MARGIN_PARTS};

void gm_program_cache_init(struct gm_program_cache *cache, struct gm_device *device, bool traced)
{
    *cache = (struct gm_program_cache){.device = device, .traced = traced, .keeps = true};
}

static void entry_free(const struct gm_program_cache *cache, struct gm_cached_program *entry)
{
    gm_exec_free(entry->exec);
    for (uint32_t i = 0; entry->data != NULL && i < entry->program->input_count; i++)
        cache->device->ops->buffer_free(entry->data[i]);
    gm_mem_free(entry->data);
    gm_mem_free(entry->over);
    gm_program_free(entry->program);
    gm_mem_free(entry);
}

void gm_program_cache_fini(struct gm_program_cache *cache)
{
    while (cache->count > 0)
        entry_free(cache, cache->entries[--cache->count]);
}

/* The newest stays if `spare_newest`; false: none could go. */
static bool oldest_drop(struct gm_program_cache *cache, bool spare_newest)
{
    size_t oldest = SIZE_MAX;
    size_t newest = 0;
    for (size_t i = 0; i < cache->count; i++) {
        const struct gm_cached_program *entry = cache->entries[i];
        if (entry->used > cache->entries[newest]->used)
            newest = i;
        if (entry->holds == 0 && (oldest == SIZE_MAX || entry->used < cache->entries[oldest]->used))
            oldest = i;
    }
    if (oldest == SIZE_MAX || (spare_newest && oldest == newest))
        return false;
    entry_free(cache, cache->entries[oldest]);
    cache->entries[oldest] = cache->entries[--cache->count];
    return true;
}

bool gm_program_cache_drop_one(struct gm_program_cache *cache)
{
    return oldest_drop(cache, true);
}

bool gm_program_cache_drop_any(struct gm_program_cache *cache)
{
    return oldest_drop(cache, false);
}

static enum gm_status program_fetch(const struct gm_task_source *source, const struct gm_hash *name,
                                    struct gm_program **out, struct gm_error *err)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    enum gm_status status = source->program(source->ctx, name, &bytes, err);
    if (status == GM_OK) {
        struct gm_hash found = gm_blake3(bytes.data, bytes.size_bytes);
        if (!gm_hash_equal(&found, name))
            status = gm_error_set(err, GM_UNTRUSTED, "the program's bytes do not match its hash");
        else
            status = gm_program_decode(gm_buf_view(&bytes), out, err);
    }
    gm_buf_fini(&bytes);
    return status;
}

static bool short_of_memory(enum gm_status status)
{
    return status == GM_LIMIT || status == GM_NO_MEMORY;
}

/* Arenas are large: when memory is short, those of other programs give way first, as making one
   anew costs less than fetching a tensor. False: nothing can go. */
static bool room_make(struct gm_program_cache *cache)
{
    return oldest_drop(cache, false) ||
           (cache->make_room != NULL && cache->make_room(cache->make_room_ctx));
}

static uint64_t limit_of(const struct gm_program_cache *cache,
                         const struct gm_cached_program *entry)
{
    struct gm_device_info info;
    cache->device->ops->info(cache->device, &info);
    const uint64_t left_bytes =
        entry->others_bytes + info.memory_bytes / MARGIN_PARTS * MARGINS[entry->margins];
    return info.memory_bytes > left_bytes ? info.memory_bytes - left_bytes : 0;
}

static bool overwrites(const struct gm_cached_program *entry)
{
    bool any = false;
    for (uint32_t j = 0; entry->over != NULL && j < entry->program->output_count; j++)
        any = any || entry->over[j] != GM_PLAN_NO_INPUT;
    return any;
}

/* A plan above the limit is tried all the same, as tensors may share a buffer. Of an update that
   can write over its inputs that is the plain one, which alone allows it. */
static enum gm_status exec_make(const struct gm_program_cache *cache,
                                const struct gm_cached_program *entry,
                                const struct gm_program *program, struct gm_exec **out,
                                struct gm_error *err)
{
    struct gm_plan *plan;
    struct gm_exec_memory memory;
    const uint64_t limit_bytes = limit_of(cache, entry);
    GM_TRY(gm_exec_plan(cache->device, program, entry->profile, entry->trace, limit_bytes, &plan,
                        &memory, err));
    if (gm_exec_device_bytes(memory) <= limit_bytes || !overwrites(entry))
        return gm_exec_planned(cache->device, plan, entry->profile, out, err);
    gm_plan_free(plan);
    return gm_exec_new(cache->device, program, entry->profile, entry->trace, out, err);
}

static enum gm_status exec_make_room(struct gm_program_cache *cache,
                                     const struct gm_cached_program *entry,
                                     const struct gm_program *program, struct gm_exec **out,
                                     struct gm_error *err)
{
    for (size_t drops = 1;; drops *= 2) { /* as planning takes longer than a drop */
        const enum gm_status status = exec_make(cache, entry, program, out, err);
        if (!short_of_memory(status) || !room_make(cache))
            return status;
        for (size_t i = 1; i < drops && room_make(cache);)
            i++;
    }
}

enum gm_status gm_program_cache_exec(struct gm_program_cache *cache,
                                     const struct gm_program *program, enum gm_profile profile,
                                     enum gm_trace trace, struct gm_exec **out,
                                     struct gm_error *err)
{
    const struct gm_cached_program terms = {.profile = profile, .trace = trace};
    return exec_make_room(cache, &terms, program, out, err);
}

enum gm_status gm_program_cache_data(struct gm_program_cache *cache,
                                     struct gm_cached_program *entry, uint32_t input,
                                     struct gm_buffer **out, struct gm_error *err)
{
    uint64_t size_bytes = gm_tensor_size_bytes(&entry->program->inputs[input].desc);
    enum gm_status status = GM_OK;
    while (entry->data[input] == NULL) {
        status =
            cache->device->ops->buffer_new(cache->device, size_bytes, &entry->data[input], err);
        if (status != GM_OK && (!short_of_memory(status) || !room_make(cache)))
            return status;
    }
    *out = entry->data[input];
    return GM_OK;
}

/* Whether the device has room for all committed values at once, beside inputs and outputs. */
static bool kept_fits(const struct gm_program_cache *cache, const struct gm_cached_program *entry)
{
    struct gm_plan *plan;
    struct gm_exec_memory memory;
    if (gm_exec_plan(cache->device, entry->program, entry->profile, GM_TRACE_KEPT, UINT64_MAX,
                     &plan, &memory, NULL) != GM_OK)
        return false;
    gm_plan_free(plan);
    return gm_exec_device_bytes(memory) <= limit_of(cache, entry);
}

static enum gm_status entry_prepare(struct gm_program_cache *cache, struct gm_cached_program *entry,
                                    struct gm_error *err)
{
    if (entry->exec != NULL)
        return GM_OK;
    const enum gm_status status = exec_make_room(cache, entry, entry->program, &entry->exec, err);
    if (entry->trace != GM_TRACE_KEPT || !short_of_memory(status))
        return status;
    entry->trace = GM_TRACE_ROOTS;
    entry->lowered = true;
    return exec_make_room(cache, entry, entry->program, &entry->exec, err);
}

/* Looked at whenever nobody uses the entry: what is kept may have been asked for meanwhile. */
static void plan_choose(const struct gm_program_cache *cache, struct gm_cached_program *entry,
                        uint64_t others_bytes)
{
    enum gm_trace trace = GM_TRACE_NONE;
    if (others_bytes > entry->others_bytes) {
        entry->others_bytes = others_bytes;
        if (entry->exec != NULL &&
            gm_exec_device_bytes(gm_exec_memory(entry->exec)) > limit_of(cache, entry))
            gm_program_cache_idle(entry);
    }
    if (cache->traced && gm_profile_is_exact(entry->profile))
        trace = GM_TRACE_ROOTS;
    if (trace == GM_TRACE_ROOTS && cache->keeps && !entry->lowered) {
        entry->lowered =
            (entry->exec == NULL || entry->trace != GM_TRACE_KEPT) && !kept_fits(cache, entry);
        trace = entry->lowered ? GM_TRACE_ROOTS : GM_TRACE_KEPT;
    }
    if (entry->exec != NULL && entry->trace != trace)
        gm_program_cache_idle(entry);
    entry->trace = trace;
}

static enum gm_status entry_make(struct gm_program_cache *cache,
                                 const struct gm_task_source *source, const struct gm_hash *name,
                                 enum gm_profile profile, struct gm_cached_program **out,
                                 struct gm_error *err)
{
    struct gm_cached_program *entry = gm_mem_new(1, sizeof *entry);
    if (entry == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    entry->name = *name;
    entry->profile = profile;
    enum gm_status status = program_fetch(source, name, &entry->program, err);
    if (status == GM_OK && cache->count == GM_PROGRAM_CACHE_COUNT && !oldest_drop(cache, false))
        status = gm_error_set(err, GM_LIMIT, "executor: %d programs are in use at once",
                              GM_PROGRAM_CACHE_COUNT);
    if (status == GM_OK) {
        entry->data = gm_mem_new(entry->program->input_count, sizeof(struct gm_buffer *));
        entry->over = gm_mem_new(entry->program->output_count, sizeof *entry->over);
        if (entry->data == NULL || entry->over == NULL ||
            gm_plan_overwrites(entry->program, entry->over) != GM_OK)
            status = gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    }
    if (status != GM_OK) {
        entry_free(cache, entry);
        return status;
    }
    entry->flops = gm_program_flops(entry->program);
    cache->entries[cache->count++] = entry;
    *out = entry;
    return GM_OK;
}

static struct gm_cached_program *entry_find(const struct gm_program_cache *cache,
                                            const struct gm_hash *name, enum gm_profile profile)
{
    for (size_t i = 0; i < cache->count; i++) {
        if (cache->entries[i]->profile == profile && gm_hash_equal(&cache->entries[i]->name, name))
            return cache->entries[i];
    }
    return NULL;
}

enum gm_status gm_program_cache_get(struct gm_program_cache *cache,
                                    const struct gm_task_source *source, const struct gm_hash *name,
                                    enum gm_profile profile, uint64_t others_bytes,
                                    struct gm_cached_program **out, struct gm_error *err)
{
    struct gm_cached_program *entry = entry_find(cache, name, profile);
    if (entry == NULL)
        GM_TRY(entry_make(cache, source, name, profile, &entry, err));
    if (entry->holds == 0)
        plan_choose(cache, entry, others_bytes);
    entry->holds++;
    entry->used = ++cache->clock;
    enum gm_status status = entry_prepare(cache, entry, err);
    if (status != GM_OK) {
        entry->holds--;
        return status;
    }
    *out = entry;
    return GM_OK;
}

void gm_program_cache_release(struct gm_cached_program *entry)
{
    entry->holds--;
}

bool gm_program_cache_lower(struct gm_program_cache *cache, const struct gm_hash *name,
                            enum gm_profile profile)
{
    struct gm_cached_program *entry = entry_find(cache, name, profile);
    if (entry == NULL || (entry->trace != GM_TRACE_KEPT && entry->margins == MARGINS_MAX))
        return false;
    gm_program_cache_idle(entry);
    entry->margins += entry->trace != GM_TRACE_KEPT;
    entry->lowered = true;
    return true;
}

bool gm_program_cache_yield(struct gm_program_cache *cache)
{
    for (size_t i = 0; i < cache->count; i++) {
        struct gm_cached_program *entry = cache->entries[i];
        if (entry->holds > 0 || entry->exec == NULL)
            continue;
        gm_program_cache_idle(entry);
        entry->margins += entry->margins < MARGINS_MAX;
        return true;
    }
    return false;
}

void gm_program_cache_idle(struct gm_cached_program *entry)
{
    gm_exec_free(entry->exec);
    entry->exec = NULL;
}
