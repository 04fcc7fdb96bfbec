/* A recipe's bytes: one encoding, and every number that does not fit the others refused by name. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/cbor/cbor.h"
#include "gm_test.h"
#include "training/job/recipe.h"

static struct gm_slice slice_make(enum gm_slice_kind kind)
{
    struct gm_slice slice = {
        .kind = kind, .seq = 8, .samples_total = 10, .count = 2, .shuffle = true, .order_seed = 5};
    const uint64_t bytes = 1000;
    memset(slice.root.bytes, 7, sizeof slice.root.bytes);
    slice.desc = gm_tensor_desc_make(GM_DTYPE_U8, 1, &bytes);
    return slice;
}

static struct gm_recipe recipe_make(struct gm_hash *given)
{
    struct gm_recipe recipe = {
        .name = "a-job",
        .seed = 11,
        .step_count = 100,
        .shard_count = 4,
        .fanin = 8,
        .update_fanin = 4,
        .samples_per_step = 8,
        .param_count = 2,
        .state_count = 6,
        .given_count = 2,
        .given = given,
        .evaluate_every = 10,
        .checkpoint_every = 5,
        .tokens_per_sample = 8,
        .replay_ppm = 50000,
        .replicate_ppm = 10000,
    };
    memset(&recipe.gradient_program, 1, sizeof recipe.gradient_program);
    memset(given, 2, 2 * sizeof *given);
    for (int field = 0; field < GM_RECIPE_DATA_FIELDS; field++) {
        enum gm_slice_kind kind = field == 0 ? GM_SLICE_TOKENS_X : GM_SLICE_TOKENS_Y;
        recipe.train[field] = slice_make(kind);
        recipe.evaluate[field] = slice_make(kind);
    }
    return recipe;
}

static void encode(const struct gm_recipe *recipe, struct gm_buf *out)
{
    gm_buf_init(out, GM_RECIPE_ENCODED_MAX);
    cr_assert_eq(gm_recipe_encode(recipe, out), GM_OK);
}

Test(recipe, comes_back_as_it_was_and_encodes_to_the_same_bytes)
{
    struct gm_hash given[2];
    struct gm_recipe recipe = recipe_make(given);
    struct gm_recipe back;
    struct gm_buf bytes;
    struct gm_buf again;
    struct gm_error err = {.status = GM_OK};
    encode(&recipe, &bytes);
    cr_assert_eq(gm_recipe_decode(gm_buf_view(&bytes), &back, &err), GM_OK, "%s", err.text);
    cr_assert_str_eq(back.name, "a-job");
    cr_assert_eq(back.fanin, 8);
    cr_assert_eq(back.update_fanin, 4);
    cr_assert_eq(back.given_count, 2);
    cr_assert(gm_hash_equal(&back.given[1], &given[1]));
    encode(&back, &again);
    cr_assert(gm_bytes_equal(gm_buf_view(&bytes), gm_buf_view(&again)));
    gm_recipe_fini(&back);
    gm_buf_fini(&bytes);
    gm_buf_fini(&again);
}

Test(recipe, names_the_tasks_of_an_evaluation_only_where_there_are_several)
{
    struct gm_hash given[2];
    struct gm_recipe recipe = recipe_make(given), back;
    struct gm_buf bytes[3];
    for (uint32_t i = 0; i < 3; i++) {
        recipe.evaluate_tasks = i;
        encode(&recipe, &bytes[i]);
    }
    cr_assert(gm_bytes_equal(gm_buf_view(&bytes[0]), gm_buf_view(&bytes[1])));
    cr_assert_eq(gm_recipe_decode(gm_buf_view(&bytes[2]), &back, NULL), GM_OK);
    cr_assert_eq(back.evaluate_tasks, 2);
    gm_recipe_fini(&back);
    bytes[2].data[bytes[2].size_bytes - 1] = 1;
    cr_assert_neq(gm_recipe_decode(gm_buf_view(&bytes[2]), &back, NULL), GM_OK);
    for (int i = 0; i < 3; i++)
        gm_buf_fini(&bytes[i]);

    recipe.evaluate_tasks = 6; /* of 2 samples each, and there are 10 */
    cr_assert_eq(gm_recipe_check(&recipe, NULL), GM_INVALID);
    recipe.evaluate_tasks = 5;
    cr_assert_eq(gm_recipe_check(&recipe, NULL), GM_OK);
    recipe.evaluate_every = 0;
    cr_assert_eq(gm_recipe_check(&recipe, NULL), GM_INVALID);
}

