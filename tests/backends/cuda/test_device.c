/* The device's contract where the host does not see its memory: memory, copies, faults, loss. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backends/cuda/device.h"
#include "foundations/base/mem.h"
#include "gm_test.h"
#include "kit.h"

Test(cuda_device, is_found_and_described)
{
    struct gm_device_list list = {0};
    struct gm_error err = {0};
    setenv("GM_FAKE_CUDA_DEVICES", "2", 1);
    cr_assert_eq(gm_backend_probe("cuda", &list, &err), GM_OK, "%s", err.text);
    cr_assert_eq(list.count, 2);
    const struct gm_device_info *info = &list.devices[1];
    cr_assert_str_eq(info->backend, "cuda");
    cr_assert_str_eq(info->id, "GPU-10111213-1415-1617-1819-1a1b1c1d1e1f");
    cr_assert_str_eq(info->name, "Fake 0 (sm_90)");
    cr_assert_str_eq(info->driver, "NVIDIA 580.00.fake, CUDA 13.0");
    cr_assert_str_eq(info->pci, "0000:6b:00.0");
    cr_assert_eq(info->memory_bytes, UINT64_C(4) << 30);
    cr_assert_eq(info->thread_count, 3);
}

Test(cuda_device, a_part_of_a_gpu_is_named_as_one)
{
    struct gm_device_list list = {0};
    struct gm_error err = {0};
    setenv("GM_FAKE_CUDA_PART", "1g.5gb", 1);
    cr_assert_eq(gm_backend_probe("cuda", &list, &err), GM_OK, "%s", err.text);
    cr_assert_str_eq(list.devices[0].id, "MIG-10111213-1415-1617-1819-1a1b1c1d1e1f");
}

Test(cuda_device, one_without_bf16_is_not_offered_for_it)
{
    struct gm_error err = {0};
    setenv("GM_FAKE_CUDA_CAPABILITY", "75", 1);
    struct gm_device *device = cuda_open(NULL);
    cr_assert(device->profiles[GM_PROFILE_EXACT] && !device->profiles[GM_PROFILE_FAST]);
    cr_assert_str_eq(device->reason, "fast/1: compute capability 7.5 has no bf16, 8.0 has");
    struct gm_program *program = program_add(2, 2);
    struct gm_exec *exec = NULL;
    cr_assert_eq(gm_exec_new(device, program, GM_PROFILE_FAST, GM_TRACE_NONE, &exec, &err),
                 GM_UNSUPPORTED);
    gm_program_free(program);
    device->ops->close(device);
}

Test(cuda_device, none_or_an_old_driver_is_told_and_no_fault)
{
    struct gm_device_list list = {0};
    struct gm_error err = {0};
    setenv("GM_FAKE_CUDA_DEVICES", "0", 1);
    cr_assert_eq(gm_backend_find("cuda")->probe(&list, &err), GM_OK);
    cr_assert_eq(list.count, 0);
    cr_assert_not_null(strstr(err.text, "no device"), "%s", err.text);
    setenv("GM_FAKE_CUDA_VERSION", "11020", 1);
    cr_assert_eq(gm_backend_find("cuda")->probe(&list, &err), GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "CUDA 11.2, expected 11.4"), "%s", err.text);
}

Test(cuda_device, several_are_several)
{
    struct gm_device_list list = {0};
    struct gm_error err = {0};
    struct gm_device *devices[2];
    setenv("GM_FAKE_CUDA_DEVICES", "2", 1);
    cr_assert_eq(gm_backend_probe("cuda", &list, &err), GM_OK, "%s", err.text);
    for (int d = 0; d < 2; d++)
        cr_assert_eq(gm_device_open_info(&list.devices[d], NULL, &devices[d], &err), GM_OK, "%s",
                     err.text);
    float x[2][3] = {{1, 2, 3}, {4, 5, 6}};
    struct gm_buffer *buffers[2];
    for (int d = 0; d < 2; d++)
        buffers[d] = buffer_of(devices[d], x[d], 3);
    for (int d = 0; d < 2; d++) {
        float back[3];
        cr_assert_eq(devices[d]->ops->read(buffers[d], 0, back, sizeof back, &err), GM_OK);
        cr_assert_arr_eq(back, x[d], sizeof back);
        devices[d]->ops->buffer_free(buffers[d]);
        devices[d]->ops->close(devices[d]);
    }
}

Test(cuda_device, are_counted_by_their_places)
{
    struct gm_device_list list = {0};
    struct gm_error err = {0};
    setenv("GM_FAKE_CUDA_DEVICES", "3", 1);
    cr_assert_eq(gm_backend_probe("cuda", &list, &err), GM_OK, "%s", err.text);
    cr_assert_eq(list.count, 3);
    cr_assert_str_eq(list.devices[0].pci, "0000:6a:00.0");
    cr_assert_str_eq(list.devices[1].pci, "0000:6b:00.0");
    cr_assert_str_eq(list.devices[2].pci, "0000:6c:00.0");
}

Test(cuda_device, one_that_went_since_it_was_found_is_unavailable)
{
    struct gm_device_list list = {0};
    struct gm_device *device;
    struct gm_error err = {0};
    cr_assert_eq(gm_backend_probe("cuda", &list, &err), GM_OK, "%s", err.text);
    list.devices[0].id[5] ^= 1;
    cr_assert_eq(gm_device_open_info(&list.devices[0], NULL, &device, &err), GM_UNAVAILABLE);
    cr_assert_not_null(strstr(err.text, list.devices[0].id), "%s", err.text);
}

/* ---- memory ---- */

