/* A model that gradmill.export has traced in PyTorch. Its config lists the operations of the model
   and of its loss (docs/internals/format-graph.md), and may come from anybody.

   Threads: it is constant once it has been read, as its model is. */
#ifndef GM_MODEL_FAMILIES_EXPORTED_H
#define GM_MODEL_FAMILIES_EXPORTED_H

#include "model/model.h"

enum {
    GM_EXPORTED_FIELDS_MAX = 64,
    GM_EXPORTED_NODES_MAX = 1 << 14,
    GM_EXPORTED_ARRAYS = 2, /* x and y */
};
#define GM_EXPORTED_ABSENT UINT64_MAX

/* A part of a sample. It takes the columns from `first` on in the rows of its array. */
struct gm_exported_field {
    const char *name;
    uint32_t array;
    uint64_t first;
    struct gm_tensor_desc desc; /* This is the shape for one sample, in its array's type. */
    uint64_t limit;             /* Ids and classes are below it. */
    bool indexes;               /* It picks rows of a table, so no element may be left out. */
};

/* The graph numbers its values in this order: tensors, fields, nodes. */
struct gm_exported {
    json_t *root; /* It owns the texts and the lists below. */
    const json_t *nodes, *notes;
    const char *source;
    uint64_t loss, count, logits, labels; /* The last three may be GM_EXPORTED_ABSENT. */
    bool couples_samples;
    bool dropout_off; /* The job has switched dropout off. */

    /* The trained tensors come first, in the order of the file, and the constants last. */
    uint32_t tensor_count, trained_count, constant_count;
    struct gm_param *tensors;
    struct gm_model frozen; /* Its `params` are the tensors that are not trained, and unsorted. */

    struct gm_tensor_desc arrays[GM_EXPORTED_ARRAYS]; /* as they are stored, with one row */
    uint32_t field_count;
    struct gm_exported_field fields[GM_EXPORTED_FIELDS_MAX];
};

/* Returns NULL for a model of another family. */
const struct gm_exported *gm_exported_of(const struct gm_model *model);
/* Whether a config, which need not be valid, is that of an exported model. */
bool gm_exported_is_config(const json_t *config);
/* The same for a file, which need not exist: a result's config.json, or an export's graph.json. */
bool gm_exported_is_file(const char *folder, const char *name);
bool gm_exported_has_tensor(const struct gm_exported *graph, const char *name);
/* What a program takes of array 0 or 1 for so many samples. Bytes arrive as f32. */
struct gm_tensor_desc gm_exported_input_desc(const struct gm_exported *graph, uint32_t array,
                                             uint64_t batch);

/* All four are GM_VALUE_NONE after a fault, and the last two also if the graph names none. */
struct gm_exported_outputs {
    gm_value loss, count, logits, labels;
};

/* Adds the inputs "x" and "y", and the graph's operations for so many samples. `params` are the
   values that gm_train_params_input has made. With `trains` there is dropout, and the input "seed"
   if that needs it. Faults stick to the builder. */
struct gm_exported_outputs gm_exported_build(const struct gm_model *model,
                                             struct gm_builder *builder, const gm_value *params,
                                             uint64_t batch, bool trains);

/* Inside the family: this builds the gradient program of a graph that has just been read, which
   finds all that is wrong with its nodes, and notes what they ask of the fields. */
enum gm_status gm_exported_try(struct gm_exported *graph, struct gm_error *err) GM_MUST_USE;

#endif
