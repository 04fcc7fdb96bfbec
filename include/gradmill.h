/* libgradmill: train, generate, buy training from a broker and run a worker, inside your process.
   docs/reference/library.md lists the options, results and events of each function.

   A function that can fail takes a context and returns a status. The context then holds the error's
   message or the result. It also carries the progress callback, and is used to cancel a call.

   Options are a list of "name=value", or "name" for a switch, that ends with NULL; NULL is an empty
   list. A function takes the options of the `gradmill` command of the same name, without the
   dashes, and with the same defaults and environment variables.

   Calls block. Use a context for one call at a time; calls with different contexts may run in
   different threads. Nothing that is passed in has to outlive the call. The library prints nothing,
   installs no signal handler and never exits; only a failed assertion, which is our bug, aborts. */
#ifndef GM_GRADMILL_H
#define GM_GRADMILL_H

#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default)

/* Later versions may add codes. */
typedef enum gradmill_status {
    GRADMILL_OK = 0,
    GRADMILL_INTERNAL = 1,
    GRADMILL_USAGE = 2,       /* an argument or option is wrong */
    GRADMILL_INVALID = 3,     /* a file's content is wrong */
    GRADMILL_UNSUPPORTED = 4, /* valid, but not supported */
    GRADMILL_NOT_FOUND = 5,
    GRADMILL_EXISTS = 6,
    GRADMILL_IO = 7,
    GRADMILL_NO_SPACE = 8,
    GRADMILL_NO_MEMORY = 9,
    GRADMILL_LIMIT = 10,
    GRADMILL_PEER = 11, /* the broker cannot be reached, or the job failed there */
    GRADMILL_TIMEOUT = 12,
    GRADMILL_BUSY = 13,
    GRADMILL_REFUSED = 14,
    GRADMILL_UNTRUSTED = 15, /* a key, signature or hash is not the expected one */
    GRADMILL_STALE = 16,
    GRADMILL_DIVERGED = 17,
    GRADMILL_CANCELLED = 18,
    GRADMILL_UNAVAILABLE = 19, /* this machine lacks the device or feature */
    GRADMILL_PREEMPTED = 20,
    GRADMILL_OUTDATED = 21, /* this program and the broker speak different protocols */
} gradmill_status;

typedef const char *const *gradmill_options;
typedef struct gradmill_context gradmill_context;
typedef struct gradmill_record gradmill_record; /* a result or an event: a JSON object */
typedef struct gradmill_model gradmill_model;
typedef struct gradmill_broker gradmill_broker;
typedef struct gradmill_worker gradmill_worker;

const char *gradmill_version(void); /* Returns the library's version, such as "0.1.0". */
/* Returns the name of a status, such as "NOT_FOUND". */
const char *gradmill_status_name(gradmill_status status);

/* ---- contexts ---- */

/* Receives progress events. The field "event" gives the kind: "log" has "level" and "text", and
   "step" has "step", "steps" and "loss". Ignore kinds that you do not know. The callback gets one
   event at a time, from any thread, and only until the library call returns. It may cancel the
   context. The event is valid until the callback returns. */
typedef void gradmill_callback(void *user, const gradmill_record *event);

/* `callback` may be NULL. Returns NULL if memory runs out. */
gradmill_context *gradmill_context_new(gradmill_callback *callback, void *user);
/* Like every function here that frees or closes something, this one accepts NULL. */
void gradmill_context_free(gradmill_context *context);

/* Sets a reward for each of the `count` answers of a step of GRPO. The batch has a list "answers",
   each with its "completion", its "tokens", and the "row" of the data that has its prompt. It runs
   in the thread that called gradmill_train or gradmill_broker_submit. Any status but GRADMILL_OK
   stops the run at that step. */
typedef gradmill_status gradmill_reward(void *user, const gradmill_record *batch, double *rewards,
                                        size_t count);