Test(cuda_device, a_new_buffer_is_zero_and_keeps_what_is_written)
{
    struct gm_device *device = cuda_open(NULL);
    struct gm_error err = {0};
    enum { COUNT = 3000001 }; /* three pieces, the last one small and odd */
    unsigned char *bytes = gm_mem_new(4, COUNT);
    unsigned char *back = gm_mem_new(4, COUNT);
    struct gm_buffer *buffer = buffer_new(device, 4 * COUNT);
    back[4 * COUNT - 1] = 1;
    cr_assert_eq(device->ops->read(buffer, 0, back, 4 * COUNT, &err), GM_OK, "%s", err.text);
    cr_assert_arr_eq(back, bytes, 4 * COUNT);
    for (size_t i = 0; i < 4 * COUNT; i++)
        bytes[i] = (unsigned char)(i * 2654435761u >> 13);
    cr_assert_eq(device->ops->write(buffer, 0, bytes, 4 * COUNT, &err), GM_OK, "%s", err.text);
    cr_assert_eq(device->ops->read(buffer, 0, back, 4 * COUNT, &err), GM_OK, "%s", err.text);
    cr_assert_arr_eq(back, bytes, 4 * COUNT);
    cr_assert_eq(device->ops->write(buffer, 4 * COUNT - 3, "abc", 3, &err), GM_OK);
    cr_assert_eq(device->ops->read(buffer, 4 * COUNT - 3, back, 3, &err), GM_OK);
    cr_assert_arr_eq(back, "abc", 3);
    cr_assert_null(device->ops->host(buffer));
    device->ops->buffer_free(buffer);
    device->ops->close(device);
    gm_mem_free(bytes);
    gm_mem_free(back);
}

Test(cuda_device, memory_has_the_owners_limit_and_the_devices)
{
    struct gm_device *device = cuda_open_limited(10 << 20);
    struct gm_buffer *half = buffer_new(device, 6 << 20);
    struct gm_buffer *more = NULL;
    struct gm_error err = {0};
    cr_assert_eq(device->ops->buffer_new(device, 6 << 20, &more, &err), GM_LIMIT);
    cr_assert_not_null(strstr(err.text, "6291456"), "%s", err.text);
    cr_assert_not_null(strstr(err.text, "10485760"), "%s", err.text);
    device->ops->buffer_free(half);
    device->ops->buffer_free(buffer_new(device, 6 << 20));
    device->ops->close(device);

    setenv("GM_FAKE_CUDA_MEMORY", "4194304", 1);
    device = cuda_open_limited(UINT64_MAX);
    cr_assert_eq(device->ops->buffer_new(device, 6 << 20, &more, &err), GM_NO_MEMORY);
    cr_assert_not_null(strstr(err.text, "6291456 bytes"), "%s", err.text);
    cr_assert_not_null(strstr(err.text, "of its 4194304 bytes"), "%s", err.text);
    struct gm_program *program = program_matmul(1024, 1024, 1024);
    struct gm_exec *exec = NULL;
    cr_assert_eq(gm_exec_new(device, program, GM_PROFILE_FAST, GM_TRACE_NONE, &exec, &err),
                 GM_NO_MEMORY, "%s", err.text);
    device->ops->buffer_free(buffer_new(device, 1 << 20));
    device->ops->close(device);
    gm_program_free(program);
}

