/* What every device promises of its memory, and of several programs and devices at once. */
#include <math.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "gm_test.h"
#include "kit.h"

static struct gm_buffer *buffer_new(struct gm_device *device, uint64_t size_bytes)
{
    struct gm_buffer *buffer = NULL;
    struct gm_error err = {0};
    cr_assert_eq(device->ops->buffer_new(device, size_bytes, &buffer, &err), GM_OK, "%s", err.text);
    cr_assert_eq(buffer->size_bytes, size_bytes);
    cr_assert_eq(buffer->device, device);
    return buffer;
}

static void put(struct gm_buffer *buffer, uint64_t offset_bytes, const void *source,
                uint64_t size_bytes)
{
    struct gm_error err = {0};
    cr_assert_eq(buffer->device->ops->write(buffer, offset_bytes, source, size_bytes, &err), GM_OK,
                 "%s", err.text);
}

static void expect_bytes(struct gm_buffer *buffer, uint64_t offset_bytes, const void *want,
                         uint64_t size_bytes)
{
    struct gm_error err = {0};
    unsigned char *got = gm_mem_new((size_t)size_bytes, 1);
    cr_assert_eq(buffer->device->ops->read(buffer, offset_bytes, got, size_bytes, &err), GM_OK,
                 "%s", err.text);
    cr_assert_arr_eq(got, want, (size_t)size_bytes, "bytes %u and on", (unsigned)offset_bytes);
    const unsigned char *host = buffer->device->ops->host(buffer);
    cr_assert(host == NULL || memcmp(host + offset_bytes, want, (size_t)size_bytes) == 0);
    gm_mem_free(got);
}

/* ---- memory ---- */

static void check_counted(const struct test_device *which)
{
    const uint64_t total = 8 << 20;
    struct gm_device *device = test_device_open_limited(which, total);
    struct gm_error err = {0};
    for (int round = 0; round < 3; round++) {
        unsigned char *zeros = gm_mem_new((size_t)total, 1);
        struct gm_buffer *large = buffer_new(device, total - 100);
        struct gm_buffer *small = buffer_new(device, 100);
        struct gm_buffer *none = NULL;
        cr_assert_eq(device->ops->buffer_new(device, 1, &none, &err), GM_LIMIT, "%s",
                     test_device_text(which));
        cr_assert_not_null(strstr(err.text, "1 bytes"), "%s", err.text);
        expect_bytes(large, 0, zeros, total - 100);
        expect_bytes(small, 0, zeros, 100);
        memset(zeros, 0xff, (size_t)total);
        put(large, 0, zeros, total - 100); /* the next round must not see it */
        device->ops->buffer_free(small);
        device->ops->buffer_free(large);
        device->ops->buffer_free(NULL);
        gm_mem_free(zeros);
    }
    device->ops->close(device);
}

static void check_host_buffers(const struct test_device *which)
{
    enum { DEVICE_BYTES = 8 << 20, HOST_BYTES = 1000 };
    const struct gm_device_options options = {
        .thread_count = 1, .memory_bytes_max = DEVICE_BYTES, .host_memory_bytes = HOST_BYTES};
    struct gm_device *device = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_device_open_info(&which->info, &options, &device, &err), GM_OK, "%s", err.text);
    const struct gm_device_ops *ops = device->ops;
    struct gm_buffer *full = buffer_new(device, DEVICE_BYTES);
    for (int round = 0; round < 2; round++) {
        struct gm_buffer *first = NULL;
        struct gm_buffer *second = NULL;
        struct gm_buffer *none = NULL;
        cr_assert_eq(ops->host_buffer_new(device, 600, &first, &err), GM_OK, "%s", err.text);
        cr_assert_eq(ops->host_buffer_new(device, 400, &second, &err), GM_OK, "%s", err.text);
        cr_assert_eq(ops->host_buffer_new(device, 1, &none, &err), GM_LIMIT);
        cr_assert_not_null(strstr(err.text, "1000 bytes of host memory"), "%s", err.text);
        cr_assert(first->host && !full->host);
        expect_bytes(first, 0, (const char[600]){0}, 600);
        put(first, 3, "there and back", 15);
        cr_assert_eq(ops->copy(full, 0, first, 400, &err), GM_OK, "%s", err.text);
        put(first, 3, "too late to go", 15);
        cr_assert_eq(ops->copy(second, 0, full, 400, &err), GM_OK, "%s", err.text);
        expect_bytes(second, 3, "there and back", 15);
        ops->buffer_free(first);
        ops->buffer_free(second);
    }
    ops->buffer_free(full);
    ops->close(device);
}

