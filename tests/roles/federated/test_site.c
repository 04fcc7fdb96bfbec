/* Tests how a federated site runs tasks: what it releases, what that costs in privacy budget, and
   what it refuses. */
#include <math.h>

#include "foundations/tlog/files.h"
#include "gm_test.h"
#include "hospital.h"
#include "roles/federated/dataset/appended.h"
#include "roles/federated/dataset/follow.h"
#include "roles/federated/state.h"
#include "roles/federated/step_name.h"

static const char POLICY[] = "{\"classes\": 2, \"epsilon\": 5, \"delta\": 1e-5, \"noise\": 1}";

static void step_run_expect(struct hospital *hospital, uint32_t step, enum gm_status wanted,
                            struct gm_task_result *out)
{
    struct gm_task task = hospital_task(hospital, step);
    const struct gm_site_place place = hospital_place(hospital);
    struct gm_error err = {0};
    cr_assert_eq(gm_site_run(hospital->site, &place, &task, out, &err), wanted, "%s", err.text);
    gm_task_fini(&task);
}

static double gradient_abs_max(struct hospital *hospital, const struct gm_task_result *result)
{
    double most = 0;
    struct gm_error err = {0};
    for (uint32_t i = GM_OUTPUT_GRADIENTS; i < result->output_count; i++) {
        const struct gm_task_output *output = &result->outputs[i];
        const uint64_t count = gm_tensor_count(&output->desc);
        float values[64];
        cr_assert_le(count, 64);
        cr_assert_eq(
            gm_executor_get(hospital->executor, &output->root, &output->desc, values, &err), GM_OK,
            "%s", err.text);
        for (uint64_t j = 0; j < count; j++) {
            cr_assert(isfinite(values[j]));
            most = fmax(most, fabsf(values[j]));
        }
    }
    return most;
}

Test(site, the_same_task_gives_the_same_bytes_and_is_paid_for_once)
{
    struct gm_folder folder = gm_folder_new();
    struct hospital hospital;
    struct gm_task_result first, again, other;
    hospital_data_write(&folder, "a", 0);
    hospital_dataset_add(&folder, "a", POLICY);
    hospital_open(&hospital, &folder, "a");
    step_run_expect(&hospital, 0, GM_OK, &first);
    step_run_expect(&hospital, 0, GM_OK, &again);
    step_run_expect(&hospital, 1, GM_OK, &other);
    cr_assert(gm_hash_equal(&first.outputs_root, &again.outputs_root));
    cr_assert(!gm_hash_equal(&first.outputs_root, &other.outputs_root));
    cr_assert_eq(hospital.site->budgets[0].ledger.count, 2);
    cr_assert_eq(first.has_trace, false);
    cr_assert_eq(first.diverged, false);
    gm_task_result_drop(hospital.executor, &first);
    gm_task_result_drop(hospital.executor, &again);
    gm_task_result_drop(hospital.executor, &other);
    hospital_close(&hospital);
    /* Repeating the task costs no privacy budget after a restart either. */
    hospital_open(&hospital, &folder, "a");
    step_run_expect(&hospital, 0, GM_OK, &again);
    cr_assert_eq(hospital.site->budgets[0].ledger.count, 2);
    gm_task_result_drop(hospital.executor, &again);
    hospital_close(&hospital);
    gm_folder_free(&folder);
}

/* Ten people clipped to a norm of 1, plus noise of deviation 1, keep every output below 20, even if
   one record has values so large that its gradient is not finite. */
Test(site, one_record_cannot_be_heard_above_the_others)
{
    static const float sizes[] = {1e30f, 3e38f, -3e38f};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct gm_folder folder = gm_folder_new();
        struct hospital hospital;
        struct gm_task_result result;
        hospital_data_write(&folder, "a", sizes[i]);
        hospital_dataset_add(&folder, "a", POLICY);
        hospital_open(&hospital, &folder, "a");
        for (uint32_t step = 0; step < 3; step++) {
            step_run_expect(&hospital, step, GM_OK, &result);
            cr_assert_lt(gradient_abs_max(&hospital, &result), 20);
            gm_task_result_drop(hospital.executor, &result);
        }
        hospital_close(&hospital);
        gm_folder_free(&folder);
    }
}

/* Stores a program that indexes a one-row table with a record's class, and so fails on records of
   class 1. Returns its hash. */
