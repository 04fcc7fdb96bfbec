/* Tests the search for token prefixes that many records share. tests/cli/sharing.py tests training
   with them. */
#include "gm_test.h"
#include "training/data/prefixes.h"

#include <string.h>

enum { COUNT = 3000, LENGTH = 64 };

static struct gm_prefixes prefixes;
static uint32_t records[COUNT][LENGTH], count;
static uint64_t state = 1;

static uint32_t random_below(uint32_t limit)
{
    state = state * 2862933555777941757U + 3037000493U;
    return (uint32_t)(state >> 33) % limit;
}

/* Adds a record that begins with 4 template tokens, continues with prompt number `kind` up to
   position `length`, and ends in random tokens below `words`. */
static void record_add(uint32_t kind, uint32_t length, uint32_t words)
{
    uint32_t number;
    for (uint32_t i = 0; i < LENGTH; i++)
        records[count][i] = i < 4 ? i : i < length ? 1000000 + kind : random_below(words);
    cr_assert_eq(gm_prefixes_add(&prefixes, (const uint8_t *)records[count], LENGTH, &number, NULL),
                 GM_OK);
    cr_assert_eq(number, count++);
}

static const struct gm_prefix *prefix_of(uint32_t record, uint32_t length)
{
    return gm_prefixes_at(&prefixes, record, length);
}

/* Finishes the search, and checks that all records assigned to a prefix really begin with the same
   tokens. */
static void prefixes_finish_and_check(void)
{
    const uint32_t *first[GM_PREFIXES_MAX] = {NULL};
    cr_assert_eq(gm_prefixes_finish(&prefixes, NULL), GM_OK);
    for (uint32_t i = 0; i < count; i++) {
        for (const struct gm_prefix *p = prefix_of(i, LENGTH); p != NULL; p = p->parent) {
            first[p->number] = first[p->number] != NULL ? first[p->number] : records[i];
            cr_assert_eq(memcmp(first[p->number], records[i], p->length * sizeof **records), 0);
            cr_assert_gt(p->length, gm_prefix_length(p->parent));
        }
    }
}

Test(prefixes, a_few_prompts_are_found_among_other_records)
{
    for (uint32_t i = 0; i < COUNT; i++)
        record_add(i % 30, i % 30 < 5 ? 20 + i % 30 : 0, 1000);
    prefixes_finish_and_check();
    for (uint32_t i = 0; i < COUNT; i++) {
        cr_assert_eq(prefix_of(i, LENGTH)->length, i % 30 < 5 ? 20 + i % 30 : 4);
        cr_assert_eq(prefix_of(i, LENGTH), prefix_of(i % 30, LENGTH));
        cr_assert_eq(prefix_of(i, 19), prefix_of(29, LENGTH));
        cr_assert_null(prefix_of(i, 3));
    }
    uint32_t set = 0;
    cr_assert_eq(gm_prefix_set_add(&set, prefix_of(0, LENGTH)), 20);
    cr_assert_eq(gm_prefix_set_add(&set, prefix_of(1, LENGTH)), 21 - 4);
    cr_assert_eq(gm_prefix_set_add(&set, prefix_of(30, LENGTH)), 0);
    gm_prefixes_fini(&prefixes);
}

/* With a small vocabulary, most of the records that the search remembers keep matching by chance,
   and so compete with new prompts for its memory. */
Test(prefixes, prompts_are_found_that_come_late_in_a_file)
{
    for (uint32_t i = 0; i < COUNT; i++)
        record_add(i < COUNT / 2 ? 0 : 1 + i % 3, 40, 30);
    prefixes_finish_and_check();
    for (uint32_t i = 0; i < COUNT; i++) {
        cr_assert_eq(prefix_of(i, 40)->length, 40, "%u", i);
        cr_assert_eq(prefix_of(i, 40), prefix_of(i < COUNT / 2 ? 0 : COUNT - 3 + i % 3, 40));
    }
    gm_prefixes_fini(&prefixes);
}

Test(prefixes, rare_repeats_are_no_prefixes)
{
    for (uint32_t i = 0; i < COUNT; i++)
        record_add(i / 2, LENGTH, 1);
    prefixes_finish_and_check();
    for (uint32_t i = 0; i < COUNT; i++)
        cr_assert_eq(prefix_of(i, LENGTH)->length, 4);
    gm_prefixes_fini(&prefixes);
}

Test(prefixes, any_records_get_true_prefixes)
{
    for (uint32_t round = 0; round < 100; round++) {
        prefixes = (struct gm_prefixes){0};
        count = 0;
        while (count < 3 * round)
            record_add(random_below(3), random_below(LENGTH + 1), 1 + round % 3);
        prefixes_finish_and_check();
        gm_prefixes_fini(&prefixes);
    }
}
