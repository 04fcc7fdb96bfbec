/* Tests how a worker caches frozen weights on its disk, for later jobs and restarts, and fetches
   them again if they are damaged or lost. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "depot.h"
#include "gm_folder.h"
#include "roles/inputs/market_source.h"

/* A test weight takes 1.4 MB in its tiled layout, which is two pieces of a transfer. */
enum { SIDE = 600, PIECES = 2 };
enum { PATIENCE_MS = 60000, LARGE_BYTES = 5 * GM_BLOB_PIECE_BYTES + 12345 };

struct way {
    struct depot depot;
    struct gm_client *client;
    struct gm_transfer transfer;
};

static void connection_open(struct way *way)
{
    way->client = depot_client(&way->depot, "");
    way->transfer = (struct gm_transfer){
        .client = way->client, .patience_ms = PATIENCE_MS, .stop = &way->depot.stop};
}

static void connection_close(struct way *way)
{
    gm_client_close(way->client);
    depot_close(&way->depot);
}

/* Stands for one run of a worker's process. Its cache stays in the folder for the next. */
struct process {
    struct gm_blob_store *store;
    struct gm_data_sets sets;
    struct gm_market_source market;
};

static void process_begin(struct process *process, struct way *way, const struct gm_folder *folder)
{
    struct gm_error err = {.status = GM_OK};
    cr_assert_eq(gm_blob_store_open(folder->path, 0, &process->store, &err), GM_OK);
    cr_assert_eq(gm_data_sets_init(&process->sets, process->store, &err), GM_OK);
    gm_market_source_init(&process->market, &way->transfer, &process->sets, 64 << 20);
}

static void process_end(struct process *process)
{
    gm_market_source_fini(&process->market);
    gm_data_sets_fini(&process->sets);
    gm_blob_store_close(process->store);
}

static float weight_at(uint32_t number, uint32_t i)
{
    return (float)(i * 7 % 1009 + number);
}

static struct gm_hash weight_blob_store(struct way *way, uint32_t number, struct gm_input *input)
{
    static float data[SIDE * SIDE];
    *input = (struct gm_input){
        .source = GM_SOURCE_TENSOR, .frozen = true, .desc = shape_f32(SIDE, SIDE), .name = "w"};
    for (uint32_t i = 0; i < SIDE * SIDE; i++)
        data[i] = weight_at(number, i);
    return blobs_put_tensor(&way->depot.blobs, &input->desc, data);
}

/* Reads weight `number`, and returns how many pieces were downloaded for it. */
static uint64_t weight_pieces_downloaded(struct process *process, struct way *way, uint32_t number)
{
    static float data[SIDE * SIDE];
    struct gm_error err = {.status = GM_OK};
    struct gm_input input;
    const struct gm_hash root = weight_blob_store(way, number, &input);
    const uint64_t before = way->depot.pieces_given;
    struct gm_task_source source = gm_market_source_view(&process->market);
    cr_assert_eq(source.announce(source.ctx, NULL, 0, &err), GM_OK);
    const struct gm_tensor_sink sink = gm_tensor_sink_memory(data);
    cr_assert_eq(source.frozen(source.ctx, &input, &root, &sink, &err), GM_OK, "%s", err.text);
    for (uint32_t i = 0; i < SIDE * SIDE; i++)
        cr_assert_eq(data[i], weight_at(number, i));
    return way->depot.pieces_given - before;
}

/* Corrupts or removes a cached weight's file, as a failing disk might. */
static void weight_file_damage(struct way *way, const struct gm_folder *folder, uint32_t number,
                               bool remove_it)
{
    struct gm_input input;
    char hex[GM_HASH_HEX_SIZE];
    const struct gm_hash root = weight_blob_store(way, number, &input);
    const char *path = gm_folder_path(folder, gm_hash_hex(hex, &root));
    FILE *file = fopen(path, "r+b");
    cr_assert_not_null(file, "%s", path);
    cr_assert_eq(fseek(file, 1234567, SEEK_SET), 0);
    cr_assert_eq(fputc('x', file), 'x');
    cr_assert_eq(fclose(file), 0);
    if (remove_it)
        cr_assert_eq(remove(path), 0);
}