static struct gm_hash failing_program_store(struct hospital *hospital)
{
    const uint64_t one = 1, x_dims[2] = {1, HOSPITAL_INPUTS};
    const uint64_t value = gm_attr_from_f32(1);
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program;
    struct gm_buf bytes;
    struct gm_hash name;
    struct gm_error err = {0};
    const gm_value x =
        gm_builder_input(b, GM_SOURCE_DATA, "x", gm_tensor_desc_make(GM_DTYPE_F32, 2, x_dims));
    const gm_value y =
        gm_builder_input(b, GM_SOURCE_DATA, "y", gm_tensor_desc_make(GM_DTYPE_U32, 1, &one));
    const gm_value table = gm_builder_node(b, GM_OP_FILL, 0, NULL, &value, 2, x_dims);
    const gm_value row =
        gm_builder_node(b, GM_OP_EMBEDDING, 2, (gm_value[]){table, y}, NULL, 0, NULL);
    const gm_value both = gm_builder_node(b, GM_OP_ADD, 2, (gm_value[]){row, x}, NULL, 0, NULL);
    gm_builder_output(b, "loss", gm_builder_node(b, GM_OP_SUM, 1, &both, NULL, 0, NULL));
    gm_builder_output(b, "count", gm_builder_node(b, GM_OP_IOTA, 0, NULL, &one, 1, &one));
    gm_builder_output(b, "grad", both);
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    cr_assert_eq(gm_program_encode(program, &bytes), GM_OK);
    cr_assert_eq(gm_blob_store_put(hospital->store, gm_buf_view(&bytes), &name, &err), GM_OK, "%s",
                 err.text);
    gm_buf_fini(&bytes);
    gm_program_free(program);
    return name;
}

/* If a site reported that a program fails on some records, it would reveal who was sampled, or what
   their records hold. */
Test(site, a_record_that_a_program_fails_on_is_not_told)
{
    struct gm_folder folder = gm_folder_new();
    struct hospital hospital;
    struct gm_task_result result;
    struct gm_task task;
    struct gm_error err = {0};
    hospital_data_write(&folder, "a", 0);
    hospital_dataset_add(&folder, "a", POLICY);
    hospital_open(&hospital, &folder, "a");
    const struct gm_site_place place = hospital_place(&hospital);
    cr_assert_eq(gm_task_init(&task, 2), GM_OK);
    task.program = failing_program_store(&hospital);
    task.profile = GM_PROFILE_PRIVATE;
    task.iterations = 20;
    task.clip = 1;
    for (int i = 0; i < 2; i++) {
        task.inputs[i].kind = GM_TASK_INPUT_SLICE;
        task.inputs[i].slice = hospital.job.recipe.train[i];
    }
    cr_assert_eq(gm_site_run(hospital.site, &place, &task, &result, &err), GM_OK, "%s", err.text);
    gm_task_result_drop(hospital.executor, &result);
    /* A task that cannot run on any record is refused before it costs privacy budget. */
    task.inputs[1].slice.root = task.program;
    cr_assert_eq(gm_site_run(hospital.site, &place, &task, &result, &err), GM_INVALID);
    cr_assert_eq(hospital.site->budgets[0].ledger.count, 1);
    gm_task_fini(&task);
    hospital_close(&hospital);
    gm_folder_free(&folder);
}

Test(site, ten_records_are_one_person)
{
    struct gm_folder folder = gm_folder_new();
    struct hospital hospital;
    hospital_data_write(&folder, "a", 0);
    hospital_dataset_add(&folder, "a", POLICY);
    hospital_open(&hospital, &folder, "a");
    const struct gm_site_dataset *set = &hospital.site->sets[0];
    cr_assert_eq(set->people, HOSPITAL_PEOPLE);
    cr_assert_eq(set->first[1] - set->first[0], HOSPITAL_RECORDS);
    for (uint32_t p = 1; p < set->people; p++) {
        cr_assert_eq(set->first[p + 1] - set->first[p], 1);
        cr_assert_eq(set->order[set->first[p]], p + HOSPITAL_RECORDS - 1);
    }
    cr_assert_eq(gm_card_people_count(&set->card), HOSPITAL_PEOPLE);
    hospital_close(&hospital);
    gm_folder_free(&folder);
}

