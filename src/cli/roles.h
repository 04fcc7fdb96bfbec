/* The roles in which people use the program, for its first screen and for `gradmill help ROLE`. */
#ifndef GM_CLI_ROLES_H
#define GM_CLI_ROLES_H

#include <stdio.h>

struct gm_user_role {
    const char *name; /* No verb has this name. */
    const char *aim, *command;
    const char *verbs; /* These are separated by blanks. A verb may serve several roles. */
};

/* Returns NULL if there is no such role. */
const struct gm_user_role *gm_user_role_find(const char *name);
/* Prints the role's aim and its first command. */
void gm_user_role_print(const struct gm_user_role *role, FILE *stream);
void gm_user_roles_print(FILE *stream);

#endif
