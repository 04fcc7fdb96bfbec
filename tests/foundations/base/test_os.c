/* Tests the contract that base/os/ must keep on every operating system. The tests use no other
   system interface, so a port can run them unchanged. */
#include "os_fixture.h"

#include <pthread.h>

#include "foundations/base/os/channel.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/memory.h"
#include "foundations/base/os/socket.h"
#include "foundations/base/os/thread.h"

enum { FLOOD_BYTES = 1 << 20 };

/* ---- files ---- */

Test(os, a_file_is_replaced_while_a_reader_keeps_the_old_one)
{
    char *folder = folder_new();
    struct gm_file *old, *fresh;
    struct gm_file_info before, after;
    text_write(IN(folder, "a"), "old\r\n");
    OK(gm_file_open(IN(folder, "a"), GM_FILE_READ, &old, &err));
    text_write(IN(folder, "a"), "new\n");
    OK(gm_file_open(IN(folder, "a"), GM_FILE_READ, &fresh, &err));
    file_text_expect(old, "old\r\n");
    file_text_expect(fresh, "new\n");
    OK(gm_file_info(old, &before, &err));
    OK(gm_file_info(fresh, &after, &err));
    cr_assert(!gm_file_id_equal(before.id, after.id));
    gm_file_close(&old);
    gm_file_close(&fresh);
    cr_assert_null(old);
    gm_file_close(&old);
    gm_scratch_remove(folder);
}

Test(os, offsets_reach_beyond_4_gib_and_a_read_stops_at_the_end)
{
    const uint64_t far = 5ull << 30;
    char *folder = folder_new(), text[8] = "";
    struct gm_file *file;
    size_t got;
    OK(gm_file_open(IN(folder, "a"), GM_FILE_READ | GM_FILE_WRITE | GM_FILE_NEW, &file, &err));
    OK(gm_file_write_at(file, far, "end", 3, &err));
    OK(gm_file_read_at(file, far + 1, text, sizeof text, &got, &err));
    cr_assert_eq(got, 2);
    cr_assert_str_eq(text, "nd");
    cr_assert_eq(gm_path_size_bytes(IN(folder, "a")), far + 3);
    OK(gm_file_resize(file, far + 1, &err));
    OK(gm_file_seek(file, far, &err));
    OK(gm_file_read_some(file, text, sizeof text, &got, &err));
    cr_assert(got == 1 && text[0] == 'e');
    OK(gm_file_read_some(file, text, sizeof text, &got, &err));
    cr_assert_eq(got, 0);
    gm_file_close(&file);
    gm_scratch_remove(folder);
}

Test(os, a_new_private_file_replaces_nothing_and_is_its_owners_alone)
{
    const unsigned flags = GM_FILE_WRITE | GM_FILE_NEW | GM_FILE_PRIVATE;
    char *folder = folder_new();
    struct gm_file *file, *again;
    struct gm_file_info info;
    OK(gm_file_open(IN(folder, "key"), flags, &file, &err));
    cr_assert_eq(gm_file_open(IN(folder, "key"), flags, &again, &err), GM_EXISTS);
    cr_assert_null(again);
    OK(gm_file_info(file, &info, &err));
    cr_assert(info.kind == GM_KIND_FILE && info.is_ours && info.is_private && !info.others_write);
    text_write(IN(folder, "public"), "x");
    OK(gm_path_info(IN(folder, "public"), &info, &err));
    /* On Windows, the file inherits the permissions of its private folder. */
    cr_assert(!info.is_private || is_windows());
    gm_file_close(&file);
    gm_scratch_remove(folder);
}

Test(os, a_lock_excludes_another_lock_but_no_reader_and_ends_with_its_file)
{
    char *folder = folder_new();
    struct gm_file *first, *second, *reader;
    text_write(IN(folder, "a"), "text");
    OK(gm_file_lock(IN(folder, "a"), &first, &err));
    cr_assert_not_null(first);
    cr_assert_eq(gm_file_lock(IN(folder, "a"), &second, &err), GM_BUSY);
    cr_assert_null(second);
    OK(gm_file_open(IN(folder, "a"), GM_FILE_READ, &reader, &err));
    file_text_expect(reader, "text");
    gm_file_close(&first);
    OK(gm_file_lock(IN(folder, "a"), &second, &err));
    gm_file_close(&second);
    gm_file_close(&reader);
    gm_scratch_remove(folder);
}