/* The same records, added under any number of names, draw on one privacy budget, which runs out. */
Test(site, the_same_records_under_other_names_have_one_budget)
{
    static const char *const names[] = {"a", "b", "c", "d"};
    struct gm_folder folder = gm_folder_new();
    struct hospital hospital;
    struct gm_task_result result;
    size_t spent = 0;
    for (int i = 0; i < 4; i++) {
        hospital_data_write(&folder, names[i], 0);
        hospital_dataset_add(&folder, names[i], POLICY);
    }
    for (int i = 0; i < 4; i++) {
        hospital_open(&hospital, &folder, names[i]);
        const struct gm_budget_log *ledger = &hospital.site->budgets[0].ledger;
        cr_assert_eq(hospital.site->budget_count, 1);
        cr_assert_eq(ledger->count, spent);
        for (uint32_t step = 0; i == 0 && gm_rdp_epsilon(&ledger->budget, 1e-5, 5) < 4.2; step++) {
            step_run_expect(&hospital, step, GM_OK, &result);
            gm_task_result_drop(hospital.executor, &result);
        }
        for (uint32_t step = 20; i > 0 && step < 30; step++) {
            struct gm_task task = hospital_task(&hospital, step);
            const struct gm_site_place place = hospital_place(&hospital);
            const enum gm_status status = gm_site_run(hospital.site, &place, &task, &result, NULL);
            gm_task_fini(&task);
            if (status == GM_REFUSED)
                break;
            gm_task_result_drop(hospital.executor, &result);
        }
        spent = ledger->count;
        cr_assert_le(gm_rdp_epsilon(&ledger->budget, 1e-5, 5), 5);
        if (i == 3)
            step_run_expect(&hospital, 40, GM_REFUSED, &result);
        hospital_close(&hospital);
    }
    gm_folder_free(&folder);
}

Test(site, a_policy_names_programs_and_how_many_people)
{
    static const char other[] =
        "{\"classes\": 2, \"epsilon\": 5, \"delta\": 1e-5, \"programs\": "
        "[\"00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff\"]}";
    static const char few[] = "{\"classes\": 2, \"epsilon\": 5, \"delta\": 1e-5, \"people\": 9}";
    static const char once[] = "{\"classes\": 2, \"epsilon\": 5, \"delta\": 1e-5, \"steps\": 1}";
    static const char *const policies[] = {other, few, once};
    for (int i = 0; i < 3; i++) {
        struct gm_folder folder = gm_folder_new();
        struct hospital hospital;
        struct gm_task_result result;
        hospital_data_write(&folder, "a", 0);
        hospital_dataset_add(&folder, "a", policies[i]);
        hospital_open(&hospital, &folder, "a");
        if (policies[i] == once) {
            step_run_expect(&hospital, 0, GM_OK, &result);
            gm_task_result_drop(hospital.executor, &result);
        }
        step_run_expect(&hospital, 1, GM_REFUSED, &result);
        cr_assert_eq(hospital.site->budgets[0].ledger.count, policies[i] == once ? 1 : 0);
        hospital_close(&hospital);
        gm_folder_free(&folder);
    }
}

Test(site, only_a_buyer_that_the_policy_names_is_served)
{
    char buyer[GM_KEY_HEX_SIZE];
    struct gm_folder folder = gm_folder_new();
    struct hospital hospital;
    hospital_data_write(&folder, "a", 0);
    hospital_dataset_add(&folder, "a", POLICY);
    hospital_open(&hospital, &folder, "a");
    struct gm_task task = hospital_task(&hospital, 0);
    cr_assert_eq(gm_site_buyer_check(hospital.site, &task, hospital_buyer(buyer), NULL), GM_OK);
    buyer[63] = buyer[63] == '0' ? '1' : '0';
    cr_assert_eq(gm_site_buyer_check(hospital.site, &task, buyer, NULL), GM_REFUSED);
    cr_assert_eq(gm_site_buyer_check(hospital.site, &task, "", NULL), GM_REFUSED);
    /* A trusted worker stands in for absent sites, whoever the buyer is. */
    cr_assert_eq(gm_site_buyer_check(NULL, &task, buyer, NULL), GM_OK);
    gm_task_fini(&task);
    hospital_close(&hospital);
    gm_folder_free(&folder);
}

/* ---- rounds of several local steps ---- */

static const char ROUNDS[] = ", \"rounds\": {\"local_steps\": 3, \"lr\": 0.5, \"mu\": 0.1}";

