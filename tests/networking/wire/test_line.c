/* Tests the TCP connections beneath sessions: keepalives, the choice among brokers' addresses, and
   the messages that users get. tests/e2e/test_far.sh tests them over a bad network link. */
#include "gm_test.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net.h"

enum { DESCRIPTORS = 1024, SILENCE_MS_MAX = 60000, TOLD_MAX = 8 };

/* ---- keepalives ---- */

static int option_of(int fd, int level, int name)
{
    int value = 0;
    socklen_t size = sizeof value;
    cr_assert_eq(getsockopt(fd, level, name, &value, &size), 0);
    return value;
}

static bool is_connected(int fd)
{
    struct sockaddr_storage far;
    socklen_t size = sizeof far;
    return getpeername(fd, (struct sockaddr *)&far, &size) == 0 &&
           (far.ss_family == AF_INET || far.ss_family == AF_INET6);
}

Test(line, both_ends_are_watched_by_their_systems)
{
    struct net net;
    int ends = 0;
    net_open(&net);
    struct gm_client *client = net_client(&net, "");
    net_ask_job(client, GM_PORT_CONTROL, 1);
    net_ask_job(client, GM_PORT_BLOBS, 2);
    for (int fd = 0; fd < DESCRIPTORS; fd++) {
        if (!is_connected(fd))
            continue;
        const int silence_ms = option_of(fd, IPPROTO_TCP, TCP_USER_TIMEOUT);
        cr_assert(silence_ms > 0 && silence_ms <= SILENCE_MS_MAX, "%d ms", silence_ms);
        cr_assert_neq(option_of(fd, SOL_SOCKET, SO_KEEPALIVE), 0);
        cr_assert_lt(option_of(fd, IPPROTO_TCP, TCP_KEEPIDLE) * 1000, silence_ms);
        ends++;
    }
    cr_assert_eq(ends, 2 * GM_PORT_COUNT);
    gm_client_close(client);
    net_close(&net);
}

/* ---- messages about a connection ---- */

struct told {
    pthread_mutex_t lock;
    pthread_cond_t more;
    char lines[TOLD_MAX][GM_ERROR_TEXT_SIZE];
    int count;
};

static void message_record(void *ctx, const char *text)
{
    struct told *told = ctx;
    (void)pthread_mutex_lock(&told->lock);
    if (told->count < TOLD_MAX)
        (void)snprintf(told->lines[told->count++], sizeof told->lines[0], "%s", text);
    (void)pthread_cond_signal(&told->more);
    (void)pthread_mutex_unlock(&told->lock);
}

static const char *message_await(struct told *told, int index)
{
    (void)pthread_mutex_lock(&told->lock);
    while (told->count <= index)
        (void)pthread_cond_wait(&told->more, &told->lock);
    (void)pthread_mutex_unlock(&told->lock);
    return told->lines[index];
}

static void *request_thread_main(void *client)
{
    net_ask_job(client, GM_PORT_CONTROL, 1);
    return NULL;
}

Test(line, a_refused_connection_is_told_at_once_and_so_is_its_return)
{
    struct net net;
    struct told told = {.lock = PTHREAD_MUTEX_INITIALIZER, .more = PTHREAD_COND_INITIALIZER};
    struct gm_client *client;
    pthread_t asker;
    net_open(&net);
    net_shut(&net);
    struct gm_client_config config = {.address = net.address,
                                      .key = &net.worker,
                                      .broker = net.key.public_key,
                                      .tell = message_record,
                                      .tell_ctx = &told};
    cr_assert_eq(gm_client_open(&config, &client, NULL), GM_OK);
    cr_assert_eq(pthread_create(&asker, NULL, request_thread_main, client), 0);
    const char *line = message_await(&told, 0);
    char refused[1024];
    (void)snprintf(refused, sizeof refused, "again: %s: Connection refused",
                   net.address + strlen("tcp://"));
    cr_assert_eq(strncmp(line, net.address, strlen(net.address)), 0, "%s", line);
    cr_assert_not_null(strstr(line, refused), "%s", line);
    net_reopen(&net);
    cr_assert_not_null(strstr(message_await(&told, 1), "connected"), "%s", told.lines[1]);
    cr_assert_eq(pthread_join(asker, NULL), 0);
    gm_client_close(client);
    cr_assert_eq(told.count, 2, "once each, however often it was tried");
    net_close(&net);
}

