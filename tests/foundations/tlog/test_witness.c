/* Checks that the witness cosigns a log only if it has been appended to and not rewritten, even
   after a restart. */
#include "foundations/tlog/files.h"
#include "foundations/tlog/witness.h"
#include "foundations/tlog/writer.h"
#include "gm_folder.h"
#include "gm_test.h"

enum { SIGNED_S = 1798000000 };

struct scene {
    struct gm_folder folder, state;
    struct gm_witness witness;
    struct gm_vkey vkey;
    char log[GM_FOLDER_PATH_SIZE];
    struct gm_buf empty; /* The checkpoint of the empty log. */
    struct gm_error err;
    bool grown;
};

/* Replaces the log with another under the same key, with one leaf for each letter of `leaves`. */
static void log_replace(struct scene *s, const char *leaves)
{
    struct gm_tlog_writer *writer;
    (void)gm_folder_files(gm_folder_path(&s->folder, "public/tile"), 1);
    if (s->empty.size_bytes > 0)
        gm_folder_write(&s->folder, "public/checkpoint", s->empty.data, s->empty.size_bytes);
    cr_assert_eq(gm_tlog_writer_open(s->folder.path, &writer, &s->err), GM_OK, "%s", s->err.text);
    for (const char *at = leaves; *at != '\0'; at++)
        gm_tlog_writer_add(writer, (struct gm_bytes){(const uint8_t *)at, 1});
    cr_assert_eq(gm_tlog_writer_publish(writer, 1000, NULL), GM_OK);
    gm_tlog_writer_close(writer);
}

static enum gm_status witness_check(struct scene *s)
{
    return gm_witness_check(&s->witness, s->log, &s->vkey, &s->grown, &s->err);
}

static void witness_restart(struct scene *s)
{
    gm_witness_close(&s->witness);
    cr_assert_eq(gm_witness_open(&s->witness, s->state.path, NULL), GM_OK);
}

/* Sets up a witness that has cosigned a log with these leaves, and has been restarted since. */
static void scene_init(struct scene *s, const char *leaves)
{
    struct gm_bytes note;
    *s = (struct scene){.folder = gm_folder_new(), .state = gm_folder_new()};
    (void)snprintf(s->log, sizeof s->log, "%s/public", s->folder.path);
    gm_buf_init(&s->empty, GM_TLOG_NOTE_BYTES_MAX);
    log_replace(s, "");
    cr_assert_eq(gm_tlog_file_read(s->log, "checkpoint", &s->empty, NULL), GM_OK);
    log_replace(s, leaves);
    cr_assert_eq(gm_tlog_vkey_read(s->log, &s->vkey, NULL), GM_OK);
    cr_assert_eq(gm_witness_open(&s->witness, s->state.path, NULL), GM_OK);
    cr_assert_eq(witness_check(s), GM_OK, "%s", s->err.text);
    cr_assert_eq(gm_witness_sign(&s->witness, SIGNED_S, &note, NULL), GM_OK);
    witness_restart(s);
}

static void scene_fini(struct scene *s)
{
    gm_witness_close(&s->witness);
    gm_buf_fini(&s->empty);
    gm_folder_free(&s->folder);
    gm_folder_free(&s->state);
}

static void expect_refusal(struct scene *s, const char *leaves, const char *text)
{
    log_replace(s, leaves);
    cr_assert_eq(witness_check(s), GM_UNTRUSTED, "%s", leaves);
    cr_assert_not_null(strstr(s->err.text, text), "%s", s->err.text);
    cr_assert_not_null(strstr(s->err.text, "2026-12-23T04:26:40Z"), "%s", s->err.text);
}

Test(witness, cosigns_a_log_that_has_grown_with_the_key_that_it_published)
{
    struct scene s;
    struct gm_vkey published;
    struct gm_checkpoint checkpoint;
    struct gm_bytes note, text;
    uint64_t unix_s;
    scene_init(&s, "abc");
    cr_assert(witness_check(&s) == GM_OK && !s.grown);
    log_replace(&s, "abcde");
    cr_assert(witness_check(&s) == GM_OK && s.grown);
    cr_assert_eq(gm_witness_sign(&s.witness, SIGNED_S + 5, &note, NULL), GM_OK);
    cr_assert_eq(gm_tlog_vkey_read(s.state.path, &published, NULL), GM_OK);
    cr_assert_eq(gm_note_open(note, &published, &text, &unix_s, NULL), GM_OK);
    cr_assert_eq(unix_s, SIGNED_S + 5);
    cr_assert(gm_checkpoint_open(&checkpoint, note, &s.vkey, NULL) == GM_OK &&
              checkpoint.size == 5);
    cr_assert(witness_check(&s) == GM_OK && !s.grown);
    scene_fini(&s);
}

Test(witness, refuses_history_that_was_rewritten_or_cut_and_keeps_what_it_signed)
{
    struct scene s;
    scene_init(&s, "abc");
    expect_refusal(&s, "aXc", "REWRITTEN");
    expect_refusal(&s, "aXcde", "REWRITTEN");
    expect_refusal(&s, "ab", "2 leaves, but 3");
    expect_refusal(&s, "", "0 leaves, but 3");
    witness_restart(&s);
    log_replace(&s, "abcd");
    cr_assert(witness_check(&s) == GM_OK && s.grown);
    scene_fini(&s);
}

Test(witness, follows_a_log_from_no_leaves_on_and_no_other_key)
{
    struct scene s;
    scene_init(&s, "");
    log_replace(&s, "a");
    cr_assert(witness_check(&s) == GM_OK && s.grown);
    cr_assert_eq(remove(gm_folder_path(&s.folder, "public/checkpoint")), 0);
    cr_assert_eq(witness_check(&s), GM_NOT_FOUND);
    log_replace(&s, "ab");
    gm_vkey_make(&s.vkey, "another", GM_VKEY_LOG, &s.witness.self.key);
    cr_assert_eq(witness_check(&s), GM_UNTRUSTED);
    scene_fini(&s);
}

Test(witness, returns_no_cosignature_that_it_could_not_store)
{
    struct scene s;
    struct gm_bytes note = {NULL, 0};
    scene_init(&s, "a");
    cr_assert_eq(witness_check(&s), GM_OK);
    gm_folder_free(&s.state);
    cr_assert_neq(gm_witness_sign(&s.witness, SIGNED_S, &note, NULL), GM_OK);
    cr_assert_null(note.data);
    scene_fini(&s);
}