Test(os, an_error_names_the_path_and_can_be_reworded)
{
    char *folder = folder_new(), reason[GM_ERROR_TEXT_SIZE];
    struct gm_file *file;
    const enum gm_status status = gm_file_open(IN(folder, "none"), GM_FILE_READ, &file, &err);
    cr_assert_eq(status, GM_NOT_FOUND);
    cr_assert_not_null(strstr(err.text, "/none: cannot open: "));
    cr_assert(!gm_error_is_disk_damage(&err));
    (void)snprintf(reason, sizeof reason, "key: cannot be read%s", strrchr(err.text, ':'));
    cr_assert_eq(gm_error_reword(&err, status, "key", "cannot be read"), status);
    cr_assert_str_eq(err.text, reason);
    (void)gm_error_reword(&err, gm_error_set(&err, GM_LIMIT, "ours"), "key", "cannot be read");
    cr_assert_str_eq(err.text, "ours");
    gm_scratch_remove(folder);
}

Test(os, streams_append_and_read_lines_with_every_byte)
{
    const unsigned appends = GM_FILE_WRITE | GM_FILE_CREATE | GM_FILE_APPEND | GM_FILE_STDIO;
    char *folder = folder_new(), *line = NULL;
    struct gm_file *file;
    size_t room = 0;
    text_write(IN(folder, "a"), "one\r\n");
    OK(gm_file_open(IN(folder, "a"), appends, &file, &err));
    (void)fprintf(gm_file_stdio(file), "t%co", '\0');
    OK(gm_file_sync(file, &err));
    cr_assert_eq(gm_path_size_bytes(IN(folder, "a")), 8);
    OK(gm_file_close_checked(&file, &err));
    OK(gm_file_open(IN(folder, "a"), GM_FILE_READ | GM_FILE_STDIO, &file, &err));
    cr_assert_eq(gm_stdio_line_read(gm_file_stdio(file), &line, &room), 5);
    cr_assert_eq(gm_stdio_line_read(gm_file_stdio(file), &line, &room), 3);
    cr_assert_arr_eq(line, "t\0o", 3);
    cr_assert_eq(gm_stdio_line_read(gm_file_stdio(file), &line, &room), 0);
    gm_mem_free(line);
    gm_file_close(&file);
    gm_scratch_remove(folder);
}

Test(os, a_memory_stream_collects_what_is_printed)
{
    struct gm_memory_stream memory;
    FILE *stream = gm_memory_stream_open(&memory);
    for (int i = 0; i < 10000; i++)
        (void)fprintf(stream, "%d\n", i % 10);
    char *text = gm_memory_stream_close(&memory);
    cr_assert(memory.size_bytes == 20000 && strlen(text) == 20000 && text[19998] == '9');
    gm_mem_free(text);
}

/* ---- paths and folders ---- */

Test(os, links_lead_to_the_same_file)
{
    char *folder = folder_new(), real[GM_PATH_MAX];
    text_write(IN(folder, "a"), "text");
    text_write(IN(folder, "b"), "text");
    OK(gm_path_link(IN(folder, "a"), IN(folder, "hard"), &err));
    OK(gm_path_symlink_or_link("a", IN(folder, "alias"), &err));
    cr_assert_eq(gm_path_link(IN(folder, "a"), IN(folder, "b"), &err), GM_EXISTS);
    cr_assert(gm_path_is_same(IN(folder, "hard"), IN(folder, "alias")));
    cr_assert(!gm_path_is_same(IN(folder, "a"), IN(folder, "b")));
    OK(gm_path_resolve(IN(folder, "./b"), real, &err));
    cr_assert(gm_path_is_absolute(real) && strstr(real, "/./") == NULL);
    cr_assert(gm_path_is_file(real) && !gm_path_is_folder(real) && gm_path_is_folder(folder));
    OK(gm_path_remove(real, &err));
    cr_assert_eq(gm_path_remove(real, &err), GM_NOT_FOUND);
    cr_assert(!gm_path_exists(real) && !gm_path_is_taken(real));
    gm_scratch_remove(folder);
}

