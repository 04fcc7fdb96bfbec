/* Tests base/os/ on file names, where systems differ most: long names, glob patterns, and renaming
   or removing open files. Like test_os.c, it runs unchanged on every system. */
#include "os_fixture.h"

/* ---- open files ---- */

/* This repeats the steps by which training replaces its best checkpoint while a chat has it
   open. */
Test(os, a_checkpoint_is_replaced_while_its_weights_are_open)
{
    char *out = folder_new();
    struct gm_file *weights;
    OK(gm_dir_create(IN(out, "best"), 0755, &err));
    OK(gm_dir_create(IN(out, "new"), 0755, &err));
    text_write(IN(out, "best/weights"), "step 1");
    text_write(IN(out, "new/weights"), "step 2");
    OK(gm_file_open(IN(out, "best/weights"), GM_FILE_READ, &weights, &err));
    cr_assert_neq(gm_path_rename(IN(out, "new"), IN(out, "best"), &err), GM_OK);
    OK(gm_path_rename(IN(out, "best"), IN(out, "old"), &err));
    OK(gm_path_rename(IN(out, "new"), IN(out, "best"), &err));
    OK(gm_path_name_sync(IN(out, "best"), &err));
    gm_tree_remove(IN(out, "old"));
    cr_assert(!gm_path_is_taken(IN(out, "old/weights")) && !gm_path_is_taken(IN(out, "new")));
    file_text_expect(weights, "step 1");
    path_text_expect(IN(out, "best/weights"), "step 2");
    gm_file_close(&weights);
    gm_scratch_remove(out);
}

Test(os, open_files_that_were_replaced_or_removed_leave_nothing_behind)
{
    char *folder = folder_new();
    struct gm_file *replaced, *removed;
    struct gm_names names;
    OK(gm_dir_create(IN(folder, "in"), 0755, &err));
    text_write(IN(folder, "in/a"), "first");
    OK(gm_file_open(IN(folder, "in/a"), GM_FILE_READ, &replaced, &err));
    text_write(IN(folder, "in/a"), "second");
    OK(gm_file_open(IN(folder, "in/a"), GM_FILE_READ, &removed, &err));
    OK(gm_file_sync(removed, &err)); /* A reader may sync what others have written. */
    OK(gm_path_remove(IN(folder, "in/a"), &err));
    cr_assert(!gm_path_is_taken(IN(folder, "in/a")));
    text_write(IN(folder, "in/a"), "third");
    file_text_expect(replaced, "first");
    file_text_expect(removed, "second");
    gm_file_close(&replaced);
    gm_file_close(&removed);
    OK(gm_dir_list(IN(folder, "in"), &names, &err));
    names_expect(&names, "a ");
    path_text_expect(IN(folder, "in/a"), "third");
    gm_scratch_remove(folder);
}

Test(os, a_file_of_5_gib_is_committed_and_read_through_a_stream)
{
    const uint64_t size_bytes = 5ull << 30;
    char *folder = folder_new(), *line = NULL;
    struct gm_file_writer writer;
    struct gm_file *file;
    size_t room = 0;
    text_write(IN(folder, "a"), "small");
    OK(gm_file_writer_open(&writer, IN(folder, "a"), 0644, &err));
    OK(gm_file_resize(writer.file, size_bytes - 4, &err));
    /* Reserving a smaller range must not truncate the file. */
    OK(gm_file_reserve(writer.file, 0, 1, &err));
    OK(gm_file_seek(writer.file, size_bytes - 4, &err));
    OK(gm_file_writer_write(&writer, "e\x1a\r\n", 4, &err));
    OK(gm_file_writer_commit(&writer, &err));
    cr_assert_eq(gm_path_size_bytes(IN(folder, "a")), size_bytes);
    OK(gm_file_open(IN(folder, "a"), GM_FILE_READ | GM_FILE_STDIO, &file, &err));
    OK(gm_file_seek(file, size_bytes - 5, &err));
    cr_assert_eq(gm_stdio_line_read(gm_file_stdio(file), &line, &room), 5);
    cr_assert_arr_eq(line, "\0e\x1a\r\n", 5);
    gm_mem_free(line);
    gm_file_close(&file);
    gm_scratch_remove(folder);
}

Test(os, appenders_write_to_the_end_also_after_a_cut)
{
    const unsigned flags = GM_FILE_WRITE | GM_FILE_CREATE | GM_FILE_APPEND;
    char *folder = folder_new();
    struct gm_file *first, *second;
    OK(gm_file_open(IN(folder, "log"), flags, &first, &err));
    OK(gm_file_open(IN(folder, "log"), flags, &second, &err));
    OK(gm_file_write_all(first, "one?", 4, &err));
    OK(gm_file_resize(first, 3, &err));
    OK(gm_file_write_all(second, "two", 3, &err));
    OK(gm_file_write_all(first, "three", 5, &err));
    path_text_expect(IN(folder, "log"), "onetwothree");
    gm_file_close(&first);
    gm_file_close(&second);
    gm_scratch_remove(folder);
}

Test(os, a_folders_lock_holds_under_any_of_its_names_until_it_is_closed)
{
    char *folder = folder_new();
    struct gm_dir *first, *second;
    OK(gm_dir_open(folder, &first, &err));
    OK(gm_dir_open(IN(folder, "."), &second, &err));
    OK(gm_dir_try_lock(first, &err));
    cr_assert_eq(gm_dir_try_lock(second, &err), GM_BUSY);
    gm_dir_close(&first);
    OK(gm_dir_try_lock(second, &err));
    gm_dir_close(&second);
    gm_scratch_remove(folder);
}

/* ---- paths ---- */