/* ---- addresses ---- */

static bool has_ipv6(void)
{
    const struct sockaddr_in6 own = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    int fd = socket(AF_INET6, SOCK_STREAM, 0);
    const bool has = fd >= 0 && bind(fd, (const struct sockaddr *)&own, sizeof own) == 0;
    if (fd >= 0)
        (void)close(fd);
    return has;
}

static void host_both_ports_request(const struct net *net, const char *host)
{
    char address[NET_ADDRESS_CHARS];
    (void)snprintf(address, sizeof address, "tcp://%s:%u", host, gm_server_port(net->server));
    struct gm_client *client = net_client(net, address);
    net_ask_job(client, GM_PORT_CONTROL, 1);
    net_ask_job(client, GM_PORT_BLOBS, 2);
    gm_client_close(client);
}

Test(line, a_broker_at_every_address_answers_at_each)
{
    struct net net;
    net_open(&net);
    (void)snprintf(net.address, sizeof net.address, "tcp://*:%u", gm_server_port(net.server));
    net_shut(&net);
    net_reopen(&net);
    host_both_ports_request(&net, "127.0.0.1");
    host_both_ports_request(&net, "localhost");
    if (has_ipv6()) {
        host_both_ports_request(&net, "[::1]");
        host_both_ports_request(&net, "::1");
    }
    net_close(&net);
}

/* The first address refuses connections, and must be skipped on both the control port and the blob
   port. */
Test(line, brokers_that_stand_in_for_each_other_are_tried_in_turn)
{
    struct net net;
    char list[3 * NET_ADDRESS_CHARS];
    struct gm_client_config config = {.address = list};
    struct gm_client *client;
    struct gm_error err = {.text = ""};
    net_open(&net);
    (void)snprintf(list, sizeof list, "tcp://127.0.0.1:1,%s", net.address);
    config.key = &net.worker;
    config.broker = net.key.public_key;
    cr_assert_eq(gm_client_open(&config, &client, &err), GM_OK, "%s", err.text);
    net_ask_job(client, GM_PORT_CONTROL, 1);
    net_ask_job(client, GM_PORT_BLOBS, 2);
    gm_client_close(client);
    (void)snprintf(list, sizeof list, "%s,broker:7700", net.address);
    cr_assert_eq(gm_client_open(&config, &client, &err), GM_USAGE);
    cr_assert_not_null(strstr(err.text, "\"broker:7700\""), "%s", err.text);
    net_close(&net);
}

/* Sends a request just after a broker has gone away. It may fail with GM_PEER once, and is then
   retried. */
static void request_after_broker_loss(struct gm_client *client, enum gm_port port, uint8_t name)
{
    struct gm_error err = {.status = GM_OK};
    if (net_try_job(client, port, name, &err) == GM_OK)
        return;
    cr_assert_eq(err.status, GM_PEER, "%s", err.text);
    net_ask_job(client, port, name);
}

/* The client is configured with only the first broker, and must learn of the standby from it. */
Test(line, a_broker_names_those_that_stand_in_for_it)
{
    struct net first, second;
    net_open(&second);
    net_open(&first);
    net_shut(&first);
    first.brokers = second.address;
    net_reopen(&first);
    struct gm_client *client = net_client(&first, "");
    net_ask_job(client, GM_PORT_CONTROL, 1);
    cr_assert_eq(net_heard(&second, 0), 0);
    net_shut(&first);
    request_after_broker_loss(client, GM_PORT_CONTROL, 2);
    request_after_broker_loss(client, GM_PORT_BLOBS, 3);
    cr_assert_eq(net_heard(&second, 2), 2);
    gm_client_close(client);
    net_close(&second);
    net_reopen(&first);
    net_close(&first);
}

