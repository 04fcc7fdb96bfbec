/* Tests how samples are packed into rows. tests/cli/packing.sh tests training on packed rows. */
#include "gm_test.h"
#include "training/data/packing.h"

enum { COUNT_MAX = 400 };

/* A naive best-fit-decreasing packer, as a reference. rows_with_room[n] counts the rows that have n
   free places. */
static void reference_pack(const uint32_t *lengths, uint32_t count, uint32_t seq,
                           uint32_t *rows_with_room)
{
    for (uint32_t length = seq; length > 0; length--) {
        for (uint32_t i = 0; i < count; i++) {
            uint32_t room = length;
            if (lengths[i] != length)
                continue;
            while (room < seq && rows_with_room[room] == 0)
                room++;
            rows_with_room[room] -= room < seq;
            rows_with_room[room - length]++;
        }
    }
}

Test(packing, every_sample_is_placed_once_and_by_best_fit)
{
    uint64_t state = 1;
    for (uint32_t seq = 1; seq < 300; seq += 7) {
        uint32_t lengths[COUNT_MAX], order[COUNT_MAX], placed, rooms[300] = {0}, room = seq;
        const uint32_t count = 1 + seq * 31 % COUNT_MAX;
        for (uint32_t i = 0; i < count; i++) {
            state = state * 6364136223846793005U + 1442695040888963407U;
            lengths[i] = (uint32_t)(state >> 33) % (i % 3 == 0 ? seq + 1 : seq / 4 + 2);
        }
        cr_assert(gm_packing_order(lengths, count, seq, order, &placed));
        reference_pack(lengths, count, seq, rooms);
        for (uint32_t i = 0; i < placed; i++) {
            uint32_t *length = &lengths[order[i] & ~GM_TOKEN_BEGINS];
            cr_assert(*length > 0 && *length <= room, "seq %u", seq);
            room -= *length;
            *length = 0;
            if (i + 1 < placed && (order[i + 1] & GM_TOKEN_BEGINS) == 0)
                continue;
            cr_assert_gt(rooms[room]--, 0, "seq %u", seq);
            room = seq;
        }
        for (uint32_t i = 0; i < count; i++)
            cr_assert_eq(lengths[i], 0, "seq %u: sample %u has no row", seq, i);
    }
}

Test(packing, ties_go_by_number)
{
    const uint32_t lengths[] = {2, 6, 0, 2, 6, 3, 2};
    const uint32_t want[] = {GM_TOKEN_BEGINS | 1, 3, GM_TOKEN_BEGINS | 4, 0,
                             GM_TOKEN_BEGINS | 5, 6};
    uint32_t order[7], placed;
    cr_assert(gm_packing_order(lengths, 7, 8, order, &placed));
    cr_assert_eq(placed, 6);
    cr_assert_arr_eq(order, want, sizeof want);
}
