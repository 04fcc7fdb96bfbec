/* These tests check that one record's contribution to a federated site's sum of gradients depends
   on no other person, whatever program the buyer sends. */
#include <math.h>

#include "foundations/trust/blake3/blake3.h"
#include "gm_test.h"
#include "hospital.h"
#include "roles/federated/privacy/clip.h"
#include "roles/federated/state.h"

enum { DRAWS = 8, ROWS = HOSPITAL_PEOPLE - 1 };
static const float TOLERANCE = 0.01f; /* The privacy noise has a standard deviation of 0.0008. */

struct probe {
    struct gm_folder folder;
    struct hospital hospital;
    struct gm_site_dataset *set; /* Each person has one record, with a unique class. */
    struct gm_builder *builder;
    gm_value x, y;
    struct gm_task task;
};

static void probe_open(struct probe *probe)
{
    static const char policy[] =
        "{\"classes\": 40, \"epsilon\": 5, \"delta\": 1e-5, \"columns\": {\"a\": [0, 1]}}";
    char text[1024] = "person,a,target\n";
    for (int i = 0; i < HOSPITAL_PEOPLE; i++)
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), "p%d,1,%d\n", i,
                       i == ROWS / 2 ? ROWS : i - (i > ROWS / 2));
    *probe = (struct probe){.folder = gm_folder_new(), .builder = gm_builder_new()};
    gm_folder_write(&probe->folder, "b", text, strlen(text));
    hospital_data_write(&probe->folder, "a", 0);
    hospital_dataset_add(&probe->folder, "a", "{\"classes\": 2, \"epsilon\": 5, \"delta\": 1e-5}");
    hospital_dataset_add(&probe->folder, "b", policy);
    hospital_open(&probe->hospital, &probe->folder, "a");
    probe->set = &probe->hospital.site->sets[1];
    /* The test must see single records, which needs less noise than any policy file may set. */
    probe->set->policy.noise = 1e-4;
    probe->set->policy.epsilon = INFINITY;
    probe->x = gm_builder_input(probe->builder, GM_SOURCE_DATA, "x",
                                gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){1, 1}));
    probe->y = gm_builder_input(probe->builder, GM_SOURCE_DATA, "y",
                                gm_tensor_desc_make(GM_DTYPE_U32, 1, (uint64_t[]){1}));
}

/* Finishes the program with `gradient` as an output, and makes its task. If the program has a third
   input, the caller must set it in the task. */
static void probe_finish(struct probe *probe, gm_value gradient, uint32_t people)
{
    const uint64_t one = 1;
    struct gm_builder *b = probe->builder;
    struct gm_program *program;
    struct gm_buf bytes;
    struct gm_error err = {0};
    gm_builder_output(b, "loss", gm_builder_node(b, GM_OP_SUM, 1, &probe->x, NULL, 0, NULL));
    gm_builder_output(b, "count", gm_builder_node(b, GM_OP_IOTA, 0, NULL, &one, 1, &one));
    gm_builder_output(b, "gradient", gradient);
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    cr_assert_eq(gm_program_encode(program, &bytes), GM_OK);
    cr_assert_eq(gm_task_init(&probe->task, program->input_count), GM_OK);
    cr_assert_eq(
        gm_blob_store_put(probe->hospital.store, gm_buf_view(&bytes), &probe->task.program, &err),
        GM_OK, "%s", err.text);
    gm_buf_fini(&bytes);
    gm_program_free(program);
    probe->task.profile = GM_PROFILE_PRIVATE;
    probe->task.iterations = people;
    probe->task.clip = 8;
    for (int i = 0; i < 2; i++)
        probe->task.inputs[i] = (struct gm_task_input){
            .kind = GM_TASK_INPUT_SLICE,
            .slice = {.kind = GM_SLICE_ROWS,
                      .root = probe->set->root,
                      .desc = i == 0 ? probe->set->card.x : probe->set->card.y,
                      .samples_total = HOSPITAL_PEOPLE,
                      .count = 1}};
}

static void probe_run(struct probe *probe, float *out)
{
    struct hospital *hospital = &probe->hospital;
    const struct gm_site_place place = hospital_place(hospital);
    struct gm_task_result result;
    struct gm_error err = {0};
    cr_assert_eq(gm_site_run(hospital->site, &place, &probe->task, &result, &err), GM_OK, "%s",
                 err.text);
    const struct gm_task_output *outputs = result.outputs;
    float loss;
    uint32_t count;
    void *const values[] = {&loss, &count, out};
    for (int i = 0; i < 3; i++)
        cr_assert_eq(gm_executor_get(hospital->executor, &outputs[i].root, &outputs[i].desc,
                                     values[i], &err),
                     GM_OK, "%s", err.text);
    cr_assert(loss == 0 && count == probe->task.iterations && !result.diverged);
    gm_task_result_drop(hospital->executor, &result);
}

static void probe_close(struct probe *probe)
{
    gm_task_fini(&probe->task);
    hospital_close(&probe->hospital);
    gm_folder_free(&probe->folder);
}

/* Finishes a program that writes random numbers from 1 to 2 into row p of the gradient for a record
   of class p. One person in the middle has a class beyond the last row, and so makes it fail. */
static void random_program_finish(struct probe *probe)
{
    const uint64_t range[] = {0, gm_attr_from_f32(1), gm_attr_from_f32(2)};
    const gm_value seed = gm_builder_input(probe->builder, GM_SOURCE_SEED, "seed",
                                           gm_tensor_desc_make(GM_DTYPE_U32, 1, (uint64_t[]){2}));
    const gm_value draws = gm_builder_node(probe->builder, GM_OP_RANDOM_UNIFORM, 1, &seed, range, 2,
                                           (uint64_t[]){1, DRAWS});
    probe_finish(probe,
                 gm_builder_node(probe->builder, GM_OP_EMBEDDING_GRAD, 2,
                                 (gm_value[]){probe->y, draws}, (uint64_t[]){ROWS}, 0, NULL),
                 HOSPITAL_PEOPLE);
}

