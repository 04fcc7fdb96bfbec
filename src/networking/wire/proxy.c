#include "networking/wire/proxy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <sodium.h>

#include "foundations/base/os/socket.h"
#include "foundations/base/text.h"
#include "foundations/http/client/url.h"
#include "networking/wire/http_head.h"

enum { DEFAULT_PORT = 1080 /* curl's default */, SCHEME_CHARS_MAX = 16 };

/* ---- the URL ---- */

static bool host_chars_are_valid(const char *host)
{
    return host[0] != '\0' && host[strspn(host, GM_ALPHANUMERIC ".-_:%")] == '\0';
}

static void authority_write(char *out, size_t out_size, const char *host, const char *port)
{
    const bool brackets = strchr(host, ':') != NULL;
    (void)snprintf(out, out_size, "%s%s%s:%s", brackets ? "[" : "", host, brackets ? "]" : "",
                   port);
}

/* Decodes URL escapes; a % without two hex digits is copied unchanged. Returns false if the result
   is too long or contains a zero byte. */
static bool percent_decode(const char *at, const char *end, char out[static GM_PROXY_SECRET_CHARS])
{
    size_t length = 0;
    for (; at < end && length + 1 < GM_PROXY_SECRET_CHARS; at++) {
        unsigned char byte;
        if (*at == '%' && end - at > 2 &&
            sodium_hex2bin(&byte, 1, at + 1, 2, NULL, NULL, NULL) == 0)
            at += 2;
        else
            byte = (unsigned char)*at;
        out[length++] = (char)byte;
    }
    out[length] = '\0';
    return at == end && strlen(out) == length;
}

static bool credentials_parse(struct gm_proxy *proxy, const char *at, const char *end)
{
    const char *colon = memchr(at, ':', (size_t)(end - at));
    return percent_decode(at, colon != NULL ? colon : end, proxy->user) &&
           percent_decode(colon != NULL ? colon + 1 : end, end, proxy->password);
}

static bool authority_parse(struct gm_proxy *proxy, const char *text)
{
    struct gm_url_authority url;
    if (!gm_url_authority_parse(text, true, &url))
        return false;
    (void)snprintf(proxy->host, sizeof proxy->host, "%s", url.host);
    (void)snprintf(proxy->port, sizeof proxy->port, "%d", url.port != 0 ? url.port : DEFAULT_PORT);
    authority_write(proxy->name, sizeof proxy->name, proxy->host, proxy->port);
    return true;
}

static enum gm_status url_parse(struct gm_proxy *proxy, const char *source, const char *url,
                                struct gm_error *err)
{
    const size_t scheme_chars = strspn(url, GM_ALPHANUMERIC "+");
    if (scheme_chars <= SCHEME_CHARS_MAX && strncmp(url + scheme_chars, "://", 3) == 0) {
        if (strncasecmp(url, "http://", 7) != 0)
            return gm_error_set(err, GM_USAGE,
                                "%s: %.*s:// proxies are not supported, only http://HOST:PORT",
                                source, (int)scheme_chars, url);
        url += scheme_chars + 3;
    }
    const char *sign = strrchr(url, '@'); /* The last '@' counts: passwords may hold one. */
    if ((sign == NULL || credentials_parse(proxy, url, sign)) &&
        authority_parse(proxy, sign != NULL ? sign + 1 : url))
        return GM_OK;
    proxy->host[0] = '\0';
    return gm_error_set(err, GM_USAGE,
                        "%s: expected a proxy such as http://[USER:PASSWORD@]HOST:PORT", source);
}

/* Returns the name of the environment variable to read. The lower-case one wins, as in curl. */
static const char *env_variable_choose(const char *lower, const char *upper)
{
    const char *value = getenv(lower);
    return value != NULL && value[0] != '\0' ? lower : upper;
}

enum gm_status gm_proxy_init(struct gm_proxy *proxy, const char *option, struct gm_error *err)
{
    *proxy = (struct gm_proxy){.always = option != NULL};
    if (option != NULL && (option[0] == '\0' || strcmp(option, "none") == 0))
        return GM_OK;
    if (option != NULL)
        return url_parse(proxy, "--proxy", option, err);
    const char *variable = env_variable_choose("https_proxy", "HTTPS_PROXY"),
               *url = getenv(variable);
    proxy->exempt = getenv(env_variable_choose("no_proxy", "NO_PROXY"));
    if (url != NULL && url[0] != '\0')
        proxy->unusable.status = url_parse(proxy, variable, url, &proxy->unusable);
    return GM_OK;
}

/* ---- NO_PROXY ---- */

/* "example.org" and ".example.org" both match that name and all names below it. */
static bool name_matches(const char *host, const char *pattern)
{
    pattern += *pattern == '.';
    size_t host_chars = strlen(host), chars = strlen(pattern);
    host_chars -= host_chars > 0 && host[host_chars - 1] == '.';
    chars -= chars > 0 && pattern[chars - 1] == '.';
    if (chars == 0 || chars > host_chars)
        return false;
    const char *tail = host + host_chars - chars;
    return strncasecmp(tail, pattern, chars) == 0 && (tail == host || tail[-1] == '.');
}

/* Returns whether `address` matches a NO_PROXY entry that is an IP address or a network such as
   "10.0.0.0/8". Modifies `pattern`. */