Test(buffers, in_host_memory_have_a_limit_of_their_own)
{
    struct test_devices devices;
    test_devices_each(&devices);
    for (uint32_t i = 0; i < devices.count; i++)
        check_host_buffers(&devices.devices[i]);
}

Test(buffers, are_zeroed_and_counted_to_the_byte)
{
    struct test_devices devices;
    test_devices_each(&devices);
    for (uint32_t i = 0; i < devices.count; i++)
        check_counted(&devices.devices[i]);
}

static void check_refused(const struct test_device *which)
{
    struct gm_device *device = test_device_open_limited(which, UINT64_MAX);
    static const uint64_t sizes[] = {UINT64_C(1) << 50, UINT64_MAX - 5};
    for (int i = 0; i < 2; i++) {
        struct gm_buffer *buffer = NULL;
        struct gm_error err = {0};
        enum gm_status status = device->ops->buffer_new(device, sizes[i], &buffer, &err);
        cr_assert(status == GM_NO_MEMORY || status == GM_LIMIT, "%s: %s", test_device_text(which),
                  err.text);
        cr_assert_neq(err.text[0], '\0');
    }
    struct gm_buffer *after = buffer_new(device, 1000); /* the device goes on */
    device->ops->buffer_free(after);
    device->ops->close(device);
}

Test(buffers, more_memory_than_exists_is_refused_not_taken)
{
    struct test_devices devices;
    test_devices_each(&devices);
    for (uint32_t i = 0; i < devices.count; i++)
        check_refused(&devices.devices[i]);
}

/* Odd offsets and sizes, up to several pieces of a staging area. */
static void check_ranges(struct gm_device *device)
{
    enum { SIZE = (9 << 20) + 13 };
    unsigned char *bytes = gm_mem_new(SIZE, 1);
    struct gm_buffer *buffer = buffer_new(device, SIZE);
    for (size_t i = 0; i < SIZE; i++)
        bytes[i] = (unsigned char)(i * 2654435761u >> 24);
    static const uint64_t cuts[] = {0, 1, 4, 7, 4096, 65537, 1 << 20, (4 << 20) + 1, SIZE};
    for (size_t i = 0; i + 1 < sizeof cuts / sizeof *cuts; i++)
        put(buffer, cuts[i], bytes + cuts[i], cuts[i + 1] - cuts[i]);
    expect_bytes(buffer, 0, bytes, SIZE);
    expect_bytes(buffer, 3, bytes + 3, SIZE - 3);
    expect_bytes(buffer, SIZE - 1, bytes + SIZE - 1, 1);
    expect_bytes(buffer, 65535, bytes + 65535, (5 << 20) + 3);
    put(buffer, 10, bytes, 0); /* nothing */
    expect_bytes(buffer, 0, bytes, SIZE);

    struct gm_buffer *other = buffer_new(device, SIZE);
    struct gm_error err = {0};
    cr_assert_eq(device->ops->copy(other, 0, buffer, SIZE - 5, &err), GM_OK, "%s", err.text);
    unsigned char rest[5] = {0};
    expect_bytes(other, 0, bytes, SIZE - 5);
    expect_bytes(other, SIZE - 5, rest, 5); /* not one byte more */
    device->ops->buffer_free(buffer);       /* the copy is its own */
    expect_bytes(other, 0, bytes, SIZE - 5);
    device->ops->buffer_free(other);
    gm_mem_free(bytes);
}