/* Give this reward to an answer that cannot be scored; the model then learns nothing from it. */
#define GRADMILL_REWARD_NONE (-1e308)
/* Sets the reward function, which is called with the context's `user`. NULL removes it. */
void gradmill_context_set_reward(gradmill_context *context, gradmill_reward *reward);
/* Lets the reward function compute several named rewards, which are logged by name and added up
   with the job's "reward_weights". The function then sets `count` rewards for the first name,
   `count` for the second, and so on. The names must be distinct and end with NULL, and are not
   copied. Pass NULL to return to a single reward. */
void gradmill_context_set_reward_names(gradmill_context *context, const char *const *names);

/* Runs the `count` tool calls in the batch's list "calls", in any order or side by side, and sets a
   result for each. A call has the "name" of one of the job's tools, its "arguments" as the model
   wrote them, the "index" of its prompt, and the numbers of its "answer" and "turn". The function
   gets one batch at a time, from any thread. Any status but GRADMILL_OK stops the run. */
typedef struct gradmill_tool_results gradmill_tool_results;
typedef gradmill_status gradmill_tools(void *user, const gradmill_record *batch,
                                       gradmill_tool_results *results, size_t count);
/* Sets the function that runs tool calls, which gets the context's `user`. NULL removes it. */
void gradmill_context_set_tools(gradmill_context *context, gradmill_tools *tools);
/* Sets the result of tool call `index` to a copy of `text`, which the model will read. If `failed`
   is not 0, the logs count a failure. */
void gradmill_tool_result_set(gradmill_tool_results *results, size_t index, const char *text,
                              int failed);

/* Asks the running call to stop: training saves a checkpoint, and a worker finishes its tasks. The
   context stays cancelled, and later calls return GRADMILL_CANCELLED at once. Safe from any thread
   and from a signal handler. */
void gradmill_context_cancel(gradmill_context *context);

/* These return the error message and the result of the last call, which stay valid until the next
   call. Neither is ever NULL. */
const char *gradmill_context_error(const gradmill_context *context); /* "" after success */
const gradmill_record *gradmill_context_result(const gradmill_context *context);

/* ---- records ---- */

/* A path names a field, with dots between the levels: "loss", "devices.0.name". Strings are UTF-8,
   and live as long as the record. A missing text is "", and a missing number is NaN. */
const char *gradmill_record_text(const gradmill_record *record, const char *path);
double gradmill_record_number(const gradmill_record *record,
                              const char *path); /* true reads as 1, false as 0 */
/* Returns the length of the array at `path`. */
size_t gradmill_record_count(const gradmill_record *record, const char *path);
/* Returns the whole record as one line of JSON. */
const char *gradmill_record_json(const gradmill_record *record);

/* ---- this machine ---- */

gradmill_status gradmill_devices(gradmill_context *context, gradmill_options options);
gradmill_status gradmill_bench(gradmill_context *context, gradmill_options options);

/* Downloads a model from the Hugging Face Hub into its cache. */
gradmill_status gradmill_pull(gradmill_context *context, const char *model,
                              gradmill_options options);
/* Writes a new job file, named by the option "out", that fine-tunes `base` on the files of `data`.
   The settings are chosen for the broker's devices, or for this machine if `broker` is NULL. */
gradmill_status gradmill_init(gradmill_context *context, gradmill_broker *broker, const char *base,
                              const char *data, gradmill_options options);
/* Trains the job that `job_file` describes, and writes the result to the folder in option "out". */
gradmill_status gradmill_train(gradmill_context *context, const char *job_file,
                               gradmill_options options);
/* Writes the loss and the gradients of one batch of a job to the file in option "out". */
gradmill_status gradmill_grad(gradmill_context *context, const char *job_file,
                              gradmill_options options);
/* Compares a model with its base model on the files of `data`. `model` is a folder or a name, as
   for gradmill_model_open. If the context has a reward function, it scores both models' greedy
   answers. */
gradmill_status gradmill_eval(gradmill_context *context, const char *model, const char *data,
                              gradmill_options options);
/* Merges a LoRA adapter into its base model, and writes the result to the folder "out". */
gradmill_status gradmill_merge(gradmill_context *context, const char *adapter,
                               gradmill_options options);
/* Answers every prompt in the file of the option "prompts" with a model, named as for
   gradmill_model_open. Each answer is an event "answer", and a line in the file "out". */
