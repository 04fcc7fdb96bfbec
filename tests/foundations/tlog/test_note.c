/* Tests signed notes: verifying and reproducing published examples, and refusing malformed ones. */
#include <stdio.h>
#include <string.h>

#include "foundations/tlog/checkpoint.h"
#include "gm_test.h"

/* The example of golang.org/x/mod/sumdb/note, and that of c2sp.org/signed-note. */
static const char go_vkey[] = "PeterNeumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW";
static const char go_note[] =
    "If you think cryptography is the answer to your problem,\n"
    "then you don't know what your problem is.\n\n"
    "\xe2\x80\x94 PeterNeumann "
    "x08go/ZJkuBS9UG/"
    "SffcvIAQxVBtiFupLLr8pAcElZInNIuGUgYN1FFYC2pZSNXgKvqfqdngotpRZb6KE6RyyBwJnAM=\n";
static const char c2sp_vkey[] =
    "example.com/foo+530d903a+AekyeRrm56hApGFkyQR4ZCbV54Id2LKaANYcrnKv3U2k";
static const char c2sp_note[] = "This is an example message.\n\n"
                                "\xe2\x80\x94 example.com/foo "
                                "Uw2QOkn8srV1yJGh2VYRlL1Tnagv1YEq6TfXppzi2ONncAlTgK7Ztg1ERYNZXsYjOB"
                                "H3mFXmRKuwHjG1Yu72IneyaQM=\n";

/* A log's checkpoint with a witness's signature, made and verified with OpenSSL. */
static const char log_seed[] = "9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60";
static const char log_vkey[] =
    "log.example.org/gradwork+a7049bad+AddamAGCsQq31Uv+08lkBzoO4XLz2qYjJa8CGmj3B1Ea";
static const char witness_seed[] =
    "0707070707070707070707070707070707070707070707070707070707070707";
static const char witness_vkey[] =
    "witness.example.org/w1+88acdbe8+BOpKbGPinFIKvvVQexMuxfmVR3auvr57kkIe6mkURtIs";
static const char text[] = "log.example.org/gradwork\n1\n"
                           "IZXobcn5Rgt1XkXy7emLg1KyUVZb7Snpa9HSPsWuM4A=\n";
static const char lines[] =
    "\n\xe2\x80\x94 log.example.org/gradwork "
    "pwSbrW9rb/goqEPnqlulq+9Hy6nj1CP9JhcZjlFlB2A72sp4yBXLgkfwFHpB9gjDF7qu8EL2hdrkTmZUgpfrUKQlbg8=\n"
    "\xe2\x80\x94 witness.example.org/w1 "
    "iKzb6AAAAABpVbkB4es/cqYZk1d/rN2134jkO/S4dWW65VFjQEVJ5aIxGqeHyddVuWoV/cCf+xXL8fl9b/"
    "ZuSvW0Gkdh0SIN4Ua8BQ==\n";

static struct gm_bytes bytes_of(const char *of)
{
    return (struct gm_bytes){(const uint8_t *)of, strlen(of)};
}

static struct gm_key key_of(const char *seed_hex)
{
    uint8_t seed[GM_KEY_SIZE];
    struct gm_key key;
    cr_assert(gm_hex_decode(seed, sizeof seed, seed_hex));
    gm_key_from_seed(&key, seed);
    return key;
}

static struct gm_vkey vkey_of(const char *of)
{
    char again[GM_VKEY_TEXT_SIZE];
    struct gm_vkey vkey;
    struct gm_error err = {0};
    cr_assert_eq(gm_vkey_parse(&vkey, of, &err), GM_OK, "%s", err.text);
    cr_assert_str_eq(gm_vkey_text(again, &vkey), of);
    return vkey;
}

Test(note, published_notes_are_valid_and_changed_ones_are_not)
{
    static const char *const notes[][2] = {{go_vkey, go_note}, {c2sp_vkey, c2sp_note}};
    for (size_t i = 0; i < 2; i++) {
        const struct gm_vkey vkey = vkey_of(notes[i][0]);
        struct gm_error err = {0};
        struct gm_bytes said;
        char changed[512];
        size_t size = strlen(notes[i][1]);
        cr_assert_eq(gm_note_open(bytes_of(notes[i][1]), &vkey, &said, NULL, &err), GM_OK, "%s",
                     err.text);
        cr_assert_eq(said.size_bytes, (size_t)(strstr(notes[i][1], "\n\n") - notes[i][1]) + 1);
        for (size_t at = 0; at < size; at++) {
            (void)memcpy(changed, notes[i][1], size);
            changed[at] ^= 1;
            cr_assert_neq(
                gm_note_open((struct gm_bytes){(uint8_t *)changed, size}, &vkey, &said, NULL, &err),
                GM_OK, "byte %zu", at);
            cr_assert_neq(gm_note_open((struct gm_bytes){(const uint8_t *)notes[i][1], at}, &vkey,
                                       &said, NULL, &err),
                          GM_OK, "%zu bytes", at);
        }
    }
}