Test(buffers, any_range_is_written_read_and_copied_and_nothing_beside_it)
{
    test_on_each_device(check_ranges);
}

static bool are_finite(struct gm_buffer *const *buffers, uint32_t count)
{
    bool answer = false;
    struct gm_error err = {0};
    cr_assert_eq(buffers[0]->device->ops->finite(buffers, count, &answer, &err), GM_OK, "%s",
                 err.text);
    return answer;
}

static bool is_finite(struct gm_buffer *buffer)
{
    return are_finite(&buffer, 1);
}

static void check_finite(struct gm_device *device)
{
    enum { COUNT = 100003 };
    static const float bad[] = {NAN, -NAN, INFINITY, -INFINITY};
    static const float good[] = {3.4028234e38f, -3.4028234e38f, 0x1p-149f, -0.0f};
    static const uint64_t places[] = {0, 1, 1023, 65536, COUNT - 1};
    struct gm_buffer *buffer = buffer_new(device, COUNT * sizeof(float));
    const float zero = 0;
    cr_assert(is_finite(buffer));
    for (size_t p = 0; p < sizeof places / sizeof *places; p++) {
        for (int i = 0; i < 4; i++) {
            put(buffer, places[p] * sizeof(float), &good[i], sizeof(float));
            cr_assert(is_finite(buffer), "%a at %u", (double)good[i], (unsigned)places[p]);
            put(buffer, places[p] * sizeof(float), &bad[i], sizeof(float));
            cr_assert(!is_finite(buffer), "%a at %u", (double)bad[i], (unsigned)places[p]);
        }
        put(buffer, places[p] * sizeof(float), &zero, sizeof zero);
    }
    struct gm_buffer *several[] = {buffer_new(device, 4), buffer, buffer_new(device, 4)};
    for (int i = 0; i < 3; i++) {
        cr_assert(are_finite(several, 3));
        put(several[i], 0, &bad[i], sizeof(float));
        cr_assert(!are_finite(several, 3));
        put(several[i], 0, &zero, sizeof zero);
    }
    for (int i = 0; i < 3; i++)
        device->ops->buffer_free(several[i]);
}

Test(buffers, one_nan_or_infinity_anywhere_is_found)
{
    test_on_each_device(check_finite);
}

/* ---- several at once ---- */

/* y = x + x, over so many elements. */
struct doubling {
    struct gm_device *device;
    struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer *in[1];
    struct gm_buffer *out[1];
    uint64_t count;
};

