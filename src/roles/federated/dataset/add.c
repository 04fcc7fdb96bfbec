/* Imports a private dataset from arrays, a table or texts. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/random.h"
#include "roles/federated/dataset/appended.h"
#include "roles/federated/dataset/change.h"
#include "roles/federated/dataset/lines.h"
#include "roles/federated/dataset/record.h"
#include "roles/federated/dataset/texts.h"
#include "roles/federated/privacy/secagg_rules.h"
#include "training/model/json.h"
#include "training/trainer/compose/compose_exported.h"

struct addition {
    const char *private_dir, *name, *path;
    const atomic_bool *stop;
    struct gm_site_policy policy;
    struct gm_key_public key; /* The site's public key, if the dataset uses secure aggregation. */
    struct gm_blob_store *store;
    struct gm_dataset data;
    bool text, chat;
    bool exported;         /* The records are laid out for an exported model. */
    struct gm_hash layout; /* This hash identifies the exported model's record layout. */
    uint32_t people;
    struct gm_site_record record;
    struct gm_table_facts {
        uint64_t size_bytes;
        struct gm_buf header, names; /* Kept for gm_site_appended_files_create. */
    } table;
};

static enum gm_status stop_check(const struct addition *add, struct gm_error *err)
{
    return add->stop != NULL && atomic_load(add->stop)
               ? gm_error_set(err, GM_CANCELLED, "stopped before the dataset was added")
               : GM_OK;
}

/* Imports the arrays x and y for an exported model. The folder's graph.json says which types they
   have, and which ids and labels are valid. */
static enum gm_status exported_arrays_import(struct addition *add, const char *x, const char *y,
                                             struct gm_error *err)
{
    struct gm_model *model = NULL;
    char *path = gm_path_join(add->path, "graph.json");
    enum gm_status status = path != NULL ? gm_model_load(path, false, &model, err)
                                         : gm_error_no_memory_for(err, add->path);
    if (status == GM_OK && gm_exported_of(model) == NULL)
        status = gm_error_set(err, GM_INVALID, "%s: is no graph of an exported model", path);
    if (status == GM_OK)
        status = gm_compose_layout_hash(gm_exported_of(model), &add->layout, err);
    if (status == GM_OK)
        status = gm_compose_fields_import(add->store, gm_exported_of(model), x, y, GM_FINITE_ALWAYS,
                                          &add->data, err);
    gm_model_free(model);
    gm_mem_free(path);
    return status;
}

static enum gm_status npy_arrays_import(struct addition *add, struct gm_error *err)
{
    const uint64_t rows = 1;
    const bool classes = add->policy.columns.classes > 0;
    const struct gm_dataset_needs needs = {
        .vocab = add->policy.columns.classes,
        .y = classes ? gm_tensor_desc_make(GM_DTYPE_U32, 1, &rows)
                     : (struct gm_tensor_desc){.dtype = GM_DTYPE_F32}};
    char *x = gm_path_join(add->path, "x.npy"), *y = gm_path_join(add->path, "y.npy");
    add->exported = gm_exported_is_file(add->path, "graph.json");
    enum gm_status status =
        x == NULL || y == NULL ? gm_error_no_memory_for(err, add->path)
        : add->exported        ? exported_arrays_import(add, x, y, err)
                        : gm_dataset_import_arrays(add->store, x, y, &needs, &add->data, err);
    gm_mem_free(x);
    gm_mem_free(y);
    return status;
}

static enum gm_status person_numbers_store(struct addition *add, const uint32_t *who, uint64_t rows,
                                           struct gm_error *err)
{
    return gm_blob_store_put(add->store,
                             (struct gm_bytes){(const uint8_t *)who, rows * sizeof *who},
                             &add->record.people, err);
}

static enum gm_status people_file_import(struct addition *add, struct gm_error *err)
{
    const uint64_t rows = add->data.fields[0].desc.dims[0];
    char *path = gm_path_join(add->path, "people.txt");
    uint32_t *who = rows <= UINT32_MAX ? gm_mem_new(rows, sizeof *who) : NULL;
    enum gm_status status = path == NULL || who == NULL
                                ? gm_error_no_memory_for(err, add->path)
                                : gm_people_read(path, rows, who, &add->people, err);
    if (status == GM_OK)
        status = person_numbers_store(add, who, rows, err);
    gm_mem_free(who);
    gm_mem_free(path);
    return status;
}

/* ---- adding a table ---- */

/* The state of a table's import. The buffers grow by one entry for each row. */
struct reading {
    struct gm_site_table table;
    struct gm_buf inputs, targets, people;
    uint64_t rows;
};

