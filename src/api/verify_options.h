/* The options of gradmill_verify, shared with the `verify` command. */
#ifndef GM_API_VERIFY_OPTIONS_H
#define GM_API_VERIFY_OPTIONS_H

#include "features/device_choice/device.h"
#include "features/verify/verify.h"

/* clang-format off */
#define GM_VERIFY_KEY_OPTION                                                                       \
    {"--key", "KEY",                                                                               \
     "a public key that you trust, or for a job your secret key; a public key is a file or 64 "    \
     "hex digits, and several may be given", NULL}
#define GM_VERIFY_UNPACK_OPTION                                                                    \
    {"--unpack", "DIR", "for a folder: write each of its tokens into DIR as a separate file", NULL}
#define GM_VERIFY_BROKER_OPTIONS                                                                   \
    {"--broker", "ADDRESS", "for a job or its result: the broker, such as tcp://host:7700", NULL}, \
    {"--broker-key", "KEY", "the broker's public key, pinned", NULL},                              \
    {"--proxy", "URL", "connect to the broker through this HTTP proxy, or none", NULL}
#define GM_VERIFY_INPUT_OPTIONS                                                                    \
    {"--base", "MODEL", "for a result: its base, as a folder or the name of a pulled model", NULL},\
    {"--data", "FILE", "for a result: its data, or a pattern; may be given several times", NULL},  \
    {"--input", "ROLE=PATH",                                                                       \
     "for a result: another input, such as validation, template, parent, rewards or config; "      \
     "folder=DIR names all single files at once", NULL}
/* clang-format on */

extern const struct gm_option gm_verify_options[];

#endif