/* Each broker names only the other one, and blobs are first asked for after the failover. */
Test(line, blobs_come_from_a_standby_that_does_not_name_itself)
{
    struct net first, second;
    net_open(&first);
    net_open(&second);
    net_shut(&first);
    net_shut(&second);
    first.brokers = second.address;
    second.brokers = first.address;
    net_reopen(&first);
    struct gm_client *client = net_client(&first, "");
    net_ask_job(client, GM_PORT_CONTROL, 1);
    struct net *active = &first, *standby = &second;
    for (int failover = 0; failover < 3; failover++) {
        struct net *dead = active;
        net_shut(dead);
        net_reopen(standby);
        active = standby;
        standby = dead;
        request_after_broker_loss(client, GM_PORT_CONTROL, 2);
        request_after_broker_loss(client, GM_PORT_BLOBS, 3);
    }
    gm_client_close(client);
    net_reopen(standby);
    net_close(&first);
    net_close(&second);
}

static void partition_broker_open(struct net *net, uint32_t desk, const char *brokers)
{
    if (net->server != NULL)
        net_shut(net);
    net->desk = desk;
    net->desks = 2;
    net->brokers = brokers;
    net_reopen(net);
}

/* The first broker stays up throughout, but serves another partition ("desk"). */
Test(line, who_was_at_a_desk_follows_it_to_another_broker)
{
    struct net nets[3];
    char list[3 * NET_ADDRESS_CHARS];
    uint32_t desks;
    for (int i = 0; i < 3; i++)
        net_open(&nets[i]);
    (void)snprintf(list, sizeof list, "%s,%s,%s", nets[0].address, nets[1].address,
                   nets[2].address);
    net_shut(&nets[2]);
    partition_broker_open(&nets[0], 1, list);
    partition_broker_open(&nets[1], 2, list);
    struct gm_client *client = net_client(&nets[0], "");
    cr_assert_eq(gm_client_partition(client, &desks), 0);
    net_ask_job(client, GM_PORT_CONTROL, 1);
    cr_assert_eq(gm_client_partition(client, &desks), 1);
    cr_assert_eq(desks, 2);
    gm_client_go(client, 2);
    net_ask_job(client, GM_PORT_CONTROL, 2);
    net_ask_job(client, GM_PORT_BLOBS, 3);
    cr_assert_eq(net_heard(&nets[1], 2), 2);
    net_shut(&nets[1]);
    partition_broker_open(&nets[2], 2, list);
    request_after_broker_loss(client, GM_PORT_CONTROL, 4);
    request_after_broker_loss(client, GM_PORT_BLOBS, 5);
    cr_assert_eq(net_heard(&nets[2], 2), 2);
    cr_assert_eq(net_heard(&nets[0], 1), 1);
    gm_client_close(client);
    for (int i = 0; i < 3; i++)
        net_close(&nets[i]);
}

/* Every broker lists the two others, each in a different order. */
Test(line, every_desk_is_found_when_no_broker_names_itself)
{
    struct net nets[3];
    char lists[3][2 * NET_ADDRESS_CHARS];
    uint32_t desks;
    for (int i = 0; i < 3; i++)
        net_open(&nets[i]);
    for (uint32_t i = 0; i < 3; i++) {
        (void)snprintf(lists[i], sizeof lists[i], "%s,%s", nets[(i + 1) % 3].address,
                       nets[(i + 2) % 3].address);
        partition_broker_open(&nets[i], i + 1, lists[i]);
    }
    struct gm_client *client = net_client(&nets[0], "");
    for (const char *desk = "1323121"; *desk != '\0'; desk++) {
        struct net *net = &nets[*desk - '1'];
        const uint64_t heard = net_heard(net, 0);
        gm_client_go(client, net->desk);
        net_ask_job(client, GM_PORT_CONTROL, 1);
        request_after_broker_loss(client, GM_PORT_BLOBS, 2);
        cr_assert_eq(gm_client_partition(client, &desks), net->desk);
        cr_assert_eq(net_heard(net, 0), heard + 2);
    }
    gm_client_close(client);
    for (int i = 0; i < 3; i++)
        net_close(&nets[i]);
}

Test(line, a_broker_at_localhost_answers_whatever_that_is)
{
    struct net net;
    net_open(&net);
    (void)snprintf(net.address, sizeof net.address, "tcp://localhost:%u",
                   gm_server_port(net.server));
    net_shut(&net);
    net_reopen(&net);
    host_both_ports_request(&net, "127.0.0.1");
    host_both_ports_request(&net, "localhost");
    net_close(&net);
}
