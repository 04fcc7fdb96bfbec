/* Inside the blob store: its state, shared by the files that read, put and receive. */
#ifndef GM_DATA_BLOB_STORE_IMPL_H
#define GM_DATA_BLOB_STORE_IMPL_H

#include <pthread.h>

#include "foundations/base/os/dir.h"
#include "training/data/blob/blob_store.h"
#include "training/data/blob/blob_table.h"

/* A file of many blobs. It goes with the last of them; until then its whole size counts. */
struct gm_blob_pack {
    struct gm_hash name; /* BLAKE3 of its list */
    uint64_t size_bytes;
    size_t live; /* entries of the table that lie in it */
    struct gm_blob_pack *next;
};

/* Names in the folder: "<hex>", "<hex>.pack" (many blobs), "<hex>.part" (a partial's bytes),
   "<hex>.have" (its pieces), and ".new-XXXXXX" while a writer is at work. */
enum { GM_BLOB_NAME_CHARS = GM_HASH_HEX_SIZE + 8 };

/* The file of the blob that was read last stays open: a batch is hundreds of reads of one data set,
   and opening costs more than reading a sample. Readers are counted, since a duplicate for each of
   them costs half as much again. */
struct gm_blob_recent {
    struct gm_hash root;
    char file[GM_BLOB_NAME_CHARS];
    struct gm_file *opened; /* NULL: none */
    unsigned readers;       /* that are reading now */
    bool gone;              /* the blob was removed: the last reader closes the file */
};

enum { GM_BLOB_PACK_BUCKETS = 4096 };

struct gm_blob_store {
    char *folder;
    struct gm_dir *dir;
    uint64_t quota_bytes;
    const atomic_bool *cancelled; /* may be NULL */
    /* Held by whoever gives files their names or takes them away, one at a time, and taken before
       `lock`. Without it no entry comes, goes, becomes whole, opens or closes. */
    pthread_mutex_t naming;
    pthread_mutex_t lock; /* over what follows; nobody who has it waits for the disk */
    uint64_t used_bytes;
    uint64_t beside_bytes; /* of other files, under the same quota */
    uint64_t serial;
    struct gm_blob_table table;
    struct gm_blob_pack *packs[GM_BLOB_PACK_BUCKETS]; /* chains, by name */
    struct gm_blob_recent recent;
    struct gm_blob_mirror mirror; /* put NULL: there is none */
    size_t spared_count;
    uint64_t settled_unix_s; /* opening leaves out files that were written later */
    uint64_t
        rejected[256]; /* of the rescan: files with wrong bytes, which it need not read again */
};

/* The name of a blob's own file, or of one with that suffix. */
char *gm_blob_file_name(char out[GM_BLOB_NAME_CHARS], const struct gm_hash *root,
                        const char *suffix);
/* The file in which a whole blob lies. */
char *gm_blob_entry_file(char out[GM_BLOB_NAME_CHARS], const struct gm_blob_entry *entry);

/* Takes a whole file out of the folder. */
void gm_blob_file_remove(struct gm_blob_store *store, const char *name);

/* Takes `size_bytes` of the quota, or refuses with GM_NO_SPACE. The lock is held by the caller. */
enum gm_status gm_blob_reserve_locked(struct gm_blob_store *store, uint64_t size_bytes,
                                      struct gm_error *err) GM_MUST_USE;

/* The blob's file is to be removed: its room is free once nobody has it open. The lock is held by
   the caller, who closes what is returned without it; NULL: nothing. */
struct gm_file *gm_blob_recent_forget(struct gm_blob_store *store,
                                      const struct gm_hash *root) GM_MUST_USE;

/* The lock is held by the caller. */
void gm_blob_entry_spare(struct gm_blob_store *store, struct gm_blob_entry *entry);

/* Removes the blob with its files unless it is held or open. `naming` is held by the caller. */
void gm_blob_entry_drop(struct gm_blob_store *store, const struct gm_hash *root);

/* All bytes at that place, or an error that names the file. */
enum gm_status gm_blob_pread(struct gm_file *opened, const char *name, void *out,
                             uint64_t size_bytes, uint64_t offset_bytes,
                             struct gm_error *err) GM_MUST_USE;

/* ---- files of many blobs: a magic word, their count, a list of names and sizes, then their bytes
   in that order. Their name is the BLAKE3 of what stands before the bytes ---- */
enum {
    GM_BLOB_PACK_MAGIC = 0x4b504d47, /* "GMPK" */
    GM_BLOB_PACK_HEAD_BYTES = 8,
    GM_BLOB_PACK_ITEM_BYTES = GM_HASH_SIZE + 8,
    GM_BLOB_PACK_COUNT_MAX = 1 << 16,
};

/* Takes up a pack that lies in the folder; one that is torn is removed. No other thread yet. */
enum gm_status gm_blob_pack_count(struct gm_blob_store *store, const struct gm_hash *name,
                                  uint64_t size_bytes, struct gm_error *err) GM_MUST_USE;
/* Reads a pack's list. False: it cannot be read, or does not fit the file's name and size. */
bool gm_blob_pack_list(struct gm_file *opened, const struct gm_hash *name, uint64_t size_bytes,
                       struct gm_buf *list);
/* A pack in which nothing lies goes with its file. `naming` is held by the caller, `lock` is not.
 */
void gm_blob_pack_settle(struct gm_blob_store *store, struct gm_blob_pack *pack);
/* For all that follow both locks are held by the caller. */
struct gm_blob_pack *gm_blob_pack_find(const struct gm_blob_store *store,
                                       const struct gm_hash *name);
/* A pack in which nothing lies yet; NULL without memory. Its size is in used_bytes already. */
struct gm_blob_pack *gm_blob_pack_add(struct gm_blob_store *store, const struct gm_hash *name,
                                      uint64_t size_bytes);
/* The blob of that name lies in the pack from now on, unless it is here whole already. *pieces: the
   entry that was there was of pieces; their files are to be removed. GM_BUSY: they are arriving. */
enum gm_status gm_blob_pack_take(struct gm_blob_store *store, struct gm_blob_pack *pack,
                                 const struct gm_hash *root, uint64_t offset_bytes,
                                 uint64_t size_bytes, struct gm_blob_entry **out,
                                 bool *pieces) GM_MUST_USE;
/* The entry no longer lies in its pack, which is returned to be settled. */
struct gm_blob_pack *gm_blob_pack_leave(struct gm_blob_entry *entry) GM_MUST_USE;

/* Removes a partial's two files. */
void gm_blob_pieces_unlink(struct gm_blob_store *store, const struct gm_hash *root);

#endif
