/* What `up` keeps in its broker's folder: two keys, the status page's token, and up.json with the
   options and the invitations of earlier runs. */
#ifndef GM_CLI_OPERATOR_POOL_H
#define GM_CLI_OPERATOR_POOL_H

#include <jansson.h>
#include <limits.h>

#include "api/args.h"

struct gm_pool {
    char folder[PATH_MAX];                                          /* absolute */
    char broker_key[GM_KEY_HEX_SIZE], trusted_key[GM_KEY_HEX_SIZE]; /* public */
    json_t *record;      /* of up.json; it owns the next two */
    json_t *options;     /* by name: the list of its values, which is empty for a switch */
    json_t *invitations; /* by role: the id and the line of the last one */
};

/* Creates what is missing. Each option of `args` replaces the remembered values of that option.
   The caller frees `record`, also after a failure. */
enum gm_status gm_pool_open(struct gm_pool *pool, const struct gm_args *args,
                            struct gm_error *err) GM_MUST_USE;
enum gm_status gm_pool_save(const struct gm_pool *pool, struct gm_error *err) GM_MUST_USE;

/* Returns the option's last value, or `standard` if it has none. */
const char *gm_pool_option(const struct gm_pool *pool, const char *name, const char *standard);
/* Returns `out`, with the path of one of the folder's files. */
const char *gm_pool_path(const struct gm_pool *pool, const char *name, char out[static PATH_MAX]);

#endif