Test(site, each_step_of_a_round_is_paid_for)
{
    struct gm_folder folder = gm_folder_new();
    struct hospital hospital;
    struct gm_task_result first, again;
    hospital_data_write(&folder, "a", 0);
    hospital_dataset_add(&folder, "a", POLICY);
    hospital_open_with(&hospital, &folder, "a", ROUNDS);
    step_run_expect(&hospital, 0, GM_OK, &first);
    cr_assert_eq(hospital.site->budgets[0].ledger.count, 3);
    cr_assert_gt(gradient_abs_max(&hospital, &first), 0);
    step_run_expect(&hospital, 0, GM_OK, &again);
    cr_assert_eq(hospital.site->budgets[0].ledger.count, 3);
    cr_assert(gm_hash_equal(&first.outputs_root, &again.outputs_root));
    cr_assert_eq(first.flops, 3 * 10 * gm_program_flops(hospital.job.programs.gradient));
    gm_task_result_drop(hospital.executor, &first);
    gm_task_result_drop(hospital.executor, &again);
    hospital_close(&hospital);
    gm_folder_free(&folder);
}

Test(site, a_round_that_the_policy_does_not_cover_costs_nothing)
{
    static const char few[] = "{\"classes\": 2, \"epsilon\": 5, \"delta\": 1e-5, \"steps\": 2}";
    struct gm_folder folder = gm_folder_new();
    struct hospital hospital;
    struct gm_task_result result;
    hospital_data_write(&folder, "a", 0);
    hospital_dataset_add(&folder, "a", few);
    hospital_open_with(&hospital, &folder, "a", ROUNDS);
    step_run_expect(&hospital, 0, GM_REFUSED, &result);
    cr_assert_eq(hospital.site->budgets[0].ledger.count, 0);
    hospital_close(&hospital);
    gm_folder_free(&folder);
}

/* ---- records that are appended to a table ---- */

static const char TABLE_POLICY[] =
    "{\"classes\": 2, \"epsilon\": 5, \"delta\": 1e-5, \"person\": \"machine\", \"columns\": "
    "{\"a\": [0, 10], \"b\": [0, 10], \"c\": [0, 10], \"d\": [0, 10]}}";

static void table_write(const struct gm_folder *folder, const char *name)
{
    char text[4096] = "machine,a,b,c,d,target\n";
    size_t length = strlen(text);
    for (int i = 0; i < HOSPITAL_PEOPLE; i++)
        length += (size_t)snprintf(text + length, sizeof text - length, "m%d,%d,2,3,4,%d\n", i,
                                   i % 10, i % 2);
    gm_folder_write(folder, name, text, length);
}

static void message_count(void *ctx, const char *text)
{
    (void)text;
    (*(int *)ctx)++;
}

/* Appends records to the dataset "a", like `cat lines | gradmill data add a - --follow`. */
static struct gm_site_followed records_append(const struct gm_folder *folder, const char *lines,
                                              int *told)
{
    int ends[2];
    char path[32];
    struct gm_site_followed followed;
    struct gm_error err = {0};
    cr_assert_eq(pipe(ends), 0);
    cr_assert_eq(write(ends[1], lines, strlen(lines)), (ssize_t)strlen(lines));
    cr_assert_eq(close(ends[1]), 0);
    (void)snprintf(path, sizeof path, "/dev/fd/%d", ends[0]);
    cr_assert_eq(gm_site_table_follow(gm_folder_path(folder, "worker/private"), "a", path,
                                      message_count, told, &followed, &err),
                 GM_OK, "%s", err.text);
    (void)close(ends[0]);
    return followed;
}

