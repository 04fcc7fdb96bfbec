/* Tests the formats that the S3 client implements itself: XML, the shared credentials file and
   endpoint URLs. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "foundations/s3/credentials.h"
#include "foundations/s3/endpoint.h"
#include "foundations/s3/xml.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

static const char document[] =
    "\xef\xbb\xbf<?xml version=\"1.0\"?>\n  <!-- <Key>no</Key> --><List xmlns=\"http://a/b/\">\n"
    "<Owner><Key>nested</Key></Owner><Keys>other</Keys><Empty /><Item>1</Item><!-- </List> -->"
    "<Key>a&amp;&lt;&gt;&quot;&apos;&#43;&#x2f;&#228;&#x20AC;&#x1F600;</Key ><Item/></List>";

Test(xml, children_are_found_by_their_whole_name_and_decoded)
{
    struct gm_xml root, item = {0};
    char text[32];
    cr_assert(gm_xml_parse(document, &root));
    cr_assert(gm_xml_is(&root, "List") && !gm_xml_is(&root, "Lis") && !gm_xml_is(&root, "Lists"));
    cr_assert(gm_xml_text(&root, "Key", text, sizeof text));
    cr_assert_str_eq(text, "a&<>\"'+/\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80");
    cr_assert(gm_xml_text(&root, "Empty", text, sizeof text) && text[0] == '\0');
    cr_assert(gm_xml_next(&root, "Item", &item) && gm_xml_next(&root, "Item", &item));
    cr_assert_not(gm_xml_next(&root, "Item", &item));
    cr_assert_not(gm_xml_text(&root, "Owner", text, sizeof text));
    cr_assert_not(gm_xml_text(&root, "Absent", text, sizeof text));
    cr_assert(gm_xml_text(&root, "Keys", text, 6));
    cr_assert_not(gm_xml_text(&root, "Keys", text, 5), "text is never shortened");
    cr_assert_str_eq(text, "");
}

Test(xml, a_truncated_or_malformed_document_is_refused)
{
    static const char *const malformed[] = {
        "<a><b></a></b>", "<a></ab>", "<ab></a>", "<a/><a/>",     "text<a/>",
        "<a/>text",       "</a>",     "<></>",    "<a><!-- </a>", "<!DOCTYPE a><a/>"};
    static const char *const no_text[] = {"&",   "&amp",       "&nbsp;", "&#0;",
                                          "&#;", "&#x110000;", "&#1a;"};
    char text[sizeof document], value[16];
    struct gm_xml root;
    for (int length = 0; length < (int)strlen(document); length++) {
        (void)snprintf(text, sizeof text, "%.*s", length, document);
        cr_assert_not(gm_xml_parse(text, &root), "%s", text);
    }
    for (size_t i = 0; i < COUNT(malformed); i++)
        cr_assert_not(gm_xml_parse(malformed[i], &root), "%s", malformed[i]);
    for (size_t i = 0; i < COUNT(no_text); i++) {
        (void)snprintf(text, sizeof text, "<a><b>%s</b></a>", no_text[i]);
        cr_assert(gm_xml_parse(text, &root));
        cr_assert_not(gm_xml_text(&root, "b", value, sizeof value), "%s", text);
    }
}

static enum gm_status credentials_parse(const char *file, const char *profile,
                                        struct gm_credentials *keys, struct gm_error *err)
{
    char copy[1024];
    (void)snprintf(copy, sizeof copy, "%s", file);
    return gm_credentials_parse(copy, profile, keys, err);
}

Test(credentials, a_profile_is_read_as_the_sdks_read_it)
{
    static const char file[] = "# a comment\n"
                               "[default]\n"
                               "aws_access_key_id=ID1\n"
                               "aws_secret_access_key=a+b/c#d;e==\n"
                               "s3 =\n"
                               "  aws_access_key_id = nested\n"
                               "\r\n"
                               "[ broker ] ; another comment\r\n"
                               "  AWS_ACCESS_KEY_ID =\tID2 \r\n"
                               "  aws_secret_access_key: two # a third\r\n"
                               "  ;aws_session_token = old\r\n"
                               "  aws_session_token = new=";
    struct gm_credentials keys;
    struct gm_error err = {.text = ""};
    cr_assert_eq(credentials_parse(file, "broker", &keys, &err), GM_OK, "%s", err.text);
    cr_assert_str_eq(keys.key_id, "ID2");
    cr_assert_str_eq(keys.secret, "two");
    cr_assert_str_eq(keys.token, "new=");
    cr_assert_eq(credentials_parse(file, "default", &keys, &err), GM_OK, "%s", err.text);
    cr_assert_str_eq(keys.key_id, "ID1");
    cr_assert_str_eq(keys.secret, "a+b/c#d;e==");
    cr_assert_str_eq(keys.token, "");
}

Test(credentials, a_bad_file_is_named_and_never_quoted)
{
    static const char *const cases[][2] = {
        {"[profile p]\n", "there is no profile [p]"},
        {"[p]\nSECRET\n", "line 2 is neither [PROFILE] nor NAME = VALUE"},
        {"[p\n", "line 1 is neither [PROFILE] nor NAME = VALUE"},
        {"[p]\nrole_arn = SECRET\n", "profile [p]: role_arn is not supported: the profile needs "
                                     "aws_access_key_id and aws_secret_access_key"},
        {"[q]\nrole_arn = SECRET\n[p]\n", "profile [p]: AWS_ACCESS_KEY_ID is not set"},
        {"[p]\naws_access_key_id = a\n[q]\naws_secret_access_key = SECRET\n",
         "profile [p]: AWS_SECRET_ACCESS_KEY is not set"},
        {"[p]\naws_access_key_id = a\naws_secret_access_key = b\naws_session_token = c\rHost: d",
         "profile [p]: AWS_SESSION_TOKEN contains a space or a control character"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct gm_credentials keys;
        struct gm_error err = {.text = ""};
        cr_assert_eq(credentials_parse(cases[i][0], "p", &keys, &err), GM_USAGE, "%s", cases[i][0]);
        cr_assert_str_eq(err.text, cases[i][1]);
    }
}

Test(endpoint, host_and_path_are_what_a_store_sees)
{
    static const struct {
        const char *url;
        bool virtual_hosted;
        const char *origin, *path;
    } cases[] = {
        {"https://S3.Example.com:443/", false, "https://s3.example.com", "/b"},
        {"http://my_store:443", false, "http://my_store:443", "/b"},
        {"http://[::1]:8080/S3/v1/", false, "http://[::1]:8080", "/S3/v1/b"},
        {"https://example.com:80", true, "https://b.example.com:80", ""},
    };
    static const char *const wrong[] = {"host",         "https://",      "https:///a",
                                        "http://u:p@a", "https://a/b?c", "https://a\r\nb"};
    struct gm_endpoint endpoint;
    for (size_t i = 0; i < COUNT(cases); i++) {
        cr_assert(gm_endpoint_parse(cases[i].url, "b", cases[i].virtual_hosted, &endpoint));
        cr_assert_str_eq(endpoint.origin, cases[i].origin);
        cr_assert_str_eq(endpoint.path, cases[i].path);
    }
    for (size_t i = 0; i < COUNT(wrong); i++)
        cr_assert_not(gm_endpoint_parse(wrong[i], "b", false, &endpoint), "%s", wrong[i]);
}
