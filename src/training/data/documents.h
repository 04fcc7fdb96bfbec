/* The documents of a text dataset, tokenized but not yet cut into samples.

   The best sequence length ("seq") is known only after all records have been read, and the planner
   may try several. So one pass records each document's length and loss mask, and cutting depends on
   nothing else. A sample is a range of its document. Planning needs no tokens, so only as many are
   stored as the caller asks for. */
#ifndef GM_DATA_DOCUMENTS_H
#define GM_DATA_DOCUMENTS_H

#include "foundations/trust/blake3/blake3.h"
#include "training/data/dataset.h"

/* A document is a record, one side of a preference pair, or a plain text file. Its position i has
   token i as input and token i + 1 as target. */
struct gm_document {
    uint64_t first;  /* the index of the document's first position in the stored tokens */
    uint64_t length; /* in tokens */
    /* The document's range in gm_documents.runs, each a stretch of positions that count in the
       loss. */
    uint64_t run_first, run_end;
    uint64_t digest; /* a hash that is equal for equal records, and for both sides of a pair */
    uint32_t alike;  /* how many leading tokens the two sides of a pair have in common */
    uint32_t record; /* the document's record number in gm_documents.prefixes, unless it is empty */
    bool alone; /* If too long, the document is truncated instead of split into several samples. */
    bool plain; /* The document is a whole plain text file. */
};

struct gm_documents {
    /* Tokens are stored until one of these limits is reached. */
    uint64_t kept_positions, kept_documents;
    uint64_t seq_max; /* the largest sequence length at which the documents will be cut */
    bool pairs, validation;
    struct gm_dataset data; /* the stored inputs (x) and targets (y), each a u32 per position */
    struct gm_buf list, runs;
    struct gm_prefixes prefixes;
    /* The remaining fields are used only while documents are added. */
    struct gm_blob_writer *writers[2];
    struct gm_document open;
    struct gm_blake3 hasher;
    uint64_t positions;
    uint32_t last_token;
};

/* The sizes of a dataset's records. They point to their shared prefixes, which are copied here so
   that the sizes can outlive the documents. The struct must not move once it is filled. */
struct gm_record_sizes {
    struct gm_buf list; /* This holds struct gm_sample_size. */
    struct gm_prefix prefixes[GM_PREFIXES_MAX];
};

/* Prepares for adding documents. The caller has zeroed the struct, and set kept_positions and
   kept_documents. Call gm_documents_fini even if this fails. */
enum gm_status gm_documents_begin(struct gm_documents *documents, struct gm_blob_store *store,
                                  const struct gm_text_rules *rules,
                                  struct gm_error *err) GM_MUST_USE;
/* Appends tokens to the current document, which gm_documents_finish_current finishes. */
enum gm_status gm_documents_add(struct gm_documents *documents,
                                const struct gm_sample_tokens *tokens, bool alone,
                                struct gm_error *err) GM_MUST_USE;
enum gm_status gm_documents_finish_current(struct gm_documents *documents, bool plain,
                                           struct gm_error *err) GM_MUST_USE;
/* Adds a preference pair as two documents. *kept is false if the pair would be dropped even at
   `seq_max`. */
enum gm_status gm_documents_add_pair(struct gm_documents *documents,
                                     const struct gm_text_record *pair, bool *kept,
                                     struct gm_error *err) GM_MUST_USE;
enum gm_status gm_documents_commit(struct gm_documents *documents,
                                   struct gm_error *err) GM_MUST_USE;
void gm_documents_fini(struct gm_documents *documents);

/* Reads and tokenizes files like gm_dataset_import_text, into `documents`, which the caller has set
   up as for gm_documents_begin. The statistics in `facts` that depend on "seq" are not filled
   in. */
enum gm_status gm_documents_read(struct gm_blob_store *store, const char *pattern,
                                 const struct gm_text_rules *rules, struct gm_text_facts *facts,
                                 struct gm_documents *documents, struct gm_error *err) GM_MUST_USE;
/* Works like gm_dataset_import_text. If `digests` is not NULL, it also appends a u64 digest of each
   document that is trained on, since duplicates cannot be found once texts are joined into rows. */
enum gm_status gm_documents_import(struct gm_blob_store *store, const char *pattern,
                                   const struct gm_text_rules *rules, struct gm_text_facts *facts,
                                   struct gm_buf *digests, struct gm_dataset *out,
                                   struct gm_error *err) GM_MUST_USE;

/* Appends the digest of each record that is not dropped at `seq_max`. */
enum gm_status gm_documents_digest(const struct gm_documents *documents, struct gm_buf *digests,
                                   struct gm_error *err) GM_MUST_USE;
/* Appends the size of each record that has a target to `sizes->list`, which the caller initializes
   and frees. */
enum gm_status gm_documents_measure(const struct gm_documents *documents,
                                    struct gm_record_sizes *sizes,
                                    struct gm_error *err) GM_MUST_USE;
/* Counts in `facts` the records that a sequence length of `seq` truncates or drops. Returns how
   many it drops. */
uint64_t gm_documents_truncations_count(const struct gm_documents *documents, uint64_t seq,
                                        struct gm_text_facts *facts);
/* Cuts the documents into samples of at most `seq` tokens, and updates `facts` like
   gm_documents_truncations_count. The samples borrow the stored tokens. If none remains, it returns
   GM_INVALID with `pattern` in the message. The caller frees `out->sequences` even on failure. */
enum gm_status gm_documents_cut(const struct gm_documents *documents, uint64_t seq,
                                const char *pattern, struct gm_text_facts *facts,
                                struct gm_samples *out, struct gm_error *err) GM_MUST_USE;
bool gm_documents_equal(const struct gm_documents *a, const struct gm_documents *b);

#endif
