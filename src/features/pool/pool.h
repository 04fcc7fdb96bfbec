/* Manages what `gradmill up` keeps in its broker's folder: two keys, the status page's token, and
   up.json with the options and the invitations of earlier runs. */
#ifndef GM_POOL_POOL_H
#define GM_POOL_POOL_H

#include <jansson.h>

#include "features/call/args.h"
#include "foundations/base/os/path.h"
#include "networking/wire/address.h"

#define GM_POOL_LISTEN "tcp://0.0.0.0:7700"

struct gm_pool {
    char folder[GM_PATH_MAX]; /* This path is absolute. */
    /* This folder holds the secrets. It differs from `folder` only in a private pool. */
    char keys[GM_PATH_MAX];
    char broker_key[GM_KEY_HEX_SIZE], trusted_key[GM_KEY_HEX_SIZE]; /* These are public keys. */
    json_t *record; /* This is the content of up.json, and owns the next two members. */
    /* Each option's name maps to the list of its values, which is empty for a flag. */
    json_t *options;
    /* "worker", "vouched_worker" and "buyer" map to the id and the join line of the latest such
       invitation. */
    json_t *invitations;
    struct gm_file *lock;
    /* This text says what this run changes about an existing pool or broker. */
    char changes[GM_ERROR_TEXT_SIZE];
};

/* Opens a pool's folder, and creates whatever is missing. Each option in `args` replaces its
   remembered values. Returns GM_BUSY if the pool is running. The caller must close it, even after a
   failure. */
enum gm_status gm_pool_open(struct gm_pool *pool, const char *folder, const struct gm_args *args,
                            struct gm_error *err) GM_MUST_USE;
/* Works like gm_pool_open, for a private pool, which has no options. Unless it `is_temporary`, its
   keys are stored as pool/keys.h describes. They are located even if the pool is running. */
enum gm_status gm_pool_open_private(struct gm_pool *pool, const char *folder, bool is_temporary,
                                    struct gm_error *err) GM_MUST_USE;
void gm_pool_close(struct gm_pool *pool);
/* Writes up.json without the options that `kept` lists, up to its NULL. The broker stores those
   itself, and a copy from a backup would announce old terms again. */
enum gm_status gm_pool_save(const struct gm_pool *pool, const char *(*kept)(size_t index),
                            struct gm_error *err) GM_MUST_USE;

/* Returns the option's last value, or `standard` if it has none. */
const char *gm_pool_option(const struct gm_pool *pool, const char *name, const char *standard);
/* Returns `out`, with the path of one of the folder's files. */
const char *gm_pool_path(const struct gm_pool *pool, const char *name,
                         char out[static GM_PATH_MAX]);
/* Returns `out`, with the path of one of the pool's secret files. */
const char *gm_pool_key_path(const struct gm_pool *pool, const char *name,
                             char out[static GM_PATH_MAX]);

/* Records this pool as the user's own. A pool that the user has joined as its operator takes
   precedence over the last one recorded. */
void gm_pool_config_link_save(const struct gm_pool *pool);

enum gm_pool_choice {
    /* Use the folder of --dir or its default, since it has a pool or the user has none. */
    GM_POOL_GIVEN,
    GM_POOL_RESUMED, /* Resume the user's own pool. */
    GM_POOL_BESIDE,  /* Start a new pool on another port than the user's own. */
    /* Start a new pool on the port to which the previous pool's workers connect. */
    GM_POOL_REPLACED,
};

/* Decides which pool the options of `up` mean. `own` gets the folder of the user's own pool. */
enum gm_pool_choice gm_pool_choose(const struct gm_args *args, char own[static GM_PATH_MAX]);
/* Finds the broker's address in the invitations of the user's own pool, if that pool's broker has
   this key. */
bool gm_pool_address_find(const struct gm_key_public *broker, char out[static GM_ADDRESSES_CHARS]);

#endif
