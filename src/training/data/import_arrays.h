/* Arrays whose rows hold several fields side by side, as those of an exported model do. */
#ifndef GM_DATA_IMPORT_ARRAYS_H
#define GM_DATA_IMPORT_ARRAYS_H

#include "training/data/dataset.h"

/* A range of an array's columns that hold token ids or class labels. */
struct gm_array_span {
    const char *field; /* the field's name, or NULL if it is the array's only field */
    uint64_t end;   /* The span ends before this column, and starts where the previous span ends. */
    uint64_t limit; /* Every element of the span is below this. */
    bool may_omit;  /* An element may be 0xffffffff or -100, for a label that is left out. */
};

struct gm_array_needs {
    /* The expected type and shape. The first dimension is ignored, and rank 0 accepts any shape. */
    struct gm_tensor_desc desc;
    bool takes_bytes; /* A file of u8 is also accepted where f32 is expected. */
    /* For an array of u32, these spans together cover each row. */
    const struct gm_array_span *spans;
    enum gm_finite_rule finite;
};

/* Imports x and y as gm_dataset_import_arrays does. */
enum gm_status gm_dataset_import_fields(struct gm_blob_store *store, const char *x_path,
                                        const char *y_path,
                                        const struct gm_array_needs needs[static 2],
                                        struct gm_dataset *out, struct gm_error *err) GM_MUST_USE;

#endif
