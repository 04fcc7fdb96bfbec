/* A model that gradmill.export has traced in PyTorch. Its config lists the operations of the model
   and of its loss (docs/internals/format-graph.md), and is untrusted input.

   Once read, it is immutable like its model, so threads may share it. */
#ifndef GM_MODEL_FAMILIES_EXPORTED_H
#define GM_MODEL_FAMILIES_EXPORTED_H

#include "model/model.h"

enum {
    GM_EXPORTED_FIELDS_MAX = 64,
    GM_EXPORTED_NODES_MAX = 1 << 14,
    GM_EXPORTED_ARRAYS = 2, /* A sample is stored in two arrays, x and y. */
};
#define GM_EXPORTED_ABSENT UINT64_MAX

/* A field is one named part of a sample. It occupies the columns from `first` on in the sample's
   row of its array. */
struct gm_exported_field {
    const char *name;
    uint32_t array;
    uint64_t first;
    struct gm_tensor_desc desc; /* This is the shape for one sample, in its array's type. */
    uint64_t limit;             /* The field's ids or class labels must be below this limit. */
    bool indexes; /* The field indexes a table, so none of its elements may be marked as ignored. */
};

/* The graph numbers its values in this order: tensors, fields, nodes. */
struct gm_exported {
    json_t *root; /* This document owns the strings and the JSON lists below. */
    const json_t *nodes, *notes;
    const char *source;
    /* These are value numbers in the graph. The last three may be GM_EXPORTED_ABSENT. */
    uint64_t loss, count, logits, labels;
    bool couples_samples;
    bool dropout_off; /* The job has switched dropout off. */

    /* The trained tensors come first, in the order of the file, and the constants last. */
    uint32_t tensor_count, trained_count, constant_count;
    struct gm_param *tensors;
    /* This model's `params` are the tensors that are not trained, unsorted. */
    struct gm_model frozen;

    /* These give the stored type and the shape of one row of x and y. */
    struct gm_tensor_desc arrays[GM_EXPORTED_ARRAYS];
    uint32_t field_count;
    struct gm_exported_field fields[GM_EXPORTED_FIELDS_MAX];
};

/* Returns the model's exported graph, or NULL for a model of another family. */
const struct gm_exported *gm_exported_of(const struct gm_model *model);
/* Whether a config, which need not be valid, is that of an exported model. */
bool gm_exported_is_config(const json_t *config);
/* Returns whether the file, which need not exist, is an exported model's config: a result's
   config.json, or an export's graph.json. */
bool gm_exported_is_file(const char *folder, const char *name);
bool gm_exported_has_tensor(const struct gm_exported *graph, const char *name);
/* Returns the type and shape of the program input for array 0 (x) or 1 (y) with `batch` samples.
   Bytes arrive as f32. */
struct gm_tensor_desc gm_exported_input_desc(const struct gm_exported *graph, uint32_t array,
                                             uint64_t batch);

/* The outputs of an exported graph. All four are GM_VALUE_NONE after an error, and `logits` and
   `labels` also if the graph does not name them. */
struct gm_exported_outputs {
    gm_value loss, count, logits, labels;
};

/* Adds the inputs "x" and "y", and the graph's operations for `batch` samples. `params` are the
   values that gm_train_params_input has made. With `trains`, dropout is applied, which may add the
   input "seed". Errors are recorded in the builder. */
struct gm_exported_outputs gm_exported_build(const struct gm_model *model,
                                             struct gm_builder *builder, const gm_value *params,
                                             uint64_t batch, bool trains);

/* Validates a graph that has just been read by building its gradient program, and records the
   limits that its nodes put on the fields. Only this family's own code calls it. */
enum gm_status gm_exported_validate(struct gm_exported *graph, struct gm_error *err) GM_MUST_USE;

#endif