gradmill_status gradmill_generate(gradmill_context *context, const char *model,
                                  gradmill_options options);
/* Verifies the file or folder at `path`: a training result (against its provenance.json), a fraud
   proof, a signed token, a benchmark report or a folder of receipts. Replaying a result sends the
   same events as gradmill_train. */
gradmill_status gradmill_verify(gradmill_context *context, const char *path,
                                gradmill_options options);
/* Finds the private folder beside a result's `folder`, which has its rows and rollouts. The
   result's "path" is null if there is none. */
gradmill_status gradmill_private_folder(gradmill_context *context, const char *folder,
                                        gradmill_options options);

/* ---- generation: one call at a time for each model ---- */

/* `name` is a folder with a model or an adapter, or the name of a model that has been pulled. */
gradmill_status gradmill_model_open(gradmill_context *context, const char *name,
                                    gradmill_options options, gradmill_model **model);
/* Continues the prompt. Each piece of the new text is also sent as a "token" event. */
gradmill_status gradmill_model_generate(gradmill_context *context, gradmill_model *model,
                                        const char *prompt, gradmill_options options);
/* Answers a conversation: a JSON array of objects with "role" and "content". */
gradmill_status gradmill_model_chat(gradmill_context *context, gradmill_model *model,
                                    const char *messages_json, gradmill_options options);
void gradmill_model_close(gradmill_model *model);

/* ---- buying training: several threads may share one broker handle ---- */

/* Opens a broker. `line` is an invitation or "broker KEY at tcp://HOST:7700". If it is NULL, the
   broker comes from the options, the environment or an earlier `gradmill join`. */
gradmill_status gradmill_broker_open(gradmill_context *context, const char *line,
                                     gradmill_options options, gradmill_broker **broker);
/* Joins the broker of `line` (redeeming it if it is an invitation), and saves the broker and your
   key in the config file. */
gradmill_status gradmill_join(gradmill_context *context, const char *line,
                              gradmill_options options);
gradmill_status gradmill_broker_terms(gradmill_context *context, gradmill_broker *broker,
                                      gradmill_options options);
gradmill_status gradmill_broker_account(gradmill_context *context, gradmill_broker *broker);
gradmill_status gradmill_broker_jobs(gradmill_context *context, gradmill_broker *broker);
/* These three return a list in the result's field "offers", "shares" or "workers". Listing the
   workers requires the broker's own key. */
gradmill_status gradmill_broker_offers(gradmill_context *context, gradmill_broker *broker);
gradmill_status gradmill_broker_shares(gradmill_context *context, gradmill_broker *broker);
gradmill_status gradmill_broker_workers(gradmill_context *context, gradmill_broker *broker);
/* The result's "text" says why a job waits, a lease is unpaid, or a worker's key gets no work. */
gradmill_status gradmill_broker_explain(gradmill_context *context, gradmill_broker *broker,
                                        const char *what);
/* Cancels all of your key's running jobs, or only those called `name`. Sends a "cancelled" event
   for each. */
gradmill_status gradmill_broker_cancel(gradmill_context *context, gradmill_broker *broker,
                                       const char *name);
/* The result's "job" is the new job's id. With the option "dry-run" the result is a quote. With
   "sweep" the call runs and fetches several jobs, and the result compares them. */
gradmill_status gradmill_broker_submit(gradmill_context *context, gradmill_broker *broker,
                                       const char *job_file, gradmill_options options);
void gradmill_broker_close(gradmill_broker *broker);

/* `job` is a job's id, a prefix of its id, or its name. */
gradmill_status gradmill_job_status(gradmill_context *context, gradmill_broker *broker,
                                    const char *job);
/* Reports progress until the job ends; GRADMILL_OK if it is done. Cancelling the context leaves the
   job running. */
gradmill_status gradmill_job_watch(gradmill_context *context, gradmill_broker *broker,
                                   const char *job);
gradmill_status gradmill_job_fetch(gradmill_context *context, gradmill_broker *broker,
                                   const char *job, gradmill_options options);
