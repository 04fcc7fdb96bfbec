/* Tests the validation split: drawing its rows at random, and detecting that a file's last rows
   differ from the rest. */
#include "gm_test.h"

#include "gm_folder.h"
#include "kernels/num/feistel.h"
#include "training/data/held_out.h"

enum { SEQ = 24, ROWS_MAX = 4000 };

static uint32_t rows[ROWS_MAX][SEQ];
static struct gm_folder folder;
static struct gm_blob_store *store;

static void blob_store_setup(void)
{
    folder = gm_folder_new();
    cr_assert_eq(gm_blob_store_open(gm_folder_path(&folder, "blobs"), 0, &store, NULL), GM_OK);
}

static void blob_store_teardown(void)
{
    cr_assert_eq(gm_blob_store_used_bytes(store), 0, "blobs are left");
    gm_blob_store_close(store);
    gm_folder_free(&folder);
}

static struct gm_dataset dataset_make(uint64_t count)
{
    const uint64_t dims[2] = {count, SEQ};
    const struct gm_bytes bytes = {(const uint8_t *)rows, count * sizeof *rows};
    struct gm_dataset set = {.store = store, .field_count = 2};
    for (int i = 0; i < 2; i++) {
        set.fields[i].desc = gm_tensor_desc_make(GM_DTYPE_U32, 2, dims);
        cr_assert_eq(gm_blob_store_put(store, bytes, &set.fields[i].root, NULL), GM_OK);
    }
    return set;
}

/* Numbers `count` rows in order, draws `held` of them for validation, and leaves the reordered
   dataset in `rows`. */
static void validation_rows_draw(uint64_t count, uint64_t held, uint64_t seed)
{
    for (uint32_t i = 0; i < count; i++)
        rows[i][0] = rows[i][SEQ - 1] = i;
    struct gm_dataset set = dataset_make(count);
    cr_assert_eq(gm_held_out_draw(&set, held, seed, NULL), GM_OK);
    cr_assert(gm_hash_equal(&set.fields[0].root, &set.fields[1].root), "x and y have parted");
    cr_assert_eq(
        gm_blob_store_read(store, &set.fields[0].root, 0, rows, count * sizeof *rows, NULL), GM_OK);
    gm_dataset_fini(&set);
}

Test(held_out, a_draw_keeps_every_row_and_takes_from_everywhere)
{
    enum { COUNT = 1000, HELD = 200 };
    bool seen[COUNT] = {false};
    unsigned quarters[4] = {0};
    blob_store_setup();
    validation_rows_draw(COUNT, HELD, 1);
    for (uint32_t i = 0; i < COUNT; i++) {
        const uint32_t row = rows[i][0];
        cr_assert(row < COUNT && !seen[row] && rows[i][SEQ - 1] == row);
        cr_assert(i == 0 || i >= COUNT - HELD || row > rows[i - 1][0]);
        seen[row] = true;
        quarters[4 * row / COUNT] += i >= COUNT - HELD;
    }
    for (int i = 0; i < 4; i++)
        cr_assert(quarters[i] > 30 && quarters[i] < 70, "%u", quarters[i]);
    /* The exact draw is pinned, since a job's hash depends on it. */
    cr_assert_eq(rows[COUNT - 1][0], 334);
    const uint32_t last = rows[COUNT - 1][0];
    validation_rows_draw(COUNT, HELD, 2);
    cr_assert_neq(rows[COUNT - 1][0], last);
    blob_store_teardown();
}

/* Returns whether the held-out rows are found to differ from the rest. The rows have various
   lengths and come from four sources, which share half of their words, except that the last
   `sorted` rows come from a fifth. */
static bool held_out_alarm_raised(uint64_t seed, uint64_t count, uint64_t held, uint64_t sorted)
{
    bool out;
    for (uint64_t i = 0; i < count; i++) {
        const struct gm_philox row = gm_philox(seed, i, SEQ);
        const uint32_t source = i + sorted >= count ? 4 : row.word[0] % 4;
        for (uint32_t j = 0; j < SEQ; j++) {
            const struct gm_philox r = gm_philox(seed, i, j);
            const uint32_t word = 1 + r.word[0] % (1 + r.word[1] % 60);
            rows[i][j] = j > 8 + row.word[1] % SEQ ? 0 : word + r.word[2] % 2 * 100 * (1 + source);
        }
    }
    struct gm_dataset set = dataset_make(count);
    cr_assert_eq(
        gm_held_out_distribution_differs(&(struct gm_samples){.data = set}, held, &out, NULL),
        GM_OK);
    gm_dataset_fini(&set);
    return out;
}

Test(held_out, a_tail_from_another_source_is_noticed)
{
    blob_store_setup();
    cr_assert(held_out_alarm_raised(1, 400, 20, 20));
    cr_assert(held_out_alarm_raised(2, ROWS_MAX, 200, 200));
    cr_assert(held_out_alarm_raised(3, ROWS_MAX, 200, 800));
    blob_store_teardown();
}

Test(held_out, rows_in_random_order_raise_no_alarm)
{
    static const uint64_t counts[] = {2, 5, 20, 40, 100, 200};
    unsigned alarms = 0;
    blob_store_setup();
    for (uint64_t seed = 0; seed < 600; seed++) {
        const uint64_t count = seed % 100 == 0 ? ROWS_MAX : counts[seed % 6];
        alarms += held_out_alarm_raised(seed, count,
                                        gm_split_held_out(count, seed % 5 == 1 ? 0.2 : 0.05), 0);
    }
    cr_assert_leq(alarms, 1);
    blob_store_teardown();
}