static void parsed_row_append(struct reading *reading)
{
    const struct gm_person_row row = {reading->table.who, (uint32_t)reading->rows++};
    gm_buf_append(&reading->inputs, reading->table.inputs,
                  reading->table.columns->count * sizeof *reading->table.inputs);
    gm_buf_append(&reading->targets, &reading->table.target, sizeof reading->table.target);
    gm_buf_append(&reading->people, &row, sizeof row);
}

static enum gm_status table_lines_parse(struct addition *add, struct reading *reading,
                                        struct gm_bytes text, struct gm_error *err)
{
    struct gm_buf *header = &add->table.header;
    struct gm_bytes line;
    bool found;
    for (unsigned long long number = 1; gm_site_table_next(&reading->table, &text, true, &line);
         number += gm_csv_row_lines(line)) {
        GM_TRY(stop_check(add, err));
        const enum gm_status status = gm_site_table_line_parse(&reading->table, line, &found, err);
        if (status != GM_OK)
            return gm_error_at(err, status, "%s:%llu", add->path, number);
        if (found) {
            parsed_row_append(reading);
            /* This is the header, or the "sep=" line before it. */
        } else if (!gm_csv_row_empty(line)) {
            gm_buf_append(header, "\n", header->size_bytes > 0);
            gm_buf_append(header, line.data, line.size_bytes);
        }
    }
    if (reading->rows == 0 || reading->rows > UINT32_MAX)
        return gm_error_set(err, GM_INVALID, "%s: has %s records", add->path,
                            reading->rows == 0 ? "no" : "too many");
    if (gm_site_table_check(&reading->table, err) != GM_OK)
        return gm_error_at(err, GM_INVALID, "%s", add->path);
    return reading->inputs.status == GM_OK && reading->targets.status == GM_OK &&
                   reading->people.status == GM_OK
               ? GM_OK
               : gm_error_no_memory_for(err, add->path);
}

static enum gm_status inputs_and_targets_store(struct addition *add, const struct reading *reading,
                                               struct gm_error *err)
{
    const struct gm_site_columns *columns = &add->policy.columns;
    const uint64_t x[2] = {reading->rows, columns->count}, y[2] = {reading->rows, 1};
    struct gm_dataset_field *fields = add->data.fields;
    fields[0].desc = gm_tensor_desc_make(GM_DTYPE_F32, 2, x);
    fields[1].desc = columns->classes > 0 ? gm_tensor_desc_make(GM_DTYPE_U32, 1, y)
                                          : gm_tensor_desc_make(GM_DTYPE_F32, 2, y);
    GM_TRY(gm_blob_store_put(add->store, gm_buf_view(&reading->inputs), &fields[0].root, err));
    return gm_blob_store_put(add->store, gm_buf_view(&reading->targets), &fields[1].root, err);
}

/* Assigns numbers to the people, and keeps the hash of each name to match records appended
   later. */
static enum gm_status people_numbers_assign(struct addition *add, struct reading *reading,
                                            struct gm_error *err)
{
    struct gm_person_row *people = (struct gm_person_row *)reading->people.data;
    uint32_t *who = gm_mem_new(reading->rows, sizeof *who);
    if (who == NULL)
        return gm_error_no_memory_for(err, add->path);
    add->people = gm_people_numbers_assign(people, reading->rows, who);
    uint8_t *names = gm_buf_extend(&add->table.names, (size_t)add->people * GM_HASH_SIZE);
    for (uint64_t i = 0; i < reading->rows && names != NULL; i++)
        memcpy(names + (size_t)who[people[i].row] * GM_HASH_SIZE, people[i].who.bytes,
               GM_HASH_SIZE);
    const enum gm_status status = names != NULL ? person_numbers_store(add, who, reading->rows, err)
                                                : gm_error_no_memory_for(err, add->path);
    gm_mem_free(who);
    return status;
}

static enum gm_status columns_check(const struct addition *add, struct gm_bytes text,
                                    struct gm_error *err)
{
    const struct gm_bytes first = gm_lines_next(&text);
    if (add->policy.columns.count > 0)
        return GM_OK;
    return gm_error_set(err, GM_INVALID,
                        "%s: the policy does not say which columns a model reads: add \"columns\": "
                        "{ \"NAME\": [LOWEST, HIGHEST], ... }; the file begins with %.*s",
                        add->path, (int)(first.size_bytes < 200 ? first.size_bytes : 200),
                        (const char *)first.data);
}

