/* Tests writing a transparency log to disk: with many sizes, with damaged files, and with the
   process killed between any two changes to the disk. */
#include <sys/wait.h>

#include "foundations/tlog/scan.h"
#include "foundations/tlog/writer.h"
#include "gm_folder.h"
#include "gm_test.h"
#include "gm_trials.h"

/* ---- wrapped system calls that kill the process before a chosen change ---- */

enum { DONE, CANNOT, KILLED, NAMED_TOO_EARLY }; /* The exit codes of the child process. */

static int changes_left = -1; /* The disk changes allowed before the kill, or -1 for no limit. */
static bool unsynced;         /* Something has been written that a power cut would lose. */

static void disk_change_count(void)
{
    if (changes_left == 0)
        _exit(KILLED);
    changes_left -= changes_left > 0;
}

/* Counts a change that creates a name, such as a rename. The data and all earlier changes must have
   been synced by then. */
static void name_change_count(void)
{
    disk_change_count();
    if (unsynced)
        _exit(NAMED_TOO_EARLY);
    unsynced = true;
}

/* With --wrap, the linker sends the tested code's calls to these functions, and makes libc's
   available as __real_*. */
ssize_t disk_write(int fd, const void *data, size_t size_bytes) __asm__("__wrap_write");
int disk_fsync(int fd) __asm__("__wrap_fsync");
int disk_rename(const char *from, const char *to) __asm__("__wrap_rename");
int disk_mkdir(const char *path, mode_t mode) __asm__("__wrap_mkdir");
int disk_unlink(const char *path) __asm__("__wrap_unlink");
int disk_rmdir(const char *path) __asm__("__wrap_rmdir");
ssize_t libc_write(int fd, const void *data, size_t size_bytes) __asm__("__real_write");
int libc_rename(const char *from, const char *to) __asm__("__real_rename");
int libc_mkdir(const char *path, mode_t mode) __asm__("__real_mkdir");
int libc_unlink(const char *path) __asm__("__real_unlink");
int libc_rmdir(const char *path) __asm__("__real_rmdir");

ssize_t disk_write(int fd, const void *data, size_t size_bytes)
{
    if (changes_left == 0)
        (void)libc_write(fd, data, size_bytes / 2);
    disk_change_count();
    unsynced = true;
    return libc_write(fd, data, size_bytes);
}

int disk_fsync(int fd) /* A real fsync would only slow the test down. */
{
    (void)fd;
    unsynced = false;
    return 0;
}

int disk_rename(const char *from, const char *to)
{
    name_change_count();
    return libc_rename(from, to);
}

int disk_mkdir(const char *path, mode_t mode)
{
    if (access(path, F_OK) != 0)
        disk_change_count();
    int rc = libc_mkdir(path, mode);
    unsynced |= rc == 0;
    return rc;
}

int disk_unlink(const char *path)
{
    disk_change_count();
    return libc_unlink(path);
}

int disk_rmdir(const char *path)
{
    disk_change_count();
    return libc_rmdir(path);
}

/* ---- logs ---- */

/* Appends `count` leaves. Each holds its index and the round in which it was added, since a lost
   leaf may be added again. */
static void leaves_add(struct gm_tlog_writer *writer, unsigned count, unsigned round)
{
    while (count-- > 0) {
        const uint64_t leaf[] = {gm_tlog_writer_size(writer), round};
        gm_tlog_writer_add(writer, (struct gm_bytes){(const uint8_t *)leaf, sizeof leaf});
    }
}

static struct gm_tlog_writer *reopen(struct gm_tlog_writer *writer, const struct gm_folder *folder)
{
    struct gm_error err = {0};
    gm_tlog_writer_close(writer);
    enum gm_status status = gm_tlog_writer_open(folder->path, &writer, &err);
    cr_assert_eq(status, GM_OK, "%s", err.text);
    return writer;
}

enum { LEAVES_MAX = 70000 };
/* The round in which each leaf was added, or 0 if it has not been seen yet. */
static uint32_t rounds[LEAVES_MAX];

