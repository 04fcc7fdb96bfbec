#include "foundations/s3/endpoint.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "foundations/http/client/url.h"

enum { URL_MAX = 500 };

/* Removes a default port, because clients leave it out of the Host header, which is signed. */
static void port_drop(char *origin)
{
    const char *usual = strncmp(origin, "https", 5) == 0 ? ":443" : ":80";
    const size_t length = strlen(origin), usual_length = strlen(usual);
    if (length > usual_length && strcmp(origin + length - usual_length, usual) == 0)
        origin[length - usual_length] = '\0';
}

bool gm_endpoint_parse(const char *url, const char *bucket, bool virtual_hosted,
                       struct gm_endpoint *out)
{
    if ((strncmp(url, "https://", 8) != 0 && strncmp(url, "http://", 7) != 0) ||
        strlen(url) > URL_MAX)
        return false;
    struct gm_url_authority authority;
    const char *host = strstr(url, "://") + 3;
    if (!gm_url_authority_parse(host, false, &authority))
        return false;
    const char *path = authority.path;
    size_t path_chars = strspn(path, GM_ALPHANUMERIC ".-_~/");
    if (path[path_chars] != '\0')
        return false;
    path_chars -= path_chars > 0 && path[path_chars - 1] == '/';
    out->has_base_path = path_chars > 0;
    (void)snprintf(out->origin, sizeof out->origin, "%.*s%s%s%.*s", (int)(host - url), url,
                   virtual_hosted ? bucket : "", virtual_hosted ? "." : "", (int)(path - host),
                   host);
    (void)snprintf(out->path, sizeof out->path, "%.*s%s%s", (int)path_chars, path,
                   virtual_hosted ? "" : "/", virtual_hosted ? "" : bucket);
    for (char *c = out->origin; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    port_drop(out->origin);
    return true;
}
