#include "meddler.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "gm_test.h"

static struct {
    struct gm_device *device;
    const struct gm_device_ops *honest;
    struct gm_device_ops ops;
    uint32_t record_count; /* of what was prepared last */
    struct meddler_faults faults;
    uint32_t call_count;
    uint32_t buffer_count;
} meddler;

static enum gm_status still_there(struct gm_error *err)
{
    meddler.call_count++;
    if (meddler.faults.lost_at != 0 && meddler.call_count >= meddler.faults.lost_at)
        return gm_error_set(err, GM_UNAVAILABLE, "the device is gone");
    return GM_OK;
}

static enum gm_status meddled_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                         struct gm_buffer **out, struct gm_error *err)
{
    GM_TRY(still_there(err));
    meddler.buffer_count++;
    if (meddler.faults.memory_every != 0 && meddler.buffer_count % meddler.faults.memory_every == 0)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for %llu bytes",
                            (unsigned long long)size_bytes);
    return meddler.honest->buffer_new(device, size_bytes, out, err);
}

static enum gm_status meddled_write(struct gm_buffer *target, uint64_t offset_bytes,
                                    const void *source, uint64_t size_bytes, struct gm_error *err)
{
    GM_TRY(still_there(err));
    if (meddler.faults.on_write == NULL || size_bytes % 4 != 0)
        return meddler.honest->write(target, offset_bytes, source, size_bytes, err);
    uint32_t *words = gm_mem_new((size_t)size_bytes, 1);
    cr_assert_not_null(words);
    memcpy(words, source, (size_t)size_bytes);
    meddler.faults.on_write(words, size_bytes / 4);
    enum gm_status status = meddler.honest->write(target, offset_bytes, words, size_bytes, err);
    gm_mem_free(words);
    return status;
}

static enum gm_status meddled_read(struct gm_buffer *source, uint64_t offset_bytes, void *target,
                                   uint64_t size_bytes, struct gm_error *err)
{
    GM_TRY(still_there(err));
    GM_TRY(meddler.honest->read(source, offset_bytes, target, size_bytes, err));
    if (meddler.faults.on_read != NULL)
        meddler.faults.on_read(target, size_bytes / 4);
    return GM_OK;
}

static enum gm_status meddled_copy(struct gm_buffer *target, uint64_t offset_bytes,
                                   struct gm_buffer *source, uint64_t size_bytes,
                                   struct gm_error *err)
{
    GM_TRY(still_there(err));
    return meddler.honest->copy(target, offset_bytes, source, size_bytes, err);
}

static enum gm_status meddled_finite(struct gm_buffer *const *buffers, uint32_t count, bool *answer,
                                     struct gm_error *err)
{
    GM_TRY(still_there(err));
    return meddler.honest->finite(buffers, count, answer, err);
}

static enum gm_status meddled_prepare(struct gm_device *device, const struct gm_plan *plan,
                                      enum gm_profile profile, struct gm_buffer *workspace,
                                      struct gm_prepared **out, struct gm_error *err)
{
    GM_TRY(still_there(err));
    meddler.record_count = plan->record_count;
    return meddler.honest->prepare(device, plan, profile, workspace, out, err);
}

static enum gm_status meddled_run(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                                  struct gm_buffer *const *outputs, struct gm_error *err)
{
    GM_TRY(still_there(err));
    return meddler.honest->run(prepared, inputs, outputs, err);
}

static enum gm_status meddled_roots(struct gm_prepared *prepared, struct gm_hash *out,
                                    struct gm_error *err)
{
    GM_TRY(still_there(err));
    GM_TRY(meddler.honest->roots(prepared, out, err));
    if (meddler.faults.wrong_root)
        out[meddler.record_count - 1].bytes[31] ^= 1;
    return GM_OK;
}

static enum gm_status meddled_value_read(struct gm_prepared *prepared, gm_value value,
                                         uint64_t offset_bytes, void *target, uint64_t size_bytes,
                                         struct gm_error *err)
{
    GM_TRY(still_there(err));
    GM_TRY(meddler.honest->value_read(prepared, value, offset_bytes, target, size_bytes, err));
    if (meddler.faults.wrong_kept && size_bytes > 0)
        ((uint8_t *)target)[size_bytes - 1] ^= 1;
    return GM_OK;
}

static enum gm_status meddled_wait(struct gm_device *device, struct gm_error *err)
{
    GM_TRY(still_there(err));
    return meddler.honest->wait(device, err);
}

void meddler_start(struct gm_device *device, const struct meddler_faults *faults)
{
    cr_assert_null(meddler.device);
    memset(&meddler, 0, sizeof meddler);
    meddler.device = device;
    meddler.honest = device->ops;
    meddler.faults = *faults;
    meddler.ops = *device->ops;
    meddler.ops.buffer_new = meddled_buffer_new;
    meddler.ops.write = meddled_write;
    meddler.ops.read = meddled_read;
    meddler.ops.copy = meddled_copy;
    meddler.ops.finite = meddled_finite;
    meddler.ops.prepare = meddled_prepare;
    meddler.ops.run = meddled_run;
    meddler.ops.roots = meddled_roots;
    meddler.ops.value_read = meddled_value_read;
    meddler.ops.wait = meddled_wait;
    device->ops = &meddler.ops;
}

void meddler_stop(void)
{
    meddler.device->ops = meddler.honest;
    meddler.device = NULL;
}
