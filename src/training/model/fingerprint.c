#include "training/model/fingerprint.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/input/checks.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"

const char gm_fingerprint_file[] = "base_fingerprint.json";

enum { PART = 256, ROW_HEAD = 4 };

/* A base model is identified by three hashes, which take far less than reading it. That of its
   norms and biases changes with any full training, but not with quantization. That of each matrix's
   first values also changes with quantization, or when an adapter is merged. An adapter of the
   embeddings changes only the rows of the tokens that it saw, so the third has a part of each row
   of the tallest matrices, and the first values of stacked experts. */
struct fingerprint {
    char norms_and_biases[GM_HASH_HEX_SIZE], matrices[GM_HASH_HEX_SIZE], rows[GM_HASH_HEX_SIZE];
};

static enum gm_status values_hash(const struct gm_weight *weight, uint64_t start, uint64_t count,
                                  struct gm_blake3 *hasher, struct gm_error *err)
{
    float values[PART];
    for (uint64_t first = 0; first < count; first += PART) {
        const uint64_t part = count - first < PART ? count - first : PART;
        GM_TRY(gm_weight_read(weight, GM_DTYPE_F32, start + first, part, values, err));
        gm_blake3_update(hasher, values, part * sizeof *values);
    }
    return GM_OK;
}

static enum gm_status tensors_of_rank_hash(const struct gm_weights *base, uint32_t rank,
                                           char hex[static GM_HASH_HEX_SIZE], struct gm_error *err)
{
    struct gm_blake3 hasher;
    gm_blake3_init(&hasher);
    for (uint32_t i = 0; i < base->model->param_count; i++) {
        const struct gm_tensor_desc *desc = &base->model->params[i].desc;
        const uint64_t count = gm_tensor_count(desc);
        /* The published values are hashed, ignoring the job's "quantize". */
        struct gm_weight published;
        if (desc->rank != rank)
            continue;
        GM_TRY(gm_weight_open(base->file, base->params[i].entry, &published, err));
        GM_TRY(values_hash(&published, 0, rank == 1 || count < PART ? count : PART, &hasher, err));
    }
    const struct gm_hash hash = gm_blake3_final(&hasher);
    (void)gm_hash_hex(hex, &hash);
    return GM_OK;
}

static enum gm_status rows_hash(const struct gm_weights *base, char hex[static GM_HASH_HEX_SIZE],
                                struct gm_error *err)
{
    const struct gm_model *model = base->model;
    struct gm_blake3 hasher;
    uint64_t tallest = 0;
    gm_blake3_init(&hasher);
    for (uint32_t i = 0; i < model->param_count; i++) {
        if (model->params[i].desc.rank == 2)
            tallest = gm_u64_max(tallest, model->params[i].desc.dims[0]);
    }
    for (uint32_t i = 0; i < model->param_count; i++) {
        const struct gm_tensor_desc *desc = &model->params[i].desc;
        if (desc->rank < 2 || (desc->rank == 2 && desc->dims[0] != tallest))
            continue;
        const uint64_t width = gm_tensor_count(desc) / desc->dims[0];
        /* The entry covers only the first expert if the file stores them apart. */
        const uint64_t row_count = base->params[i].stack.members > 0 ? 1 : desc->dims[0];
        struct gm_weight published;
        GM_TRY(gm_weight_open(base->file, base->params[i].entry, &published, err));
        for (uint64_t row = 0; row < row_count; row++)
            GM_TRY(values_hash(&published, row * width, gm_u64_min(width, ROW_HEAD), &hasher, err));
    }
    const struct gm_hash hash = gm_blake3_final(&hasher);
    (void)gm_hash_hex(hex, &hash);
    return GM_OK;
}

static enum gm_status fingerprint_make(const struct gm_weights *base, struct fingerprint *out,
                                       struct gm_error *err)
{
    GM_TRY(tensors_of_rank_hash(base, 1, out->norms_and_biases, err));
    GM_TRY(tensors_of_rank_hash(base, 2, out->matrices, err));
    return rows_hash(base, out->rows, err);
}

enum gm_status gm_fingerprint_format(const struct gm_weights *base, uint32_t allowed,
                                     char out[static GM_FINGERPRINT_CHARS], struct gm_error *err)
{
    struct fingerprint print;
    GM_TRY(fingerprint_make(base, &print, err));
    const bool has_rows = allowed != GM_CHECKS_ALL;
    (void)snprintf(out, GM_FINGERPRINT_CHARS,
                   "{\"norms_and_biases\": \"%s\", \"matrices\": \"%s%s%s\"}\n",
                   print.norms_and_biases, print.matrices, has_rows ? "\", \"rows\": \"" : "",
                   has_rows ? print.rows : "");
    return GM_OK;
}

void gm_fingerprint_disown(char text[static GM_FINGERPRINT_CHARS])
{
    char hashes[GM_FINGERPRINT_CHARS - sizeof "{\"not\": }\n" + 1];
    (void)snprintf(hashes, sizeof hashes, "%.*s", (int)strcspn(text, "\n"), text);
    (void)snprintf(text, GM_FINGERPRINT_CHARS, "{\"not\": %s}\n", hashes);
}

/* A missing field does not count as different, since earlier releases recorded fewer. */
static bool recorded_hash_differs(const json_t *noted, const char *field, const char *hex)
{
    const char *text = json_string_value(json_object_get(noted, field));
    return text != NULL && strcmp(text, hex) != 0;
}

static bool hashes_differ(const json_t *noted, const struct fingerprint *print)
{
    return recorded_hash_differs(noted, "norms_and_biases", print->norms_and_biases) ||
           recorded_hash_differs(noted, "matrices", print->matrices) ||
           recorded_hash_differs(noted, "rows", print->rows);
}

enum gm_status gm_fingerprint_compare(const struct gm_weights *base, const char *base_name,
                                      const char *adapter, struct gm_warnings *warnings,
                                      struct gm_error *err)
{
    struct fingerprint print;
    struct gm_json *noted = gm_json_find(adapter, gm_fingerprint_file);
    if (noted == NULL)
        return GM_OK;
    const enum gm_status status = fingerprint_make(base, &print, err);
    const json_t *other = json_object_get(noted->root, "not");
    const bool norms =
        status == GM_OK && (other != NULL || recorded_hash_differs(noted->root, "norms_and_biases",
                                                                   print.norms_and_biases));
    const bool differs = status == GM_OK && (other != NULL ? !hashes_differ(other, &print)
                                                           : hashes_differ(noted->root, &print));
    gm_json_free(noted);
    if (!differs)
        return status;
    struct gm_error why;
    (void)gm_error_set(
        &why, GM_INVALID,
        "%.140s has other weights than the base model that %.80s was trained on%s", base_name,
        adapter, norms ? "" : ": one of the two is quantized, or has another adapter merged in");
    if (warnings == NULL)
        return gm_error_set(err, GM_INVALID, "%s", why.text);
    gm_warn(warnings, "%s", why.text);
    return GM_OK;
}