Test(os, a_path_may_be_long_and_have_spaces_and_any_letters)
{
    char *folder = folder_new(), deep[GM_PATH_MAX], real[GM_PATH_MAX];
    struct gm_names names = {0};
    struct gm_disk disk;
    (void)snprintf(deep, sizeof deep, "%s", folder);
    for (int i = 0; i < 8; i++) /* Latin, Chinese, and a character beyond 16 bits */
        gm_text_append(deep, sizeof deep, "/d\xc3\xa9j\xc3\xa0 \xe4\xb8\xad \xf0\x9f\x98\x80 %040d",
                       i);
    OK(gm_dir_make(deep, 0755, &err));
    OK(gm_dir_write_check(deep, &err));
    text_write(IN(deep, "a.txt"), "old");
    text_write(IN(deep, "a.txt"), "new");
    OK(gm_path_symlink_or_link("a.txt", IN(deep, "b.txt"), &err));
    OK(gm_pattern_find(IN(folder, "*/*/*/*/*/*/*/d*7/?.txt"), &names));
    cr_assert(names.count == 2 && strcmp(names.names[1], IN(deep, "b.txt")) == 0);
    gm_names_fini(&names);
    OK(gm_path_resolve(IN(deep, "a.txt"), real, &err));
    cr_assert_not_null(strstr(real, deep + strlen(folder)), "%s", real);
    OK(gm_path_disk_space(real, &disk, &err));
    path_text_expect(IN(deep, "b.txt"), "new");
    (void)snprintf(real, sizeof real, "%s", folder);
    gm_scratch_remove(folder);
    cr_assert(!gm_path_exists(real));
}

Test(os, files_and_folders_are_not_taken_for_each_other)
{
    char *folder = folder_new();
    struct gm_buf text;
    struct gm_dir *dir;
    gm_buf_init(&text, 100);
    OK(gm_dir_create(IN(folder, "sub"), 0755, &err));
    text_write(IN(folder, "a"), "text");
    text_write(IN(folder, "b"), "text");
    cr_assert_eq(gm_file_read(IN(folder, "sub"), &text, &err), GM_IO);
    cr_assert_eq(gm_path_remove(IN(folder, "sub"), &err), GM_IO);
    cr_assert_eq(gm_path_rename(IN(folder, "a"), IN(folder, "sub"), &err), GM_IO);
    cr_assert_eq(gm_dir_remove(IN(folder, "a"), &err), GM_IO);
    cr_assert_eq(gm_dir_open(IN(folder, "a"), &dir, &err), GM_IO);
    cr_assert_eq(gm_dir_make(IN(folder, "a"), 0755, &err), GM_EXISTS);
    /* A path that passes through a regular file must not resolve, and `gradmill verify` relies on
       that. */
    cr_assert(gm_path_is_file(IN(folder, "sub/../b")) && !gm_path_exists(IN(folder, "a/../b")));
    cr_assert(!gm_path_exists(IN(folder, "sub/../none/../b")) && !gm_path_exists(""));
    gm_buf_fini(&text);
    gm_scratch_remove(folder);
}

/* ---- patterns ---- */

/* On Linux the C library does the matching, which validates this table for the other systems. */
Test(os, patterns_match_as_the_shells_do)
{
    static const struct {
        const char *pattern, *text;
        bool matches;
    } rows[] = {
        {"", "", true},
        {"*", "", true},
        {"?", "", false},
        {"a*b*c", "abxbc", true},
        {"a*b", "abx", false},
        {"*.TXT", "a.txt", false},
        {"**a", "a", true},
        {"?", "\xc3\xa4", false},
        {"??", "\xc3\xa4", true},
        {"[a-c]", "b", true},
        {"[a-c]", "B", false},
        {"[^a]", "a", false},
        {"[]a]", "]", true},
        {"[!]]", "]", false},
        {"[a-]", "-", true},
        {"[c-a]", "b", false},
        {"[a", "[a", true},
        {"[[]", "[", true},
        {"[\\]]", "]", true},
        {"\\*", "*", true},
        {"\\*", "a", false},
        {"\\a", "a", true},
        {"a\\", "a\\", false},
        {"a\\\\", "a\\", true},
        {"[[:digit:]x]", "7", true},
        {"[![:upper:]]", "Q", false},
        {"*a*a*a*a*a*a*b", "aaaaaaaaaaaaaaaaaaaaaaaa", false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        cr_assert_eq(gm_pattern_matches(rows[i].pattern, rows[i].text), rows[i].matches,
                     "%s and %s", rows[i].pattern, rows[i].text);
}

Test(os, patterns_find_hidden_names_and_folders_only_when_asked)
{
    char *scratch = folder_new();
    const char *folder = IN(scratch, "a [1]"), *pattern = IN(scratch, "a \\[1]");
    struct gm_names names = {0};
    OK(gm_dir_make(IN(folder, "sub"), 0755, &err));
    text_write(IN(folder, ".x.txt"), "x");
    text_write(IN(folder, "y.TXT"), "x");
    text_write(IN(folder, "sub/z.txt"), "x");
    OK(gm_pattern_find(IN(pattern, "*.txt"), &names));
    OK(gm_pattern_find(IN(pattern, "*/none"), &names));
    OK(gm_pattern_find(IN(folder, "*"), &names));
    names_expect(&names, "");
    OK(gm_pattern_find(IN(pattern, ".*.txt"), &names));
    OK(gm_pattern_find(IN(pattern, "*/z.txt"), &names));
    OK(gm_pattern_find(IN(pattern, "y.TXT"), &names));
    OK(gm_pattern_find(IN(pattern, "*/"), &names));
    cr_assert_str_eq(names.names[3], IN(folder, "sub/"));
    names_expect(&names, ".x.txt z.txt y.TXT  ");
    gm_scratch_remove(scratch);
}
