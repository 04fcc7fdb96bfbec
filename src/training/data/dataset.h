/* Brings the requester's files into the canonical form that tasks name: one blob per field, in a
   blob store, with its type and shape. A data set's blob is its row-major bytes, little-endian,
   without the tiles of a tensor's blob: samples are read one by one, and a row of a tiled matrix
   would be spread over sixteen times its size.

   bytes   every file that matches, in the order of their paths as bytes, one after the other:
           u8 (n). Nothing is put between files: a separator would be a token that some vocabulary
           has no number for, and text files end in a newline anyway.
   tokens  .bin files in the same order: u16 or u32 tokens, little-endian, plain or behind the 1024
           bytes of llm.c's header (magic 20240520 or 20240801, version 1 for u16; 7 for u32), and
           .npy files. Plain files hold u16, or u32 when the name ends in ".u32.bin"; what cannot be
           u16 is refused. One type in all files: u16 or u32 (n).
   arrays  x.npy and y.npy with equal first dimensions. x: f32, f64 (rounded to f32) or u8, (n,
   ...); y: class numbers u8, i32, i64 or u32, (n), kept as u32, or f32 or f64 targets (n, ...).

   text    plain files, each a document, and records (data/text/text_record.h) in JSON or CSV, as
   tokens of a published model: rows x and y, u32 (n, seq), of which y says what is learned. A
   preference pair is one row of (n, 2 * seq): the chosen sequence, then the rejected one.

   Samples: tokens have (n - 1) / seq of them, as sample i is the window [i * seq, i * seq + seq]
   and its targets are one token later; arrays have one per row. */
#ifndef GM_DATA_DATASET_H
#define GM_DATA_DATASET_H

#include <jansson.h>

#include "foundations/tensors/slice.h"
#include "training/data/blob/blob_store.h"
#include "training/data/prefixes.h"
#include "training/data/subset.h"
#include "training/data/text/text_prompting.h"
#include "training/data/text/text_record.h"

struct gm_dataset_field {
    struct gm_hash root;
    struct gm_tensor_desc desc;
};

struct gm_dataset {
    struct gm_blob_store *store; /* not owned; holds the fields' blobs, once each */
    uint32_t field_count;        /* 1: tokens or bytes; 2: x and y */
    struct gm_dataset_field fields[2];
    /* The same fields of the data for validation, if that has files of its own; otherwise their
       rank is 0. Whoever sets them holds their blobs. */
    struct gm_dataset_field validation[2];
};

/* A range of a document (data/documents.h) that is a sample, or one side of a pair. */
struct gm_sequence {
    uint64_t first;           /* in the stored data */
    uint32_t length, targets; /* in positions; the last one has a target */
    uint64_t digest;          /* equal for the same range of equal records */
    uint32_t document, offset;
    uint32_t alike;                 /* the first tokens that a pair's documents have in common */
    const struct gm_prefix *prefix; /* owned by the documents; NULL if it begins with none */
};

/* Samples of any length, before they are packed. */
struct gm_samples {
    struct gm_dataset data;  /* x and y, u32 (positions); not owned */
    struct gm_buf sequences; /* none: each row of `data` is a sample */
    const struct gm_documents *documents;
    bool lengths_only; /* the samples serve a plan, and their tokens must not be read */
};
const struct gm_sequence *gm_samples_at(const struct gm_samples *samples, uint64_t sequence);
uint64_t gm_samples_count(const struct gm_samples *samples);
/* Returns the sample's length; `first` gets the number of its first token. */
uint64_t gm_samples_place(const struct gm_samples *samples, uint64_t sample, uint64_t *first);

/* The positions that a sample or a pair takes in a row, up to its last target. */
struct gm_sample_size {
    uint32_t tokens, targets;
    uint32_t longer;                /* tokens of a pair's longer sequence; otherwise all */
    uint32_t repeated;              /* tokens of a pair's second sequence that repeat the first */
    const struct gm_prefix *prefix; /* as in its sequences, and within the repeated tokens */
};
/* The tokens that it adds to a task which shares prefixes, and has its prefix already. */
static inline uint32_t gm_sample_size_own(const struct gm_sample_size *size)
{
    return size->tokens - size->repeated - gm_prefix_length(size->prefix);
}
void gm_sample_size_add(struct gm_sample_size *size, const struct gm_sequence *sequence);