Test(os, listings_and_patterns_are_sorted_by_bytes)
{
    static const char *const files[] = {"b.txt", "\xc3\xa4 .txt", "Z.txt", ".c.txt", "a[1].csv"};
    char *scratch = folder_new();
    const char *folder = IN(scratch, "top");
    struct gm_names names;
    OK(gm_dir_make(IN(folder, "sub/deep"), 0755, &err));
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        text_write(IN(folder, files[i]), "x");
    OK(gm_dir_list(folder, &names, &err));
    names_expect(&names, ".c.txt Z.txt a[1].csv b.txt sub \xc3\xa4 .txt ");
    OK(gm_pattern_find(IN(folder, "*.txt"), &names));
    OK(gm_pattern_find(IN(folder, "a\\[?].csv"), &names));
    OK(gm_pattern_find(IN(folder, "[r-t]*/*"), &names));
    OK(gm_pattern_find(IN(folder, "none/*"), &names));
    names_expect(&names, "Z.txt b.txt \xc3\xa4 .txt a[1].csv deep ");
    OK(gm_dir_tree_find(folder, &names));
    names_expect(&names, "top sub deep ");
    cr_assert_eq(gm_dir_list(IN(folder, "none"), &names, &err), GM_NOT_FOUND);
    cr_assert_eq(names.count, 0);
    cr_assert(gm_pattern_matches("*.t?t", ".a/b.txt") && !gm_pattern_matches("[!a]*", "ab"));
    gm_scratch_remove(scratch);
}

Test(os, an_open_folder_follows_a_move_until_it_is_redirected)
{
    char *folder = folder_new();
    struct gm_dir *dir, *other;
    struct gm_file *file;
    struct gm_names names;
    /* On Windows, an open folder is only its path, and does not follow a move. */
    const bool moves = !is_windows();
    OK(gm_dir_create(IN(folder, moves ? "store" : "moved"), 0755, &err));
    OK(gm_dir_open(IN(folder, moves ? "store" : "moved"), &dir, &err));
    if (moves)
        OK(gm_path_rename(IN(folder, "store"), IN(folder, "moved"), &err));
    OK(gm_dir_create(IN(folder, "store"), 0755, &err));
    OK(gm_dir_file_open(dir, "part", GM_FILE_WRITE | GM_FILE_CREATE, &file, &err));
    OK(gm_dir_file_rename(dir, "part", "whole", &err));
    OK(gm_dir_sync(dir, &err));
    cr_assert(gm_path_is_file(IN(folder, "moved/whole")));
    for (int i = 0; i < 2; i++) {
        OK(gm_dir_names(dir, &names, &err));
        names_expect(&names, "whole ");
    }
    OK(gm_dir_open(IN(folder, "store"), &other, &err));
    OK(gm_dir_handle_retarget(dir, other, &err));
    gm_dir_close(&other);
    OK(gm_dir_names(dir, &names, &err));
    names_expect(&names, "");
    gm_file_close(&file);
    gm_dir_close(&dir);
    gm_scratch_remove(folder);
}

/* ---- channels and sockets ---- */

static void *echo_main(void *server)
{
    for (struct gm_channel *client; (client = gm_channel_accept(server, 60)) != NULL;) {
        char byte;
        while (gm_channel_read(client, &byte, 1) == 1 && gm_channel_write(client, &byte, 1))
            continue;
        gm_channel_close(client);
    }
    return NULL;
}

