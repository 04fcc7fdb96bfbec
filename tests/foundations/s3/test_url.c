/* Tests the parser of a URL's host and port, on which the guards against strangers' URLs rest. */
#include "gm_test.h"

#include <string.h>

#include "foundations/http/client/url.h"

Test(url, splits_host_port_and_path)
{
    static const struct {
        const char *text, *host;
        uint16_t port;
        const char *path;
    } cases[] = {
        {"my_store.Example-1.org", "my_store.Example-1.org", 0, ""},
        {"a:65535/b:1@c", "a", 65535, "/b:1@c"},
        {"[::ffff:192.0.2.1]:080/", "::ffff:192.0.2.1", 80, "/"},
        {"[2001:DB8::1]", "2001:DB8::1", 0, ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_url_authority url;
        cr_assert(gm_url_authority_parse(cases[i].text, false, &url), "%s", cases[i].text);
        cr_assert_str_eq(url.host, cases[i].host);
        cr_assert_eq(url.port, cases[i].port);
        cr_assert_str_eq(url.path, cases[i].path);
    }
}

Test(url, refuses_what_clients_could_read_differently)
{
    static const char *const wrong[] = {"",
                                        "/a",
                                        ":80",
                                        "u@a",
                                        "a:1@b",
                                        "a\\b",
                                        "a%2eb",
                                        "a?b",
                                        "a#b",
                                        "a b",
                                        "a\r\nb",
                                        "a:",
                                        "a:0",
                                        "a:+1",
                                        "a: 1",
                                        "a:65536",
                                        "a:1:2",
                                        "a:4294967376",
                                        "a:18446744073709551696",
                                        "[]",
                                        "[::1",
                                        "[::1]x",
                                        "[host]",
                                        "::1"};
    struct gm_url_authority url;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        cr_assert_not(gm_url_authority_parse(wrong[i], true, &url), "%s", wrong[i]);
    char name[GM_URL_HOST_CHARS + 1] = "";
    memset(name, 'a', GM_URL_HOST_CHARS);
    cr_assert_not(gm_url_authority_parse(name, false, &url));
    cr_assert(gm_url_authority_parse(name + 1, false, &url));
    cr_assert_str_eq(url.host, name + 1);
}

Test(url, takes_a_zone_only_where_it_is_allowed)
{
    struct gm_url_authority url;
    cr_assert_not(gm_url_authority_parse("[fe80::1%eth0]:3128", false, &url));
    cr_assert(gm_url_authority_parse("[fe80::1%eth0]:3128", true, &url));
    cr_assert_str_eq(url.host, "fe80::1%eth0");
}