static enum gm_status table_file_import(struct addition *add, struct gm_error *err)
{
    struct reading reading = {.rows = 0};
    struct gm_buf text;
    enum { PARTS = 4 };
    struct gm_buf *const parts[PARTS] = {&text, &reading.inputs, &reading.targets, &reading.people};
    for (int i = 0; i < PARTS; i++)
        gm_buf_init(parts[i], SIZE_MAX);
    enum gm_status status = gm_lines_read(add->path, &text, &add->table.size_bytes, err);
    if (status == GM_OK)
        status = columns_check(add, gm_buf_view(&text), err);
    if (status == GM_OK)
        status = gm_site_table_open(&reading.table, &add->policy.columns, err);
    if (status == GM_OK)
        status = table_lines_parse(add, &reading, gm_buf_view(&text), err);
    if (status == GM_OK)
        status = inputs_and_targets_store(add, &reading, err);
    if (status == GM_OK)
        status = people_numbers_assign(add, &reading, err);
    gm_site_table_close(&reading.table);
    for (int i = 0; i < PARTS; i++)
        gm_buf_fini(parts[i]);
    return status;
}

/* ---- adding texts ---- */

/* Stores the raw text, since its tokens depend on each job's tokenizer. */
static enum gm_status raw_text_store(struct addition *add, struct gm_bytes text,
                                     struct gm_error *err)
{
    const uint64_t size = text.size_bytes;
    for (uint32_t i = 0; i < 2; i++) {
        add->data.fields[i].desc = gm_tensor_desc_make(GM_DTYPE_U8, 1, &size);
        GM_TRY(gm_blob_store_put(add->store, text, &add->data.fields[i].root, err));
    }
    return GM_OK;
}

static enum gm_status text_people_numbers_assign(struct addition *add, const struct gm_buf *people,
                                                 struct gm_error *err)
{
    const uint64_t count = people->size_bytes / sizeof(struct gm_person_row);
    uint32_t *who = gm_mem_new(count, sizeof *who);
    if (count == 0)
        return gm_error_set(err, GM_INVALID, "%s: has no records", add->path);
    if (who == NULL)
        return gm_error_no_memory_for(err, add->path);
    add->people = gm_people_numbers_assign((struct gm_person_row *)people->data, count, who);
    const enum gm_status status = person_numbers_store(add, who, count, err);
    gm_mem_free(who);
    return status;
}

static enum gm_status text_records_import(struct addition *add, struct gm_error *err)
{
    struct gm_buf people, text;
    gm_buf_init(&people, SIZE_MAX);
    gm_buf_init(&text, SIZE_MAX);
    add->text = true;
    enum gm_status status =
        gm_site_texts_read(add->path, add->policy.columns.person, &people, &text, &add->chat, err);
    if (status == GM_OK)
        status = text_people_numbers_assign(add, &people, err);
    if (status == GM_OK)
        status = raw_text_store(add, gm_buf_view(&text), err);
    gm_buf_fini(&people);
    gm_buf_fini(&text);
    return status;
}

/* ---- storing the dataset ---- */

static struct gm_slice field_row_slice(const struct gm_dataset_field *field)
{
    return (struct gm_slice){.kind = GM_SLICE_ROWS,
                             .root = field->root,
                             .desc = field->desc,
                             .samples_total = field->desc.dims[0],
                             .count = 1};
}

/* Builds the dataset's metadata and public card, and returns its commitment. The secret is new each
   time, so that two cards of the same data cannot be linked. */
static struct gm_hash record_make(struct addition *add)
{
    struct gm_site_record *record = &add->record;
    struct gm_blake3 hasher;
    struct gm_card card = {.x = add->data.fields[0].desc,
                           .y = add->data.fields[1].desc,
                           .text = add->text,
                           .classes = add->exported ? 0 : add->policy.columns.classes,
                           .hides = add->policy.peer_count > 0,
                           .key = add->key};
    record->x = field_row_slice(&add->data.fields[0]);
    record->y = field_row_slice(&add->data.fields[1]);
    gm_random_fill(record->secret, sizeof record->secret);
    gm_blake3_init_keyed(&hasher, record->secret);
    gm_blake3_update(&hasher, record->x.root.bytes, GM_HASH_SIZE);
    gm_blake3_update(&hasher, record->y.root.bytes, GM_HASH_SIZE);
    gm_blake3_update(&hasher, record->people.bytes, GM_HASH_SIZE);
    card.commitment = gm_blake3_final(&hasher);
    if (add->exported)
        memcpy(card.commitment.bytes, add->layout.bytes, GM_CARD_LAYOUT_BYTES);
    card.x.dims[0] = card.y.dims[0] = gm_card_people_round_up(add->people);
    (void)snprintf(card.name, sizeof card.name, "%s", add->name);
    if (add->text)
        (void)snprintf(card.form, sizeof card.form, "%s",
                       add->chat ? GM_CARD_FORM_CHAT : GM_CARD_FORM_PLAIN);
    (void)gm_card_text(record->card, &card);
    return card.commitment;
}