/* Recipes of exact jobs keep the bytes, and so the names, that they had before there was a choice.
 */
Test(recipe, says_its_profile_only_where_it_is_not_the_exact_one)
{
    struct gm_hash given[2];
    struct gm_recipe recipe = recipe_make(given);
    struct gm_recipe back;
    struct gm_buf exact;
    struct gm_buf fast;
    struct gm_error err = {.status = GM_OK};
    recipe.update_fanin = 1;
    encode(&recipe, &exact);
    recipe.profile = GM_PROFILE_FAST;
    encode(&recipe, &fast);
    /* A head of one byte more, key 23, and the name. */
    const size_t bare_bytes = exact.size_bytes + 1;
    cr_assert_eq(fast.size_bytes, bare_bytes + 1 + sizeof "fast/1");
    cr_assert_eq(exact.data[0], 0xb7); /* a map of 23 */
    cr_assert_eq(gm_recipe_decode(gm_buf_view(&fast), &back, &err), GM_OK, "%s", err.text);
    cr_assert_eq(back.profile, GM_PROFILE_FAST);
    gm_recipe_fini(&back);
    fast.data[fast.size_bytes - 1] = '2';
    cr_assert_eq(gm_recipe_decode(gm_buf_view(&fast), &back, &err), GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "fast/2"));

    /* What may be left out must be. */
    fast.size_bytes = bare_bytes;
    gm_cbor_put_u64(&fast, 23);
    gm_cbor_put_text(&fast, "exact-f32/1");
    cr_assert_eq(gm_recipe_decode(gm_buf_view(&fast), &back, &err), GM_UNSUPPORTED);
    gm_buf_fini(&exact);
    gm_buf_fini(&fast);
}

Test(recipe, divides_its_shards_between_both_kinds_of_tensor_cores)
{
    struct gm_hash given[2];
    struct gm_recipe recipe = recipe_make(given), back;
    struct gm_buf bytes, plain;
    struct gm_error err = {.status = GM_OK};
    recipe.profile = GM_PROFILE_TENSOR25;
    encode(&recipe, &plain);
    recipe.second_first = 3;
    recipe.second_profile = GM_PROFILE_TENSOR24;
    memset(&recipe.second_program, 9, sizeof recipe.second_program);
    encode(&recipe, &bytes);
    cr_assert_eq(gm_recipe_decode(gm_buf_view(&bytes), &back, &err), GM_OK, "%s", err.text);
    cr_assert_eq(back.second_first, 3);
    cr_assert_eq(back.second_profile, GM_PROFILE_TENSOR24);
    cr_assert(gm_hash_equal(&back.second_program, &recipe.second_program));
    gm_recipe_fini(&back);
    bytes.data[plain.size_bytes + 2] = 0; /* behind the head's second byte and the key's two */
    cr_assert_eq(gm_recipe_decode(gm_buf_view(&bytes), &back, &err), GM_INVALID);
    gm_buf_fini(&bytes);
    gm_buf_fini(&plain);

    recipe.second_first = 4; /* as many as there are */
    cr_assert_eq(gm_recipe_check(&recipe, &err), GM_INVALID);
    recipe.second_first = 1;
    recipe.second_profile = GM_PROFILE_TENSOR25;
    cr_assert_eq(gm_recipe_check(&recipe, &err), GM_INVALID);
    recipe.second_profile = GM_PROFILE_FAST;
    cr_assert_eq(gm_recipe_check(&recipe, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "both tensor profiles"));
}

