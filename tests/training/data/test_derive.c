/* Tests deriving blobs from a model on the Hub: when a partial download is kept, and the manifest
   from which a config is rebuilt. */
#include "gm_test.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/bytes.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/scratch.h"
#include "foundations/trust/blake3/blake3.h"
#include "gm_folder.h"
#include "training/derive/derive.h"

enum { PART_BYTES = 1 << 20, HOUR_MS = 3600000 };

static bool is_partial_download_kept(uint64_t quota_bytes, uint64_t idle_ms)
{
    static const uint8_t part[PART_BYTES];
    struct gm_folder blobs = gm_folder_new(), files = gm_folder_new();
    struct gm_blob_store *store;
    struct gm_deriver deriver;
    char *path = gm_path_join(files.path,
                              "5ee15ee15ee15ee15ee15ee15ee15ee15ee15ee15ee15ee15ee15ee15ee15ee1");
    cr_assert_eq(gm_file_write(path, 0600, (struct gm_bytes){part, sizeof part}, NULL), GM_OK);
    cr_assert_eq(gm_blob_store_open(blobs.path, quota_bytes, &store, NULL), GM_OK);
    gm_deriver_init(&deriver, (struct gm_hub_source){.folder = files.path}, store, 1);
    gm_deriver_expire(&deriver, 1 + idle_ms);
    const bool stays = gm_tree_bytes(files.path) >= PART_BYTES;
    cr_assert_eq(gm_blob_store_used_bytes(store) >= PART_BYTES, stays);
    gm_blob_store_close(store);
    gm_mem_free(path);
    gm_tree_remove(blobs.path);
    gm_tree_remove(files.path);
    return stays;
}

Test(derive, a_begun_download_outlasts_the_leases_of_others_unless_room_is_short)
{
    cr_assert(is_partial_download_kept(3 * PART_BYTES, 5 * HOUR_MS));
    cr_assert_not(is_partial_download_kept(3 * PART_BYTES, GM_DAY_MS + 1));
    cr_assert(is_partial_download_kept(3 * PART_BYTES / 2, HOUR_MS / 10));
    cr_assert_not(is_partial_download_kept(3 * PART_BYTES / 2, HOUR_MS));
}

/* A manifest of version 2, exactly as brokers have stored it. */
static const char stored_hex[] =
    "8502a200686f72672f6e616d6501782835656531356565313565653135656531356565313565653135656531"
    "356565313565653135656531a60060010002000300041a000284db055820074559c406f1a586c5e6ada5fe01"
    "ce6e36950ec1fd87995c5163d6f50dcfc4fd58417b226e6f7465223a225c22746f6b656e697a65722e6a736f"
    "6e5c223a5c226465636f795c22222c2266696c6573223a7b22746f6b656e697a65722e6a736f6e223a4e2c22"
    "4e4f54494345223a22227d7d";

Test(derive, a_config_is_made_again_from_its_manifest_and_the_tokenizer)
{
    static const char piece[] = "\"a\\\\\": \"\\u0120\xc3\xa9/\x7f\",\r\n\t";
    const struct gm_hub_model model = {"org/name", "5ee15ee15ee15ee15ee15ee15ee15ee15ee15ee1"};
    struct gm_buf tokenizer, encoded, made;
    struct gm_base_manifest sent, got;
    gm_buf_init(&tokenizer, SIZE_MAX);
    gm_buf_init(&encoded, SIZE_MAX);
    gm_buf_init(&made, SIZE_MAX);
    for (int i = 0; i < 5000; i++)
        gm_buf_append(&tokenizer, piece, strlen(piece));
    gm_buf_append(&tokenizer, "\\", 1);
    json_t *root = json_pack("{sss{ss%ss}}", "note", "\"tokenizer.json\":\"decoy\"", "files",
                             "tokenizer.json", tokenizer.data, tokenizer.size_bytes, "NOTICE", "");
    char *text = json_dumps(root, JSON_COMPACT);
    const struct gm_bytes config = {(const uint8_t *)text, strlen(text)};

    cr_assert_eq(gm_base_manifest_for_config(&model, config, &sent), GM_OK);
    gm_base_manifest_encode(&sent, &encoded);
    cr_assert_lt(encoded.size_bytes, 300);
    uint8_t stored[sizeof stored_hex / 2];
    cr_assert(gm_hex_decode(stored, sizeof stored, stored_hex));
    cr_assert(gm_bytes_equal(gm_buf_view(&encoded), (struct gm_bytes){stored, sizeof stored}));
    cr_assert_eq(gm_base_manifest_decode((struct gm_bytes){stored, sizeof stored}, &got, NULL),
                 GM_OK);
    gm_base_config_make(&got, gm_buf_view(&tokenizer), &made);
    cr_assert(gm_bytes_equal(gm_buf_view(&made), config));
    const struct gm_hash name = gm_blake3(made.data, made.size_bytes);
    cr_assert(gm_hash_equal(&name, &got.tensors[0].root));
    gm_base_manifest_fini(&sent);

    const struct gm_bytes cut = {config.data, config.size_bytes - 100};
    cr_assert_eq(gm_base_manifest_for_config(&model, cut, &sent), GM_NOT_FOUND);
    gm_base_manifest_fini(&sent);
    gm_base_manifest_fini(&got);
    gm_buf_fini(&tokenizer);
    gm_buf_fini(&encoded);
    gm_buf_fini(&made);
    gm_mem_free(text);
    json_decref(root);
}