Test(site, later_records_join_those_of_people_who_are_known)
{
    struct gm_folder folder = gm_folder_new();
    struct hospital hospital;
    struct gm_task_result before, again;
    struct gm_site_appended joined;
    struct gm_error err = {0};
    int told = 0;
    table_write(&folder, "a");
    hospital_dataset_add(&folder, "a", TABLE_POLICY);
    hospital_open(&hospital, &folder, "a");
    const struct gm_site_dataset *set = &hospital.site->sets[0];
    step_run_expect(&hospital, 0, GM_OK, &before);
    /* Append records while the site is open. */
    const struct gm_site_followed followed = records_append(
        &folder,
        "m3,1,1,1,1,0\r\"m3\n\",2,2,2,2,1\r\nstranger,1,1,1,1,0\nm4,\"1,1,1,1,0\nm5,9,9,9,9,1",
        &told);
    cr_assert_eq(followed.joined, 3);
    cr_assert_eq(followed.strange, 1);
    cr_assert_eq(followed.wrong, 1);
    cr_assert_eq(told, 2);
    cr_assert_eq(gm_site_appended_read(set->folder, &set->card.commitment, set->people,
                                       HOSPITAL_INPUTS, UINT64_MAX, &joined, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(joined.count, 3);
    cr_assert_eq(joined.first[4] - joined.first[3], 2);
    cr_assert_eq(joined.first[6] - joined.first[5], 1);
    gm_site_appended_fini(&joined);
    /* Repeating the earlier task gives the same result, so it does not reveal that records were
       added. */
    step_run_expect(&hospital, 0, GM_OK, &again);
    cr_assert(gm_hash_equal(&before.outputs_root, &again.outputs_root));
    cr_assert_eq(hospital.site->budgets[0].ledger.count, 1);
    gm_task_result_drop(hospital.executor, &before);
    gm_task_result_drop(hospital.executor, &again);
    hospital_close(&hospital);
    gm_folder_free(&folder);
}

/* Runs step 1 on a freshly opened site, and stores the result's hash in `out`. Returns how many
   steps the privacy budget has been charged for. */
static size_t step_run_after_restart(const struct gm_folder *folder, struct gm_hash *out)
{
    struct hospital hospital;
    struct gm_task_result result;
    hospital_open(&hospital, folder, "a");
    step_run_expect(&hospital, 1, GM_OK, &result);
    const size_t paid = hospital.site->budgets[0].ledger.count;
    *out = result.outputs_root;
    gm_task_result_drop(hospital.executor, &result);
    hospital_close(&hospital);
    return paid;
}

Test(site, a_step_keeps_its_records_and_others_never_get_its_noise)
{
    enum { NONE_JOINED_BYTES = 40 };
    struct gm_folder folder = gm_folder_new();
    struct gm_hash first, again, other;
    int told = 0;
    table_write(&folder, "a");
    hospital_dataset_add(&folder, "a", TABLE_POLICY);
    cr_assert_eq(records_append(&folder, "m3,1,1,1,1,0\n", &told).joined, 1);
    cr_assert_eq(step_run_after_restart(&folder, &first), 1);
    cr_assert_eq(records_append(&folder, "m4,1,1,1,1,0\n", &told).joined, 1);
    cr_assert_eq(step_run_after_restart(&folder, &again), 1);
    cr_assert(gm_hash_equal(&first, &again));
    /* The appended record is lost, as in a disk failure, and a different one takes its place. */
    cr_assert_eq(
        truncate(gm_folder_path(&folder, "worker/private/sets/a/joined"), NONE_JOINED_BYTES), 0);
    cr_assert_eq(records_append(&folder, "m3,9,9,9,9,1\n", &told).joined, 1);
    cr_assert_eq(step_run_after_restart(&folder, &other), 2);
    cr_assert(!gm_hash_equal(&first, &other));
    gm_folder_free(&folder);
}

/* A step's name in the budget's log is keyed with a secret, because the log's witness may know the
   task and could otherwise try every count of appended records. */
Test(site, the_name_of_a_step_tells_its_count_to_the_site_alone)
{
    static const struct gm_site_dataset set = {.secret = {1}}, guessed = {.secret = {2}};
    const struct gm_hash asked = {{3}}, never = {{4}};
    const struct gm_site_appended none = {.count = 0};
    struct gm_spending entry = {.step = gm_site_step_name(&set, &asked, &none)};
    const struct gm_budget_log ledger = {.entries = &entry, .count = 1};
    cr_assert_eq(gm_site_step_appended_count(&set, &asked, &ledger), 0);
    cr_assert_eq(gm_site_step_appended_count(&set, &never, &ledger), UINT64_MAX);
    cr_assert_gt(gm_site_step_appended_count(&guessed, &asked, &ledger), UINT32_MAX);
    const struct gm_hash guess = gm_site_step_name(&guessed, &asked, &none);
    cr_assert(!gm_hash_equal(&guess, &entry.step));
}

Test(site, what_joined_a_data_set_goes_when_it_is_added_anew)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_site_dataset set;
    struct gm_site_appended joined;
    struct gm_error err = {0};
    int told = 0;
    table_write(&folder, "a");
    hospital_dataset_add(&folder, "a", TABLE_POLICY);
    cr_assert_eq(records_append(&folder, "m3,1,1,1,1,0\n", &told).joined, 1);
    hospital_dataset_add(&folder, "a", TABLE_POLICY);
    cr_assert_eq(
        gm_site_dataset_open(gm_folder_path(&folder, "worker/private"), "a", NULL, &set, &err),
        GM_OK, "%s", err.text);
    cr_assert_eq(gm_site_appended_read(set.folder, &set.card.commitment, HOSPITAL_PEOPLE,
                                       HOSPITAL_INPUTS, UINT64_MAX, &joined, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(joined.count, 0);
    gm_site_appended_fini(&joined);
    gm_site_dataset_close(&set);
    gm_folder_free(&folder);
}

/* ---- the witness that co-signs the privacy budget's log ---- */

/* Co-signs the checkpoint of the budget's log, as `gradmill log witness` does. */
static void witness_sign(const struct gm_folder *folder, const struct gm_key *key,
                         const struct gm_vkey *vkey)
{
    struct gm_buf note;
    struct gm_vkey log;
    struct gm_bytes text;
    struct gm_checkpoint checkpoint;
    struct gm_error err = {0};
    const char *dir = gm_folder_path(folder, "worker/private/budgets/people/public");
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    cr_assert_eq(gm_tlog_vkey_read(dir, &log, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_tlog_checkpoint_read(dir, &log, &note, &checkpoint, &err), GM_OK, "%s",
                 err.text);
    cr_assert_eq(gm_note_open(gm_buf_view(&note), &log, &text, NULL, &err), GM_OK, "%s", err.text);
    char copy[GM_NOTE_TEXT_MAX];
    memcpy(copy, text.data, text.size_bytes);
    gm_note_sign(&note, (struct gm_bytes){(const uint8_t *)copy, text.size_bytes}, vkey, key, 1);
    gm_folder_write(folder, "seen", note.data, note.size_bytes);
    gm_buf_fini(&note);
}

static void folder_copy(const struct gm_folder *folder, const char *from, const char *to)
{
    char command[4 * GM_FOLDER_PATH_SIZE];
    (void)snprintf(command, sizeof command, "rm -rf '%s' && cp -r '%s' '%s'",
                   gm_folder_path(folder, to), gm_folder_path(folder, from),
                   gm_folder_path(folder, to));
    cr_assert_eq(system(command), 0);
}

Test(site, a_restored_backup_does_not_give_the_budget_back)
{
    struct gm_folder folder = gm_folder_new();
    struct gm_key key;
    struct gm_vkey vkey;
    char text[GM_VKEY_TEXT_SIZE], path[GM_FOLDER_PATH_SIZE];
    struct gm_budget_log ledger;
    struct gm_error err = {0};
    const uint8_t seed[GM_KEY_SIZE] = {5};
    const struct gm_spending spending = {.step = {{1}}, .cost = {0.1, 1, 0}, .unix_s = 1};
    const struct gm_spending second = {.step = {{2}}, .cost = {0.1, 1, 0}, .unix_s = 1};
    static const char budget[] = "worker/private/budgets/people";
    gm_key_from_seed(&key, seed);
    gm_vkey_make_named(&vkey, GM_VKEY_WITNESS, &key.public_key);
    (void)gm_vkey_text(text, &vkey);
    (void)snprintf(path, sizeof path, "%s", gm_folder_path(&folder, "seen"));
    cr_assert_eq(gm_budget_log_open(&ledger, gm_folder_path(&folder, budget), true, &err), GM_OK,
                 "%s", err.text);
    cr_assert_eq(gm_budget_log_witness_check(&ledger, text, path, &err),
                 GM_BUSY); /* The witness has not signed anything yet. */
    cr_assert_eq(gm_budget_log_add(&ledger, &spending, 1, &err), GM_OK, "%s", err.text);
    witness_sign(&folder, &key, &vkey);
    cr_assert_eq(gm_budget_log_witness_check(&ledger, text, path, &err), GM_OK, "%s", err.text);
    folder_copy(&folder, budget, "backup");
    cr_assert_eq(gm_budget_log_add(&ledger, &second, 1, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_budget_log_witness_check(&ledger, text, path, &err), GM_BUSY);
    witness_sign(&folder, &key, &vkey);
    cr_assert_eq(gm_budget_log_witness_check(&ledger, text, path, &err), GM_OK, "%s", err.text);
    gm_budget_log_close(&ledger);

    folder_copy(&folder, "backup", budget);
    cr_assert_eq(gm_budget_log_open(&ledger, gm_folder_path(&folder, budget), true, &err), GM_OK,
                 "%s", err.text);
    cr_assert_eq(ledger.count, 1);
    cr_assert_eq(gm_budget_log_witness_check(&ledger, text, path, &err), GM_UNTRUSTED);
    /* The witness's signature of a different history is not accepted either. */
    cr_assert_eq(gm_budget_log_add(&ledger, &spending, 1, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_budget_log_witness_check(&ledger, text, path, &err), GM_UNTRUSTED);
    gm_budget_log_close(&ledger);
    gm_folder_free(&folder);
}
