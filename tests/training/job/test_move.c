/* Tests the format in which a job moves between brokers. It has one encoding, is distinguishable
   from a plain recipe, and is refused if it is truncated or of a newer version. */
#include <string.h>

#include "gm_test.h"
#include "training/job/move.h"

static const struct gm_hash roots[2] = {{{1}}, {{2}}};

static void encode(struct gm_buf *out)
{
    const struct gm_move move = {.recipe = {{7}},
                                 .step = 300,
                                 .state = {roots[0].bytes, sizeof roots},
                                 .losses = {roots[0].bytes, GM_MOVE_POINT_BYTES}};
    gm_buf_init(out, GM_MOVE_ENCODED_MAX);
    cr_assert_eq(gm_move_encode(&move, out), GM_OK);
}

Test(move, comes_out_as_it_went_in)
{
    struct gm_buf bytes;
    struct gm_move move;
    encode(&bytes);
    cr_assert(gm_move_is(gm_buf_view(&bytes)));
    cr_assert_eq(gm_move_decode(gm_buf_view(&bytes), &move, NULL), GM_OK);
    cr_assert_eq(move.recipe.bytes[0], 7);
    cr_assert_eq(move.step, 300);
    cr_assert_eq(move.state.size_bytes, sizeof roots);
    cr_assert_eq(memcmp(move.state.data, roots, sizeof roots), 0);
    cr_assert_eq(move.losses.size_bytes, GM_MOVE_POINT_BYTES);
    gm_buf_fini(&bytes);
}

Test(move, only_a_job_with_a_best_state_needs_version_2)
{
    struct gm_buf bytes;
    struct gm_move move, read;
    encode(&bytes);
    cr_assert_eq(((const char *)memchr(bytes.data, '/', bytes.size_bytes))[1], '1');
    gm_buf_fini(&bytes);
    for (uint32_t step = 299; step <= 300; step++) {
        move = (struct gm_move){.step = 300,
                                .state = {roots[0].bytes, GM_HASH_SIZE},
                                .best_step = step,
                                .best = {roots[1].bytes, GM_HASH_SIZE}};
        gm_buf_init(&bytes, GM_MOVE_ENCODED_MAX);
        cr_assert_eq(gm_move_encode(&move, &bytes), GM_OK);
        cr_assert_eq(gm_move_decode(gm_buf_view(&bytes), &read, NULL),
                     step < 300 ? GM_OK : GM_INVALID);
        cr_assert(step == 300 || (read.best_step == step && gm_bytes_equal(read.best, move.best)));
        gm_buf_fini(&bytes);
    }
}

static enum gm_status round_trip(const struct gm_move *move)
{
    struct gm_buf bytes;
    struct gm_move read;
    gm_buf_init(&bytes, GM_MOVE_ENCODED_MAX);
    cr_assert_eq(gm_move_encode(move, &bytes), GM_OK);
    const enum gm_status status = gm_move_decode(gm_buf_view(&bytes), &read, NULL);
    for (uint32_t i = 0; status == GM_OK && i < move->pending_count; i++) {
        cr_assert(read.best_step == move->best_step && read.pending_count == move->pending_count);
        cr_assert_eq(read.pending[i].step, move->pending[i].step);
        cr_assert(gm_bytes_equal(read.pending[i].state, move->pending[i].state));
    }
    gm_buf_fini(&bytes);
    return status;
}

Test(move, pending_states_are_whole_and_of_different_earlier_steps)
{
    const struct gm_bytes one = {roots[0].bytes, GM_HASH_SIZE},
                          two = {roots[1].bytes, GM_HASH_SIZE};
    struct gm_move move = {
        .step = 300, .state = one, .pending_count = 2, .pending = {{200, two}, {0, one}}};
    cr_assert_eq(round_trip(&move), GM_OK);
    move.best_step = 100;
    move.best = two;
    cr_assert_eq(round_trip(&move), GM_OK);
    for (uint32_t step = 100; step <= 300; step += 100) {
        move.pending[1].step = step;
        cr_assert_eq(round_trip(&move), GM_INVALID, "step %u", step);
    }
    move.pending[1] = (struct gm_move_pending){0, {roots[0].bytes, sizeof roots}};
    cr_assert_eq(round_trip(&move), GM_INVALID);
}

Test(move, what_is_newer_torn_or_something_else_is_refused)
{
    /* A recipe is a CBOR map that begins with its version. */
    static const uint8_t recipe[] = {0xa1, 0x00, 0x01};
    struct gm_buf bytes;
    struct gm_move move;
    struct gm_error err = {.text = ""};
    cr_assert(!gm_move_is((struct gm_bytes){recipe, sizeof recipe}));
    cr_assert(!gm_move_is((struct gm_bytes){NULL, 0}));
    encode(&bytes);
    for (size_t size = 0; size < bytes.size_bytes; size++)
        cr_assert_eq(gm_move_decode((struct gm_bytes){bytes.data, size}, &move, NULL), GM_INVALID);
    uint8_t *version = memchr(bytes.data, '/', bytes.size_bytes);
    version[1] = '4';
    cr_assert(gm_move_is(gm_buf_view(&bytes)));
    cr_assert_eq(gm_move_decode(gm_buf_view(&bytes), &move, &err), GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "version 4, written by a newer gradmill"), "%s", err.text);
    gm_buf_fini(&bytes);
}
