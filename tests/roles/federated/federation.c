#include "federation.h"

#include "gm_test.h"
#include "roles/federated/dataset/dataset.h"

static const char *const WORKERS[SITES] = {"worker0", "worker1", "worker2"};

const char *federation_path(const struct federation *f, int site, const char *name)
{
    char path[128];
    (void)snprintf(path, sizeof path, "%s/private/%s", WORKERS[site], name);
    return gm_folder_path(&f->folder, path);
}

void federation_dataset_add(struct federation *f, int site, const char *name, int strangers,
                            const char *more, char card[static GM_CARD_TEXT_SIZE])
{
    char policy[2048] = "{\"epsilon\": 20, \"delta\": 1e-5, \"classes\": 2, \"peers\": [";
    char hex[GM_KEY_HEX_SIZE];
    size_t length = strlen(policy);
    for (int i = 1; i < SITES + strangers; i++) {
        const uint8_t seed[GM_KEY_SIZE] = {(uint8_t)i};
        struct gm_key key;
        gm_key_from_seed(&key, seed);
        if (i < SITES)
            cr_assert_eq(
                gm_site_key_load(federation_path(f, (site + i) % SITES, ""), &key, &f->err), GM_OK,
                "%s", f->err.text);
        length += (size_t)snprintf(policy + length, sizeof policy - length, "%s\"%s\"",
                                   i > 1 ? ", " : "", gm_key_public_hex(hex, &key.public_key));
    }
    (void)snprintf(policy + length, sizeof policy - length, "]%s}", more);
    hospital_data_write(&f->folder, name, 1);
    hospital_dataset_add_at(&f->folder, WORKERS[site], name, policy, card);
}

void federation_restart(struct federation *f)
{
    for (int i = 0; i < SITES; i++) {
        gm_site_close(f->sites[i]);
        cr_assert_eq(gm_site_open(gm_folder_path(&f->folder, WORKERS[i]), &f->sites[i], &f->err),
                     GM_OK, "%s", f->err.text);
    }
}

void federation_open(struct federation *f, const char *more)
{
    *f = (struct federation){.folder = gm_folder_new()};
    for (int i = 0; i < SITES; i++)
        federation_dataset_add(f, i, "a", 0, more, f->cards[i]);
    hospital_open_sets(&f->house, &f->folder, f->cards, SITES,
                       ", \"rounds\": {\"local_steps\": 2, \"lr\": 0.5, \"combine\": \"secure\"}");
    federation_restart(f);
}

void federation_close(struct federation *f)
{
    for (int i = 0; i < SITES; i++) {
        gm_task_result_drop(f->house.executor, &f->hidden[i]);
        gm_task_result_drop(f->house.executor, &f->help[i]);
        gm_site_close(f->sites[i]);
    }
    hospital_close(&f->house);
    gm_folder_free(&f->folder);
}

/* Builds the task `id`, passing the hashes of its inputs in the order that gm_graph_task()
   expects. */
static struct gm_task task_of(const struct federation *f, struct gm_task_id id)
{
    const struct gm_recipe *recipe = &f->house.job.recipe;
    struct gm_hash roots[64];
    struct gm_task task;
    size_t count = 0;
    for (int i = 0; i < SITES && id.level > 0; i++) {
        const uint32_t each = id.kind == GM_TASK_REDUCE ? f->hidden[i].output_count : 1;
        for (uint32_t j = 0; j < each; j++)
            roots[count++] = f->hidden[i].outputs[j].root;
    }
    for (int i = 0; i < SITES && id.kind == GM_TASK_REDUCE; i++)
        roots[count++] = f->help[i].outputs[0].root;
    for (uint32_t i = 0; i < recipe->param_count && id.kind == GM_TASK_GRADIENT; i++)
        roots[count++] = f->house.weights.outputs[i].root;
    cr_assert_eq(gm_graph_task(recipe, &f->house.job.programs, id, roots, count, &task), GM_OK);
    return task;
}

struct gm_task federation_task(const struct federation *f, uint32_t step, uint32_t level,
                               uint32_t site)
{
    return task_of(f, (struct gm_task_id){GM_TASK_GRADIENT, step, level, site});
}

/* The task is encoded and decoded first, as it would be between processes. */
enum gm_status federation_task_run(struct federation *f, struct gm_site *site, struct gm_task task,
                                   struct gm_task_result *out)
{
    const struct gm_site_place place = hospital_place(&f->house);
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_TASK_ENCODED_MAX);
    cr_assert_eq(gm_task_encode(&task, &bytes), GM_OK);
    gm_task_fini(&task);
    cr_assert_eq(gm_task_decode(gm_buf_view(&bytes), &task, &f->err), GM_OK, "%s", f->err.text);
    gm_buf_fini(&bytes);
    gm_task_result_drop(f->house.executor, out);
    const enum gm_status status = gm_site_run(site, &place, &task, out, &f->err);
    gm_task_fini(&task);
    return status;
}

void federation_level_run(struct federation *f, uint32_t step, uint32_t level, unsigned come)
{
    for (uint32_t i = 0; i < SITES; i++)
        cr_assert_eq(federation_task_run(f, come >> i & 1 ? f->sites[i] : NULL,
                                         federation_task(f, step, level, i),
                                         level == 0 ? &f->hidden[i] : &f->help[i]),
                     GM_OK, "%s", f->err.text);
}

void federation_outputs_read(const struct federation *f, const struct gm_task_output *outputs,
                             uint32_t count, void *out, size_t size_bytes)
{
    struct gm_error err = {0};
    size_t at = 0;
    for (uint32_t i = 0; i < count; i++) {
        const size_t next = at + gm_tensor_size_bytes(&outputs[i].desc);
        cr_assert_le(next, size_bytes);
        cr_assert_eq(gm_executor_get(f->house.executor, &outputs[i].root, &outputs[i].desc,
                                     (uint8_t *)out + at, &err),
                     GM_OK, "%s", err.text);
        at = next;
    }
    cr_assert_eq(at, size_bytes);
}

uint32_t federation_sum(struct federation *f, uint32_t step, float out[static WEIGHTS])
{
    const struct gm_task_id take = {GM_TASK_REDUCE, step, 1, 0};
    struct gm_task_result sum = {.output_count = 0};
    uint32_t people = 0;
    cr_assert_eq(federation_task_run(f, NULL, task_of(f, take), &sum), GM_OK, "%s", f->err.text);
    federation_outputs_read(f, &sum.outputs[GM_OUTPUT_COUNT], 1, &people, sizeof people);
    federation_outputs_read(f, &sum.outputs[GM_OUTPUT_GRADIENTS],
                            sum.output_count - GM_OUTPUT_GRADIENTS, out, WEIGHTS * sizeof *out);
    gm_task_result_drop(f->house.executor, &sum);
    return people;
}