Test(note, log_and_witness_sign_as_others_do)
{
    const struct gm_vkey log = vkey_of(log_vkey), witness = vkey_of(witness_vkey);
    const struct gm_key log_key = key_of(log_seed), witness_key = key_of(witness_seed);
    struct gm_buf note;
    struct gm_bytes said;
    uint64_t unix_s = 0;
    gm_buf_init(&note, 4096);
    gm_buf_append(&note, text, strlen(text));
    gm_buf_append(&note, "\n", 1);
    gm_note_sign(&note, bytes_of(text), &log, &log_key, 0);
    gm_note_sign(&note, bytes_of(text), &witness, &witness_key, 1767225601);
    cr_assert_eq(note.size_bytes, strlen(text) + strlen(lines));
    cr_assert_arr_eq(note.data + strlen(text), lines, strlen(lines));

    cr_assert_eq(gm_note_open(gm_buf_view(&note), &witness, &said, &unix_s, NULL), GM_OK);
    cr_assert_eq(unix_s, 1767225601u);
    cr_assert(gm_bytes_equal(said, bytes_of(text)));
    const struct gm_vkey stranger = vkey_of(go_vkey);
    cr_assert_eq(gm_note_open(gm_buf_view(&note), &stranger, &said, NULL, NULL), GM_UNTRUSTED);
    gm_buf_fini(&note);
}

Test(note, a_verifier_key_has_one_form)
{
    static const char *const refused[] = {
        "", "+", "PeterNeumann", "PeterNeumann+c74f20a3",
        /* This key's hash is wrong. */
        "PeterNeumann+c74f20a4+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW",
        "PeterNeumann+C74F20A3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW",
        "Peter Neumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW",
        "PeterNeumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW\n",
        "PeterNeumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10T"};
    struct gm_vkey vkey;
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        cr_assert_eq(gm_vkey_parse(&vkey, refused[i], NULL), GM_INVALID, "\"%s\"", refused[i]);
}

Test(note, a_checkpoint_is_three_lines_and_nothing_else)
{
    static const char *const texts[] = {"",
                                        "01\n%s\n",
                                        "1\n%s\nmore\n",
                                        "-1\n%s\n",
                                        "18446744073709551617\n%s\n",
                                        "72057594037927936\n%s\n", /* 2^56 */
                                        "1\nIZXobcn5Rgt1XkXy7emLg1KyUVZb7Snpa9HSPsWuM4B=\n"};
    const struct gm_key key = key_of(log_seed);
    const struct gm_vkey log = vkey_of(log_vkey);
    struct gm_vkey clock;
    struct gm_checkpoint checkpoint = {.size = 17, .root = {{5}}, .unix_s = 1767225601}, again;
    struct gm_buf note;
    gm_buf_init(&note, 4096);
    gm_checkpoint_sign(&note, &checkpoint, &log, &key);
    cr_assert_eq(gm_checkpoint_open(&again, gm_buf_view(&note), &log, NULL), GM_OK);
    cr_assert_eq(again.size, 17u);
    cr_assert_eq(again.unix_s, 1767225601u);
    cr_assert(gm_hash_equal(&again.root, &checkpoint.root));

    gm_vkey_make(&clock, log.name, GM_VKEY_WITNESS, &log.key);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        char rest[160], wrong[320];
        (void)snprintf(rest, sizeof rest, texts[i], "IZXobcn5Rgt1XkXy7emLg1KyUVZb7Snpa9HSPsWuM4A=");
        (void)snprintf(wrong, sizeof wrong, "%s\n%s", log.name, rest);
        note.size_bytes = 0;
        gm_buf_append(&note, wrong, strlen(wrong));
        gm_buf_append(&note, "\n", 1);
        gm_note_sign(&note, bytes_of(wrong), &log, &key, 0);
        gm_note_sign(&note, bytes_of(wrong), &clock, &key, 0);
        cr_assert_eq(gm_checkpoint_open(&again, gm_buf_view(&note), &log, NULL), GM_INVALID, "%s",
                     wrong);
    }
    gm_buf_fini(&note);
}