static enum gm_status leaf_check(void *ctx, uint64_t index, struct gm_bytes leaf,
                                 struct gm_error *err)
{
    uint64_t said[2];
    (void)ctx;
    if (leaf.size_bytes != sizeof said)
        return gm_error_set(err, GM_INVALID, "another size");
    memcpy(said, leaf.data, sizeof said);
    if (said[0] != index || (rounds[index] != 0 && rounds[index] != said[1]))
        return gm_error_set(err, GM_INVALID, "leaf %d is another one", (int)index);
    rounds[index] = (uint32_t)said[1];
    return GM_OK;
}

/* Reads and verifies the public log as an outsider would. */
static enum gm_status public_log_verify(const struct gm_folder *folder, struct gm_checkpoint *out,
                                        struct gm_error *err)
{
    const char *files = gm_folder_path(folder, "public");
    struct gm_vkey vkey;
    struct gm_buf note;
    gm_buf_init(&note, GM_TLOG_NOTE_BYTES_MAX);
    enum gm_status status = gm_tlog_vkey_read(files, &vkey, err);
    if (status == GM_OK)
        status = gm_tlog_checkpoint_read(files, &vkey, &note, out, err);
    gm_buf_fini(&note);
    return status == GM_OK ? gm_tlog_scan(files, out, leaf_check, NULL, err) : status;
}

static bool file_exists(const struct gm_folder *folder, const char *name)
{
    return access(gm_folder_path(folder, name), F_OK) == 0;
}

Test(log_writer, logs_of_1_to_70000_leaves)
{
    static const uint64_t sizes[] = {1,   2,     255,   256,   257,       511,
                                     512, 65535, 65536, 65537, LEAVES_MAX};
    struct gm_folder folder = gm_folder_new();
    struct gm_tlog_writer *writer = reopen(NULL, &folder);
    struct gm_checkpoint checkpoint;
    struct gm_error err = {0};
    struct gm_hash hash, root;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        leaves_add(writer, (unsigned)(sizes[i] - gm_tlog_writer_size(writer)), 1);
        cr_assert_eq(gm_tlog_writer_publish(writer, 1767225601999, &err), GM_OK, "%s", err.text);
        cr_assert_eq(public_log_verify(&folder, &checkpoint, &err), GM_OK, "%s", err.text);
        cr_assert_eq(checkpoint.size, sizes[i]);
        cr_assert_eq(checkpoint.unix_s, 1767225601u);
        cr_assert_eq(gm_tlog_range_read(gm_folder_path(&folder, "public"), sizes[i],
                                        (struct gm_merkle_range){0, sizes[i]}, &root, &err),
                     GM_OK, "%s", err.text);
        cr_assert(gm_hash_equal(&root, &checkpoint.root));
        writer = reopen(writer, &folder);
        cr_assert_eq(gm_tlog_writer_size(writer), sizes[i]);
    }
    for (uint64_t i = 0; i < LEAVES_MAX; i += i < 600 ? 1 : 251) {
        const uint64_t leaf[] = {i, 1};
        const struct gm_hash wanted =
            gm_merkle_leaf((struct gm_bytes){(const uint8_t *)leaf, sizeof leaf});
        cr_assert_eq(gm_tlog_writer_leaf_hash(writer, i, &hash, &err), GM_OK, "%s", err.text);
        cr_assert(gm_hash_equal(&hash, &wanted));
    }
    gm_tlog_writer_close(writer);
    /* These paths are the example of c2sp.org/tlog-tiles. Partial tiles that full ones replace must
       be gone. */
    static const char *const there[] = {"public/tile/0/272",
                                        "public/tile/0/273.p/112",
                                        "public/tile/1/000",
                                        "public/tile/1/001.p/17",
                                        "public/tile/2/000.p/1",
                                        "public/tile/entries/272",
                                        "public/tile/entries/273.p/112"};
    static const char *const gone[] = {"public/tile/0/000.p", "public/tile/1/000.p",
                                       "public/tile/entries/000.p", "public/tile/0/273"};
    for (size_t i = 0; i < sizeof there / sizeof *there; i++)
        cr_assert(file_exists(&folder, there[i]), "%s", there[i]);
    for (size_t i = 0; i < sizeof gone / sizeof *gone; i++)
        cr_assert(!file_exists(&folder, gone[i]), "%s", gone[i]);
    gm_folder_free(&folder);
}

