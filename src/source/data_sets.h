/* What a worker keeps in a folder, within the owner's quota, as it is read here and there or again
   and again: data sets, and weights that nobody trains. It outlives the process. All slots of a
   worker share it; what one has fetched the others find.

   Threads: any. One of them fetches at a time; who reads what is there does not wait for it. */
#ifndef GM_SOURCE_DATA_SETS_H
#define GM_SOURCE_DATA_SETS_H

#include <pthread.h>

#include "transfer/transfer.h"

struct gm_data_set {
    struct gm_hash root;
    bool doubtful; /* an earlier process left it: not read to its end since */
};

struct gm_data_sets {
    struct gm_blob_store *store; /* not owned */
    pthread_mutex_t fetching;    /* taken first; guards `part` */
    struct gm_hash part;         /* a data set whose fetching was interrupted */
    bool part_held;
    pthread_mutex_t lock;     /* guards what follows */
    struct gm_data_set *sets; /* held in the store, last used last */
    size_t count, capacity;
    size_t reading;        /* readers that hold one besides */
    pthread_cond_t unread; /* none does any more */
};

/* Takes over what lies in the store. NULL: nothing will be read, as where a device only proves what
   it can do. */
enum gm_status gm_data_sets_init(struct gm_data_sets *sets, struct gm_blob_store *store,
                                 struct gm_error *err) GM_MUST_USE;
/* After _init, and before the store is closed. Nothing may be reading. The files stay. */
void gm_data_sets_fini(struct gm_data_sets *sets);

/* Room for something else: the one that was used longest ago goes, or as soon as nobody reads it.
   False: none is kept. */
bool gm_data_sets_drop_oldest(struct gm_data_sets *sets);
/* Its bytes are not what came: it goes, and is fetched when it is read next. */
void gm_data_sets_forget(struct gm_data_sets *sets, const struct gm_hash *root);
/* Keeps a blob that was put into the store, and takes the caller's hold over. */
enum gm_status gm_data_sets_add(struct gm_data_sets *sets, const struct gm_hash *root,
                                struct gm_error *err) GM_MUST_USE;
bool gm_data_sets_have(struct gm_data_sets *sets, const struct gm_hash *root);

/* Bytes [offset, offset + size) of the data set, which is fetched if it is not there, or no longer
   what it was; those that were used longest ago give way when the quota asks for it. Blocks. */
enum gm_status gm_data_sets_read(struct gm_data_sets *sets, const struct gm_transfer *transfer,
                                 const struct gm_hash *root, uint64_t offset_bytes, void *out,
                                 uint64_t size_bytes, struct gm_error *err) GM_MUST_USE;

#endif
