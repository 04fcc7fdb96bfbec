#!/bin/sh
# Builds the CPU device for arm64 with the cross compiler and runs the known answers of all operations
# and the tests of its fastest kernels under qemu-user, so that a machine of another kind gives the
# same bits. Exit code 77: the tools are not here.
set -eu

compiler=${GM_ARM64_CC:-build-arm64/bin/aarch64-conda-linux-gnu-gcc}
emulator=${GM_ARM64_RUN:-qemu-aarch64}
for tool in "$compiler" "$emulator"; do
    if ! command -v "$tool" > /dev/null; then
        echo "skipped: $tool is not installed"
        exit 77
    fi
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

flags="-std=c23 -O2 -Wall -Wextra -Wpedantic -ffp-contract=off -fno-math-errno -fno-strict-aliasing
       -ffunction-sections -D_GNU_SOURCE -DGM_TEST_PLAIN -Isrc -I. -Itests
       -I$work/host"
# Two types are all that is wanted of hwloc: topology_alone.c takes its place.
mkdir "$work/host"
cat > "$work/host/hwloc.h" << 'END'
typedef struct hwloc_topology *hwloc_topology_t;
typedef struct hwloc_bitmap_s *hwloc_cpuset_t;
END

cpu=src/backends/cpu os=src/base/os/posix
for level in scalar neon; do
    for source in $cpu/level/level_*.c $cpu/int8_kernels.c src/backend/cpu_kernels.c; do
        # shellcheck disable=SC2086
        "$compiler" $flags -DGM_CPU_LEVEL=$level -c "$source" \
            -o "$work/$level-$(basename "$source" .c).o"
    done
done
# shellcheck disable=SC2086
"$compiler" $flags -march=armv8.2-a+dotprod -DGM_CPU_LEVEL=sdot -c $cpu/int8_kernels.c -o "$work/sdot-int8_kernels.o"
sources="$cpu/int8.c $cpu/int8_conv.c $cpu/fuse.c $cpu/buffer.c $cpu/cpu.c $cpu/finite.c $cpu/gemm/gemm.c $cpu/gemm/gemm_areas.c $cpu/gemm/gemm_own.c $cpu/gemm/gemm_thin.c $cpu/gemm/gemm_panels.c $cpu/gemm/gemm_levels.c
         $cpu/gemm/gemm_micro_neon.c $cpu/gemm/gemm_micro_scalar.c $cpu/gemm/gemm_pack.c $cpu/launch.c
         $cpu/level/levels.c $cpu/memory.c $cpu/prepared.c $cpu/selftest.c $cpu/trace.c
         src/backend/exec.c src/backend/fusion.c $work/registry.c src/backend/lower/*.c src/backend/select.c src/backend/share.c
         src/backend/selftest/*.c src/backend/exec_plan.c src/backend/workspace.c $work/random.c
         src/core/autodiff.c src/core/builder.c src/core/check.c src/core/commit*.c src/core/finish.c src/core/op.c
         src/core/plan*.c src/core/profile.c src/core/program.c src/core/quant.c src/core/tensor.c src/core/ops/*.c
         src/base/bytes.c src/base/cpu.c src/base/fpmode.c src/base/guest.c src/base/mem.c src/base/status.c src/base/text.c
         $os/clock.c $os/error.c $os/file.c $os/machine.c $os/memory.c $os/thread.c
         src/base/utf8.c src/trust/blake3/blake3.c src/trust/blake3/blake3_lanes.c src/trust/blake3/blake3_portable.c
         src/trust/blake3/blake3_tree.c src/trust/merkle/blob_tree.c src/trust/cbor/cbor_head.c src/trust/merkle/chunk_values.c src/trust/hash.c
         src/trust/merkle/root.c src/trust/merkle/tile.c
         tests/gm_test_plain.c tests/backend/pool_alone.c tests/backend/topology_alone.c
         src/conformance/case.c src/conformance/case_ops*.c src/conformance/draw.c src/conformance/edges.c
         src/conformance/golden.c src/conformance/host_run.c src/conformance/reference/*.c
         tests/backend/devices.c tests/backend/test_golden.c $work/golden_lines.c
         tests/backend/kit.c tests/backend/test_attention_tiles.c tests/backend/test_matvec.c"
# The CPU's backend alone.
sed '/opencl/d; /cuda/d' src/backend/registry.c > "$work/registry.c"
# No libsodium here, and no tensor cores whose test would draw.
cat > "$work/random.c" <<'END'
#include <stdlib.h>
#include "trust/random.h"
void gm_random_fill(void *out, size_t size_bytes) { (void)out, (void)size_bytes, abort(); }
END
# As CMake makes it.
{
    echo '#include "conformance/golden.h"'
    echo 'const char *const gm_golden_lines[] = {'
    sed 's/.*/"&",/' tests/golden/operations.txt
    echo '};'
    echo "const uint32_t gm_golden_line_count = $(wc -l < tests/golden/operations.txt);"
} > "$work/golden_lines.c"

# Lists of words and of files, split on purpose.
# shellcheck disable=SC2086
"$compiler" $flags $sources "$work"/*.o -static -Wl,--gc-sections -o "$work/test" -lm
"$emulator" "$work/test"