/* The pattern that is this text and nothing else; NULL without memory. */
char *gm_pattern_escape(const char *text) GM_MUST_USE;

/* Whether arrays may hold NaN or infinity. Only a job can allow that, and its refusal says so. */
enum gm_finite_rule { GM_FINITE_ALWAYS, GM_FINITE_UNLESS_ALLOWED, GM_FINITE_WAIVED };

/* What the model needs, checked while the data is read. */
struct gm_dataset_needs {
    uint64_t vocab; /* token ids and classes are below it */
    /* Arrays, of one batch: the first dimension is not looked at; rank 0: any shape will do. */
    struct gm_tensor_desc x;
    struct gm_tensor_desc y; /* u32 (B) or f32 (B, outputs) */
    enum gm_finite_rule finite;
};

/* `pattern`: plain files that match a shell pattern ("corpus/part-?.txt"), in which "**" is any
   number of folders; a file of exactly that name goes before. GM_INVALID names file, position and
   value of an id that is not below the vocabulary. On success call gm_dataset_fini. */
enum gm_status gm_dataset_import_bytes(struct gm_blob_store *store, const char *pattern,
                                       struct gm_dataset *out, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_dataset_import_tokens(struct gm_blob_store *store, const char *pattern,
                                        const struct gm_dataset_needs *needs,
                                        struct gm_dataset *out, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_dataset_import_arrays(struct gm_blob_store *store, const char *x_path,
                                        const char *y_path, const struct gm_dataset_needs *needs,
                                        struct gm_dataset *out, struct gm_error *err) GM_MUST_USE;

/* Documents that are windows over all of them, one behind the other; the others begin a sample and
   end it. */
enum gm_text_join { GM_JOIN_TEXTS, GM_JOIN_ALL, GM_JOIN_NONE };

struct gm_text_rules {
    const struct gm_model_files *model;
    uint32_t vocab; /* of the model; 0: the tokenizer's */
    uint64_t seq;   /* tokens of a sample */
    bool pairs;     /* all records are preference pairs */
    bool site;      /* only what a federated site can read is allowed */
    enum gm_text_join join;
    /* NULL, or an object of up to 64 fields of records, each with the name that the files have for
       it, with a template (data/text/text_record_templates.h), or with null to ignore it. */
    const json_t *columns;
    struct gm_subset subset;
    /* NULL, or what is told the number of records so far, now and then, on the caller's thread. */
    void (*on_records)(void *ctx, uint64_t count);
    void *ctx;
    struct gm_record_defaults defaults;
    uint32_t thread_count; /* that tokenize; 0 counts as 1 */
    bool validation;       /* the facts are those of the training data, and are added to */
    /* Unless this is NULL, it gets the size of each record before it is cut (data/documents.h). */
    struct gm_record_sizes *sizes;
    /* NULL, or where to append the number of the JSON object that each row is of, u32; with
       GM_JOIN_NONE. */
    struct gm_buf *records;
    /* Success says nothing of the JSON objects: one that cannot be read gives no row, and there is
       a last row that is of none. */
    bool discreet;
    bool as_released; /* as in model/job/job_source.h */
    uint32_t allowed; /* These checks (enum gm_check) are off. */
};

enum { GM_TEXT_LENGTH_BINS = 33, GM_TEXT_NOTES_CHARS = 8192, GM_TEXT_MARKS_MAX = 32 };

/* What was found. */
struct gm_text_facts {
    uint64_t files, documents, tokens;
    uint64_t targets;               /* tokens that are learned */
    uint64_t packed, packed_tokens; /* training samples that share rows */
    uint64_t real_tokens;           /* of the rows of the training files, without padding */
    bool spaced;                    /* as in gm_model_files */
    bool joined;                    /* some document may go on in the next row */
    /* Documents by their tokens: bin i counts those above 2^(i - 1), up to 2^i. A pair counts as
       its longer sequence. */
    uint64_t lengths[GM_TEXT_LENGTH_BINS];
    uint64_t empty; /* records that have nothing to learn, however long a sample is */
    /* Of the documents that are samples by themselves: */
    uint64_t longest;    /* in tokens */
    uint64_t cut;        /* too long, and kept without their end */
    uint64_t unfinished; /* of those, cut inside of what is learned, so that it has no end mark */
    uint64_t dropped;    /* nothing is learned within a sample's length */
    uint64_t prompt_least, prompt_most; /* tokens of those before the first that is learned */
    uint32_t turn_end;    /* the token that ends the assistant's turns, or GM_TOKEN_NONE */
    uint32_t text_end;    /* the token that ends other answers */
    uint64_t unlike_tail; /* the samples held out from the end, if they are unlike the others */
    bool label_classes;   /* some label is neither 0 nor 1, so 0 marks no record as bad */
    /* The first added tokens that are learned, such as the end of a turn. */
    struct gm_text_mark {
        uint32_t id;
        char name[40];
    } marks[GM_TEXT_MARKS_MAX];
    uint32_t mark_count;
    struct gm_text_prompting prompting; /* This is how the training files prompt. */
    char notes[GM_TEXT_NOTES_CHARS];    /* for the user: lines that quote the data */
};
void gm_text_facts_length_add(struct gm_text_facts *facts, uint64_t length);
/* Adds a line to the notes, unless they have it. */
void gm_text_facts_note(struct gm_text_facts *facts, bool validation, const char *format, ...)
    GM_PRINTF(3, 4);
/* Returns GM_INVALID, and says why files of which so many records were dropped give no sample. */
enum gm_status gm_text_facts_refuse(const struct gm_text_facts *facts, const char *pattern,
                                    uint64_t seq, uint64_t dropped, struct gm_error *err);

/* As the others. Messages name file, line and cause. */
enum gm_status gm_dataset_import_text(struct gm_blob_store *store, const char *pattern,
                                      const struct gm_text_rules *rules,
                                      struct gm_text_facts *facts, struct gm_dataset *out,
                                      struct gm_error *err) GM_MUST_USE;

/* GM_INVALID names a file that both patterns match. */
enum gm_status gm_dataset_files_apart(const char *training, const char *validation,
                                      struct gm_error *err) GM_MUST_USE;

/* Whether records can have a field of this name. */
bool gm_dataset_field_known(const char *name);

/* Whether the file has objects that such data consists of, whatever it is called. */
bool gm_dataset_has_texts(const char *path);

/* Releases the blobs. */
void gm_dataset_fini(struct gm_dataset *dataset);

/* `seq` is 0 for arrays. */
uint64_t gm_dataset_sample_count(const struct gm_dataset *dataset, uint64_t seq);

/* ---- splitting (split.c) ---- */
struct gm_split {
    uint64_t train_first, train_count;           /* in samples */
    uint64_t validation_first, validation_count; /* 0: none */
};

/* A share (0 to 0.5) of the samples, rounded down but at least one when the share is above 0. */
uint64_t gm_split_held_out(uint64_t sample_count, double share);
/* The last `held_back` samples are for validation. GM_INVALID when less than `batch`
   samples are left to train on. */
enum gm_status gm_split_make(uint64_t sample_count, uint64_t held_back, uint64_t batch,
                             struct gm_split *out, struct gm_error *err) GM_MUST_USE;

/* The x (field 0) and y (field 1) slices of the training part, shuffled by `order_seed`, or of the
   validation part, in order. Position 0 and count 1: set them per task. */
struct gm_slice gm_dataset_slice(const struct gm_dataset *dataset, const struct gm_split *split,
                                 uint64_t seq, bool validation, uint32_t field,
                                 uint64_t order_seed);

#endif