/* ---- what goes wrong while it runs ---- */

struct setup {
    struct gm_device *device;
    struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer *in[2];
    struct gm_buffer *out[1];
};

static enum gm_status run(struct setup *s, struct gm_error *err)
{
    struct gm_exec_args args = {.iterations = 1};
    return gm_exec_run(s->exec, &args, s->in, s->out, NULL, err);
}

static void setup_free(struct setup *s)
{
    gm_exec_free(s->exec);
    for (int i = 0; i < 2; i++)
        s->device->ops->buffer_free(s->in[i]);
    s->device->ops->buffer_free(s->out[0]);
    s->device->ops->close(s->device);
    gm_program_free(s->program);
}

Test(cuda_device, an_index_beyond_its_table_is_found_on_the_device)
{
    static const float table[8] = {1, 2, 3, 4, 5, 6, 7, 8};
    static const uint32_t good[3] = {3, 0, 1};
    static const uint32_t bad[3] = {3, 0, 4};
    static const float want[6] = {7, 8, 1, 2, 3, 4};
    struct setup s = {.device = cuda_open(NULL), .program = program_embedding()};
    struct gm_error err = {0};
    cr_assert_eq(gm_exec_new(s.device, s.program, GM_PROFILE_EXACT, GM_TRACE_NONE, &s.exec, &err),
                 GM_OK, "%s", err.text);
    s.in[0] = buffer_of(s.device, table, 8);
    s.in[1] = buffer_new(s.device, sizeof good);
    s.out[0] = buffer_new(s.device, sizeof want);
    cr_assert_eq(s.device->ops->write(s.in[1], 0, bad, sizeof bad, &err), GM_OK);
    cr_assert_eq(run(&s, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "position 2"), "%s", err.text);
    cr_assert_eq(s.device->ops->write(s.in[1], 0, good, sizeof good, &err), GM_OK);
    cr_assert_eq(run(&s, &err), GM_OK, "%s", err.text);
    float got[6];
    cr_assert_eq(s.device->ops->read(s.out[0], 0, got, sizeof got, &err), GM_OK);
    cr_assert_arr_eq(got, want, sizeof want);
    setup_free(&s);
}

/* The bad run is the first of two, and only the second is waited for. */
Test(cuda_device, what_one_run_finds_the_next_does_not_forget)
{
    static const uint32_t good[3] = {3, 0, 1};
    static const uint32_t bad[3] = {9, 0, 1};
    struct gm_device *device = cuda_open(NULL);
    struct gm_program *program = program_embedding();
    struct gm_plan *plan = NULL;
    struct gm_prepared *prepared = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_plan_new(program, GM_TRACE_NONE, &plan, &err), GM_OK);
    cr_assert_eq(device->ops->prepare(device, plan, GM_PROFILE_EXACT, NULL, &prepared, &err),
                 GM_OK);
    struct gm_buffer *in[2] = {buffer_new(device, 32), buffer_new(device, 12)};
    struct gm_buffer *out[1] = {buffer_new(device, 24)};
    for (int i = 0; i < 3; i++) {
        cr_assert_eq(device->ops->write(in[1], 0, i == 0 ? bad : good, 12, &err), GM_OK);
        cr_assert_eq(device->ops->run(prepared, in, out, &err), GM_OK, "%s", err.text);
    }
    cr_assert_eq(device->ops->wait(device, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "position 0"), "%s", err.text);
    cr_assert_eq(device->ops->wait(device, &err), GM_OK);
    device->ops->prepared_free(prepared);
    gm_plan_free(plan);
    for (int i = 0; i < 2; i++)
        device->ops->buffer_free(in[i]);
    device->ops->buffer_free(out[0]);
    device->ops->close(device);
    gm_program_free(program);
}

