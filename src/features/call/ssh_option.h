/* The options of the subcommands that use other machines over SSH. */
#ifndef GM_CALL_SSH_OPTION_H
#define GM_CALL_SSH_OPTION_H

/* clang-format off */
#define GM_SSH_OPTION(what)                                                                        \
    {"--ssh", "HOST",                                                                              \
     what "; HOST is [USER@]NAME[:/FOLDER], ssh://[USER@]NAME:PORT[/FOLDER], an alias of "         \
     "~/.ssh/config, or a provider's whole ssh command in quotes, and the option may be given "    \
     "several times",                                                                              \
     NULL}
#define GM_VOUCH_OPTION                                                                            \
    {"--vouch", NULL,                                                                              \
     "vouch for the hosts of --ssh, so that no second host has to repeat their steps; that is "    \
     "remembered for each host", NULL}
/* clang-format on */

#endif
