#include "frail.h"

#include "gm_test.h"

struct frail {
    struct gm_device base;
    struct gm_device *inner;
    const atomic_bool *broken;
};

/* Buffers and programs are the real device's, and do not know of this one. */
static struct frail the;

static enum gm_status gone(struct gm_error *err)
{
    if (!atomic_load(the.broken))
        return GM_OK;
    return gm_error_set(err, GM_UNAVAILABLE, "frail: the device is gone");
}

static void close_(struct gm_device *device)
{
    (void)device;
    the.inner->ops->close(the.inner);
}

static void info(const struct gm_device *device, struct gm_device_info *out)
{
    (void)device;
    the.inner->ops->info(the.inner, out);
}

static enum gm_status buffer_new(struct gm_device *device, uint64_t size_bytes,
                                 struct gm_buffer **out, struct gm_error *err)
{
    (void)device;
    GM_TRY(gone(err));
    return the.inner->ops->buffer_new(the.inner, size_bytes, out, err);
}

static enum gm_status host_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                      struct gm_buffer **out, struct gm_error *err)
{
    (void)device;
    GM_TRY(gone(err));
    return the.inner->ops->host_buffer_new(the.inner, size_bytes, out, err);
}

static enum gm_status view_new(struct gm_buffer *whole, uint64_t offset_bytes, uint64_t size_bytes,
                               struct gm_buffer **out, struct gm_error *err)
{
    return the.inner->ops->view_new(whole, offset_bytes, size_bytes, out, err);
}

static void buffer_free(struct gm_buffer *buffer)
{
    the.inner->ops->buffer_free(buffer);
}

static enum gm_status write(struct gm_buffer *target, uint64_t offset_bytes, const void *source,
                            uint64_t size_bytes, struct gm_error *err)
{
    GM_TRY(gone(err));
    return the.inner->ops->write(target, offset_bytes, source, size_bytes, err);
}

static enum gm_status read(struct gm_buffer *source, uint64_t offset_bytes, void *target,
                           uint64_t size_bytes, struct gm_error *err)
{
    GM_TRY(gone(err));
    return the.inner->ops->read(source, offset_bytes, target, size_bytes, err);
}

static enum gm_status copy(struct gm_buffer *target, uint64_t offset_bytes,
                           struct gm_buffer *source, uint64_t size_bytes, struct gm_error *err)
{
    GM_TRY(gone(err));
    return the.inner->ops->copy(target, offset_bytes, source, size_bytes, err);
}

static enum gm_status finite(struct gm_buffer *const *buffers, uint32_t count, bool *out,
                             struct gm_error *err)
{
    GM_TRY(gone(err));
    return the.inner->ops->finite(buffers, count, out, err);
}

static const void *host(struct gm_buffer *buffer)
{
    (void)buffer;
    return NULL;
}

static bool supports(const struct gm_device *device, const struct gm_node *node)
{
    (void)device;
    return the.inner->ops->supports(the.inner, node);
}

static enum gm_status prepare(struct gm_device *device, const struct gm_plan *plan,
                              enum gm_profile profile, struct gm_buffer *workspace,
                              struct gm_prepared **out, struct gm_error *err)
{
    (void)device;
    GM_TRY(gone(err));
    return the.inner->ops->prepare(the.inner, plan, profile, workspace, out, err);
}

static void prepared_free(struct gm_prepared *prepared)
{
    the.inner->ops->prepared_free(prepared);
}

static uint64_t overhead_bytes(const struct gm_device *device, const struct gm_plan *plan,
                               enum gm_profile profile)
{
    (void)device;
    return the.inner->ops->overhead_bytes(the.inner, plan, profile);
}

static uint64_t unshared_bytes(const struct gm_device *device, const struct gm_plan *plan,
                               enum gm_profile profile)
{
    (void)device;
    return the.inner->ops->unshared_bytes(the.inner, plan, profile);
}

static enum gm_status run(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                          struct gm_buffer *const *outputs, struct gm_error *err)
{
    GM_TRY(gone(err));
    the.inner->watch = the.base.watch;
    const enum gm_status status = the.inner->ops->run(prepared, inputs, outputs, err);
    the.inner->watch = NULL;
    return status;
}

static enum gm_status roots(struct gm_prepared *prepared, struct gm_hash *out, struct gm_error *err)
{
    GM_TRY(gone(err));
    return the.inner->ops->roots(prepared, out, err);
}

static enum gm_status value_read(struct gm_prepared *prepared, gm_value value,
                                 uint64_t offset_bytes, void *target, uint64_t size_bytes,
                                 struct gm_error *err)
{
    GM_TRY(gone(err));
    return the.inner->ops->value_read(prepared, value, offset_bytes, target, size_bytes, err);
}

static enum gm_status columns_read(struct gm_prepared *prepared, gm_value value,
                                   const struct gm_columns *columns, void *target,
                                   struct gm_error *err)
{
    GM_TRY(gone(err));
    return the.inner->ops->columns_read(prepared, value, columns, target, err);
}

static enum gm_status wait(struct gm_device *device, struct gm_error *err)
{
    (void)device;
    GM_TRY(gone(err));
    return the.inner->ops->wait(the.inner, err);
}

struct gm_device *frail_open(struct gm_device *inner, const atomic_bool *broken)
{
    static const struct gm_device_ops ops = {
        .close = close_,
        .info = info,
        .buffer_new = buffer_new,
        .host_buffer_new = host_buffer_new,
        .buffer_free = buffer_free,
        .write = write,
        .read = read,
        .copy = copy,
        .finite = finite,
        .host = host,
        .supports = supports,
        .view_new = view_new,
        .unshared_bytes = unshared_bytes,
        .prepare = prepare,
        .prepared_free = prepared_free,
        .overhead_bytes = overhead_bytes,
        .run = run,
        .roots = roots,
        .value_read = value_read,
        .columns_read = columns_read,
        .wait = wait,
    };
    the = (struct frail){.base = *inner, .inner = inner, .broken = broken};
    the.base.ops = &ops;
    return &the.base;
}

void frail_close(struct gm_device *device)
{
    device->ops->close(device);
}