Test(log_writer, the_largest_leaf_and_the_empty_one)
{
    static uint8_t large[GM_LEAF_BYTES_MAX];
    struct gm_folder folder = gm_folder_new();
    struct gm_tlog_writer *writer = reopen(NULL, &folder);
    struct gm_hash hash;
    for (int i = 0; i < 300; i++)
        gm_tlog_writer_add(writer, (struct gm_bytes){large, i % 2 == 0 ? sizeof large : 0});
    cr_assert_eq(gm_tlog_writer_publish(writer, 0, NULL), GM_OK);
    writer = reopen(writer, &folder);
    cr_assert_eq(gm_tlog_writer_leaf_hash(writer, 298, &hash, NULL), GM_OK);
    const struct gm_hash wanted = gm_merkle_leaf((struct gm_bytes){large, sizeof large});
    cr_assert(gm_hash_equal(&hash, &wanted));
    gm_tlog_writer_close(writer);
    gm_folder_free(&folder);
}

Test(log_writer, a_file_that_is_changed_cut_or_gone_is_named)
{
    static const char *const names[] = {"public/vkey",
                                        "public/checkpoint",
                                        "public/tile/0/000",
                                        "public/tile/0/001",
                                        "public/tile/0/002.p/88",
                                        "public/tile/1/000.p/2",
                                        "public/tile/entries/000",
                                        "public/tile/entries/001",
                                        "public/tile/entries/002.p/88"};
    struct gm_folder folder = gm_folder_new();
    struct gm_tlog_writer *writer = reopen(NULL, &folder);
    struct gm_checkpoint checkpoint;
    leaves_add(writer, 600, 1);
    cr_assert_eq(gm_tlog_writer_publish(writer, 0, NULL), GM_OK);
    gm_tlog_writer_close(writer);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct gm_buf file;
        gm_buf_init(&file, 1 << 20);
        cr_assert_eq(gm_file_read(gm_folder_path(&folder, names[i]), &file, NULL), GM_OK);
        for (size_t trial = 0; trial < 40; trial++) {
            struct gm_error err = {0};
            size_t at = trial * file.size_bytes / 40;
            file.data[at] ^= 4;
            gm_folder_write(&folder, names[i], file.data, file.size_bytes);
            cr_assert_neq(public_log_verify(&folder, &checkpoint, &err), GM_OK, "%s, byte %zu",
                          names[i], at);
            cr_assert_not_null(strstr(err.text, names[i]), "%s: %s", names[i], err.text);
            file.data[at] ^= 4;
            gm_folder_write(&folder, names[i], file.data, at);
            cr_assert_neq(public_log_verify(&folder, &checkpoint, &err), GM_OK, "%s, cut at %zu",
                          names[i], at);
            cr_assert_not_null(strstr(err.text, names[i]), "%s: %s", names[i], err.text);
        }
        struct gm_error err = {0};
        cr_assert_eq(unlink(gm_folder_path(&folder, names[i])), 0);
        cr_assert_eq(public_log_verify(&folder, &checkpoint, &err), GM_NOT_FOUND);
        cr_assert_not_null(strstr(err.text, names[i]), "%s: %s", names[i], err.text);
        gm_folder_write(&folder, names[i], file.data, file.size_bytes);
        gm_buf_fini(&file);
    }
    cr_assert_eq(public_log_verify(&folder, &checkpoint, NULL), GM_OK);

    /* The writer must not continue from a damaged log either, or start a new one because its key is
       gone. */
    struct gm_error err = {0};
    gm_folder_write(&folder, "public/tile/entries/002.p/88", "", 0);
    cr_assert_eq(gm_tlog_writer_open(folder.path, &writer, &err), GM_INVALID);
    cr_assert_eq(unlink(gm_folder_path(&folder, "log.key")), 0);
    cr_assert_eq(gm_tlog_writer_open(folder.path, &writer, &err), GM_NOT_FOUND);
    cr_assert_not_null(strstr(err.text, "log.key: gone"), "%s", err.text);
    gm_folder_free(&folder);
}

