/* From one record of a text dataset to its tokens and loss mask: texts, completions, conversations,
   ready token ids and preference pairs. docs/reference/chat-templates.md lists the formats. */
#ifndef GM_DATA_TEXT_RECORD_H
#define GM_DATA_TEXT_RECORD_H

#include <jansson.h>

#include "foundations/base/input/checks.h"
#include "foundations/text/model_files.h"

enum gm_record_kind {
    GM_RECORD_TEXT,   /* a document, which may be packed with others */
    GM_RECORD_ANSWER, /* a prompt and its completion */
    GM_RECORD_CHAT,   /* a conversation */
    GM_RECORD_TOKENS, /* ready input_ids, which are used unchanged as a separate sample */
    GM_RECORD_PAIR,   /* a prompt with a chosen and a rejected answer */
};

/* A record's tokens with BOS and EOS, not truncated. An empty record has no tokens. */
struct gm_text_record {
    enum gm_record_kind kind;
    struct gm_sample_tokens tokens;   /* the tokens; for a pair, the prompt and the chosen answer */
    struct gm_sample_tokens rejected; /* for a pair, the prompt and the rejected answer */
    const bool *noted;                /* the record's warnings, indexed by enum gm_record_note */
    /* If only prompts are read, the text, messages or ids from which `tokens` was made. */
    json_t *prompt;
    /* A conversation's settings (data/text/text_prompting.h), or NULL for other records. */
    json_t *settings;
    /* The prompt is a plain string, without the markers of the model's chat template. */
    bool bypasses;
};

/* The job's settings that apply to all its records. */
struct gm_record_defaults {
    bool chat;          /* Treat a string prompt as a user's message in a conversation. */
    const char *system; /* the system message for conversations that have none, or NULL */
    /* The chat template's variables, which a record may override, or NULL. */
    const json_t *variables;
};

struct gm_record_options {
    const struct gm_model_files *model; /* must outlive the reader */
    uint32_t vocab; /* All input_ids must be below this; 0 means the tokenizer's size. */
    /* The job's "columns", by which the fields have already been renamed, or NULL. */
    const json_t *columns;
    bool preference; /* the objective is DPO: all records are pairs */
    /* Read only the prompt, which is all before the last answer. Records need no answer. */
    bool prompts;
    struct gm_record_defaults defaults;
    /* Read as a federated site does, with only built-in chat templates and no warnings. */
    bool site;
    /* With `site`, the records were checked when the site stored them, and are not checked
       again. */
    bool stored;
    /* Read as earlier releases did, to resume their runs (model/job/job_source.h). */
    bool as_released;
    uint32_t allowed; /* These checks (enum gm_check) are off. */
    /* The caller leaves out the records that gm_record_screen_add finds; warnings say so. */
    bool screens;
};

struct gm_record_reader;

enum gm_status gm_record_reader_new(const struct gm_record_options *options,
                                    struct gm_record_reader **out,
                                    struct gm_error *err) GM_MUST_USE;
void gm_record_reader_free(struct gm_record_reader *reader); /* NULL is allowed */

/* Tokenizes one record. *out belongs to the reader, and is valid until the next call. Errors name
   no file or line, and the reader can continue with the next record after one. */
enum gm_status gm_record_reader_encode(struct gm_record_reader *reader, const json_t *record,
                                       const struct gm_text_record **out,
                                       struct gm_error *err) GM_MUST_USE;

const struct gm_record_options *gm_record_reader_options(const struct gm_record_reader *reader);
/* Adds the warnings of the record that `other` has just read to those of `reader`. */
enum gm_status gm_record_reader_notes_merge(struct gm_record_reader *reader,
                                            const struct gm_record_reader *other,
                                            struct gm_error *err) GM_MUST_USE;

/* Appends what the user should know about the records so far, such as the fields that were not
   read: sentences that each end in a line feed. They quote the data, so print them as plain text.
 */
void gm_record_reader_warnings_write(const struct gm_record_reader *reader, struct gm_buf *lines);

/* Returns an object whose keys are the last record's non-empty columns that were ignored. */
const json_t *gm_record_reader_unused_fields(const struct gm_record_reader *reader);

/* The token that ends the assistant's turns if some record was a conversation, or GM_TOKEN_NONE. A
   model that is trained on these records stops there. */
uint32_t gm_record_reader_turn_end_token(const struct gm_record_reader *reader);

/* Checks that a federated site can accept the record: the built-in chat templates must lose nothing
   of it. */
enum gm_status gm_text_record_site_check(const json_t *record, struct gm_error *err) GM_MUST_USE;

/* Returns whether the object has a field, such as "text" or "messages", that makes it a record of a
   text dataset. */
bool gm_text_record_known(const json_t *record);

/* Whether the field always holds a list. */
bool gm_text_record_field_is_list(const char *name);

#endif
