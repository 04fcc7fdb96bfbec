/* What a worker keeps in a folder, within the owner's quota, as it is read here and there or again
   and again: data sets, and weights that nobody trains. It outlives the process. All slots of a
   worker share it; what one has fetched the others find.

   Threads: any. One of them fetches at a time; who reads what is there does not wait for it. */
#ifndef GM_INPUTS_DATA_SETS_H
#define GM_INPUTS_DATA_SETS_H

#include <pthread.h>

#include "networking/transfer/transfer.h"

/* The numbers are stored. A blob's kind only ever rises. */
enum gm_cached_kind {
    GM_CACHED_UNKNOWN = 0, /* An earlier process has left the blob without a note. */
    GM_CACHED_DATASET = 1, /* The blob is a buyer's dataset. */
    GM_CACHED_BASE = 2,    /* The blob belongs to a base model, and gives way only to the quota. */
};

struct gm_data_set {
    struct gm_hash root;
    enum gm_cached_kind kind;
    bool has_new_use; /* The next gm_data_sets_expire dates that use. */
    uint64_t used_unix_s;
    uint64_t asked_unix_s; /* The broker was last asked about it then, or 0 after a use. */
    bool doubtful;         /* an earlier process left it: not read to its end since */
};

struct gm_data_sets {
    struct gm_blob_store *store; /* not owned */
    pthread_mutex_t fetching;    /* taken first; guards `part` */
    struct gm_data_set part;     /* a data set whose fetching was interrupted */
    bool part_held;
    pthread_mutex_t lock;     /* guards what follows */
    struct gm_data_set *sets; /* held in the store, last used last */
    size_t count, capacity;
    bool has_news;         /* The notes on the disk are out of date. */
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
/* Keeps a base's blob that was put into the store, and takes the caller's hold over. */
enum gm_status gm_data_sets_add(struct gm_data_sets *sets, const struct gm_hash *root,
                                struct gm_error *err) GM_MUST_USE;
bool gm_data_sets_have(struct gm_data_sets *sets, const struct gm_hash *root);

/* Bytes [offset, offset + size) of the data set, which is fetched if it is not there, or no longer
   what it was; those that were used longest ago give way when the quota asks for it. Blocks. */
enum gm_status gm_data_sets_read(struct gm_data_sets *sets, const struct gm_transfer *transfer,
                                 const struct gm_hash *root, enum gm_cached_kind kind,
                                 uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                 struct gm_error *err) GM_MUST_USE;

/* ---- deleting buyers' data; an interrupted download counts like a whole one ---- */

/* Deletes everything but bases that has not been read for a week. It must be called often,
   since it also dates the reads since its last call. */
void gm_data_sets_expire(struct gm_data_sets *sets, uint64_t now_unix_s);
/* Deletes everything but bases at once. */
void gm_data_sets_purge(struct gm_data_sets *sets);
/* Lists the datasets that were neither read nor listed after `quiet_unix_s`, and returns their
   number. */
size_t gm_data_sets_idle_list(struct gm_data_sets *sets, uint64_t quiet_unix_s, uint64_t now_unix_s,
                              struct gm_hash *out, size_t count_max);
/* Deletes a dataset of that list, unless it has been read since. */
void gm_data_sets_idle_drop(struct gm_data_sets *sets, const struct gm_hash *root);

/* The notes carry each blob's kind and last use over to the next process. They are loaded before
   any read, and written only if they have changed. Without them, a blob's week begins anew. */
void gm_data_sets_notes_load(struct gm_data_sets *sets, const char *path);
void gm_data_sets_notes_save(struct gm_data_sets *sets, const char *path);

#endif
