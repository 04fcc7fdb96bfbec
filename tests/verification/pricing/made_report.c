/* Writes the signed hardware report of a fake machine, and prints the key of the broker that
   verified it:

     made_report FILE LEASE PROFILE CPUS GPU THROTTLE NAME

   The machine has a CPU and a GPU called NAME, which have both proved a FLOP rate in f32 unless
   LEASE is 0. The GPU also claims the arithmetic profile numbered PROFILE, and has proved ten times
   that rate under it, or in f32 if the profile allows no proof. CPUS and GPU are the loads caused
   by other programs, and THROTTLE is the GPU's throttle reasons. Each may be -1 for unknown. The
   exit code is 3 if there is no such profile. */
#include "foundations/base/file.h"
#include "made_proofs.h"
#include "training/hw/conditions.h"

static void device_fill(struct gm_report_device *device, const char *backend, const char *name,
                        long throttle)
{
    struct gm_device_info info = {.memory_bytes = UINT64_C(1) << 30};
    (void)snprintf(info.backend, sizeof info.backend, "%s", backend);
    (void)snprintf(info.name, sizeof info.name, "%s", name);
    gm_report_device_set(device, backend, &info, (bool[GM_PROFILE_COUNT]){true, true}, "");
    device->sustained.flops = device->sustained.runs_ns[0] = 1;
    device->sustained.run_count = device->sustained.reading_count = 1;
    device->sustained.readings[0].has_throttle = throttle >= 0;
    device->sustained.readings[0].throttle = throttle >= 0 ? (uint64_t)throttle : 0;
}

static void proofs_add(uint8_t lease, enum gm_profile profile)
{
    proof_add(0, lease, 0, false);
    proof_add(1, (uint8_t)(lease + 1), 0, false);
    proof_add(1, (uint8_t)(lease + 2), 10, false);
    if (profile != GM_PROFILE_EXACT) {
        struct gm_figure *claim = gm_report_figure_add(&report->devices[0].figures);
        *claim = report->devices[0].figures.list[0];
        claim->profile = profile;
        claim->work *= 3;
    }
    shape = (struct gm_capacity_shape){64, 2000,
                                       gm_profile_is_tensor(profile) ? profile : GM_PROFILE_EXACT};
    proof_add(0, (uint8_t)(lease + 3), 10, false);
}

int main(int argc, char **argv)
{
    char hex[GM_KEY_HEX_SIZE];
    struct gm_buf bytes;
    if (argc != 8)
        return 2;
    const uint8_t lease = (uint8_t)strtol(argv[2], NULL, 10);
    const long profile = strtol(argv[3], NULL, 10);
    const double cpus = strtod(argv[4], NULL), gpu = strtod(argv[5], NULL);
    if (profile >= GM_PROFILE_END)
        return 3;
    fixture_open();
    device_fill(&report->devices[0], "cuda", argv[7], strtol(argv[6], NULL, 10));
    device_fill(&report->devices[1], "cpu", "CPU", 0);
    if (lease != 0)
        proofs_add(lease, (enum gm_profile)profile);
    if (cpus >= 0)
        gm_conditions_share_figure_add(report, GM_CONDITIONS_CPUS, cpus);
    if (gpu >= 0)
        gm_conditions_share_figure_add(report, 0, gpu);
    gm_buf_init(&bytes, GM_REPORT_BYTES_MAX);
    must(gm_report_sign(report, &worker, &bytes, NULL) == GM_OK);
    must(gm_file_write(argv[1], 0644, gm_buf_view(&bytes), NULL) == GM_OK);
    (void)puts(gm_key_public_hex(hex, &broker.public_key));
    gm_buf_fini(&bytes);
    fixture_close();
    return 0;
}
