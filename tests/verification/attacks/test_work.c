/* Workers who save work: how often audits find them is what docs/internals/audits.md says, and what
   is found is proven. cheat_table measures it over more tasks. Built once for each exact PROFILE.
 */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "cheats.h"
#include "foundations/base/mem.h"
#include "foundations/trust/audit_seed.h"
#include "gm_test.h"
#include "page.h"
#include "verification/proof/audit/audit_ground.h"

enum { TASKS = 50 };

/* Full sets until one finds it, and the proof of that. */
static void prove(struct cheat_case *c)
{
    struct gm_audit_result result = {.outcome = GM_AUDIT_RIGHT};
    struct gm_buf answer = {0}, proof;
    struct gm_fraud_report report;
    for (uint64_t draw = TASKS; result.outcome == GM_AUDIT_RIGHT; draw++) {
        cr_assert_lt(draw, 100 * TASKS);
        gm_buf_fini(&answer);
        scene_attest(c->scene);
        scene_challenge(c->scene, GM_CHALLENGE_FULL_SET, CHEAT_SAMPLES, draw);
        scene_answer(c->scene, &answer);
        result = scene_check(c->scene, gm_buf_view(&answer));
    }
    cr_assert_eq(result.outcome, GM_AUDIT_WRONG, "%s", result.text);
    scene_prove(c->scene, gm_buf_view(&answer), &result, &proof, &report);
    cr_assert_eq(report.kind, GM_FRAUD_TILE);
    (void)fprintf(stderr, "    %s\n", result.text);
    gm_buf_fini(&answer);
    gm_buf_fini(&proof);
}

/* Cheats from number `first` on, every fourth: four tests share them. */
static void catch_some(uint32_t first)
{
    bool on_page = true;
    for (uint32_t i = first; i < cheat_count; i += 4) {
        struct cheat_case c;
        char row[PAGE_ROW_SIZE];
        cheat_open(&c, &cheats[i], PROFILE);
        const struct cheat_odds odds = cheat_foretell(&c);
        const double found = cheat_measure(&c, TASKS);
        const double sigma = sqrt(odds.by_trail * (1 - odds.by_trail) / TASKS);
        cheat_row(&cheats[i], &odds, row);
        if (PROFILE == GM_PROFILE_EXACT) /* in bf16 a few tiles fewer differ */
            on_page = page_has(row) && on_page;
        cr_assert_gt(odds.share, 0);
        cr_assert_gt(odds.by_trail, odds.by_cost - 0.04, "the trail takes nothing away");
        cr_assert_lt(fabs(found - odds.by_trail), 4.5 * sigma + 0.01, "%s: %f", row, found);
        prove(&c);
        cheat_close(&c);
    }
    cr_assert(on_page, "cheat_table prints the page's table");
}

Test(work, is_found_as_the_page_says)
{
    catch_some(0);
}

Test(work, is_found_as_the_page_says_2)
{
    catch_some(1);
}

Test(work, is_found_as_the_page_says_3)
{
    catch_some(2);
}

Test(work, is_found_as_the_page_says_4)
{
    catch_some(3);
}

/* ---- the fast arithmetic that a card has, in the place of what was asked for ---- */

static void add_otherwise(struct cheat_case *c)
{
    gm_program_profile_set(cheat_other_program(c), PROFILE == GM_PROFILE_TENSOR25
                                                       ? GM_PROFILE_TENSOR24
                                                       : GM_PROFILE_TENSOR25);
}

/* No lie saves more: whole numbers take a GPU many times as long as its own tensor cores. */
Test(work, on_tensor_cores_of_another_kind_is_found)
{
    static const struct cheat cheat = {"other tensor cores", "gpt2", add_otherwise};
    struct cheat_case c;
    cheat_open(&c, &cheat, PROFILE);
    const double found = cheat_measure(&c, TASKS);
    (void)fprintf(stderr, "other tensor cores: found %.2f\n", found);
    cr_assert_gt(found, 0.95);
    prove(&c);
    cheat_close(&c);
}

/* ---- a few numbers that outweigh all others ---- */

/* In every row of the embedding one number is so large that a norm leaves nothing of the others:
   all that follows is zeros. It stands in one tile of four here, and of dozens in a model that is
   used. */
static void drown(struct cheat_case *c)
{
    const uint32_t places = gm_program_input_find(c->program, "transformer.wpe.weight");
    const struct gm_tile_layout layout = gm_tensor_layout_of(&c->program->inputs[places].desc);
    struct scene_blob *blob = scene_fake(c->scene, places);
    for (uint64_t r = 0; r < layout.rows; r++) {
        const float huge = r % 2 == 0 ? 1e25f : -1e25f;
        memcpy(blob->bytes + r / GM_TILE_SIDE * layout.tile_columns * GM_TILE_BYTES +
                   r % GM_TILE_SIDE * GM_TILE_ROW_BYTES,
               &huge, sizeof huge);
    }
}

