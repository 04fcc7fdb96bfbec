#include "shelf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "gm_test.h"

enum { HEAD_SIZE = 4096 };

static void bytes_send_all(int fd, const void *data, size_t size_bytes)
{
    const char *at = data;
    while (size_bytes > 0) {
        const ssize_t sent = send(fd, at, size_bytes, MSG_NOSIGNAL);
        if (sent <= 0)
            return;
        at += sent;
        size_bytes -= (size_t)sent;
    }
}

static void text_send(int fd, const char *text)
{
    bytes_send_all(fd, text, strlen(text));
}

static void range_send(const struct shelf *shelf, int fd, const char *head, enum shelf_fault fault)
{
    const char *range = strstr(head, "Range: bytes=");
    char line[200], *dash = NULL;
    cr_assert_not_null(range);
    const size_t first = strtoull(range + strlen("Range: bytes="), &dash, 10);
    const size_t last = strtoull(dash + 1, NULL, 10);
    cr_assert(first <= last && last < shelf->blob.size_bytes, "%s", head);
    const size_t size_bytes = last + 1 - first;
    (void)snprintf(line, sizeof line,
                   "HTTP/1.1 206 Partial Content\r\nContent-Length: %zu\r\n"
                   "Connection: close\r\n\r\n",
                   size_bytes);
    text_send(fd, line);
    bytes_send_all(fd, shelf->blob.data + first, size_bytes / 2);
    if (fault == SHELF_CUTS)
        return;
    const uint8_t other = (uint8_t)~shelf->blob.data[first + size_bytes / 2];
    bytes_send_all(fd, fault == SHELF_LIES ? &other : shelf->blob.data + first + size_bytes / 2, 1);
    bytes_send_all(fd, shelf->blob.data + first + size_bytes / 2 + 1,
                   size_bytes - size_bytes / 2 - 1);
}

static void whole_blob_send(const struct shelf *shelf, int fd)
{
    char line[200];
    (void)snprintf(line, sizeof line,
                   "HTTP/1.1 200 OK\r\nContent-Length: %zu\r\nConnection: close\r\n\r\n",
                   shelf->blob.size_bytes);
    text_send(fd, line);
    bytes_send_all(fd, shelf->blob.data, shelf->blob.size_bytes);
}

static void request_serve(struct shelf *shelf, int fd)
{
    const enum shelf_fault fault = (enum shelf_fault)atomic_load(&shelf->fault);
    char head[HEAD_SIZE + 1] = "", line[300];
    size_t length = 0;
    while (length < HEAD_SIZE && strstr(head, "\r\n\r\n") == NULL) {
        const ssize_t got = recv(fd, head + length, HEAD_SIZE - length, 0);
        if (got <= 0)
            return;
        length += (size_t)got;
        head[length] = '\0';
    }
    atomic_fetch_add(&shelf->asked, 1);
    atomic_fetch_add(&shelf->sent_on, strncmp(head, "GET /there", 10) == 0);
    if (strstr(head, "Authorization") != NULL || strstr(head, "Cookie") != NULL)
        atomic_store(&shelf->told, true);
    if (fault == SHELF_REFUSES) {
        text_send(fd, "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
    } else if (fault == SHELF_SENDS_ON && strncmp(head, "GET /there", 10) != 0) {
        (void)snprintf(line, sizeof line,
                       "HTTP/1.1 302 Found\r\nLocation: %.*s/there\r\nContent-Length: 0\r\n"
                       "Connection: close\r\n\r\n",
                       (int)strcspn(shelf->url + 7, "/") + 7, shelf->url);
        text_send(fd, line);
    } else if (fault == SHELF_IS_DEAF) {
        whole_blob_send(shelf, fd);
    } else {
        range_send(shelf, fd, head, fault);
    }
}

static void *shelf_main(void *ctx)
{
    struct shelf *shelf = ctx;
    for (int fd; (fd = accept(shelf->listener, NULL, NULL)) >= 0; (void)close(fd))
        request_serve(shelf, fd);
    return NULL;
}

void fake_bucket_open(struct shelf *shelf)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;
    memset(shelf, 0, sizeof *shelf);
    shelf->listener = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert_eq(bind(shelf->listener, (struct sockaddr *)&address, length), 0);
    cr_assert_eq(listen(shelf->listener, 16), 0);
    cr_assert_eq(getsockname(shelf->listener, (struct sockaddr *)&address, &length), 0);
    (void)snprintf(shelf->url, sizeof shelf->url, "http://127.0.0.1:%u/blob?signature=1",
                   ntohs(address.sin_port));
    cr_assert_eq(pthread_create(&shelf->thread, NULL, shelf_main, shelf), 0);
}

void fake_bucket_close(struct shelf *shelf)
{
    (void)shutdown(shelf->listener, SHUT_RDWR);
    (void)pthread_join(shelf->thread, NULL);
    (void)close(shelf->listener);
}
