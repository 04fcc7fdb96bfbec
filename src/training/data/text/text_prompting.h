/* Finds out how a dataset's records prompt the model, so that the trained model can be prompted in
   the same way. */
#ifndef GM_DATA_TEXT_PROMPTING_H
#define GM_DATA_TEXT_PROMPTING_H

#include <jansson.h>
#include <stdint.h>

enum { GM_SHARED_NAMES_CHARS = 128, GM_SHARED_SYSTEM_CHARS = 16384 };

struct gm_text_prompting {
    bool plain; /* The prompts bypass the model's chat template, and no record uses it. */
    /* The settings that all conversations share, but the job does not specify. `system` holds their
       system prompt if it fits, and `others` lists the quoted names of the rest, for use in a
       message. */
    char system[GM_SHARED_SYSTEM_CHARS];
    char others[GM_SHARED_NAMES_CHARS];
};

/* Returns a new object with a conversation's settings: the chat template's `variables`, which may
   be NULL, and the text of its system message under "system". Returns NULL if out of memory. */
json_t *gm_conversation_settings(const json_t *messages, json_t *variables);

/* Accumulates what the records' prompts have in common. Initialize it with zeros. */
struct gm_prompting_tally {
    uint64_t conversation_count, plain_count;
    json_t *shared;
};

/* Counts a record, whose `settings` are NULL unless it is a conversation. */
void gm_prompting_tally_add(struct gm_prompting_tally *tally, json_t *settings, bool plain);
/* Writes the result to `out`, and frees what the tally holds. `system` and `variables` are the
   job's settings, and may be NULL. */
void gm_prompting_tally_end(struct gm_prompting_tally *tally, const char *system,
                            const json_t *variables, struct gm_text_prompting *out);

#endif