Test(source, frozen_weights_come_once_and_again_only_when_the_disk_lost_them)
{
    static struct way way;
    static struct process process;
    struct gm_folder folder = gm_folder_new();
    depot_open(&way.depot);
    connection_open(&way);
    process_begin(&process, &way, &folder);
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 0), PIECES);
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 1), PIECES);
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 0), 0, "the next job on the same model");
    weight_file_damage(&way, &folder, 1, false);
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 1), PIECES,
                 "changed while the worker runs");
    weight_file_damage(&way, &folder, 0, true);
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 0), PIECES,
                 "removed while the worker runs");
    process_end(&process);

    process_begin(&process, &way, &folder);
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 0), 0, "the next process");
    process_end(&process);
    weight_file_damage(&way, &folder, 0, false);
    weight_file_damage(&way, &folder, 1, true);
    process_begin(&process, &way, &folder);
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 0), PIECES,
                 "changed between two processes");
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 1), PIECES, "removed between them");
    process_end(&process);
    connection_close(&way);
    gm_folder_free(&folder);
}

Test(source, half_of_a_weight_is_not_fetched_again_by_the_next_process)
{
    static struct way way;
    static struct process process;
    struct gm_error err;
    uint8_t byte;
    struct gm_folder folder = gm_folder_new();
    depot_open(&way.depot);
    const struct gm_hash large = depot_blob(&way.depot.blobs, LARGE_BYTES, 1);
    connection_open(&way);
    process_begin(&process, &way, &folder);
    /* Stop the download after the Merkle tree and two pieces. */
    way.depot.stop_at = way.depot.heard + 4;
    cr_assert_eq(gm_data_sets_read(&process.sets, &way.transfer, &large, GM_CACHED_DATASET, 0,
                                   &byte, 1, &err),
                 GM_CANCELLED);
    cr_assert_eq(way.depot.pieces_given, 2);
    process_end(&process);
    way.depot.stop_at = 0;
    atomic_store(&way.depot.stop, false);
    process_begin(&process, &way, &folder);
    cr_assert_eq(gm_data_sets_read(&process.sets, &way.transfer, &large, GM_CACHED_DATASET, 0,
                                   &byte, 1, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(way.depot.pieces_given, 6, "each came once");
    process_end(&process);
    connection_close(&way);
    gm_folder_free(&folder);
}

static bool model_read(void *ctx, const struct gm_input *input, const struct gm_hash *root,
                       const struct gm_tensor_sink *sink)
{
    static float values[SIDE * SIDE];
    uint32_t *asked = ctx;
    (void)root;
    ++*asked;
    for (uint32_t i = 0; i < SIDE * SIDE; i++)
        values[i] = weight_at(5, i);
    cr_assert_eq(sink->write(sink->ctx, 0, values, sizeof values, NULL), GM_OK);
    return strcmp(input->name, "w") == 0 && *asked > 1;
}

Test(source, who_has_the_model_fetches_nothing_of_it)
{
    static struct way way;
    static struct process process;
    uint32_t asked = 0;
    struct gm_folder folder = gm_folder_new();
    depot_open(&way.depot);
    connection_open(&way);
    process_begin(&process, &way, &folder);
    process.market.models = (struct gm_source_models){model_read, &asked};
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 4), PIECES, "it is another model");
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 5), 0);
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 4), 0);
    cr_assert_eq(asked, 2, "what was fetched is not looked for");
    process_end(&process);
    connection_close(&way);
    gm_folder_free(&folder);
}

enum { DAY_S = 24 * 3600, BEGUN_S = 1000 * DAY_S };

static enum gm_status dataset_read(struct process *process, const struct gm_hash *root)
{
    struct gm_error err;
    uint8_t byte;
    const struct gm_task_source source = gm_market_source_view(&process->market);
    return source.data(source.ctx, root, 0, &byte, 1, &err);
}

