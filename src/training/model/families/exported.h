/* A model that gradmill.export has traced in PyTorch. Its config lists the operations of the model
   and of its loss (docs/internals/format-graph.md), and is untrusted input.

   Once read, it is immutable like its model, so threads may share it. */
#ifndef GM_MODEL_FAMILIES_EXPORTED_H
#define GM_MODEL_FAMILIES_EXPORTED_H

#include "training/model/model.h"

enum {
    GM_EXPORTED_FIELDS_MAX = 64,
    GM_EXPORTED_NODES_MAX = 1 << 14,
    GM_EXPORTED_MASKS_MAX = 8,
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

/* What `eval` makes of a part's scores and targets. */
enum gm_exported_measure { GM_EXPORTED_BINARY, GM_EXPORTED_REGRESSION };

/* The outputs of the model in training mode, or in evaluation mode. */
struct gm_exported_part {
    /* These are value numbers in the graph. All but the first may be GM_EXPORTED_ABSENT. */
    uint64_t loss, count, logits, labels, scores, targets;
    uint32_t measure; /* an enum gm_exported_measure */
    bool couples_samples;
    uint64_t samples_min, samples_max; /* The nodes are the model only for such batches. */
};

/* The graph numbers its values in this order: tensors, fields, nodes. */
struct gm_exported {
    json_t *root; /* This document owns the strings and the JSON lists below. */
    uint64_t version;
    const json_t *nodes, *notes;
    const char *source;
    struct gm_exported_part training, evaluation;
    /* Pairs of value numbers: a running statistic, and the step that a shard asks it to take. */
    const json_t *statistics;
    /* These are the fields that are not 0 at a sample's tokens, and 0 at its padding. */
    uint32_t mask_count, masks[GM_EXPORTED_MASKS_MAX];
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

/* The size of a task. tokens[i] is at least the number of tokens that mask i has in its samples, or
   0 to allow for samples without any padding. */
struct gm_exported_size {
    uint64_t samples, tokens[GM_EXPORTED_MASKS_MAX];
};

/* Evaluates an attribute or a dimension for a task. Returns NaN if it is no formula. */
double gm_exported_formula(const struct gm_exported *graph, const json_t *formula,
                           const struct gm_exported_size *size);

/* The outputs of an exported graph. Those that it does not name are GM_VALUE_NONE, and all are
   after an error. */
struct gm_exported_outputs {
    gm_value loss, count, logits, labels, scores, targets;
};

/* Adds the inputs "x" and "y", and the graph's operations, which may add the input "seed". `params`
   are the values that gm_train_params_input has made. If `gradients` is NULL, the model is in
   evaluation mode. Otherwise that gets each parameter's gradient, or a statistic's step. Errors
   are recorded in the builder. */
struct gm_exported_outputs gm_exported_build(const struct gm_model *model,
                                             struct gm_builder *builder, const gm_value *params,
                                             const struct gm_exported_size *size,
                                             gm_value *gradients);

/* Validates a graph that has just been read by building its gradient program, and records the
   limits that its nodes put on the fields. Only this family's own code calls it. */
enum gm_status gm_exported_validate(struct gm_exported *graph, struct gm_error *err) GM_MUST_USE;

#endif
