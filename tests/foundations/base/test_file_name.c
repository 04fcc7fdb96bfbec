#include "gm_test.h"

#include "foundations/base/os/file_name.h"

Test(file_name, what_any_system_would_not_take_for_one_file_is_unsafe)
{
    static const char *const unsafe[] = {
        "",     ".",    "..",       "a/b",     "a\\b",   "..\\a",    "C:a",
        "a:b",  "a.",   "a ",       "a\nb",    "NUL",    "con.json", "Aux.tar.gz",
        "prn ", "COM1", "lpt9.txt", "nul .st", "CONIN$", "conout$",  "com\xc2\xb9.st"};
    static const char *const safe[] = {"a",       ".a",      "model-00001-of-00002.safetensors",
                                       "console", "com",     "com10",
                                       "a.con",   "con nul", "com1 2",
                                       "nul-1",   "a b",     "\xc3\xa4.st"};
    for (size_t i = 0; i < sizeof unsafe / sizeof *unsafe; i++)
        cr_assert(!gm_file_name_is_safe(unsafe[i], strlen(unsafe[i])), "%s", unsafe[i]);
    for (size_t i = 0; i < sizeof safe / sizeof *safe; i++)
        cr_assert(gm_file_name_is_safe(safe[i], strlen(safe[i])), "%s", safe[i]);
    cr_assert(gm_file_name_is_safe("main/con", 4) && !gm_file_name_is_safe("con/main", 3));
}

Test(file_name, names_of_one_file_on_windows_fold_alike)
{
    char folded[32];
    gm_file_name_fold("Config.JSON. .", folded);
    cr_assert_str_eq(folded, "config.json");
}

Test(file_name, the_absolute_paths_of_both_systems_are_known_on_each)
{
    cr_assert(gm_path_is_absolute_on_any_os("/a") && gm_path_is_absolute_on_any_os("C:/a"));
    cr_assert(gm_path_is_absolute_on_any_os("z:\\a") && gm_path_is_absolute_on_any_os("\\\\a\\b"));
    cr_assert(!gm_path_is_absolute_on_any_os("org/name") && !gm_path_is_absolute_on_any_os(""));
    cr_assert(!gm_path_is_absolute_on_any_os("c:a") && !gm_path_is_absolute_on_any_os("hf://a"));
}
