/* Finds out how the records of a dataset prompt the model, so that its result can be prompted in
   the same way. */
#ifndef GM_DATA_TEXT_PROMPTING_H
#define GM_DATA_TEXT_PROMPTING_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

enum { GM_SHARED_NAMES_CHARS = 128, GM_SHARED_SYSTEM_CHARS = 16384 };

struct gm_text_prompting {
    bool plain; /* The prompts bypass the model's chat template, and no record uses it. */
    /* These are the settings that all conversations have and the job does not give. A system prompt
       is here if it fits, and all others are named in a quoted list for a sentence. */
    char system[GM_SHARED_SYSTEM_CHARS];
    char others[GM_SHARED_NAMES_CHARS];
};

/* Returns the settings of a conversation: the template's `variables`, which may be NULL, and under
   "system" the text of its system message. It is NULL without memory. */
json_t *gm_conversation_settings(const json_t *messages, json_t *variables);

/* A zeroed one has seen no record. */
struct gm_prompting_tally {
    uint64_t conversation_count, plain_count;
    json_t *shared;
};

/* Counts a record, whose `settings` are NULL unless it is a conversation. */
void gm_prompting_tally_add(struct gm_prompting_tally *tally, json_t *settings, bool plain);
/* `system` and `variables` are the job's, and may be NULL. This frees what the tally holds. */
void gm_prompting_tally_end(struct gm_prompting_tally *tally, const char *system,
                            const json_t *variables, struct gm_text_prompting *out);

#endif
