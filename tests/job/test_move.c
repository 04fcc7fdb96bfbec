/* A job on its way: one encoding, told from a recipe, and refused when it is newer or torn. */
#include <string.h>

#include "gm_test.h"
#include "job/move.h"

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

Test(move, what_is_newer_torn_or_something_else_is_refused)
{
    static const uint8_t recipe[] = {0xa1, 0x00, 0x01}; /* a map that begins with its version */
    struct gm_buf bytes;
    struct gm_move move;
    struct gm_error err = {.text = ""};
    cr_assert(!gm_move_is((struct gm_bytes){recipe, sizeof recipe}));
    cr_assert(!gm_move_is((struct gm_bytes){NULL, 0}));
    encode(&bytes);
    for (size_t size = 0; size < bytes.size_bytes; size++)
        cr_assert_eq(gm_move_decode((struct gm_bytes){bytes.data, size}, &move, NULL), GM_INVALID);
    uint8_t *version = memchr(bytes.data, '/', bytes.size_bytes);
    version[1] = '3';
    cr_assert(gm_move_is(gm_buf_view(&bytes)));
    cr_assert_eq(gm_move_decode(gm_buf_view(&bytes), &move, &err), GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "version 3, written by a newer gradmill"), "%s", err.text);
    gm_buf_fini(&bytes);
}