Test(os, a_channel_is_found_by_its_folder_until_its_server_stops)
{
    char *folder = folder_new(), byte = 0;
    struct gm_channel_server *server;
    struct gm_channel *channel;
    pthread_t thread;
    cr_assert_eq(gm_channel_connect(folder, "echo", 60, &channel, &err), GM_UNAVAILABLE);
    OK(gm_channel_listen(folder, "echo", false, &server, &err));
    cr_assert_eq(pthread_create(&thread, NULL, echo_main, server), 0);
    OK(gm_channel_connect(folder, "echo", 60, &channel, &err));
    cr_assert(gm_channel_write(channel, "x", 1) && gm_channel_read(channel, &byte, 1) == 1);
    cr_assert_eq(byte, 'x');
    gm_channel_close(channel);
    gm_channel_server_stop(server);
    cr_assert_eq(pthread_join(thread, NULL), 0);
    gm_channel_server_free(server);
    cr_assert_eq(gm_channel_connect(folder, "echo", 60, &channel, &err), GM_UNAVAILABLE);
    gm_scratch_remove(folder);
}

static void *flood_main(void *server)
{
    struct gm_channel *client = gm_channel_accept(server, 60);
    uint8_t *flood = gm_mem_new(FLOOD_BYTES, 1);
    cr_assert(client != NULL && gm_channel_write(client, flood, FLOOD_BYTES));
    gm_channel_close(client);
    gm_mem_free(flood);
    return NULL;
}

Test(os, a_long_answer_outlives_its_sender_and_a_silent_server_is_given_up)
{
    char *folder = folder_new(), piece[4096];
    struct gm_channel_server *server;
    struct gm_channel *channel;
    pthread_t thread;
    size_t total_bytes = 0;
    OK(gm_channel_listen(folder, "flood", false, &server, &err));
    /* This leaves the channel's name behind, as a killed server does. */
    gm_channel_server_free(server);
    cr_assert_eq(gm_channel_connect(folder, "flood", 60, &channel, &err), GM_UNAVAILABLE);
    OK(gm_channel_listen(folder, "flood", false, &server, &err));
    cr_assert_eq(pthread_create(&thread, NULL, flood_main, server), 0);
    OK(gm_channel_connect(folder, "flood", 60, &channel, &err));
    for (size_t got; (got = gm_channel_read(channel, piece, sizeof piece)) > 0;)
        total_bytes += got;
    cr_assert_eq(total_bytes, FLOOD_BYTES);
    gm_channel_close(channel);
    cr_assert_eq(pthread_join(thread, NULL), 0);
    OK(gm_channel_connect(folder, "flood", 1, &channel, &err));
    cr_assert_eq(gm_channel_read(channel, piece, sizeof piece), 0);
    gm_channel_close(channel);
    gm_channel_server_free(server);
    cr_assert_eq(gm_channel_connect(IN(folder, "none"), "flood", 1, &channel, &err), GM_NOT_FOUND);
    gm_scratch_remove(folder);
}

Test(os, numeric_addresses_are_read_and_names_are_not)
{
    struct gm_ip ip;
    struct gm_host_addresses found;
    cr_assert(gm_ip_parse("127.1.2.3", &ip) && ip.version == 4 && gm_ip_is_loopback(&ip));
    cr_assert(gm_ip_parse("::2", &ip) && ip.version == 6 && !gm_ip_is_loopback(&ip));
    cr_assert(!gm_ip_parse("localhost", &ip) && !gm_ip_parse("[::1]", &ip));
    cr_assert_eq(gm_host_resolve("localhost", true, &found, &err), GM_PEER);
    OK(gm_host_resolve("0::1", true, &found, &err));
    cr_assert(found.count == 1 && gm_ip_is_loopback(&found.all[0].ip));
    cr_assert_str_eq(found.all[0].text, "::1");
    gm_mem_free(found.all);
}

