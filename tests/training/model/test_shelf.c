/* Tests that weights which are already on the machine are found, by name and Merkle root, in
   Hugging Face's cache. There each snapshot has symbolic links into a folder of files named by
   their hashes. */
#include "gm_test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "foundations/tensors/tensor.h"
#include "foundations/trust/merkle/root.h"
#include "gm_folder.h"
#include "training/model/local_weights.h"
#include "training/model/safetensors/safetensors.h"

enum { ROWS = 40, COLUMNS = 24 };

struct shelf {
    struct gm_folder folder;
    char weights[GM_FOLDER_PATH_SIZE];
    uint16_t half[ROWS][COLUMNS];
    float norm[COLUMNS];
    struct gm_input wanted[2]; /* The first tensor is in bfloat16, and the second in float32. */
    struct gm_hash roots[2];
};

static struct gm_input input_make(const char *name, enum gm_dtype dtype, uint32_t rank)
{
    const uint64_t dims[] = {rank == 2 ? ROWS : COLUMNS, COLUMNS};
    struct gm_input input = {
        .source = GM_SOURCE_TENSOR, .frozen = true, .desc = gm_tensor_desc_make(dtype, rank, dims)};
    snprintf(input.name, sizeof input.name, "%s", name);
    return input;
}

static void tensor_root_compute(const struct gm_input *input, const void *data, struct gm_hash *out)
{
    struct gm_tile_layout layout;
    cr_assert_eq(gm_tensor_layout(&input->desc, &layout, NULL), GM_OK);
    *out = gm_tensor_root(&layout, data);
}

/* Creates a Hugging Face cache with this layout:
   hub/models--org--name/{blobs/HASH, snapshots/REVISION/model.safetensors -> ../../blobs/HASH} */
static void hub_cache_make(struct shelf *shelf)
{
    char command[3 * GM_FOLDER_PATH_SIZE];
    const struct gm_safetensors_item items[] = {
        {"layers.0.norm.weight", gm_tensor_desc_make(GM_DTYPE_F32, 1, (uint64_t[]){COLUMNS})},
        {"layers.0.up.weight", gm_tensor_desc_make(GM_DTYPE_BF16, 2, (uint64_t[]){ROWS, COLUMNS})}};
    shelf->folder = gm_folder_new();
    for (size_t i = 0; i < ROWS * COLUMNS; i++)
        shelf->half[i / COLUMNS][i % COLUMNS] = (uint16_t)(0x3f00 + i);
    for (size_t i = 0; i < COLUMNS; i++)
        shelf->norm[i] = (float)i;
    snprintf(shelf->weights, sizeof shelf->weights, "%s",
             gm_folder_path(&shelf->folder, "hub/models--org--name/blobs/0123"));
    snprintf(command, sizeof command,
             "cd %s && mkdir -p hub/models--org--name/blobs hub/models--org--name/snapshots/77 &&"
             " ln -s ../../blobs/0123 hub/models--org--name/snapshots/77/model.safetensors",
             gm_folder_path(&shelf->folder, ""));
    cr_assert_eq(system(command), 0);
    cr_assert_eq(gm_safetensors_write(shelf->weights, 2, items,
                                      (const void *[]){shelf->norm, shelf->half}, NULL),
                 GM_OK);
    shelf->wanted[0] = input_make("model.layers.0.up.weight", GM_DTYPE_BF16, 2);
    shelf->wanted[1] = input_make("layers.0.norm.weight", GM_DTYPE_F32, 1);
    tensor_root_compute(&shelf->wanted[0], shelf->half, &shelf->roots[0]);
    tensor_root_compute(&shelf->wanted[1], shelf->norm, &shelf->roots[1]);
}

static bool is_found_locally(const char *folder, const struct gm_input *input,
                             const struct gm_hash *root, const void *wanted)
{
    static uint8_t data[ROWS * COLUMNS * 4];
    memset(data, 0, sizeof data);
    const struct gm_tensor_sink sink = gm_tensor_sink_memory(data);
    const bool there = gm_local_weights_read(folder, input, root, &sink);
    if (there)
        cr_assert_eq(memcmp(data, wanted, gm_tensor_size_bytes(&input->desc)), 0);
    return there;
}

Test(shelf, weights_are_found_in_the_cache_and_in_a_folder_of_ones_own)
{
    struct shelf shelf;
    hub_cache_make(&shelf);
    const void *data[] = {shelf.half, shelf.norm};
    setenv("HF_HUB_CACHE", gm_folder_path(&shelf.folder, "nothing"), 1);
    for (int i = 0; i < 2; i++) {
        cr_assert_not(is_found_locally(NULL, &shelf.wanted[i], &shelf.roots[i], data[i]));
        cr_assert(is_found_locally(gm_folder_path(&shelf.folder, "hub"), &shelf.wanted[i],
                                   &shelf.roots[i], data[i]));
        cr_assert(is_found_locally(gm_folder_path(&shelf.folder, "hub/models--org--name/snapshots"),
                                   &shelf.wanted[i], &shelf.roots[i], data[i]));
    }
    setenv("HF_HUB_CACHE", gm_folder_path(&shelf.folder, "hub"), 1);
    for (int i = 0; i < 2; i++)
        cr_assert(is_found_locally(NULL, &shelf.wanted[i], &shelf.roots[i], data[i]));
    gm_folder_free(&shelf.folder);
}

Test(shelf, what_differs_is_not_taken)
{
    struct shelf shelf;
    hub_cache_make(&shelf);
    setenv("HF_HUB_CACHE", gm_folder_path(&shelf.folder, "hub"), 1);
    struct gm_input other = shelf.wanted[0];
    snprintf(other.name, sizeof other.name, "model.layers.1.up.weight");
    cr_assert_not(is_found_locally(NULL, &other, &shelf.roots[0], NULL), "another layer's name");
    other = input_make(shelf.wanted[0].name, GM_DTYPE_F16, 2);
    cr_assert_not(is_found_locally(NULL, &other, &shelf.roots[0], NULL), "another type");
    cr_assert_not(is_found_locally(NULL, &shelf.wanted[0], &shelf.roots[1], NULL),
                  "another model's root");

    /* A file with one corrupted byte must not be used. */
    FILE *file = fopen(shelf.weights, "r+b");
    cr_assert_not_null(file);
    cr_assert_eq(fseek(file, -1, SEEK_END), 0);
    cr_assert_neq(fputc(0x7e, file), EOF);
    cr_assert_eq(fclose(file), 0);
    cr_assert_not(is_found_locally(NULL, &shelf.wanted[0], &shelf.roots[0], NULL), "changed bytes");
    cr_assert(is_found_locally(NULL, &shelf.wanted[1], &shelf.roots[1], shelf.norm),
              "the rest is as it was");

    /* A truncated download must not be used. */
    cr_assert_eq(truncate(shelf.weights, 200), 0);
    cr_assert_not(is_found_locally(NULL, &shelf.wanted[1], &shelf.roots[1], NULL));
    gm_folder_free(&shelf.folder);
}
