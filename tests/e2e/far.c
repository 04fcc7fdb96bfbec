/* Emulates a slow and lossy network link between hosts, which are network namespaces:

       far DELAY_MS LOSS_PERCENT HOST...

   Each host gets a TUN device named "line", without an address, and then "ready" is printed. Every
   packet is delayed and, unless it is lost, goes to all other hosts, which drop what is not
   addressed to them. SIGUSR1 cuts the link and SIGUSR2 restores it. The kernel's own emulator,
   netem, is left out of many kernels. */
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { HOSTS_MAX = 8, PACKET_BYTES = 1500, PACKETS_MAX = 8192 };

struct packet {
    uint64_t due_ms;
    int from;
    size_t size_bytes;
    uint8_t bytes[PACKET_BYTES];
};

/* A ring buffer of the packets in flight, oldest first. New packets are dropped while it is
   full. */
static struct packet packets[PACKETS_MAX];
static size_t first, count;

static volatile sig_atomic_t cut;

static void link_signal_handle(int number)
{
    cut = number == SIGUSR1;
}

static uint64_t now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* Creates the TUN device in the host's network namespace, and returns its descriptor. Returns -1 if
   that is not permitted or there is no such host. */
static int device_open(const char *host)
{
    char path[64];
    struct ifreq device = {.ifr_name = "line", .ifr_flags = IFF_TUN | IFF_NO_PI};
    (void)snprintf(path, sizeof path, "/run/netns/%s", host);
    int space = open(path, O_RDONLY | O_CLOEXEC);
    int fd = -1;
    if (space >= 0 && setns(space, CLONE_NEWNET) == 0)
        fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0 && ioctl(fd, TUNSETIFF, &device) != 0) {
        (void)close(fd);
        fd = -1;
    }
    if (space >= 0)
        (void)close(space);
    return fd;
}

/* Decides at random whether to drop a packet. A fixed seed is enough, since timing makes every run
   differ anyway. */
static bool should_drop_packet(unsigned long loss_percent)
{
    static uint32_t state = 1;
    state = state * 1664525u + 1013904223u;
    return (state >> 16) % 100 < loss_percent;
}

static void packet_enqueue(int fd, int from, uint64_t delay_ms, unsigned long loss_percent)
{
    struct packet *packet = &packets[(first + count) % PACKETS_MAX];
    uint8_t lost[PACKET_BYTES];
    const bool room = count < PACKETS_MAX;
    ssize_t size = read(fd, room ? packet->bytes : lost, PACKET_BYTES);
    if (size <= 0 || !room || cut || should_drop_packet(loss_percent))
        return;
    packet->due_ms = now_ms() + delay_ms;
    packet->from = from;
    packet->size_bytes = (size_t)size;
    count++;
}

/* Delivers the packets that are due. Returns the milliseconds until the next one, or -1 if none is
   in flight. */
static int due_packets_deliver(const struct pollfd *hosts, int host_count)
{
    for (; count > 0; count--, first = (first + 1) % PACKETS_MAX) {
        const struct packet *packet = &packets[first];
        const uint64_t now = now_ms();
        if (packet->due_ms > now)
            return (int)(packet->due_ms - now);
        for (int to = 0; to < host_count && !cut; to++) {
            if (to != packet->from)
                (void)!write(hosts[to].fd, packet->bytes, packet->size_bytes);
        }
    }
    return -1;
}

int main(int argc, char **argv)
{
    struct pollfd hosts[HOSTS_MAX];
    const int host_count = argc - 3;
    if (host_count < 2 || host_count > HOSTS_MAX)
        return 2;
    const unsigned long delay_ms = strtoul(argv[1], NULL, 10);
    const unsigned long loss_percent = strtoul(argv[2], NULL, 10);
    for (int i = 0; i < host_count; i++) {
        hosts[i] = (struct pollfd){.fd = device_open(argv[i + 3]), .events = POLLIN};
        if (hosts[i].fd < 0) {
            perror(argv[i + 3]);
            return 1;
        }
    }
    (void)signal(SIGUSR1, link_signal_handle);
    (void)signal(SIGUSR2, link_signal_handle);
    (void)puts("ready");
    (void)fflush(stdout);
    for (;;) {
        const int ready = poll(hosts, (nfds_t)host_count, due_packets_deliver(hosts, host_count));
        for (int i = 0; ready > 0 && i < host_count; i++) {
            if (hosts[i].revents != 0)
                packet_enqueue(hosts[i].fd, i, delay_ms, loss_percent);
        }
    }
}