Test(recipe, says_how_much_its_audits_ask_for_only_where_it_is_more_than_the_broker_does)
{
    struct gm_hash given[2];
    struct gm_recipe recipe = recipe_make(given);
    struct gm_recipe back;
    struct gm_buf bytes;
    struct gm_error err = {.status = GM_OK};
    recipe.update_fanin = 1;
    for (int fast = 0; fast < 2; fast++) {
        recipe.profile = fast ? GM_PROFILE_FAST : GM_PROFILE_EXACT;
        recipe.audit_samples = 20;
        encode(&recipe, &bytes);
        cr_assert_eq(gm_recipe_decode(gm_buf_view(&bytes), &back, &err), GM_OK, "%s", err.text);
        cr_assert_eq(back.audit_samples, 20);
        cr_assert_eq(back.profile, recipe.profile);
        gm_recipe_fini(&back);
        bytes.data[bytes.size_bytes - 1] = 0; /* what may be left out must be */
        cr_assert_eq(gm_recipe_decode(gm_buf_view(&bytes), &back, &err), GM_INVALID);
        gm_buf_fini(&bytes);
        recipe.audit_samples = GM_RECIPE_SAMPLES_MAX + 1;
        cr_assert_eq(gm_recipe_check(&recipe, &err), GM_INVALID);
        cr_assert_not_null(strstr(err.text, "audit samples"));
    }
}

Test(recipe, says_how_many_results_the_update_adds_up_only_where_it_is_more_than_one)
{
    struct gm_hash given[2];
    struct gm_recipe recipe = recipe_make(given);
    struct gm_recipe back;
    struct gm_buf several;
    struct gm_buf one;
    struct gm_error err = {.text = ""};
    encode(&recipe, &several);
    recipe.update_fanin = 1;
    encode(&recipe, &one);
    cr_assert_eq(several.size_bytes, one.size_bytes + 4); /* one more in the head, key and number */
    several.data[several.size_bytes - 1] = 1;
    cr_assert_eq(gm_recipe_decode(gm_buf_view(&several), &back, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "update_fanin: 1"));
    gm_buf_fini(&several);
    gm_buf_fini(&one);
}

Test(recipe, names_frozen_tensors_only_where_there_are_some)
{
    struct gm_hash given[2];
    struct gm_hash frozen[3] = {{{3}}, {{4}}, {{5}}};
    struct gm_recipe recipe = recipe_make(given);
    struct gm_recipe back;
    struct gm_buf without;
    struct gm_buf with;
    struct gm_error err = {.text = ""};
    encode(&recipe, &without);
    recipe.frozen_count = 3;
    recipe.frozen = frozen;
    encode(&recipe, &with);
    /* Key 26 and a string of 96 bytes behind what was there before. */
    cr_assert_eq(with.size_bytes, without.size_bytes + 2 + 2 + sizeof frozen);
    cr_assert_eq(memcmp(with.data + 2, without.data + 2, without.size_bytes - 2), 0);
    cr_assert_eq(gm_recipe_decode(gm_buf_view(&with), &back, &err), GM_OK, "%s", err.text);
    cr_assert_eq(back.frozen_count, 3);
    cr_assert(gm_hash_equal(&back.frozen[2], &frozen[2]));
    gm_recipe_fini(&back);

    with.size_bytes = without.size_bytes; /* what may be left out must be */
    gm_cbor_put_u64(&with, 26);
    gm_cbor_put_bytes(&with, frozen, 0);
    cr_assert_eq(gm_recipe_decode(gm_buf_view(&with), &back, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "frozen"));
    gm_buf_fini(&without);
    gm_buf_fini(&with);
}

