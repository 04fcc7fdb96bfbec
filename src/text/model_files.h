/* A published model's tokenizer, chat template and stop tokens, from the files beside its weights:
   tokenizer.json, tokenizer_config.json, chat_template.jinja, config.json and
   generation_config.json. */
#ifndef GM_TEXT_MODEL_FILES_H
#define GM_TEXT_MODEL_FILES_H

#include "text/chat.h"

struct json_t;

enum { GM_MODEL_FILES_STOPS_MAX = 8 };

struct gm_model_files {
    struct gm_tokenizer *tokenizer;
    const struct gm_chat_format *chat;        /* NULL: the template is not a built-in one */
    struct json_t *templates;                 /* Jinja sources by name: "default", "tool_use" */
    struct json_t *special_tokens;            /* "bos_token" and its like, as templates see them */
    uint32_t end;                             /* behind every text; GM_TOKEN_NONE: nothing */
    uint32_t stops[GM_MODEL_FILES_STOPS_MAX]; /* after one of these an answer is over */
    uint32_t stop_count;
    bool spaced; /* the tokenizer puts a space after added tokens, and transformers 5 does not */
    bool parses; /* its config has transformers take answers apart, by a response template */
};

/* GM_NOT_FOUND: the folder has no tokenizer.json. On success call gm_model_files_close. */
enum gm_status gm_model_files_open(const char *folder, struct gm_model_files *out,
                                   struct gm_error *err) GM_MUST_USE;
/* The same with the files that the folder `adapter` has in place of the model's, and with the chat
   template in the file `template_path` (Jinja). Either may be NULL. */
enum gm_status gm_model_files_open_with(const char *folder, const char *adapter,
                                        const char *template_path, struct gm_model_files *out,
                                        struct gm_error *err) GM_MUST_USE;
void gm_model_files_close(struct gm_model_files *voice);

/* False: the adapter lacks the chat template that the base has. So it was trained over a pretrained
   sibling, whose end token does not go with that template, and the base's config is used. */
bool gm_model_files_config_fits(const char *adapter, const char *base);
/* Whether the adapter's folder has a chat_template.jinja that is not the template of its base. */
enum gm_status gm_model_files_has_own_template(const char *adapter, const char *base, bool *out,
                                               struct gm_error *err) GM_MUST_USE;
/* Whether `a` gives a text or a conversation other ids than `b` does. */
bool gm_model_files_differ(const struct gm_model_files *a, const struct gm_model_files *b);

#endif
