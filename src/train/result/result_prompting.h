/* How a result was prompted in training. Its folder records that in prompt_defaults.json, as an
   object with "job_version", and with "chat", "system" and "chat_template_kwargs" if the job's
   "data" had them. The last two are also the defaults of the result's chat template
   (text/chat_defaults.h). A job before version 3 adds nothing, because its hash covers the files of
   its result, unless it inherits defaults from the result that it starts from. */
#ifndef GM_TRAIN_RESULT_PROMPTING_H
#define GM_TRAIN_RESULT_PROMPTING_H

#include "model/job/job_file.h"
#include "text/model_files.h"

extern const char gm_prompting_file[];
extern const char gm_prompting_original_file[]; /* the chat template without its defaults */

/* Returns the folder's record, or NULL. */
json_t *gm_prompting_read(const char *folder) GM_MUST_USE;
/* Returns the version of the job that made the folder, or 0 if it has no record. */
uint64_t gm_prompting_job_version(const char *folder);
/* Whether `given` has the template of the result in `folder` without its defaults. */
bool gm_prompting_is_original(const char *folder, const struct gm_model_files *given,
                              const struct gm_model_files *result);

/* Returns the "system" and "chat_template_kwargs" with which the recorded `job` prompted the result
   in `folder`, as far as its chat template does not have them as defaults. GRPO's tools are among
   the variables. `job` is untrusted, and may be NULL. The object is NULL only without memory. */
json_t *gm_prompting_beyond_template(const char *folder, const json_t *job) GM_MUST_USE;

struct gm_prompting {
    json_t *record;              /* NULL: the result has none */
    json_t *template, *original; /* with and without defaults; NULL: the template stays as it is */
};
/* The job's settings go before those in the template that it starts from. The caller calls
   gm_prompting_fini even after a failure. */
enum gm_status gm_prompting_make(const struct gm_job *job, struct gm_prompting *out,
                                 struct gm_error *err) GM_MUST_USE;
void gm_prompting_fini(struct gm_prompting *prompting);
/* Whether the job's result will have a record. */
bool gm_prompting_is_recorded(const struct gm_job *job);

#endif
