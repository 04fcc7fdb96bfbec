/* Keeps secrets out of the process list, which every user of the machine can read. */
#ifndef GM_CLI_SECRETS_H
#define GM_CLI_SECRETS_H

/* Overwrites each argument that has an invitation or a password, and points `argv` at a copy that
   lasts as long as the process. */
void gm_secret_arguments_hide(int argc, char **argv);

#endif