static bool network_matches(const struct gm_ip *address, char *pattern)
{
    struct gm_ip network;
    uint64_t bits = address->version == 4 ? 32 : 128;
    char *slash = strchr(pattern, '/');
    if (slash != NULL)
        *slash = '\0';
    if (!gm_ip_parse(pattern, &network) || network.version != address->version ||
        (slash != NULL && gm_text_u64("", slash + 1, 0, bits, &bits, NULL) != GM_OK))
        return false;
    for (uint64_t i = 0; i < bits; i++) {
        if (((address->bytes[i / 8] ^ network.bytes[i / 8]) >> (7 - i % 8) & 1) != 0)
            return false;
    }
    return true;
}

static bool is_exempt(const char *list, const char *host)
{
    struct gm_ip address;
    const bool numeric = gm_ip_parse(host, &address);
    if (strcmp(list, "*") == 0)
        return true;
    while (*(list += strspn(list, ", \t")) != '\0') {
        char pattern[GM_ADDRESS_CHARS];
        const size_t chars = strcspn(list, ", \t");
        (void)snprintf(pattern, sizeof pattern, "%.*s", (int)chars, list);
        if (numeric ? network_matches(&address, pattern) : name_matches(host, pattern))
            return true;
        list += chars;
    }
    return false;
}

bool gm_proxy_is_used_for(const struct gm_proxy *proxy, const char *host)
{
    return proxy->host[0] != '\0' && (proxy->exempt == NULL || !is_exempt(proxy->exempt, host));
}

/* ---- CONNECT ---- */

static bool has_credentials(const struct gm_proxy *proxy)
{
    return proxy->user[0] != '\0' || proxy->password[0] != '\0';
}

bool gm_proxy_request_format(const struct gm_proxy *proxy, const char *host, const char *port,
                             char out[static GM_PROXY_REQUEST_CHARS])
{
    char target[GM_ADDRESS_CHARS + 16], pair[2 * GM_PROXY_SECRET_CHARS];
    char encoded[sodium_base64_ENCODED_LEN(sizeof pair, sodium_base64_VARIANT_ORIGINAL)] = "";
    const bool basic = has_credentials(proxy);
    authority_write(target, sizeof target, host, port);
    (void)snprintf(pair, sizeof pair, "%s:%s", proxy->user, proxy->password);
    if (basic)
        (void)sodium_bin2base64(encoded, sizeof encoded, (const unsigned char *)pair, strlen(pair),
                                sodium_base64_VARIANT_ORIGINAL);
    (void)snprintf(out, GM_PROXY_REQUEST_CHARS,
                   "CONNECT %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: gradmill\r\n%s%s%s\r\n", target,
                   target, basic ? "Proxy-Authorization: Basic " : "", encoded,
                   basic ? "\r\n" : "");
    /* The host may come from a broker's list of standbys, and must not inject header lines. */
    return host_chars_are_valid(host);
}

enum gm_status gm_proxy_response_check(const struct gm_proxy *proxy, const char *response,
                                       const char *port, struct gm_error *err)
{
    static const char schemes[] = "Proxy-Authenticate";
    const long code = gm_http_head_code(response);
    if (code == 0)
        return gm_error_set(err, GM_PEER, "no HTTP proxy answers there");
    const bool basic = gm_http_head_field(response, schemes) == NULL ||
                       gm_http_head_field_contains(response, schemes, "Basic");
    return code / 100 == 2 ? GM_OK : gm_proxy_refusal_explain(proxy, code, basic, port, err);
}

enum gm_status gm_proxy_refusal_explain(const struct gm_proxy *proxy, long code, bool basic,
                                        const char *port, struct gm_error *err)
{
    if (code == 407 && !basic)
        return gm_error_set(err, GM_PEER,
                            "HTTP 407: it offers no Basic authentication; for NTLM or Kerberos, "
                            "use a local relay such as Cntlm or Px");
    if (code == 407 || code == 401) /* tinyproxy answers a wrong password with 401 */
        return gm_error_set(
            err, GM_PEER, "HTTP %ld: %s", code,
            has_credentials(proxy)
                ? "it rejects the user name and password (Basic authentication)"
                : "it needs a user name and password: http://USER:PASSWORD@HOST:PORT");
    if (code == 403)
        return gm_error_set(err, GM_PEER,
                            "HTTP 403: it forbids a connection to the broker at port %s%s", port,
                            strcmp(port, "443") != 0 ? " (many proxies allow only port 443)" : "");
    if (code / 100 == 5)
        return gm_error_set(err, GM_PEER, "HTTP %ld: it cannot reach the broker", code);
    return gm_error_set(err, GM_PEER, "HTTP %ld: it does not open a tunnel (CONNECT)", code);
}

void gm_proxy_apply(const struct gm_proxy *proxy, const struct gm_curl *curl, void *handle)
{
    (void)curl->curl_easy_setopt(handle, GM_CURL_PROXY, proxy != NULL ? proxy->name : "");
    (void)curl->curl_easy_setopt(handle, GM_CURL_NOPROXY, "");
    if (proxy == NULL || !has_credentials(proxy))
        return;
    (void)curl->curl_easy_setopt(handle, GM_CURL_PROXYUSERNAME, proxy->user);
    (void)curl->curl_easy_setopt(handle, GM_CURL_PROXYPASSWORD, proxy->password);
}