Test(os, a_listening_socket_is_found_by_its_port_and_keeps_it)
{
    struct gm_ip ip;
    gm_socket socket, second;
    cr_assert(gm_ip_parse("127.0.0.1", &ip));
    OK(gm_socket_listen(&ip, 0, 1, &socket, &err));
    const uint16_t port = gm_socket_port(socket);
    cr_assert_neq(port, 0);
    cr_assert_eq(gm_socket_find(port, 0), socket);
    cr_assert_eq(gm_socket_listen(&ip, port, 1, &second, &err), GM_PEER);
    /* A wake that comes before the wait is not lost, or this would wait for a day. */
    struct gm_socket_waiter *waiter = gm_socket_waiter_new();
    gm_socket_waiter_wake(waiter);
    gm_socket_wait(waiter, socket, GM_SOCKET_READABLE, GM_DAY_MS);
    gm_socket_waiter_free(waiter);
    gm_socket_close(socket);
    cr_assert_eq(gm_socket_find(port, 0), GM_SOCKET_NONE);
}

/* ---- the machine, memory and time ---- */

Test(os, the_machine_describes_itself)
{
    struct gm_machine_names names;
    struct gm_disk disk;
    struct tm date;
    gm_machine_names_read(&names);
    cr_assert(names.system[0] != '\0' && names.architecture[0] != '\0');
    cr_assert(gm_machine_cpu_count() > 0 && gm_machine_memory_bytes() > (64 << 20));
    OK(gm_path_disk_space(gm_user_temporary(), &disk, &err));
    cr_assert(disk.available_bytes <= disk.free_bytes && disk.free_bytes <= disk.size_bytes);
    cr_assert(gm_calendar_utc(4107542400, &date)); /* 1 March 2100, which follows no leap day */
    cr_assert(date.tm_year == 200 && date.tm_mon == 2 && date.tm_mday == 1);
}

Test(os, pages_are_zeroed_and_a_locale_is_restored)
{
    const size_t size_bytes = 3 << 20;
    uint8_t *pages = gm_pages_new(size_bytes);
    gm_pages_prefer_huge(pages, size_bytes);
    cr_assert_null(gm_mem_find(pages, size_bytes, "\1", 1));
    pages[size_bytes - 1] = 1;
    cr_assert_eq(gm_mem_find(pages, size_bytes, "\0\1", 2), pages + size_bytes - 2);
    gm_pages_free(pages, size_bytes);

    struct gm_locale *c = gm_locale_c_new(), *before = gm_locale_use(c);
    cr_assert(before == gm_locale_global() && gm_locale_current() == c);
    cr_assert_eq(gm_locale_use(before), c);
    gm_locale_free(c);
}

/* An alphabet of two letters gives the most periodic needles, which are the hard case for a
   linear-time search. */
Test(os, a_search_in_memory_finds_the_first_place_in_all_short_texts)
{
    enum { WHOLE = 11, PART_MAX = 7 };
    char whole[WHOLE], part[PART_MAX];
    for (unsigned text = 0; text < 1 << WHOLE; text++) {
        for (unsigned i = 0; i < WHOLE; i++)
            whole[i] = (char)('a' + (text >> i & 1));
        /* The highest set bit marks the end of the needle. */
        for (unsigned word = 1; word < 2 << PART_MAX; word++) {
            size_t size = 0, at = 0;
            for (unsigned rest = word; rest > 1; rest >>= 1)
                part[size++] = (char)('a' + (rest & 1));
            while (at + size <= WHOLE && memcmp(whole + at, part, size) != 0)
                at++;
            cr_assert_eq(gm_mem_find(whole, WHOLE, part, size),
                         at + size <= WHOLE ? whole + at : NULL, "%u in %u", word, text);
        }
    }
}

Test(os, a_wait_for_a_condition_ends_at_its_deadline)
{
    pthread_mutex_t lock;
    pthread_cond_t never;
    struct timespec until;
    cr_assert(gm_clock_locks_init(&lock, &never));
    const uint64_t began_ns = gm_clock_monotonic_ns();
    gm_clock_deadline(&until, 1);
    (void)pthread_mutex_lock(&lock);
    while (pthread_cond_timedwait(&never, &lock, &until) == 0)
        continue;
    (void)pthread_mutex_unlock(&lock);
    gm_clock_wait_ms(20);
    cr_assert_ge(gm_clock_monotonic_ns() - began_ns, 20000000);
    (void)pthread_cond_destroy(&never);
    (void)pthread_mutex_destroy(&lock);
}
