#include "foundations/hub/cache.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/file_name.h"
#include "foundations/base/os/machine.h"
#include "foundations/hub/hub.h"

#define WORD "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz"

enum { WORD_MAX = 96, REVISION_MAX = 128, COMMIT_DIGITS = 40, SHORT_DIGITS_MIN = 6 };

/* ---- names ---- */

bool gm_hub_is_file_name(const char *text)
{
    return text[0] != '.' && text[strspn(text, WORD "-.")] == '\0' &&
           gm_file_name_is_safe(text, strlen(text));
}

bool gm_hub_is_commit(const char *revision)
{
    return strlen(revision) == COMMIT_DIGITS &&
           strspn(revision, "0123456789abcdef") == COMMIT_DIGITS;
}

const char *gm_hub_short_commit_hint(const char *revision)
{
    const size_t digits = strspn(revision, "0123456789abcdef");
    return revision[digits] == '\0' && digits >= SHORT_DIGITS_MIN && digits < COMMIT_DIGITS
               ? "; a commit hash needs all 40 digits"
               : "";
}

static bool is_valid_repo_name_part(const char *text, size_t length)
{
    return length > 0 && length <= WORD_MAX && strspn(text, WORD "-.") >= length &&
           strchr("-.", text[0]) == NULL && strchr("-.", text[length - 1]) == NULL;
}

/* Checks a model's name. It may not contain "--", which stands for the slash in folder names. */
static enum gm_status name_check(const char *name, struct gm_error *err)
{
    size_t first = strcspn(name, "/");
    bool right = is_valid_repo_name_part(name, first) && strstr(name, "--") == NULL &&
                 strstr(name, "..") == NULL;
    if (right && name[first] == '/')
        right = is_valid_repo_name_part(name + first + 1, strlen(name + first + 1));
    if (right)
        return GM_OK;
    return gm_error_set(
        err, GM_INVALID,
        "this is not a model name, expected ORG/NAME of letters, digits, '-', '_' and '.'");
}

/* Branches may have slashes in their names, and become paths below refs/. */
static enum gm_status revision_check(const char *revision, struct gm_error *err)
{
    size_t length = strspn(revision, WORD "-./");
    bool right = length < WORD_MAX && revision[length] == '\0' && strstr(revision, "..") == NULL;
    for (size_t at = 0; right && at <= length; at += strcspn(revision + at, "/") + 1)
        right = gm_file_name_is_safe(revision + at, strcspn(revision + at, "/"));
    if (right)
        return GM_OK;
    return gm_error_set(err, GM_INVALID,
                        "this is not a revision, expected a branch, tag or commit");
}

enum gm_status gm_hub_model_read(const char *text, const char *revision, struct gm_hub_model *out,
                                 struct gm_error *err)
{
    size_t length = strcspn(text, "@");
    const char *own = text[length] == '@' ? text + length + 1 : NULL;
    if (own != NULL && revision != NULL && strcmp(own, revision) != 0)
        return gm_error_set(err, GM_USAGE, "two revisions are named, expected one");
    if (revision == NULL)
        revision = own != NULL ? own : "main";
    if (length >= sizeof out->name)
        length = 0; /* A name that is too long is rejected below, rather than truncated. */
    (void)snprintf(out->name, sizeof out->name, "%.*s", (int)length, text);
    GM_TRY(name_check(out->name, err));
    GM_TRY(revision_check(revision, err));
    (void)snprintf(out->revision, sizeof out->revision, "%s", revision);
    return GM_OK;
}

/* ---- folders ---- */

/* Returns an environment variable's value as an allocated path, or NULL if it is unset or empty.
   "~/" is expanded, as the other programs that share the cache do. */
static char *path_from_env_value(const char *value)
{
    const char *home = gm_user_home();
    if (value == NULL || value[0] == '\0')
        return NULL;
    char *path = gm_mem_copy_text(value);
    if (path != NULL)
        gm_path_import(path);
    if (path == NULL || strncmp(path, "~/", 2) != 0 || home == NULL)
        return path;
    char *below_home = gm_path_join(home, path + 2);
    gm_mem_free(path);
    return below_home;
}

/* A file or folder in Hugging Face's home folder. */
static char *home_path(const char *name)
{
    const char *const places[][2] = {
        {getenv("HF_HOME"), ""},
        {getenv("XDG_CACHE_HOME"), "huggingface/"},
        {gm_user_home(), ".cache/huggingface/"},
    };
    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        char below[64];
        char *folder = path_from_env_value(places[i][0]);
        if (folder == NULL)
            continue;
        (void)snprintf(below, sizeof below, "%s%s", places[i][1], name);
        char *path = gm_path_join(folder, below);
        gm_mem_free(folder);
        return path;
    }
    return NULL;
}

char *gm_hub_cache_folder(void)
{
    char *folder = path_from_env_value(getenv("HF_HUB_CACHE"));
    if (folder == NULL)
        folder = path_from_env_value(getenv("HUGGINGFACE_HUB_CACHE"));
    return folder != NULL ? folder : home_path("hub");
}

char *gm_hub_token_path(void)
{
    char *path = path_from_env_value(getenv("HF_TOKEN_PATH"));
    return path != NULL ? path : home_path("token");
}

enum gm_status gm_hub_model_folder(const char *name, char **folder, struct gm_error *err)
{
    char below[2 * WORD_MAX + 64];
    size_t first = strcspn(name, "/");
    GM_TRY(name_check(name, err));
    (void)snprintf(below, sizeof below, "models--%.*s%s%s", (int)first, name,
                   name[first] == '/' ? "--" : "", name + first + (name[first] == '/'));
    char *cache = gm_hub_cache_folder();
    *folder = cache == NULL ? NULL : gm_path_join(cache, below);
    gm_mem_free(cache);
    if (*folder == NULL)
        return gm_error_set(err, GM_NOT_FOUND, "no folder for models: HOME is not set");
    return GM_OK;
}

