/* Arrays whose rows hold several fields side by side, as those of an exported model do. */
#ifndef GM_DATA_IMPORT_ARRAYS_H
#define GM_DATA_IMPORT_ARRAYS_H

#include "data/dataset.h"

/* A run of columns with ids or classes. */
struct gm_array_span {
    const char *field; /* It is NULL if the array holds nothing else. */
    uint64_t end;      /* The span lies before this column, and behind the span before it. */
    uint64_t limit;    /* Every element of the span is below this. */
    bool may_omit;     /* An element may be 0xffffffff or -100, for a label that is left out. */
};

struct gm_array_needs {
    /* The first dimension is not looked at, and with rank 0 any shape will do. */
    struct gm_tensor_desc desc;
    bool takes_bytes;                  /* A file of u8 may stand for f32. */
    const struct gm_array_span *spans; /* Those of an array of u32 cover its rows. */
};

/* Imports x and y as gm_dataset_import_arrays does. */
enum gm_status gm_dataset_import_fields(struct gm_blob_store *store, const char *x_path,
                                        const char *y_path,
                                        const struct gm_array_needs needs[static 2],
                                        struct gm_dataset *out, struct gm_error *err) GM_MUST_USE;

#endif
