/* The options for training, merging, pulling and generating, shared with the command line. */
#ifndef GM_API_LOCAL_OPTIONS_H
#define GM_API_LOCAL_OPTIONS_H

#include "features/call/ssh_option.h"
#include "features/device_choice/device.h"
#include "features/train/data_options.h"
#include "features/train/job_options.h"
#include "features/train/options.h"
#include "features/weights/calls.h"

/* clang-format off */
#define GM_INIT_OPTIONS                                                                            \
    {"--out", "FILE", "the job file to write", "job.json"},                                        \
    {"--columns", "JSON",                                                                          \
     "the fields of a record, each with its column or a Jinja template over the columns", NULL},   \
    GM_DATA_OPTIONS,                                                                               \
    GM_SSH_OPTION("choose for the GPUs of a machine that you can log in to"),                      \
    GM_SET_OPTION,                                                                                 \
    GM_DEVICES_OPTIONS
#define GM_PROMPT_TOKENS_OPTION                                                                    \
    {"--prompt-tokens", "IDS", "the prompt as token ids, such as 1,2,3; works with any model",     \
     NULL}
#define GM_BASE_OPTION                                                                             \
    {"--base", "MODEL",                                                                            \
     "for an adapter: its base model, a folder or the name of a pulled model, instead of the one " \
     "that it names",                                                                              \
     NULL}
#define GM_ADAPTER_OPTION                                                                          \
    {"--adapter", "MODE",                                                                          \
     "merged into its base, or unmerged, which needs less memory; auto: unmerged for a result of " \
     "a job since version 3, and with --prompts",                                                  \
     "auto"}
#define GM_CONVERSATION_OPTIONS                                                                    \
    {"--system", "TEXT", "the system prompt of conversations that have none", NULL},               \
    {"--tools", "JSON", "the list of tools, for the chat template", NULL},                         \
    {"--chat-template-kwargs", "JSON", "an object of more variables for the chat template", NULL}
#define GM_SAMPLING_OPTIONS                                                                        \
    {"--tokens", "N", "the maximum number of new tokens", "200"},                                  \
    {"--temperature", "T", "the sampling temperature; 0: greedy decoding", "0.8"},                 \
    {"--top-k", "K", "sample from the K likeliest tokens only; 0: all", "0"},                      \
    {"--top-p", "P", "of those, keep the fewest whose probability reaches P; 1: all", "1"},        \
    {"--seed", "S", "the random seed for sampling", "0"}
#define GM_BATCH_OPTIONS                                                                           \
    {"--prompts", "FILE", "answer every prompt of this file", NULL},                               \
    {"--out", "FILE", "with --prompts: where the answers go; otherwise standard output", NULL},    \
    {"--answers", "N", "with --prompts: the number of answers to each prompt", "1"},               \
    {"--precision", "P", "with --prompts: f32, bf16 or a profile, as in a job", "f32"},            \
    {"--columns", "JSON", "with --prompts: fields and their columns, as in a job", NULL},          \
    {"--job-version", "N",                                                                         \
     "with --prompts: read them as this version of a job does; by default the latest, or that "    \
     "of a resumed --out",                                                                         \
     NULL},                                                                                        \
    {"--resume", NULL, "continue an interrupted --out", NULL},                                     \
    {"--overwrite", NULL, "replace an earlier --out", NULL}
#define GM_WINDOW_OPTION                                                                           \
    {"--window", "N",                                                                              \
     "the context length in tokens, ideally the one used in training; 0: the model's maximum", "0"}
/* clang-format on */

extern const struct gm_option gm_merge_options[];
extern const struct gm_option gm_model_open_options[], gm_generate_options[], gm_chat_options[];
extern const struct gm_option gm_generate_file_options[], gm_init_options[];

#endif
