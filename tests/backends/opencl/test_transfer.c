/* Bytes to the device and back, through pieces of staging memory. */
#include <string.h>

#include "foundations/base/mem.h"
#include "gm_test.h"
#include "kernels/num/philox.h"
#include "kit.h"

static void draw(uint8_t *out, size_t size_bytes, uint64_t seed)
{
    for (size_t i = 0; i < size_bytes; i += 4) {
        uint32_t word = gm_philox(seed, 0, i / 4).word[0];
        memcpy(out + i, &word, size_bytes - i < 4 ? size_bytes - i : 4);
    }
}

/* Small pieces, so that what is a few bytes here runs through all of them, several times. */
static struct gm_device *open_with_pieces(size_t piece_bytes, bool straight)
{
    struct gm_device *device = kit_open(NULL);
    if (!straight)
        kit_two_queues(device);
    struct gm_opencl_device *d = gm_opencl_device_of(device);
    cr_assert_le(piece_bytes, d->staging.piece_bytes);
    d->staging.piece_bytes = piece_bytes;
    d->found.cpu = straight;
    return device;
}

static void round_trips(size_t piece_bytes, bool straight)
{
    static uint8_t sent[5000], came[5000];
    struct gm_device *device = open_with_pieces(piece_bytes, straight);
    struct gm_buffer *buffer = kit_buffer(device, sizeof sent, NULL);
    kit_read(buffer, came);
    for (size_t i = 0; i < sizeof came; i++)
        cr_assert_eq(came[i], 0, "buffers begin as zeros");
    static const struct {
        uint64_t offset, size;
    } parts[] = {{0, 5000}, {1, 1},    {4999, 1},  {0, 0},      {5000, 0}, {3, 63},   {128, 64},
                 {65, 127}, {64, 128}, {700, 129}, {701, 3000}, {0, 4},    {17, 4096}};
    draw(sent, sizeof sent, 1);
    for (uint64_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        uint8_t bytes[5000];
        draw(bytes, (size_t)parts[i].size, 100 + i);
        if (i == 0)
            memcpy(bytes, sent, sizeof sent);
        cr_assert_eq(device->ops->write(buffer, parts[i].offset, bytes, parts[i].size, NULL),
                     GM_OK);
        memcpy(sent + parts[i].offset, bytes, (size_t)parts[i].size);
        memset(bytes, 0xee, sizeof bytes); /* what was given is free to use */
    }
    kit_read(buffer, came);
    cr_assert_arr_eq(came, sent, sizeof sent);
    for (uint64_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        memset(came, 0xee, sizeof came);
        cr_assert_eq(device->ops->read(buffer, parts[i].offset, came, parts[i].size, NULL), GM_OK);
        cr_assert(memcmp(came, sent + parts[i].offset, (size_t)parts[i].size) == 0);
        cr_assert_eq(came[parts[i].size < 4999 ? parts[i].size : 4999],
                     parts[i].size < 4999 ? 0xee : sent[4999]);
    }
    device->ops->buffer_free(buffer);
    device->ops->close(device);
}

Test(opencl_transfer, goes_both_ways_in_pieces)
{
    round_trips(64, false);
}

Test(opencl_transfer, goes_both_ways_straight)
{
    round_trips(64, true);
}

Test(opencl_transfer, of_no_bytes_and_of_whole_buffers_copies)
{
    uint8_t a[1000], b[1000];
    struct gm_device *device = kit_open(NULL);
    draw(a, sizeof a, 3);
    struct gm_buffer *source = kit_buffer(device, sizeof a, a);
    struct gm_buffer *target = kit_buffer(device, sizeof a, NULL);
    struct gm_buffer *empty = kit_buffer(device, 0, NULL);
    cr_assert_eq(device->ops->copy(target, 0, source, 999, NULL), GM_OK);
    cr_assert_eq(device->ops->copy(source, 0, source, 1000, NULL), GM_OK);
    cr_assert_eq(device->ops->copy(empty, 0, source, 0, NULL), GM_OK);
    kit_read(target, b);
    a[999] = 0;
    cr_assert_arr_eq(b, a, sizeof a);
    bool finite = false;
    cr_assert_eq(device->ops->finite(&empty, 1, &finite, NULL), GM_OK);
    cr_assert(finite);
    device->ops->buffer_free(source);
    device->ops->buffer_free(target);
    device->ops->buffer_free(empty);
    device->ops->close(device);
}

/* Writes that follow a run change what the next one reads, never what that one read; a read that
   follows a run sees what it wrote. Nothing waits in between. */
static void write_and_run(struct gm_device *device)
{
    enum { COUNT = 3000, ROUNDS = 40 };
    static float x[COUNT], y[ROUNDS][COUNT];
    struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 1, (uint64_t[]){COUNT});
    struct kit_program p;
    kit_program_init(&p, device, GM_PROFILE_EXACT, GM_OP_SCALE, 1, &desc,
                     (uint64_t[]){gm_attr_from_f32(2.0f)});
    struct gm_buffer *in = kit_buffer(device, sizeof x, x);
    struct gm_buffer *out[ROUNDS];
    for (int r = 0; r < ROUNDS; r++)
        out[r] = kit_buffer(device, sizeof x, NULL);
    for (int r = 0; r < ROUNDS; r++) {
        for (int i = 0; i < COUNT; i++)
            x[i] = (float)(r * 1000 + i);
        cr_assert_eq(device->ops->write(in, 0, x, sizeof x, NULL), GM_OK);
        cr_assert_eq(device->ops->run(p.prepared, &in, &out[r], NULL), GM_OK);
        if (r % 5 == 4)
            kit_read(out[r], y[r]);
    }
    for (int r = 0; r < ROUNDS; r++) {
        kit_read(out[r], y[r]);
        for (int i = 0; i < COUNT; i++)
            cr_assert_eq(y[r][i], (float)(2 * (r * 1000 + i)), "round %d, element %d", r, i);
        device->ops->buffer_free(out[r]);
    }
    device->ops->buffer_free(in);
    kit_program_fini(&p);
    device->ops->close(device);
}

Test(opencl_transfer, keeps_its_place_among_runs_on_two_queues)
{
    write_and_run(open_with_pieces(512, false));
}

Test(opencl_transfer, keeps_its_place_among_runs_on_one_queue)
{
    write_and_run(open_with_pieces(512, true));
}
