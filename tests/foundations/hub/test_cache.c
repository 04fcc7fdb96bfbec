/* Tests that a model is found where Hugging Face's tools cache it, and that a model's name cannot
   act as a path. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/hub/cache.h"
#include "foundations/hub/hub.h"
#include "gm_folder.h"

static void file_put(const struct gm_folder *folder, const char *name)
{
    char *parent = gm_path_folder(gm_folder_path(folder, name));
    cr_assert_eq(gm_dir_make(parent, 0755, NULL), GM_OK);
    gm_mem_free(parent);
    gm_folder_write(folder, name, "{}", 2);
}

/* Creates a model's files under `cache`, laid out as a Hugging Face download leaves them. */
static void cached_model_create(const struct gm_folder *folder, const char *cache,
                                const char *model)
{
    char path[256];
    static const char *const files[] = {"refs/main", "snapshots/5ee1/config.json",
                                        "snapshots/5ee1/model.safetensors"};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        (void)snprintf(path, sizeof path, "%s/%s/%s", cache, model, files[i]);
        file_put(folder, path);
    }
    (void)snprintf(path, sizeof path, "%s/%s/refs/main", cache, model);
    gm_folder_write(folder, path, "5ee1", 4);
}

static void variables_clear(void)
{
    (void)unsetenv("HF_HUB_CACHE");
    (void)unsetenv("HF_HOME");
    (void)unsetenv("XDG_CACHE_HOME");
}

static void found_in_cache_expect(const struct gm_folder *home, const char *cache, const char *name)
{
    char *folder = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_hub_find(name, &folder, &err), GM_OK, "%s", err.text);
    cr_assert_not_null(strstr(folder, cache), "%s is not in %s", folder, cache);
    cr_assert_not_null(strstr(folder, "/snapshots/5ee1"), "%s", folder);
    cr_assert_eq(strncmp(folder, home->path, strlen(home->path)), 0, "%s", folder);
    gm_mem_free(folder);
}

Test(hub, a_model_is_found_where_the_variables_say)
{
    struct gm_folder home = gm_folder_new();
    cached_model_create(&home, ".cache/huggingface/hub", "models--org--some.model");
    cached_model_create(&home, "xdg/huggingface/hub", "models--org--some.model");
    cached_model_create(&home, "mine/hub", "models--org--some.model");
    cached_model_create(&home, "models", "models--gpt2");
    variables_clear();
    (void)setenv("HOME", home.path, 1);
    found_in_cache_expect(&home, "/.cache/", "org/some.model");
    (void)setenv("XDG_CACHE_HOME", gm_folder_path(&home, "xdg"), 1);
    found_in_cache_expect(&home, "/xdg/", "org/some.model");
    (void)setenv("HF_HOME", "~/mine", 1);
    found_in_cache_expect(&home, "/mine/hub/", "org/some.model");
    (void)setenv("HF_HUB_CACHE", gm_folder_path(&home, "models"), 1);
    found_in_cache_expect(&home, "/models/", "gpt2");
    gm_folder_free(&home);
}

Test(hub, what_is_not_here_is_named_with_its_command)
{
    struct gm_folder home = gm_folder_new();
    struct gm_error err = {0};
    char *folder = NULL;
    variables_clear();
    (void)setenv("HF_HUB_CACHE", home.path, 1);
    cr_assert_eq(gm_hub_find("org/name", &folder, &err), GM_NOT_FOUND);
    cr_assert_not_null(strstr(err.text, "gradmill pull org/name"), "%s", err.text);
    cr_assert_null(folder);

    /* A ref that is a path instead of a commit is refused, and so is a snapshot without weights. */
    cached_model_create(&home, ".", "models--org--name");
    gm_folder_write(&home, "models--org--name/refs/main", "../snapshots/5ee1", 17);
    cr_assert_eq(gm_hub_find("org/name", &folder, &err), GM_NOT_FOUND);
    gm_folder_write(&home, "models--org--name/refs/main", "5ee1\n", 5);
    cr_assert_eq(gm_hub_find("org/name", &folder, &err), GM_OK, "%s", err.text);
    gm_mem_free(folder);
    (void)unlink(gm_folder_path(&home, "models--org--name/snapshots/5ee1/model.safetensors"));
    cr_assert_eq(gm_hub_find("org/name", &folder, &err), GM_NOT_FOUND);
    cr_assert_null(folder);
    gm_folder_free(&home);
}

Test(hub, a_name_that_could_leave_the_folder_is_none)
{
    static const char *const refused[] = {
        "",        "/",       "org/",          "/name",     "..",
        "../name", "org/..",  "org/a..b",      "a/b/c",     "org//n",
        "org/n/",  "org/a b", "org/\033[m",    "org/a\n",   "a--b/c",
        "org/-n",  "org/n\\", "./n",           "org/n%2",   "org/n\xc3\xa9",
        "org/n@",  "@v1",     "org/n@../main", "org/n@a@b", "org/n@/a",
    };
    char *folder = NULL;
    struct gm_error err = {0};
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        cr_assert_eq(gm_hub_find(refused[i], &folder, &err), GM_INVALID, "\"%s\"", refused[i]);
    cr_assert_null(strchr(err.text, '\\'), "the message repeats it: %s", err.text);
}

Test(hub, no_name_from_a_server_or_a_config_is_a_device_of_windows)
{
    struct gm_hub_model model;
    cr_assert(gm_hub_is_file_name("model-1.safetensors") && !gm_hub_is_file_name("nul.json"));
    cr_assert_eq(gm_hub_model_read("org/name", "refs/pr/1", &model, NULL), GM_OK);
    cr_assert_eq(gm_hub_model_read("org/name", "con", &model, NULL), GM_INVALID);
    cr_assert_eq(gm_hub_model_read("org/name", "a/COM1/b", &model, NULL), GM_INVALID);
}
