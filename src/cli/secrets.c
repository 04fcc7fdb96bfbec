#include "cli/secrets.h"

#include <string.h>

#include "foundations/base/mem.h"

static char *copies;

/* A proxy's URL may lack its scheme, as in "user:password@host". */
static bool has_password(const char *text)
{
    const char *scheme = strstr(text, "://");
    const char *colon = strchr(scheme != NULL ? scheme + strlen("://") : text, ':');
    return (colon != NULL && strchr(colon, '@') != NULL) || strstr(text, "password=") != NULL;
}

/* A blockchain's endpoint often has an API key in its path. */
static bool is_secret(const char *before, const char *text)
{
    return strstr(text, " invitation ") != NULL || strcmp(before, "invitation") == 0 ||
           has_password(text) || strcmp(before, "--rpc") == 0 ||
           strncmp(text, "--rpc=", strlen("--rpc=")) == 0;
}

void gm_secret_arguments_hide(int argc, char **argv)
{
    size_t size_bytes = 0;
    for (int i = 1; i < argc; i++)
        size_bytes += is_secret(argv[i - 1], argv[i]) ? strlen(argv[i]) + 1 : 0;
    char *copy = copies = size_bytes > 0 ? gm_mem_new(size_bytes, 1) : NULL;
    for (int i = 1; i < argc && copies != NULL; i++) {
        if (!is_secret(argv[i - 1], argv[i]))
            continue;
        const size_t length = strlen(argv[i]);
        memcpy(copy, argv[i], length + 1);
        memset(argv[i], '*', length);
        argv[i] = copy;
        copy += length + 1;
    }
}