/* Every byte flipped and every cut: refused, or a recipe that encodes to exactly those bytes. */
Test(recipe, has_one_encoding_and_bears_any_damage)
{
    struct gm_hash given[2];
    struct gm_recipe recipe = recipe_make(given);
    struct gm_buf bytes;
    recipe.profile = GM_PROFILE_FAST;
    recipe.audit_samples = 20;
    encode(&recipe, &bytes);
    for (size_t at = 0; at < bytes.size_bytes; at++) {
        struct gm_recipe back;
        struct gm_buf again;
        cr_assert_neq(gm_recipe_decode((struct gm_bytes){bytes.data, at}, &back, NULL), GM_OK);
        for (int bit = 0; bit < 8; bit++) {
            bytes.data[at] ^= (uint8_t)(1 << bit);
            if (gm_recipe_decode(gm_buf_view(&bytes), &back, NULL) == GM_OK) {
                encode(&back, &again);
                cr_assert(gm_bytes_equal(gm_buf_view(&bytes), gm_buf_view(&again)));
                gm_buf_fini(&again);
                gm_recipe_fini(&back);
            }
            bytes.data[at] ^= (uint8_t)(1 << bit);
        }
    }
    gm_buf_fini(&bytes);
}

static void refused(const struct gm_recipe *recipe, const char *field)
{
    struct gm_error err = {.status = GM_OK};
    cr_assert_eq(gm_recipe_check(recipe, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, field), "\"%s\" does not name %s", err.text, field);
}

Test(recipe, names_the_number_that_does_not_fit)
{
    struct gm_hash given[2];
    struct gm_recipe recipe = recipe_make(given);
    cr_assert_eq(gm_recipe_check(&recipe, NULL), GM_OK);
    recipe.step_count = 0;
    refused(&recipe, "steps");
    recipe = recipe_make(given);
    recipe.samples_per_step = 9;
    refused(&recipe, "samples");
    recipe = recipe_make(given);
    recipe.fanin = 3;
    refused(&recipe, "fan-in");
    recipe = recipe_make(given);
    recipe.update_fanin = 9;
    refused(&recipe, "update fan-in");
    recipe = recipe_make(given);
    recipe.given_count = 1;
    refused(&recipe, "given");
    recipe = recipe_make(given);
    recipe.state_count = 1;
    refused(&recipe, "state");
    recipe = recipe_make(given);
    recipe.replay_ppm = GM_PPM + 1;
    refused(&recipe, "replay");
    recipe = recipe_make(given);
    recipe.name[0] = '\0';
    refused(&recipe, "name");
}

/* What sites do by themselves, and what is made of it. */
Test(recipe, of_sites_says_what_they_do)
{
    struct gm_hash given[2], sites[4] = {{{6}}, {{7}}, {{8}}, {{9}}};
    struct gm_recipe recipe = recipe_make(given);
    struct gm_recipe back;
    struct gm_buf bytes, again;
    struct gm_error err = {.text = ""};
    recipe.profile = GM_PROFILE_PRIVATE;
    recipe.site_count = 4;
    recipe.sites = sites;
    recipe.clip = 1.5f;
    recipe.local = (struct gm_local_steps){5, 0.25f, 0.5f};
    recipe.judges = true;
    recipe.texts = true;
    encode(&recipe, &bytes);
    cr_assert_eq(gm_recipe_decode(gm_buf_view(&bytes), &back, &err), GM_OK, "%s", err.text);
    cr_assert_eq(back.local.count, 5);
    cr_assert_eq(back.local.lr, 0.25f);
    cr_assert_eq(back.local.pull, 0.5f);
    cr_assert(back.judges && back.texts);
    encode(&back, &again);
    cr_assert(gm_bytes_equal(gm_buf_view(&bytes), gm_buf_view(&again)));
    gm_recipe_fini(&back);
    gm_buf_fini(&bytes);
    gm_buf_fini(&again);
    /* A middle needs all of them at once. */
    recipe.update_fanin = 2;
    cr_assert_eq(gm_recipe_check(&recipe, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "judges"));
}