Test(cuda_device, a_lost_device_says_so_to_everything_and_lets_go)
{
    setenv("GM_FAKE_CUDA_FAIL_LAUNCH", "3", 1);
    struct setup s = {.device = cuda_open(NULL), .program = program_matmul(5, 6, 7)};
    struct gm_error err = {0};
    cr_assert_eq(gm_exec_new(s.device, s.program, GM_PROFILE_FAST, GM_TRACE_NONE, &s.exec, &err),
                 GM_OK, "%s", err.text);
    s.in[0] = buffer_new(s.device, 4 * 5 * 6);
    s.in[1] = buffer_new(s.device, 4 * 6 * 7);
    s.out[0] = buffer_new(s.device, 4 * 5 * 7);
    enum gm_status status = GM_OK;
    for (int i = 0; i < 4 && status == GM_OK; i++)
        status = run(&s, &err);
    cr_assert_eq(status, GM_UNAVAILABLE);
    cr_assert_not_null(strstr(err.text, "lost"), "%s", err.text);
    cr_assert_not_null(strstr(err.text, "CUDA_ERROR_ILLEGAL_ADDRESS"), "%s", err.text);
    float x[4] = {0};
    bool finite;
    struct gm_buffer *none = NULL;
    const struct gm_device_ops *ops = s.device->ops;
    cr_assert_eq(ops->write(s.in[0], 0, x, 16, &err), GM_UNAVAILABLE);
    cr_assert_eq(ops->read(s.in[0], 0, x, 16, &err), GM_UNAVAILABLE);
    cr_assert_eq(ops->copy(s.in[0], 0, s.in[1], 16, &err), GM_UNAVAILABLE);
    cr_assert_eq(ops->finite(&s.in[0], 1, &finite, &err), GM_UNAVAILABLE);
    cr_assert_eq(ops->buffer_new(s.device, 16, &none, &err), GM_UNAVAILABLE);
    cr_assert_eq(ops->wait(s.device, &err), GM_UNAVAILABLE);
    cr_assert_eq(run(&s, &err), GM_UNAVAILABLE);
    setup_free(&s);
}

Test(cuda_device, errors_of_the_loader_and_of_mps_are_no_faults_of_ours)
{
    cr_assert_eq(gm_cuda_status(227), GM_UNSUPPORTED);
    for (unsigned code = 805; code <= 809; code++)
        cr_assert_eq(gm_cuda_status(code), GM_UNAVAILABLE, "%u", code);
}

/* What opening a device says after it was lost to this error. */
static enum gm_status reopened(const char *code)
{
    struct gm_device_list list = {0};
    struct gm_device_options options = {0};
    struct gm_error err = {0};
    bool finite;
    setenv("GM_FAKE_CUDA_FAIL_LAUNCH", "1", 1);
    setenv("GM_FAKE_CUDA_FAIL_CODE", code, 1);
    struct gm_device *device = cuda_open(NULL);
    struct gm_buffer *buffer = buffer_new(device, 64);
    cr_assert_eq(device->ops->finite(&buffer, 1, &finite, &err), GM_UNAVAILABLE, "%s", err.text);
    device->ops->buffer_free(buffer);
    device->ops->close(device);
    cr_assert_eq(gm_backend_probe("cuda", &list, &err), GM_OK, "%s", err.text);
    enum gm_status status =
        gm_backend_find("cuda")->open(&list.devices[0], &options, &device, &err);
    if (status == GM_OK)
        device->ops->close(device);
    else
        cr_assert_not_null(strstr(err.text, "lost to this process"), "%s", err.text);
    return status;
}

/* After some faults NVIDIA's driver serves a device to other processes only. */
Test(cuda_device, a_lost_device_is_opened_again_unless_the_driver_wants_another_process)
{
    cr_assert_eq(reopened("214"), GM_OK);
    cr_assert_eq(reopened("700"), GM_REFUSED);
}

Test(cuda_device, one_lost_to_a_contained_error_is_lost_to_the_process)
{
    cr_assert_eq(reopened("226"), GM_REFUSED);
}

Test(cuda_device, one_whose_mps_server_ended_this_client_is_lost_to_the_process)
{
    cr_assert_eq(reopened("810"), GM_REFUSED);
}
