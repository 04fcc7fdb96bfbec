/* A published model's tokenizer, chat template and stop tokens, from the files beside its weights:
   tokenizer.json, tokenizer_config.json, chat_template.jinja, config.json and
   generation_config.json. */
#ifndef GM_TEXT_MODEL_FILES_H
#define GM_TEXT_MODEL_FILES_H

#include "foundations/text/chat.h"

struct json_t;

enum { GM_MODEL_FILES_STOPS_MAX = 8 };

struct gm_model_files {
    struct gm_tokenizer *tokenizer;
    const struct gm_chat_format *chat; /* NULL unless the chat template is a built-in one */
    struct json_t *templates;          /* Jinja sources by name: "default", "tool_use" */
    struct json_t *special_tokens;     /* "bos_token", "eos_token" and so on, for templates */
    uint32_t end;                      /* the EOS token that ends every text, or GM_TOKEN_NONE */
    uint32_t stops[GM_MODEL_FILES_STOPS_MAX]; /* tokens that end a generated answer */
    uint32_t stop_count;
    /* The tokenizer puts a space after added tokens, whereas transformers 5 does not. */
    bool spaced;
    /* The config has a response template, so transformers splits answers into parts. */
    bool parses;
};

/* Loads the files from `folder`. Returns GM_NOT_FOUND if it has no tokenizer.json. On success, call
   gm_model_files_close. */
enum gm_status gm_model_files_open(const char *folder, struct gm_model_files *out,
                                   struct gm_error *err) GM_MUST_USE;
/* Like gm_model_files_open, but files in the folder `adapter` override the model's, and the Jinja
   file `template_path` overrides the chat template. Either may be NULL. */
enum gm_status gm_model_files_open_adapted(const char *folder, const char *adapter,
                                           const char *template_path, struct gm_model_files *out,
                                           struct gm_error *err) GM_MUST_USE;
void gm_model_files_close(struct gm_model_files *voice);

/* Returns whether the adapter's tokenizer config should be used. It is not if the adapter lacks the
   base model's chat template: the adapter was then trained on the pretrained variant, whose EOS
   token does not suit that template. */
bool gm_model_files_adapter_config_fits(const char *adapter, const char *base);
/* Whether the adapter's folder has a chat_template.jinja that is not the template of its base. */
enum gm_status gm_model_files_has_own_template(const char *adapter, const char *base, bool *out,
                                               struct gm_error *err) GM_MUST_USE;
/* Returns whether `a` and `b` would give different token ids for some text or conversation. */
bool gm_model_files_differ(const struct gm_model_files *a, const struct gm_model_files *b);

#endif
