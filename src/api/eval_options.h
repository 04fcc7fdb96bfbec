/* The options of an evaluation, which gradmill_eval and the `eval` command share. */
#ifndef GM_API_EVAL_OPTIONS_H
#define GM_API_EVAL_OPTIONS_H

#include "features/device_choice/device.h"
#include "features/train/data_options.h"

/* clang-format off */
#define GM_EVAL_OPTIONS                                                                            \
    {"--against", "MODEL",                                                                         \
     "the model or adapter to compare with, instead of the one that the job began with", NULL},    \
    {"--base", "MODEL", "where an adapter's base is; otherwise the same as --against", NULL},      \
    {"--match", NULL, "also count the greedy answers that equal the record's", NULL},              \
    {"--ignore-case", NULL, "match without regard to case", NULL},                                 \
    {"--ignore-punctuation", NULL, "match without regard to punctuation", NULL},                   \
    {"--extract", "PATTERN",                                                                       \
     "match only the last {text}, {word} or {number} of a pattern like \"#### {number}\"", NULL}, \
    {"--training-data", "FILES", "where to look for records that were trained on", NULL},          \
    {"--out", "FILE", "write a line of JSON for each record", NULL},                               \
    {"--overwrite", NULL, "replace an earlier --out", NULL},                                       \
    {"--columns", "JSON", "fields and their columns, as in a job", NULL},                          \
    GM_DATA_OPTIONS,                                                                               \
    {"--chat", NULL, "a prompt that is a text is the user's message", NULL},                       \
    {"--system", "TEXT", "the system prompt, instead of the one that was trained", NULL},          \
    {"--chat-template-kwargs", "JSON", "variables for the chat template", NULL},                   \
    {"--tokens", "N",                                                                              \
     "the longest greedy answer; 0: 16 more than twice the record's, and for --extract and "       \
     "rewards at least 256", "0"},                                                                 \
    {"--seq", "N",                                                                                 \
     "the longest sample; 0: the model's context, and for documents the job's or 1024", "0"},      \
    {"--precision", "P", "f32, bf16 or a profile, as in a job", "f32"},                            \
    GM_DEVICE_OPTIONS

/* Only the library has these options, since the command line has no reward or tool callbacks. */
#define GM_EVAL_TOOL_OPTIONS                                                                       \
    {"--reward-weights", "JSON", "a list with the weight of each reward function", NULL},          \
    {"--tools", "JSON", "the tools' schemas, instead of those that were trained", NULL},           \
    {"--tool-turns", "N", "as objective.tool_turns, instead of what was trained", NULL},           \
    {"--result-bytes", "N", "as objective.result_bytes, instead of what was trained", NULL}
/* clang-format on */

extern const struct gm_option gm_eval_options[];

#endif
