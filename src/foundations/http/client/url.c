#include "foundations/http/client/url.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAME_CHARS GM_ALPHANUMERIC ".-_"

bool gm_url_authority_parse(const char *text, bool zone_allowed, struct gm_url_authority *out)
{
    const bool brackets = *text == '[';
    const char *host = text + brackets;
    const char *end = host + strspn(host, brackets ? "0123456789abcdefABCDEF:." : NAME_CHARS);
    if (brackets && zone_allowed && *end == '%')
        end += 1 + strspn(end + 1, NAME_CHARS);
    if (end == host || end - host >= GM_URL_HOST_CHARS || (brackets && *end != ']'))
        return false;
    (void)snprintf(out->host, sizeof out->host, "%.*s", (int)(end - host), host);
    end += brackets;
    out->port = 0;
    if (*end == ':') {
        const size_t digits = strspn(end + 1, "0123456789");
        const unsigned long port = digits > 0 ? strtoul(end + 1, NULL, 10) : 0;
        if (port == 0 || port > UINT16_MAX)
            return false;
        out->port = (uint16_t)port;
        end += 1 + digits;
    }
    out->path = end;
    return *end == '\0' || *end == '/';
}