static bool are_close(const float *a, const float *b)
{
    bool close = true;
    for (int i = 0; i < DRAWS; i++)
        close = close && fabsf(a[i] - b[i]) < TOLERANCE;
    return close;
}

Test(per_record, dropout_does_not_depend_on_who_else_is_drawn)
{
    static const float absent[DRAWS];
    struct probe probe;
    float all[ROWS][DRAWS], half[ROWS][DRAWS];
    probe_open(&probe);
    random_program_finish(&probe);
    probe_run(&probe, all[0]);
    /* Doubling the stated number of people halves each person's chance of being sampled, while the
       step's identity and random streams stay the same. */
    probe.set->card.x.dims[0] *= 2;
    probe_run(&probe, half[0]);
    int left_out = 0, moved_up = 0;
    for (int p = 0; p < ROWS; p++) {
        for (int i = 0; i < DRAWS; i++)
            cr_assert(all[p][i] > 1 - TOLERANCE && all[p][i] < 2 + TOLERANCE, "person %d", p);
        const bool drawn = !are_close(half[p], absent);
        cr_assert(!drawn || are_close(half[p], all[p]), "person %d", p);
        moved_up += drawn && left_out > 0;
        left_out += !drawn;
    }
    cr_assert_gt(moved_up, 0);
    probe_close(&probe);
}

Test(per_record, each_person_and_each_step_has_dropout_of_its_own)
{
    struct probe probe;
    float rows[2 * ROWS][DRAWS];
    probe_open(&probe);
    random_program_finish(&probe);
    probe_run(&probe, rows[0]);
    probe.task.step++; /* The step changes, but the task's seed does not. */
    probe_run(&probe, rows[ROWS]);
    for (int p = 0; p < 2 * ROWS; p++) {
        for (int other = 0; other < p; other++)
            cr_assert(!are_close(rows[p], rows[other]), "rows %d and %d", other, p);
    }
    probe_close(&probe);
}

/* Returns whether the privacy budget's log identifies the step by the same hash as releases without
   per-record seeds do. */
static bool has_legacy_step_hash(const struct probe *probe)
{
    struct {
        struct gm_hash task;
        uint8_t deviation[8];
    } text;
    gm_store_u64(text.deviation, (uint64_t)(probe->set->policy.noise * GM_CLIP_UNIT + 1));
    cr_assert_eq(gm_task_hash(&probe->task, &text.task), GM_OK);
    const struct gm_hash name =
        gm_blake3_derive("gradmill 2026-12-24 step of private data 1", &text, sizeof text);
    const struct gm_budget_log *ledger = &probe->hospital.site->budgets[0].ledger;
    cr_assert_eq(ledger->count, 1);
    return memcmp(ledger->entries[0].step.bytes, name.bytes, 16) == 0;
}

/* A step's noise is derived from its hash. Earlier releases give the records other dropout seeds,
   so a step with dropout must get a new hash, and any other step must keep its old one. */
Test(per_record, only_a_step_with_dropout_has_other_noise_than_before_an_upgrade)
{
    for (int seeded = 0; seeded < 2; seeded++) {
        struct probe probe;
        float rows[ROWS][DRAWS];
        probe_open(&probe);
        if (seeded)
            random_program_finish(&probe);
        else
            probe_finish(&probe, probe.x, HOSPITAL_PEOPLE);
        probe_run(&probe, rows[0]);
        cr_assert_eq(has_legacy_step_hash(&probe), !seeded);
        probe_close(&probe);
    }
}

/* The program uses the index of its larger weight to look up a table that has only one row. The
   first local step lowers weight 0, and from then on every run fails, including the dummy runs that
   pad the sample. */
Test(per_record, padding_that_local_steps_make_fail_is_not_told)
{
    const uint64_t dims[] = {1, 2}, one = gm_attr_from_f32(1);
    float weights[2] = {0, 0};
    const struct gm_tensor tensor = {gm_tensor_desc_make(GM_DTYPE_F32, 2, dims), weights};
    struct probe probe;
    probe_open(&probe);
    struct gm_builder *b = probe.builder;
    const gm_value w = gm_builder_input(b, GM_SOURCE_TENSOR, "w", tensor.desc);
    const gm_value lookup[] = {gm_builder_node(b, GM_OP_FILL, 0, NULL, &one, 2, (uint64_t[]){1, 1}),
                               gm_builder_node(b, GM_OP_ARGMAX, 1, &w, NULL, 0, NULL)};
    const gm_value row = gm_builder_node(b, GM_OP_EMBEDDING, 2, lookup, NULL, 0, NULL);
    const gm_value parts[] = {row,
                              gm_builder_node(b, GM_OP_SCALE, 1, &row, (uint64_t[]){0}, 0, NULL)};
    probe_finish(&probe, gm_builder_node(b, GM_OP_CONCAT_COLS, 2, parts, NULL, 0, NULL), 20);
    probe.task.clip = 1;
    probe.task.local = (struct gm_local_steps){.count = 2, .lr = 1};
    probe.task.inputs[2].kind = GM_TASK_INPUT_TENSOR;
    cr_assert_eq(
        gm_executor_put(probe.hospital.executor, &tensor, &probe.task.inputs[2].root, NULL), GM_OK);
    probe_run(&probe, weights);
    cr_assert(weights[0] > 0.5f && fabsf(weights[1]) < TOLERANCE);
    probe_close(&probe);
}