Test(source, after_a_week_without_use_only_bases_are_left)
{
    static struct way way;
    static struct process process;
    struct gm_folder folder = gm_folder_new();
    struct gm_hash stray;
    struct gm_input input;
    depot_open(&way.depot);
    const struct gm_hash whole = depot_blob(&way.depot.blobs, 1000, 1);
    const struct gm_hash half = depot_blob(&way.depot.blobs, LARGE_BYTES, 2);
    const struct gm_hash base = weight_blob_store(&way, 0, &input);
    connection_open(&way);
    process_begin(&process, &way, &folder);
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 0), PIECES);
    const uint64_t base_bytes = gm_blob_store_used_bytes(process.store);
    cr_assert_eq(dataset_read(&process, &whole), GM_OK);
    way.depot.stop_at = way.depot.heard + 4;
    cr_assert_eq(dataset_read(&process, &half), GM_CANCELLED);
    /* An earlier release has left this blob, of which no note tells. */
    cr_assert_eq(gm_blob_store_put(process.store, gm_message_text("rows"), &stray, NULL), GM_OK);
    const uint64_t all_bytes = gm_blob_store_used_bytes(process.store);
    gm_data_sets_expire(&process.sets, BEGUN_S);
    gm_data_sets_notes_save(&process.sets, gm_folder_path(&folder, "notes"));
    process_end(&process);

    process_begin(&process, &way, &folder);
    gm_data_sets_notes_load(&process.sets, gm_folder_path(&folder, "notes"));
    gm_data_sets_expire(&process.sets, BEGUN_S + 7 * DAY_S - 1);
    cr_assert_eq(gm_blob_store_used_bytes(process.store), all_bytes);
    gm_data_sets_expire(&process.sets, BEGUN_S + 7 * DAY_S);
    cr_assert_eq(gm_blob_store_used_bytes(process.store), base_bytes + strlen("rows"));
    gm_data_sets_expire(&process.sets, BEGUN_S + 14 * DAY_S);
    cr_assert_eq(gm_blob_store_used_bytes(process.store), base_bytes);
    cr_assert(gm_data_sets_have(&process.sets, &base));
    process_end(&process);
    connection_close(&way);
    gm_folder_free(&folder);
}

Test(source, the_brokers_word_deletes_only_a_dataset_that_was_not_read_since_the_question)
{
    static struct way way;
    static struct process process;
    struct gm_folder folder = gm_folder_new();
    struct gm_data_sets *sets = &process.sets;
    struct gm_hash idle[4];
    struct gm_input input;
    depot_open(&way.depot);
    const struct gm_hash rows = depot_blob(&way.depot.blobs, 1000, 1);
    const struct gm_hash base = weight_blob_store(&way, 0, &input);
    connection_open(&way);
    process_begin(&process, &way, &folder);
    cr_assert_eq(weight_pieces_downloaded(&process, &way, 0), PIECES);
    cr_assert_eq(dataset_read(&process, &rows), GM_OK);
    const uint64_t now_s = BEGUN_S + DAY_S;
    gm_data_sets_expire(sets, BEGUN_S);
    cr_assert_eq(gm_data_sets_idle_list(sets, now_s - 2 * DAY_S, now_s, idle, 4), 0, "just read");
    cr_assert_eq(gm_data_sets_idle_list(sets, now_s - 1, now_s, idle, 4), 1);
    cr_assert(gm_hash_equal(idle, &rows));
    cr_assert_eq(gm_data_sets_idle_list(sets, now_s - 1, now_s, idle, 4), 0, "just asked");
    cr_assert_eq(dataset_read(&process, &rows), GM_OK);
    gm_data_sets_idle_drop(sets, &rows);
    gm_data_sets_idle_drop(sets, &base);
    cr_assert(gm_data_sets_have(sets, &rows) && gm_data_sets_have(sets, &base));
    gm_data_sets_expire(sets, now_s);
    cr_assert_eq(gm_data_sets_idle_list(sets, now_s, now_s, idle, 4), 1);
    gm_data_sets_idle_drop(sets, &rows);
    cr_assert(!gm_blob_store_has(process.store, &rows, NULL));
    process_end(&process);
    connection_close(&way);
    gm_folder_free(&folder);
}
