/* HTTP proxies: URLs, NO_PROXY, and connections through tinyproxy. */
#include <linux/filter.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <arpa/inet.h>

#include "gm_test.h"
#include "net.h"
#include "networking/wire/proxy.h"
#include "tinyproxy.h"

static void environment_set(const char *proxy, const char *exempt)
{
    cr_assert_eq(unsetenv("https_proxy") | unsetenv("no_proxy"), 0);
    cr_assert_eq(setenv("HTTPS_PROXY", proxy, 1) | setenv("NO_PROXY", exempt, 1), 0);
}

Test(proxy, urls_are_read_as_people_write_them)
{
    static const char *const cases[][4] = {
        {"http://proxy.example:3128/", "proxy.example:3128", "", ""},
        {"proxy:8080", "proxy:8080", "", ""},
        {"HTTP://proxy", "proxy:1080", "", ""},
        {"http://[::1]:3128", "[::1]:3128", "", ""},
        {"me:pw@[::1]", "[::1]:1080", "me", "pw"},
        {"http://LAB%5Cme:a%40b%3a%25@proxy:80", "proxy:80", "LAB\\me", "a@b:%"},
        {"http://me:a@b/c:%zz%@proxy:80", "proxy:80", "me", "a@b/c:%zz%"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_proxy proxy;
        cr_assert_eq(gm_proxy_init(&proxy, cases[i][0], NULL), GM_OK, "%s", cases[i][0]);
        cr_assert_str_eq(proxy.name, cases[i][1]);
        cr_assert_str_eq(proxy.user, cases[i][2]);
        cr_assert_str_eq(proxy.password, cases[i][3]);
    }
}

Test(proxy, a_wrong_url_is_refused_without_its_password)
{
    static const char *const cases[][2] = {
        {"socks5h://me:secret@proxy:1080", "socks5h:// proxies are not supported"},
        {"https://me:secret@proxy", "https:// proxies are not supported"},
        {"http://me:secret", "expected"},
        {"http://me:secret@", "expected"},
        {"me:secret@proxy:65536", "expected"},
        {"me:secret%00@proxy", "expected"},
        {"http://[::1", "expected"},
        {"::1:3128", "expected"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_proxy proxy;
        struct gm_error err;
        cr_assert_eq(gm_proxy_init(&proxy, cases[i][0], &err), GM_USAGE, "%s", cases[i][0]);
        cr_assert(strstr(err.text, cases[i][1]) && !strstr(err.text, "secret"), "%s", err.text);
        environment_set(cases[i][0], "");
        cr_assert_eq(gm_proxy_init(&proxy, NULL, NULL), GM_OK, "it may be for other programs");
        cr_assert_not(gm_proxy_is_used_for(&proxy, "broker"));
        cr_assert_not_null(strstr(proxy.unusable.text, "HTTPS_PROXY"));
    }
}

Test(proxy, no_proxy_is_read_as_curl_reads_it)
{
    static const struct {
        const char *list, *host;
        bool exempt;
    } cases[] = {
        {"*", "a.example", true},
        {"b,*", "a.example", false},
        {"x, .Example.", "a.example", true},
        {".example", "example.", true},
        {"ample", "a.example", false},
        {"a.example:7700", "a.example", false},
        {"10.0.0.0/9", "10.127.0.1", true},
        {"10.0.0.0/9", "10.128.0.1", false},
        {"0.0.1", "10.0.0.1", false},
        {"x 10.0.0.1", "10.0.0.1", true},
        {"fd00::/8", "fd12::1", true},
        {"::1", "::2", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_proxy proxy;
        environment_set("proxy:3128", cases[i].list);
        cr_assert_eq(gm_proxy_init(&proxy, NULL, NULL), GM_OK);
        cr_assert_neq(gm_proxy_is_used_for(&proxy, cases[i].host), cases[i].exempt, "%zu", i);
        cr_assert_eq(gm_proxy_init(&proxy, "other:3128", NULL), GM_OK);
        cr_assert(gm_proxy_is_used_for(&proxy, cases[i].host), "the option always holds");
        cr_assert_eq(gm_proxy_init(&proxy, "none", NULL), GM_OK);
        cr_assert_not(gm_proxy_is_used_for(&proxy, cases[i].host));
    }
}

Test(proxy, a_request_names_its_host_and_nothing_else)
{
    struct gm_proxy proxy;
    char request[GM_PROXY_REQUEST_CHARS];
    cr_assert_eq(gm_proxy_init(&proxy, "Aladdin:open%20sesame@proxy", NULL), GM_OK);
    cr_assert(gm_proxy_request_format(&proxy, "::1", "443", request));
    cr_assert_eq(strstr(request, "CONNECT [::1]:443 HTTP/1.1\r\n"), request);
    cr_assert_not_null(
        strstr(request, "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==\r\n\r\n")); /* RFC 7617 */
    cr_assert_not(gm_proxy_request_format(&proxy, "a\r\nVia: b", "443", request));
}

/* ---- through tinyproxy ---- */

struct trial {
    struct gm_client *client;
    char told[2 * GM_ERROR_TEXT_SIZE];
};

static void failure_message_record(void *ctx, const char *text)
{
    struct trial *trial = ctx;
    (void)snprintf(trial->told, sizeof trial->told, "%s", text);
    gm_client_stop(trial->client);
}

/* Connects through the proxy. `expected` is part of the expected error message, or NULL for
   success. */
static void connect_through(const struct net *net, const char *credentials,
                            const struct tinyproxy *proxy, const char *expected)
{
    char url[128];
    struct trial trial = {0};
    (void)snprintf(url, sizeof url, "http://%s%s", credentials, proxy->name);
    const struct gm_client_config config = {.address = net->address,
                                            .key = &net->worker,
                                            .broker = net->key.public_key,
                                            .tell = failure_message_record,
                                            .tell_ctx = &trial,
                                            .proxy = url};
    cr_assert_eq(gm_client_open(&config, &trial.client, NULL), GM_OK);
    const enum gm_status status = net_try_job(trial.client, GM_PORT_BLOBS, 1, NULL);
    gm_client_close(trial.client);
    cr_assert_eq(status, expected == NULL ? GM_OK : GM_CANCELLED, "%s", trial.told);
    cr_assert(expected == NULL || strstr(trial.told, expected) != NULL, "%s", trial.told);
    cr_assert_null(strstr(trial.told, "secret"), "%s", trial.told);
}

Test(proxy, one_allowed_port_is_enough_and_refusals_are_explained)
{
    struct net net, other;
    struct tinyproxy proxy;
    char settings[128];
    net_open(&net);
    net_open(&other);
    (void)snprintf(settings, sizeof settings, "BasicAuth me top-secret\nConnectPort %u",
                   gm_server_port(net.server));
    tinyproxy_open(&proxy, settings);
    connect_through(&net, "me:top%2Dsecret@", &proxy, NULL);
    connect_through(&net, "", &proxy, "HTTP 407: it needs a user name");
    connect_through(&net, "me:no-secret@", &proxy, "it rejects the user name");
    connect_through(&other, "me:top-secret@", &proxy, "HTTP 403: it forbids");
    net_shut(&net);
    connect_through(&net, "me:top-secret@", &proxy, "it cannot reach the broker");
    tinyproxy_close(&proxy);
    connect_through(&other, "me:top-secret@", &proxy, "Connection refused");
    net_close(&other);
    net_close(&net);
}

/* Imitates a firewall: the broker's listening socket silently drops all packets except the
   proxy's. */
static void firewall_raise(const struct net *net)
{
    struct sock_filter rules[] = {
        /* Load the IPv4 source address. */
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)SKF_NET_OFF + 12),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, INADDR_LOOPBACK + 1, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };
    const struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
    for (int fd = 0; fd < 256; fd++) {
        struct sockaddr_in at = {0};
        socklen_t size = sizeof at;
        if (getsockname(fd, (struct sockaddr *)&at, &size) == 0 && at.sin_family == AF_INET &&
            ntohs(at.sin_port) == gm_server_port(net->server) &&
            setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) != 0)
            cr_skip_test("no socket filters here");
    }
}

Test(proxy, the_environments_proxy_is_used_when_packets_are_dropped)
{
    struct net net;
    struct tinyproxy proxy;
    net_open(&net);
    tinyproxy_open(&proxy, "");
    environment_set(proxy.name, "");
    for (int dropped = 0; dropped < 2; dropped++) {
        if (dropped)
            firewall_raise(&net);
        struct gm_client *client = net_client(&net, "");
        /* On a loaded machine the first handshake may run out of time. */
        if (net_try_job(client, GM_PORT_CONTROL, 1, NULL) != GM_OK)
            net_ask_job(client, GM_PORT_CONTROL, 1);
        cr_assert_eq(atomic_load(&gm_client_proxy(client)->preferred), dropped == 1);
        net_ask_job(client, GM_PORT_BLOBS, 2);
        gm_client_close(client);
    }
    environment_set("", "");
    tinyproxy_close(&proxy);
    net_close(&net);
}