/* ---- finding ---- */

static bool folder_has_file(const char *folder, const char *name)
{
    char *path = gm_path_join(folder, name);
    bool found = path != NULL && gm_path_is_readable(path);
    gm_mem_free(path);
    return found;
}

/* Reads the commit that a branch or tag was last seen at, or "" if the cache does not know it. */
static void ref_read(const char *model, const char *revision, char out[REVISION_MAX + 1])
{
    char below[REVISION_MAX + 16];
    struct gm_buf text;
    (void)snprintf(below, sizeof below, "refs/%s", revision);
    char *path = gm_path_join(model, below);
    gm_buf_init(&text, REVISION_MAX);
    out[0] = '\0';
    if (path != NULL && gm_file_read(path, &text, NULL) == GM_OK && text.size_bytes > 0)
        (void)snprintf(out, REVISION_MAX + 1, "%.*s", (int)text.size_bytes,
                       (const char *)text.data);
    out[strcspn(out, "\r\n")] = '\0';
    gm_buf_fini(&text);
    gm_mem_free(path);
}

static bool holds_config(const char *folder)
{
    return folder_has_file(folder, "config.json");
}

static bool holds_model(const char *folder)
{
    return holds_config(folder) && (folder_has_file(folder, "model.safetensors") ||
                                    folder_has_file(folder, "model.safetensors.index.json"));
}

static bool has_model_or_adapter(const char *folder)
{
    return holds_model(folder) || (folder_has_file(folder, "adapter_config.json") &&
                                   folder_has_file(folder, "adapter_model.safetensors"));
}

typedef bool snapshot_test(const char *folder);

/* Returns the revision's snapshot folder, or NULL if there is none that `suits` accepts. */
static char *snapshot_find(const char *model, const char *revision, snapshot_test *suits)
{
    char commit[REVISION_MAX + 1], below[REVISION_MAX + 16];
    if (gm_hub_is_commit(revision))
        (void)snprintf(commit, sizeof commit, "%s", revision);
    else
        ref_read(model, revision, commit);
    (void)snprintf(below, sizeof below, "snapshots/%s", commit);
    char *folder = gm_hub_is_file_name(commit) ? gm_path_join(model, below) : NULL;
    if (folder != NULL && suits(folder))
        return folder;
    gm_mem_free(folder);
    return NULL;
}

/* Picks a cached revision to suggest to the user, preferably a branch or tag, or "" if there is
   none. */
static void revision_suggest(const char *model, snapshot_test *suits,
                             char out[GM_HUB_REVISION_SIZE])
{
    static const char *const patterns[] = {"refs/*", "snapshots/*"};
    struct gm_names found = {0};
    out[0] = '\0';
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++) {
        char *pattern = gm_path_join(model, patterns[i]);
        if (pattern != NULL)
            (void)gm_pattern_find(pattern, &found);
        gm_mem_free(pattern);
    }
    for (size_t i = 0; i < found.count && out[0] == '\0'; i++) {
        const char *name = gm_path_name(found.names[i]);
        char *folder =
            revision_check(name, NULL) == GM_OK ? snapshot_find(model, name, suits) : NULL;
        if (folder != NULL)
            (void)snprintf(out, GM_HUB_REVISION_SIZE, "%s", name);
        gm_mem_free(folder);
    }
    gm_names_fini(&found);
}

char *gm_hub_find_config(const char *text)
{
    struct gm_hub_model wanted;
    char *model;
    if (gm_hub_model_read(text, NULL, &wanted, NULL) != GM_OK ||
        gm_hub_model_folder(wanted.name, &model, NULL) != GM_OK)
        return NULL;
    char *folder = snapshot_find(model, wanted.revision, holds_config);
    gm_mem_free(model);
    return folder;
}

static enum gm_status cached_model_find(const char *text, snapshot_test *suits, char **folder,
                                        struct gm_error *err)
{
    struct gm_hub_model wanted;
    char *model, other[GM_HUB_REVISION_SIZE] = "";
    GM_TRY(gm_hub_model_read(text, NULL, &wanted, err));
    GM_TRY(gm_hub_model_folder(wanted.name, &model, err));
    *folder = snapshot_find(model, wanted.revision, suits);
    if (*folder == NULL)
        revision_suggest(model, suits, other);
    gm_mem_free(model);
    if (*folder != NULL)
        return GM_OK;
    const char *hint = gm_hub_short_commit_hint(wanted.revision);
    if (hint[0] != '\0')
        return gm_error_set(err, GM_NOT_FOUND, "%s has no branch or tag %s on this machine%s",
                            wanted.name, wanted.revision, hint);
    if (other[0] != '\0')
        (void)gm_error_set(err, GM_NOT_FOUND,
                           "revision %s of %s is not on this machine: `gradmill pull %s` fetches "
                           "it, and \"%s@%s\" names one that is here",
                           wanted.revision, wanted.name, text, wanted.name, other);
    else
        (void)gm_error_set(err, GM_NOT_FOUND,
                           "%s is not on this machine: `gradmill pull %s` fetches it", text, text);
    return gm_error_because(err, GM_REASON_NOT_PULLED, GM_NOT_FOUND);
}

enum gm_status gm_hub_find(const char *text, char **folder, struct gm_error *err)
{
    return cached_model_find(text, holds_model, folder, err);
}

enum gm_status gm_hub_find_model_or_adapter(const char *text, char **folder, struct gm_error *err)
{
    return cached_model_find(text, has_model_or_adapter, folder, err);
}