static void doubling_init(struct doubling *d, struct gm_device *device, uint64_t count)
{
    struct gm_error err = {0};
    struct gm_builder *b = gm_builder_new();
    gm_value x =
        gm_builder_input(b, GM_SOURCE_TENSOR, "x", gm_tensor_desc_make(GM_DTYPE_F32, 1, &count));
    gm_builder_output(b, "y", gm_builder_node(b, GM_OP_ADD, 2, (gm_value[]){x, x}, NULL, 0, NULL));
    *d = (struct doubling){.device = device, .count = count};
    cr_assert_eq(gm_builder_finish(b, &d->program, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_exec_new(device, d->program, GM_PROFILE_EXACT, GM_TRACE_NONE, &d->exec, &err),
                 GM_OK, "%s", err.text);
    d->in[0] = buffer_new(device, count * sizeof(float));
    d->out[0] = buffer_new(device, count * sizeof(float));
}

static void doubling_run(struct doubling *d, float start)
{
    struct gm_error err = {0};
    const struct gm_exec_args args = {.iterations = 1};
    float *x = gm_mem_new((size_t)d->count, sizeof *x);
    for (uint64_t i = 0; i < d->count; i++)
        x[i] = start + (float)(i % 1000);
    put(d->in[0], 0, x, d->count * sizeof *x);
    uint32_t bad;
    cr_assert_eq(gm_exec_run(d->exec, &args, d->in, d->out, &bad, &err), GM_OK, "%s", err.text);
    for (uint64_t i = 0; i < d->count; i++)
        x[i] += x[i];
    expect_bytes(d->out[0], 0, x, d->count * sizeof *x);
    gm_mem_free(x);
}

static void doubling_fini(struct doubling *d)
{
    gm_exec_free(d->exec);
    d->device->ops->buffer_free(d->in[0]);
    d->device->ops->buffer_free(d->out[0]);
    gm_program_free(d->program);
}

/* What is prepared holds to no buffer: it runs again with what changed, and with others. */
static void check_again(struct gm_device *device)
{
    struct doubling d;
    doubling_init(&d, device, 3001);
    for (int i = 0; i < 4; i++)
        doubling_run(&d, (float)i);
    for (int i = 0; i < 4; i++) {
        struct gm_buffer *old_in = d.in[0], *old_out = d.out[0];
        d.in[0] = buffer_new(device, old_in->size_bytes);
        d.out[0] = buffer_new(device, old_out->size_bytes);
        if (i % 2 == 0) {
            device->ops->buffer_free(old_in);
            device->ops->buffer_free(old_out);
        }
        doubling_run(&d, 100.0f * (float)i);
        if (i % 2 != 0) {
            device->ops->buffer_free(old_in);
            device->ops->buffer_free(old_out);
        }
    }
    doubling_fini(&d);
}

Test(programs, prepared_once_run_again_with_changed_and_with_other_buffers)
{
    test_on_each_device(check_again);
}

/* In turn, the first freed while the second goes on. */
static void check_two(struct gm_device *device)
{
    struct doubling a, b;
    doubling_init(&a, device, 100);
    doubling_init(&b, device, 50000);
    for (int i = 0; i < 3; i++) {
        doubling_run(&a, (float)i);
        doubling_run(&b, (float)-i);
    }
    doubling_fini(&a);
    doubling_run(&b, 7);
    doubling_fini(&b);
}

Test(programs, two_at_once_do_not_disturb_each_other)
{
    test_on_each_device(check_two);
}

/* Enqueued work holds what it needs, or waits for it, when its program and its buffers go. */
static void check_freed_early(struct gm_device *device)
{
    struct gm_error err = {0};
    for (int i = 0; i < 3; i++) {
        struct doubling d;
        struct gm_plan *plan = NULL;
        struct gm_prepared *prepared = NULL;
        doubling_init(&d, device, 1 << 20);
        cr_assert_eq(gm_plan_new(d.program, GM_TRACE_NONE, &plan, &err), GM_OK);
        cr_assert_eq(device->ops->prepare(device, plan, GM_PROFILE_EXACT, NULL, &prepared, &err),
                     GM_OK, "%s", err.text);
        for (int n = 0; n < 3; n++)
            cr_assert_eq(device->ops->run(prepared, d.in, d.out, &err), GM_OK, "%s", err.text);
        device->ops->prepared_free(prepared);
        gm_plan_free(plan);
        doubling_fini(&d);
        cr_assert_eq(device->ops->wait(device, &err), GM_OK, "%s", err.text);
    }
    device->ops->prepared_free(NULL);
}

Test(programs, may_go_while_their_work_is_under_way)
{
    test_on_each_device(check_freed_early);
}

/* A worker with slots, and one that opens a lost device again, have two of a kind open. */
Test(devices, two_of_one_kind_are_open_at_once)
{
    struct test_devices devices;
    test_devices_each(&devices);
    for (uint32_t i = 0; i < devices.count; i++) {
        struct gm_device *first = test_device_open(&devices.devices[i]);
        struct gm_device *second = test_device_open(&devices.devices[i]);
        struct doubling a, b;
        doubling_init(&a, first, 5000);
        doubling_init(&b, second, 6000);
        doubling_run(&a, 1);
        doubling_run(&b, 2);
        doubling_fini(&a);
        first->ops->close(first);
        doubling_run(&b, 3);
        doubling_fini(&b);
        second->ops->close(second);
    }
}
