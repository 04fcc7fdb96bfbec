/* How a result was prompted in training. Its folder records that in prompt_defaults.json, as an
   object with "job_version", and with "chat", "system" and "chat_template_kwargs" if the job's
   "data" had them. The last two are also the defaults of the result's chat template
   (text/chat_defaults.h). A job before version 3 adds nothing, because its hash covers the files of
   its result, unless it inherits defaults from the result that it starts from. */
#ifndef GM_TRAINER_RESULT_RESULT_PROMPTING_H
#define GM_TRAINER_RESULT_RESULT_PROMPTING_H

#include "foundations/text/model_files.h"
#include "training/model/job/job_file.h"

extern const char gm_prompting_file[];
extern const char gm_prompting_original_file[]; /* the chat template without its defaults */

/* Returns the contents of the folder's prompt_defaults.json, or NULL. */
json_t *gm_prompting_read(const char *folder) GM_MUST_USE;
/* Returns the job file version in the folder's prompt_defaults.json, or 0 if there is none. */
uint64_t gm_prompting_job_version(const char *folder);
/* Returns whether `given` has the chat template of the result in `folder` as it was before the
   prompt defaults were added. */
bool gm_prompting_is_original(const char *folder, const struct gm_model_files *given,
                              const struct gm_model_files *result);

/* Returns an object with the "system" and "chat_template_kwargs" that `job` used to prompt the
   result in `folder`, except for those that its chat template has as defaults. GRPO's tools count
   among the variables. `job` is untrusted, and may be NULL. Returns NULL only if memory runs
   out. */
json_t *gm_prompting_missing_defaults(const char *folder, const json_t *job) GM_MUST_USE;

struct gm_prompting {
    json_t *record; /* the contents of prompt_defaults.json; NULL if the result has none */
    /* The chat template with and without the prompt defaults. They are NULL if it stays
       unchanged. */
    json_t *template, *original;
};
/* Makes the prompt defaults of the job's result. The job's settings override those in the template
   that it starts from. The caller calls gm_prompting_fini even after a failure. */
enum gm_status gm_prompting_make(const struct gm_job *job, struct gm_prompting *out,
                                 struct gm_error *err) GM_MUST_USE;
void gm_prompting_fini(struct gm_prompting *prompting);
/* Returns whether the job's result will have a prompt_defaults.json. */
bool gm_prompting_is_recorded(const struct gm_job *job);

#endif
