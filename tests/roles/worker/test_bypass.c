/* Tests a worker that downloads blobs straight from an S3 bucket, bypassing its broker. Whether the
   bucket is correct, faulty or unreachable, the worker must end up with the right bytes. */
#include "../../networking/wire/tinyproxy.h"
#include "gm_test.h"

#include <string.h>

#include <arpa/inet.h>
#include <netinet/in.h>

#include "depot.h"
#include "foundations/http/client/curl.h"
#include "foundations/trust/blake3/blake3.h"
#include "gm_folder.h"
#include "networking/transfer/address_guard.h"
#include "networking/transfer/transfer.h"
#include "shelf.h"

enum { PIECES = 6, BLOB_BYTES = (PIECES - 1) * GM_BLOB_PIECE_BYTES + 12345 };

struct way {
    struct depot depot;
    struct shelf shelf;
    struct gm_hash root;
    struct gm_transfer transfer;
    char told[GM_ERROR_TEXT_SIZE]; /* The last message that the transfer reported. */
    atomic_uint tellings;
};

static void message_record(void *ctx, const char *text)
{
    struct way *way = ctx;
    (void)snprintf(way->told, sizeof way->told, "%s", text);
    (void)atomic_fetch_add(&way->tellings, 1);
}

/* Sets up a broker, a bucket and a client. `broker` is the address at which the worker believes its
   broker to be. */
static void fixture_open(struct way *way, const char *broker)
{
    struct gm_curl curl;
    if (gm_curl_load(&curl, NULL) != GM_OK)
        cr_skip_test("no libcurl");
    memset(way, 0, sizeof *way);
    depot_open(&way->depot);
    fake_bucket_open(&way->shelf);
    way->root = depot_blob(&way->depot.blobs, BLOB_BYTES, 7);
    way->shelf.blob = gm_buf_view(blobs_find(&way->depot.blobs, &way->root));
    way->depot.url = way->shelf.url;
    way->transfer =
        (struct gm_transfer){.client = depot_client(&way->depot, ""), .patience_ms = 60000};
    cr_assert_eq(gm_s3_direct_open(broker, message_record, way, &way->transfer.bypass, NULL),
                 GM_OK);
}

static void fixture_close(struct way *way)
{
    gm_client_close(way->transfer.client);
    gm_s3_direct_close(way->transfer.bypass);
    fake_bucket_close(&way->shelf);
    depot_close(&way->depot);
}

static void blob_fetch_check(struct way *way)
{
    struct gm_error err = {.text = ""};
    struct gm_buf out;
    gm_buf_init(&out, BLOB_BYTES);
    cr_assert_eq(gm_transfer_get(&way->transfer, &way->root, &out, &err), GM_OK, "%s", err.text);
    const struct gm_hash found = gm_blake3(out.data, out.size_bytes);
    cr_assert(gm_hash_equal(&found, &way->root));
    gm_buf_fini(&out);
}