/* Forks a child that adds leaves and publishes them twice, but dies before disk change
   `change_number`, unless that is -1. Returns whether it died. */
static bool write_and_die(const struct gm_folder *folder, unsigned count, unsigned round,
                          int change_number)
{
    pid_t child = fork();
    int how;
    cr_assert_ge(child, 0);
    if (child == 0) {
        struct gm_tlog_writer *writer;
        changes_left = change_number;
        unsynced = false;
        if (gm_tlog_writer_open(folder->path, &writer, NULL) != GM_OK)
            _exit(CANNOT);
        for (int half = 0; half < 2; half++) {
            leaves_add(writer, count, round);
            if (gm_tlog_writer_publish(writer, 0, NULL) != GM_OK)
                _exit(CANNOT);
        }
        _exit(DONE);
    }
    cr_assert_eq(waitpid(child, &how, 0), child);
    cr_assert(WIFEXITED(how));
    cr_assert_neq(WEXITSTATUS(how), NAMED_TOO_EARLY, "a name was given before a sync");
    cr_assert_neq(WEXITSTATUS(how), CANNOT, "it could not go on");
    return WEXITSTATUS(how) == KILLED;
}

/* Returns the log's size after such a child, and checks that every leaf that was ever signed is
   still there. */
static uint64_t verified_size(const struct gm_folder *folder, uint64_t before, unsigned count)
{
    struct gm_checkpoint checkpoint = {.size = 0};
    struct gm_error err = {0};
    if (file_exists(folder, "log.key"))
        cr_assert_eq(public_log_verify(folder, &checkpoint, &err), GM_OK, "%s", err.text);
    cr_assert(checkpoint.size == before || checkpoint.size == before + count ||
                  checkpoint.size == before + 2 * count,
              "%d leaves after %d", (int)checkpoint.size, (int)before);
    return checkpoint.size;
}

Test(log_writer, killed_before_any_change_it_goes_on_from_the_last_checkpoint)
{
    /* Test both a new log, and one in which a tile becomes full. */
    static const unsigned before[] = {0, 126};
    for (size_t i = 0; i < 2; i++) {
        bool killed = true;
        int change_number = 0;
        for (; killed; change_number++) {
            struct gm_folder folder = gm_folder_new();
            memset(rounds, 0, sizeof rounds);
            if (before[i] > 0)
                (void)write_and_die(&folder, before[i], 1, -1);
            killed = write_and_die(&folder, 3, 2, change_number);
            uint64_t size = verified_size(&folder, 2 * before[i], 3);
            cr_assert(!write_and_die(&folder, 3, 3, -1));
            cr_assert_eq(verified_size(&folder, size, 3), size + 6);
            gm_folder_free(&folder);
        }
        cr_assert_gt(change_number, 15);
    }
}

static uint32_t random_below(uint32_t *seed, uint32_t below)
{
    *seed = *seed * 1664525 + 1013904223;
    return (*seed >> 8) % below;
}

Test(log_writer, killed_again_and_again_it_loses_nothing)
{
    const unsigned trials = gm_trials_few() ? 100 : 500;
    struct gm_folder folder = gm_folder_new();
    uint32_t seed = 20261223;
    uint64_t size = 0;
    for (unsigned round = 1; round <= trials; round++) {
        const unsigned count =
            random_below(&seed, 4) == 0 ? random_below(&seed, 300) : random_below(&seed, 9);
        (void)write_and_die(&folder, count, round, (int)random_below(&seed, 40));
        size = verified_size(&folder, size, count);
    }
    cr_assert_gt(size, 256u);
    gm_folder_free(&folder);
}
