/* From one record of a text dataset to its tokens and loss mask: texts, completions, conversations,
   ready token ids and preference pairs. docs/reference/chat-templates.md lists the formats. */
#ifndef GM_DATA_TEXT_RECORD_H
#define GM_DATA_TEXT_RECORD_H

#include <jansson.h>

#include "text/model_files.h"

enum gm_record_kind {
    GM_RECORD_TEXT,   /* a document, which may be packed with others */
    GM_RECORD_ANSWER, /* a prompt and its completion */
    GM_RECORD_CHAT,   /* a conversation */
    GM_RECORD_TOKENS, /* input_ids, taken as they are; a sample by itself */
    GM_RECORD_PAIR,   /* a prompt with a chosen and a rejected answer */
};

/* A record's tokens with BOS and EOS, not truncated. An empty record has no tokens. */
struct gm_text_record {
    enum gm_record_kind kind;
    struct gm_sample_tokens tokens;   /* of a pair: the prompt and the chosen answer */
    struct gm_sample_tokens rejected; /* of a pair: the prompt and the rejected answer */
    /* It has an answer and "label": 0, which marks it as bad unless the labels are classes; it has
       a label that is neither 0 nor 1, so they are. */
    bool label_zero, label_class;
    json_t *prompt;   /* of a reader of prompts: the text, messages or ids that the tokens are of */
    json_t *settings; /* of a conversation, as in data/text/text_prompting.h; otherwise NULL */
    bool bypasses;    /* its prompt is a string without the marks of the model's chat template */
};

/* What a job says of all its records. */
struct gm_record_defaults {
    bool chat;               /* a prompt that is a string is the user's message */
    const char *system;      /* begins the conversations that have no such message; may be NULL */
    const json_t *variables; /* for the template, unless a record has its own value; may be NULL */
};

struct gm_record_options {
    const struct gm_model_files *model; /* outlives the reader */
    uint32_t vocab;                     /* input_ids are below it; 0: the tokenizer's size */
    const json_t *columns; /* NULL, or the job's, by which the fields have been renamed */
    bool preference;       /* the objective is DPO: all records are pairs */
    bool prompts; /* only what comes before the last answer is read, and no answer is needed */
    struct gm_record_defaults defaults;
    bool site;        /* read as a federated site does: only built-in templates, and no notes */
    bool stored;      /* with `site`: it has taken the records in, so they are not checked again */
    bool as_released; /* as in model/job/job_source.h */
};

struct gm_record_reader;

enum gm_status gm_record_reader_new(const struct gm_record_options *options,
                                    struct gm_record_reader **out,
                                    struct gm_error *err) GM_MUST_USE;
void gm_record_reader_free(struct gm_record_reader *reader); /* NULL is allowed */

/* *out is the reader's, and valid until the next call. The message has no file and line. After a
   failure the reader can go on with the next record. */
enum gm_status gm_record_reader_encode(struct gm_record_reader *reader, const json_t *record,
                                       const struct gm_text_record **out,
                                       struct gm_error *err) GM_MUST_USE;

const struct gm_record_options *gm_record_reader_options(const struct gm_record_reader *reader);
/* Notes the record that `other` has just read, as if this reader had. */
enum gm_status gm_record_reader_adopt(struct gm_record_reader *reader,
                                      const struct gm_record_reader *other,
                                      struct gm_error *err) GM_MUST_USE;

/* Appends what the user should know about the records so far, such as the fields that were not
   read: sentences that each end in a line feed. They quote the data, so print them as plain text.
 */
void gm_record_reader_notes(const struct gm_record_reader *reader, struct gm_buf *lines);

/* An object with a key for each column of the last record that has a value and was not read. */
const json_t *gm_record_reader_unread(const struct gm_record_reader *reader);

/* The token that ends the assistant's turns if some record was a conversation, or GM_TOKEN_NONE. A
   model that is trained on these records stops there. */
uint32_t gm_record_reader_turn_end(const struct gm_record_reader *reader);

/* Whether a federated site can take the record in: the built-in templates lose nothing of it. */
enum gm_status gm_text_record_site_check(const json_t *record, struct gm_error *err) GM_MUST_USE;

/* Whether the object is a record of a text dataset at all. */
bool gm_text_record_known(const json_t *record);

/* Whether the field always holds a list. */
bool gm_text_record_field_is_list(const char *name);

#endif