gradmill_status gradmill_job_cancel(gradmill_context *context, gradmill_broker *broker,
                                    const char *job);
/* Adds `credits`, such as "2.5", to the job's budget. With "0", only the limits given in the
   options change. */
gradmill_status gradmill_job_budget(gradmill_context *context, gradmill_broker *broker,
                                    const char *job, const char *credits, gradmill_options options);
/* Sets a job's priority, from "0" to "1000". Among your own jobs, the highest priority runs
   first. */
gradmill_status gradmill_job_priority(gradmill_context *context, gradmill_broker *broker,
                                      const char *job, const char *priority);
/* Reports how the job's results were checked. With "replay=N" it recomputes results on this
   machine, which takes as long as their tasks do. The result is also set on GRADMILL_UNTRUSTED. */
gradmill_status gradmill_job_verify(gradmill_context *context, gradmill_broker *broker,
                                    const char *job, gradmill_options options);
/* Has the broker recompute the job's doubtful steps, such as those of a worker later caught
   cheating. With the option "wait", returns GRADMILL_UNTRUSTED if some remain doubtful. */
gradmill_status gradmill_job_recheck(gradmill_context *context, gradmill_broker *broker,
                                     const char *job, gradmill_options options);

/* ---- credits and members ---- */

/* Gets the balance of `key`, or your own if it is NULL. Sends an "entry" event per ledger entry. */
gradmill_status gradmill_broker_ledger(gradmill_context *context, gradmill_broker *broker,
                                       const char *key, gradmill_options options);
/* Stakes `credits`, such as "2.5", at the broker. With the option "back", asks to unstake them. */
gradmill_status gradmill_broker_bond(gradmill_context *context, gradmill_broker *broker,
                                     const char *credits, gradmill_options options);
/* Sets the blockchain address that receives your key's pay. */
gradmill_status gradmill_broker_payout(gradmill_context *context, gradmill_broker *broker,
                                       const char *address, gradmill_options options);

/* The remaining functions of this section are for the operator, and need the broker's own key. */
gradmill_status gradmill_broker_credit(gradmill_context *context, gradmill_broker *broker,
                                       const char *key, const char *credits,
                                       gradmill_options options);
gradmill_status gradmill_broker_debit(gradmill_context *context, gradmill_broker *broker,
                                      const char *key, const char *credits,
                                      gradmill_options options);
gradmill_status gradmill_broker_settle(gradmill_context *context, gradmill_broker *broker,
                                       gradmill_options options);
/* Creates an invitation, and returns its text in the result's field "rows.0.line". */
gradmill_status gradmill_broker_invite(gradmill_context *context, gradmill_broker *broker,
                                       gradmill_options options);
/* `action` is a subcommand of `gradmill members`, such as "ban". "list" and "invitations" take NULL
   for `who`. The result's "rows" are the members or invitations. */
gradmill_status gradmill_broker_members(gradmill_context *context, gradmill_broker *broker,
                                        const char *action, const char *who,
                                        gradmill_options options);

/* ---- selling: while a worker runs, other threads may pause it and ask for its status ---- */

/* Measures the devices, and estimates what they would earn at a broker. No key is needed. */
gradmill_status gradmill_price(gradmill_context *context, gradmill_options options);
/* `line` is an invitation, a broker's key and address, or NULL, as for gradmill_broker_open. */
gradmill_status gradmill_worker_open(gradmill_context *context, const char *line,
                                     gradmill_options options, gradmill_worker **worker);
/* Computes tasks until the context is cancelled, and then returns GRADMILL_OK. Call it only
   once. */
gradmill_status gradmill_worker_run(gradmill_context *context, gradmill_worker *worker);
gradmill_status gradmill_worker_status(gradmill_context *context, gradmill_worker *worker);
/* Returns the worker's tasks to the broker without a penalty, and takes no more until resumed. */
void gradmill_worker_pause(gradmill_worker *worker);
void gradmill_worker_resume(gradmill_worker *worker);
/* Do not close a worker while gradmill_worker_run is running. */
void gradmill_worker_close(gradmill_worker *worker);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif
