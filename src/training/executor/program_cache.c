#include "training/executor/program_cache.h"

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"

/* What is left free after each failure, in parts of the device's memory. Drivers take a little more
   than is asked for, and some refuse a single allocation of more than a quarter. */
enum { MARGIN_PARTS = 32, MARGINS_MAX = 6 };
static const uint8_t MARGINS[MARGINS_MAX + 1] = {0, 1, 3, 8, 16, 24, MARGIN_PARTS};

void gm_program_cache_init(struct gm_program_cache *cache, struct gm_device *device, bool traced)
{
    *cache = (struct gm_program_cache){
        .device = device, .traced = traced, .keeps = true, .workspace.device = device};
}

static bool data_free(const struct gm_program_cache *cache, struct gm_cached_program *entry)
{
    bool freed = false;
    for (uint32_t i = 0; entry->data != NULL && i < entry->program->input_count; i++) {
        freed |= entry->data[i] != NULL;
        cache->device->ops->buffer_free(entry->data[i]);
        entry->data[i] = NULL;
    }
    return freed;
}

static void plans_drop(struct gm_cached_program *entry)
{
    for (enum gm_trace trace = 0; trace <= GM_TRACE_KEPT; trace++) {
        gm_exec_free(entry->execs[trace]);
        entry->execs[trace] = NULL;
    }
}

static void entry_free(const struct gm_program_cache *cache, struct gm_cached_program *entry)
{
    plans_drop(entry);
    (void)data_free(cache, entry);
    gm_mem_free(entry->data);
    gm_mem_free(entry->over);
    gm_program_free(entry->program);
    gm_mem_free(entry);
}

void gm_program_cache_fini(struct gm_program_cache *cache)
{
    while (cache->count > 0)
        entry_free(cache, cache->entries[--cache->count]);
    (void)gm_workspace_release(&cache->workspace);
}

/* False: none could go. */
static bool oldest_drop(struct gm_program_cache *cache)
{
    size_t oldest = SIZE_MAX;
    for (size_t i = 0; i < cache->count; i++) {
        const struct gm_cached_program *entry = cache->entries[i];
        if (entry->holds == 0 && (oldest == SIZE_MAX || entry->used < cache->entries[oldest]->used))
            oldest = i;
    }
    if (oldest == SIZE_MAX)
        return false;
    entry_free(cache, cache->entries[oldest]);
    cache->entries[oldest] = cache->entries[--cache->count];
    return true;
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

static struct gm_device_info info_of(const struct gm_program_cache *cache)
{
    struct gm_device_info info;
    cache->device->ops->info(cache->device, &info);
    return info;
}

static uint64_t usable_bytes(const struct gm_program_cache *cache,
                             const struct gm_cached_program *entry)
{
    const uint64_t memory_bytes = info_of(cache).memory_bytes;
    return memory_bytes - memory_bytes / MARGIN_PARTS * MARGINS[entry->margins];
}

static uint64_t limit_of(const struct gm_program_cache *cache,
                         const struct gm_cached_program *entry)
{
    const uint64_t bytes = usable_bytes(cache, entry);
    return bytes - gm_u64_min(bytes, entry->others_bytes);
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
enum gm_status gm_program_cache_exec(const struct gm_program_cache *cache,
                                     const struct gm_cached_program *entry,
                                     const struct gm_program *program, struct gm_exec **out,
                                     struct gm_error *err)
{
    struct gm_plan *plan;
    struct gm_exec_memory memory;
    const struct gm_plan_limits limits = {limit_of(cache, entry), info_of(cache).host_memory_bytes,
                                          entry->offloaded_bytes};
    GM_TRY(gm_exec_plan_within(cache->device, program, entry->profile, entry->trace, limits, &plan,
                               &memory, err));
    if (gm_exec_device_bytes(memory) > limits.device_bytes && overwrites(entry)) {
        gm_plan_free(plan);
        GM_TRY(gm_exec_plan(cache->device, program, entry->profile, entry->trace, UINT64_MAX, &plan,
                            &memory, err));
    }
    return gm_exec_unprepared(cache->device, plan, entry->profile, out, err);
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
    return gm_exec_device_bytes(memory) <= limit_of(cache, entry) &&
           gm_device_buffer_excess_bytes(cache->device, memory.workspace_bytes) == 0;
}

const struct gm_program_budget *gm_program_cache_budget(const struct gm_program_cache *cache,
                                                        const struct gm_hash *name)
{
    for (size_t i = 0; cache->has_budget && i < GM_BUDGET_PROGRAMS; i++) {
        if (gm_hash_equal(&cache->budget.programs[i].name, name))
            return &cache->budget.programs[i];
    }
    for (size_t i = 0; cache->has_budget && i < cache->budget.variant_count; i++) {
        if (gm_hash_equal(&cache->budget.variants[i].name, name))
            return &cache->budget.programs[cache->budget.variants[i].place];
    }
    return NULL;
}

/* Drops the entry's plans if they were made for another budget, or no longer fit. */
static void limits_update(struct gm_program_cache *cache, struct gm_cached_program *entry,
                          uint64_t others_bytes)
{
    const struct gm_program_budget *budget = gm_program_cache_budget(cache, &entry->name);
    const struct gm_exec *exec = entry->execs[entry->trace];
    bool outdated = false;
    if (budget != NULL) {
        others_bytes = info_of(cache).memory_bytes - budget->device_bytes;
        outdated = others_bytes != entry->others_bytes ||
                   budget->offloaded_bytes != entry->offloaded_bytes;
        entry->others_bytes = others_bytes;
        entry->offloaded_bytes = budget->offloaded_bytes;
    } else if (others_bytes > entry->others_bytes) {
        entry->others_bytes = others_bytes;
        outdated =
            exec != NULL && gm_exec_device_bytes(gm_exec_memory(exec)) > limit_of(cache, entry);
    }
    if (outdated)
        plans_drop(entry);
}

/* Looked at whenever nobody uses the entry: what is kept may have been asked for meanwhile. */
static void trace_choose(struct gm_program_cache *cache, struct gm_cached_program *entry)
{
    enum gm_trace trace = GM_TRACE_NONE;
    if (cache->traced && gm_profile_is_exact(entry->profile))
        trace = GM_TRACE_ROOTS;
    if (trace == GM_TRACE_ROOTS && cache->keeps && !entry->lowered) {
        entry->lowered = entry->execs[GM_TRACE_KEPT] == NULL && !kept_fits(cache, entry);
        trace = entry->lowered ? GM_TRACE_ROOTS : GM_TRACE_KEPT;
    }
    if (entry->trace != trace)
        gm_program_cache_idle(cache, entry);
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
    if (status == GM_OK && cache->count == GM_PROGRAM_CACHE_COUNT && !oldest_drop(cache))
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
    if (entry->holds == 0) {
        limits_update(cache, entry, others_bytes);
        trace_choose(cache, entry);
    }
    if (entry->execs[entry->trace] == NULL)
        GM_TRY(
            gm_program_cache_exec(cache, entry, entry->program, &entry->execs[entry->trace], err));
    entry->holds++;
    entry->used = ++cache->clock;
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
    plans_drop(entry);
    entry->margins += entry->trace != GM_TRACE_KEPT;
    entry->lowered = true;
    return true;
}

static bool fills_workspace(const struct gm_program_cache *cache,
                            const struct gm_cached_program *entry)
{
    const struct gm_exec *exec = entry->execs[entry->trace];
    const struct gm_buffer *block = cache->workspace.buffer;
    return exec != NULL && block != NULL && gm_exec_state(exec).prepared != NULL &&
           gm_exec_memory(exec).workspace_bytes == block->size_bytes;
}

void gm_program_cache_refused(struct gm_program_cache *cache, uint64_t tensor_bytes)
{
    for (size_t i = 0; i < cache->count; i++) {
        const struct gm_cached_program *entry = cache->entries[i];
        if (entry->holds == 0 && fills_workspace(cache, entry) &&
            tensor_bytes + cache->workspace.buffer->size_bytes <= usable_bytes(cache, entry))
            (void)gm_program_cache_lower(cache, &entry->name, entry->profile);
    }
}

void gm_program_cache_idle(struct gm_program_cache *cache, struct gm_cached_program *entry)
{
    if (fills_workspace(cache, entry) && !cache->busy)
        (void)gm_workspace_release(&cache->workspace);
    (void)gm_exec_release(entry->execs[entry->trace]);
}

bool gm_program_cache_shed(struct gm_program_cache *cache)
{
    bool freed = !cache->busy && gm_workspace_release(&cache->workspace);
    for (size_t i = 0; i < cache->count; i++) {
        struct gm_cached_program *entry = cache->entries[i];
        if (entry->holds == 0 || !cache->busy)
            freed |= gm_exec_release(entry->execs[entry->trace]);
        if (entry->holds == 0)
            freed |= data_free(cache, entry);
    }
    return freed;
}