Test(bypass, a_blob_comes_from_where_the_broker_says_it_is)
{
    static struct way way;
    struct gm_folder folder = gm_folder_new();
    struct gm_blob_store *store;
    struct gm_error err = {.text = ""};
    bool held;
    fixture_open(&way, "tcp://127.0.0.1:7700");
    blob_fetch_check(&way);
    cr_assert_eq(way.depot.pieces_given, 0, "none by the broker");
    cr_assert_gt(atomic_load(&way.shelf.asked), 1, "on several ways");
    cr_assert_not(atomic_load(&way.shelf.told), "nobody says who he is");
    cr_assert_eq(gm_blob_store_open(folder.path, 0, &store, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_transfer_get_stored(&way.transfer, &way.root, store, &held, &err), GM_OK, "%s",
                 err.text);
    cr_assert(gm_blob_store_has(store, &way.root, NULL));
    cr_assert_eq(way.depot.pieces_given, 0);
    gm_blob_store_close(store);
    gm_folder_free(&folder);
    fixture_close(&way);
}

Test(bypass, whatever_is_wrong_there_the_broker_gives_the_rest)
{
    static const char *const reasons[SHELF_FAULTS] = {
        [SHELF_REFUSES] = "HTTP 403",          [SHELF_SENDS_ON] = "HTTP 302",
        [SHELF_LIES] = "it gives other bytes", [SHELF_CUTS] = "partial file",
        [SHELF_IS_DEAF] = "HTTP 200",
    };
    for (int fault = SHELF_REFUSES; fault < SHELF_FAULTS; fault++) {
        static struct way way;
        fixture_open(&way, "tcp://127.0.0.1:7700");
        atomic_store(&way.shelf.fault, fault);
        blob_fetch_check(&way);
        cr_assert_gt(way.depot.pieces_given, 0);
        cr_assert_eq(atomic_load(&way.shelf.sent_on), 0, "nobody follows");
        cr_assert_eq(atomic_load(&way.tellings), 1, "several ways, one trouble");
        cr_assert_not_null(strstr(way.told, reasons[fault]), "%s", way.told);
        cr_assert_null(strstr(way.told, "signature"), "an address is a key: %s", way.told);
        /* After a failure, the worker must not ask the bucket for the next blob. */
        const unsigned asked = atomic_load(&way.shelf.asked);
        blob_fetch_check(&way);
        cr_assert_eq(atomic_load(&way.shelf.asked), asked);
        fixture_close(&way);
    }
}

Test(bypass, a_broker_elsewhere_opens_no_way_into_this_network)
{
    static struct way way;
    /* This address is reserved for documentation, so nobody has it. */
    fixture_open(&way, "tcp://192.0.2.1:7700");
    blob_fetch_check(&way);
    cr_assert_eq(atomic_load(&way.shelf.asked), 0);
    cr_assert_eq(way.depot.pieces_given, PIECES);
    fixture_close(&way);
}

/* The proxy would connect to any address, so the guard against local addresses must check the URL
   itself. */
Test(bypass, a_proxy_carries_downloads_but_opens_no_way_into_this_network)
{
    static struct way way;
    struct tinyproxy proxy;
    char url[64], broker[64];
    tinyproxy_open(&proxy, "BasicAuth me secret");
    (void)snprintf(url, sizeof url, "me:secret@%s", proxy.name);
    for (int near = 0; near < 2; near++) {
        fixture_open(&way, near ? "tcp://127.0.0.1:7700" : "tcp://192.0.2.1:7700");
        gm_client_close(way.transfer.client);
        (void)snprintf(broker, sizeof broker, "tcp://127.0.0.1:%u",
                       gm_server_port(way.depot.server));
        const struct gm_client_config config = {.address = broker,
                                                .key = &way.depot.key,
                                                .broker = way.depot.key.public_key,
                                                .proxy = url};
        cr_assert_eq(gm_client_open(&config, &way.transfer.client, NULL), GM_OK);
        blob_fetch_check(&way);
        cr_assert_eq(way.depot.pieces_given, near ? 0 : PIECES, "%s", way.told);
        cr_assert_eq(atomic_load(&way.shelf.asked) > 0, near == 1);
        cr_assert(near || strstr(way.told, "a proxy is not asked") != NULL, "%s", way.told);
        cr_assert_gt(gm_client_traffic(way.transfer.client).received_bytes, BLOB_BYTES);
        fixture_close(&way);
    }
    tinyproxy_close(&proxy);
    cr_assert(gm_address_guard_allows_proxied("https://192.0.2.1:9000/a", false));
    cr_assert_not(gm_address_guard_allows_proxied("http://192.0.2.1/a", false));
    cr_assert_not(gm_address_guard_allows_proxied("https://[::1]/a", false));
    cr_assert_not(gm_address_guard_allows_proxied("https://2130706433/a", false));
    cr_assert_not(gm_address_guard_allows_proxied("https://192.0.2.1:1@127.0.0.1/a", false));
}

Test(bypass, what_is_no_address_is_not_tried)
{
    static const char *const urls[] = {"ftp://127.0.0.1/a", "file:///etc/hostname", "http://a b/",
                                       "http://me@127.0.0.1/a", "https://\r\nHost: a"};
    static struct way way;
    fixture_open(&way, "tcp://127.0.0.1:7700");
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++) {
        way.depot.url = urls[i];
        way.depot.pieces_given = 0;
        blob_fetch_check(&way);
        cr_assert_eq(way.depot.pieces_given, PIECES, "%s", urls[i]);
    }
    cr_assert_eq(atomic_load(&way.tellings), 0);
    fixture_close(&way);
}