static enum gm_status policy_write(const struct addition *add, const char *folder,
                                   struct gm_error *err)
{
    const char *text = add->policy.doc->text;
    char *path = gm_path_join(folder, "policy.json");
    const enum gm_status status =
        path != NULL
            ? gm_file_write(path, 0600, (struct gm_bytes){(const uint8_t *)text, strlen(text)}, err)
            : gm_error_no_memory_for(err, folder);
    gm_mem_free(path);
    return status;
}

static enum gm_status files_write(struct addition *add, const char *folder, struct gm_error *err)
{
    const struct gm_hash commitment = record_make(add);
    GM_TRY(gm_blob_store_sync(add->store, err));
    GM_TRY(gm_dir_make(folder, 0700, err));
    if (add->table.names.size_bytes > 0)
        GM_TRY(gm_site_appended_files_create(folder, &commitment, add->table.size_bytes,
                                             gm_buf_view(&add->table.header),
                                             gm_buf_view(&add->table.names), err));
    GM_TRY(policy_write(add, folder, err));
    GM_TRY(gm_site_record_write(&add->record, folder, err));
    return stop_check(add, err);
}

static enum gm_status dataset_import_and_save(struct addition *add, struct gm_error *err)
{
    struct gm_file_info info;
    GM_TRY(gm_path_info(add->path, &info, err));
    if (info.kind == GM_KIND_FOLDER) {
        GM_TRY(npy_arrays_import(add, err));
        GM_TRY(people_file_import(add, err));
    } else if (add->policy.columns.count == 0 && gm_dataset_has_texts(add->path)) {
        GM_TRY(text_records_import(add, err));
    } else {
        GM_TRY(table_file_import(add, err));
    }
    char *folder = gm_site_change_draft_path(add->private_dir);
    enum gm_status status =
        folder != NULL ? files_write(add, folder, err) : gm_error_no_memory_for(err, add->name);
    if (status == GM_OK)
        status = gm_site_change_commit(add->private_dir, add->name, err);
    gm_mem_free(folder);
    return status;
}

static enum gm_status key_find(struct addition *add, struct gm_error *err)
{
    struct gm_key key;
    if (add->policy.peer_count == 0)
        return GM_OK;
    GM_TRY(gm_site_key_load(add->private_dir, &key, err));
    add->key = key.public_key;
    gm_key_wipe(&key);
    const uint32_t sites = gm_site_federation_size(&add->policy, &add->key);
    const uint32_t needed =
        add->policy.min_sites > 0 ? (uint32_t)add->policy.min_sites : GM_SECAGG_SITES_MIN;
    if (sites < needed)
        return gm_json_fail(add->policy.doc, "peers", GM_INVALID, err,
                            "expected at least %u other sites, found %u: repeated keys and this "
                            "site's own key do not count",
                            needed - 1, sites - 1);
    return GM_OK;
}

static enum gm_status store_fill(struct addition *add, struct gm_error *err)
{
    char *blobs = gm_path_join(add->private_dir, "blobs");
    enum gm_status status = blobs != NULL ? gm_blob_store_open(blobs, 0, &add->store, err)
                                          : gm_error_no_memory_for(err, add->name);
    gm_mem_free(blobs);
    GM_TRY(status);
    gm_blob_store_cancel_on(add->store, add->stop);
    status = dataset_import_and_save(add, err);
    gm_blob_store_close(add->store);
    return status;
}

enum gm_status gm_site_dataset_add(const char *private_dir, const char *name, const char *path,
                                   const char *policy_path, const atomic_bool *stop,
                                   struct gm_error *err)
{
    struct addition add = {.private_dir = private_dir, .name = name, .path = path, .stop = stop};
    if (!gm_card_name_valid(name))
        return gm_error_set(err, GM_USAGE,
                            "\"%.40s\": expected a name of up to 32 letters, digits, \"-\" and "
                            "\"_\"",
                            name);
    GM_TRY(gm_site_policy_load(policy_path, &add.policy, err));
    gm_buf_init(&add.table.header, SIZE_MAX);
    gm_buf_init(&add.table.names, SIZE_MAX);
    enum gm_status status = gm_site_change_begin(private_dir, err);
    if (status == GM_OK)
        status = key_find(&add, err);
    if (status == GM_OK)
        status = store_fill(&add, err);
    gm_buf_fini(&add.table.header);
    gm_buf_fini(&add.table.names);
    gm_site_policy_fini(&add.policy);
    const enum gm_status settled = gm_site_change_settle(private_dir, status == GM_OK ? err : NULL);
    return status == GM_OK ? settled : status;
}