/* Each sample's next token has a logit as if the model had been sure of it: no gradient is left. */
static void be_sure(struct cheat_case *c)
{
    const struct gm_program *p = c->program;
    const uint32_t input = gm_program_input_find(p, "y");
    const struct gm_region whole = gm_region_whole(&p->inputs[input].desc);
    const struct gm_audit_known known = scene_known(c->scene);
    const uint64_t rows = gm_region_count(&whole);
    uint32_t *targets = gm_mem_new(rows, sizeof *targets);
    uint32_t n = 0;
    cr_assert_eq(gm_audit_input_read(&c->scene->task, p, &known, 0, input, &whole, targets, NULL),
                 GM_OK);
    while (p->nodes[n].op != GM_OP_CROSS_ENTROPY)
        n++;
    const gm_value logits = p->nodes[n].inputs[0], loss = p->nodes[n].output_first;
    float *x = scene_value(c->scene, 0, logits);
    float *m = scene_value(c->scene, 0, loss + 2), *l = scene_value(c->scene, 0, loss + 3);
    cr_assert(m != NULL && l != NULL);
    for (uint64_t r = 0; r < rows; r++) {
        x[r * gm_tensor_cols(&p->values[logits]) + targets[r]] = m[r] = 1000;
        l[r] = 1;
    }
    *(float *)scene_value(c->scene, 0, loss) = 0;
    for (uint32_t r = 0; r < c->scene->record_count; r++) {
        if (c->scene->records[r] > loss + 3)
            memset(c->scene->values[r], 0, gm_tensor_size_bytes(&p->values[c->scene->records[r]]));
    }
    gm_mem_free(targets);
}

/* Either a tile shows it, or the audit says that a replay has to look. */
static void notice(const char *name, void (*tell)(struct cheat_case *c))
{
    enum { MANY = 6 * TASKS }; /* to tell 85 in a hundred from 80 */
    const struct cheat cheat = {name, "gpt2", tell};
    struct cheat_case c;
    int found = 0, idle = 0;
    cheat_open(&c, &cheat, PROFILE);
    for (int i = 0; i < MANY; i++) {
        struct gm_audit_result result =
            scene_audit(c.scene, GM_CHALLENGE_TILES, CHEAT_SAMPLES, (uint64_t)i);
        found += result.outcome == GM_AUDIT_WRONG;
        idle += result.idle;
    }
    (void)fprintf(stderr, "%s: proven %d of %d, else noticed %d\n", name, found, MANY, idle);
    cr_assert_gt(found + idle, MANY * 4 / 5);
    cheat_close(&c);
}

Test(work, that_is_nothing_but_zeros_is_noticed)
{
    notice("numbers that drown all others", drown);
    notice("a model that is sure of all tokens", be_sure);
}

static void nothing(struct cheat_case *c)
{
    (void)c;
}

/* One element among all of a product, as a saboteur would: samples find it once in a hundred
   challenges, the whole product always. */
Test(work, one_altered_element_in_a_product_that_is_opened_wholly)
{
    struct cheat_case a;
    int whole = 0;
    cheat_open(&a, &(struct cheat){"", "mlp", nothing}, PROFILE);
    scene_attest(a.scene);
    for (uint64_t draw = 0; draw < 30; draw++) {
        struct gm_audit_tiles tiles;
        struct gm_error err = {.text = ""};
        struct gm_buf answer, proof;
        struct gm_fraud_report report;
        scene_attest(a.scene);
        scene_challenge(a.scene, GM_CHALLENGE_OPERATION, 0, draw);
        struct gm_hash seed =
            gm_audit_seed(a.scene->challenge.nonce, &a.scene->challenge.attestation);
        cr_assert_eq(gm_audit_draw(a.program, 1, &seed, GM_CHALLENGE_OPERATION, 0,
                                   GM_CHALLENGE_BY_COST, &tiles, &err),
                     GM_OK);
        cr_assert(tiles.whole);
        /* The worker's lie is of the operation that will be drawn: the draw depends on the lie, so
           it is tried until they meet. */
        gm_value value = a.program->nodes[tiles.whole_node].output_first;
        uint64_t count = gm_tensor_count(&a.program->values[value]);
        float *element = (float *)scene_value(a.scene, 0, value) + (draw * 7919) % count;
        float honest = *element;
        scene_answer(a.scene, &answer);
        cr_assert_eq(scene_check(a.scene, gm_buf_view(&answer)).outcome, GM_AUDIT_RIGHT);
        gm_buf_fini(&answer);
        *element += 0.125f;
        scene_attest(a.scene);
        scene_challenge(a.scene, GM_CHALLENGE_OPERATION, 0, draw);
        seed = gm_audit_seed(a.scene->challenge.nonce, &a.scene->challenge.attestation);
        struct gm_audit_tiles now;
        cr_assert_eq(gm_audit_draw(a.program, 1, &seed, GM_CHALLENGE_OPERATION, 0,
                                   GM_CHALLENGE_BY_COST, &now, &err),
                     GM_OK);
        if (now.whole_node == tiles.whole_node) {
            scene_answer(a.scene, &answer);
            struct gm_audit_result result = scene_check(a.scene, gm_buf_view(&answer));
            cr_assert_eq(result.outcome, GM_AUDIT_WRONG, "draw %llu", (unsigned long long)draw);
            cr_assert_eq(result.tile.node, tiles.whole_node);
            scene_prove(a.scene, gm_buf_view(&answer), &result, &proof, &report);
            gm_buf_fini(&answer);
            gm_buf_fini(&proof);
            whole++;
        }
        *element = honest;
        gm_audit_tiles_fini(&tiles);
        gm_audit_tiles_fini(&now);
    }
    (void)fprintf(stderr, "one altered element, opened wholly: found %d of %d\n", whole, whole);
    cr_assert_gt(whole, 3);
    cheat_close(&a);
}