static void local_address_expect(const char *text, bool near, bool allowed)
{
    struct sockaddr_in in = {.sin_family = AF_INET};
    struct sockaddr_in6 in6 = {.sin6_family = AF_INET6};
    const struct sockaddr *address = (struct sockaddr *)&in;
    if (inet_pton(AF_INET, text, &in.sin_addr) != 1) {
        cr_assert_eq(inet_pton(AF_INET6, text, &in6.sin6_addr), 1, "%s", text);
        address = (struct sockaddr *)&in6;
    }
    const struct gm_ip ip = gm_ip_from_native(address);
    cr_assert_eq(gm_address_guard_is_local(&ip), near, "%s", text);
    cr_assert_eq(gm_address_guard_allows(&ip, true), allowed, "%s", text);
    cr_assert_eq(gm_address_guard_allows(&ip, false), !near, "%s", text);
}

Test(bypass, near_is_what_only_the_own_network_reaches)
{
    static const char *const far[] = {"192.0.2.1",   "172.32.0.1",      "172.15.9.9",
                                      "100.128.0.1", "192.169.0.1",     "11.0.0.0",
                                      "2001:db8::1", "::ffff:192.0.2.1"};
    static const char *const near[] = {
        "127.0.0.1",  "10.1.2.3", "172.16.0.1", "172.31.255.255",  "0.0.0.0", "192.168.0.1",
        "100.64.0.1", "::1",      "::",         "::ffff:10.0.0.1", "fd00::1"};
    for (size_t i = 0; i < sizeof far / sizeof *far; i++)
        local_address_expect(far[i], false, true);
    for (size_t i = 0; i < sizeof near / sizeof *near; i++)
        local_address_expect(near[i], true, true);
    local_address_expect("169.254.1.1", true, false);
    local_address_expect("fe80::1", true, false);
}

/* These tests only classify addresses, and contact none. */
Test(bypass, no_broker_may_name_a_metadata_service_in_any_spelling)
{
    static const uint8_t services[][4] = {{169, 254, 169, 254},
                                          {100, 100, 100, 200},
                                          {100, 96, 0, 96},
                                          {168, 63, 129, 16},
                                          {192, 0, 0, 192}};
    static const char *const prefixes[] = {
        "", "::", "::ffff:", "::ffff:0:", "64:ff9b::", "64:ff9b:1::"};
    static const char *const others[] = {"fd00:ec2::254",
                                         "FD00:0EC2:0:0:0:0:0:0254",
                                         "fd00:ec2::23",
                                         "fd20:ce::254",
                                         "fd00:c1::a9fe:a9fe",
                                         "fd00:a9fe:a9fe::1",
                                         "fd00:42::42",
                                         "2002:a83f:8110::1",
                                         "2001:0:1:2:3:4:57c0:7eef",
                                         "64:ff9b:1:a83f:81:1000::",
                                         "64:ff9b:1:a8:3f:8110::",
                                         "64:ff9b:1:0:a8:3f81:1000:0"};
    static const char *const far[] = {"168.63.129.17", "64:ff9b::192.0.2.1", "64:ff9b:1::192.0.2.1",
                                      "2002:c000:201::1"};
    for (size_t i = 0; i < sizeof services / sizeof *services; i++) {
        for (size_t j = 0; j < sizeof prefixes / sizeof *prefixes; j++) {
            char text[64];
            (void)snprintf(text, sizeof text, "%s%d.%d.%d.%d", prefixes[j], services[i][0],
                           services[i][1], services[i][2], services[i][3]);
            local_address_expect(text, true, false);
        }
    }
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        local_address_expect(others[i], true, false);
    for (size_t i = 0; i < sizeof far / sizeof *far; i++)
        local_address_expect(far[i], false, true);
    local_address_expect("100.100.100.201", true, true);
}

Test(bypass, a_numeric_host_has_four_decimal_bytes)
{
    static const char *const odd[] = {"http://3221225985/", "http://0xC0000201/",
                                      "http://192.0.513/",  "http://0300.0.2.1/",
                                      "http://192.0.2.1./", "http://192.0.2.0x1/"};
    static const char *const plain[] = {"http://192.0.2.1/",          "http://[2001:db8::1]/",
                                        "http://[::ffff:192.0.2.1]/", "https://s3.example/",
                                        "https://1.example./",        "http://3s/"};
    char host[GM_ADDRESS_CHARS];
    for (size_t i = 0; i < sizeof odd / sizeof *odd; i++)
        cr_assert_not(gm_address_guard_host_parse(odd[i], host), "%s", odd[i]);
    for (size_t i = 0; i < sizeof plain / sizeof *plain; i++)
        cr_assert(gm_address_guard_host_parse(plain[i], host), "%s", plain[i]);
}
