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

cpu=src/backends/cpu os=src/foundations/base/os/posix
for level in scalar neon; do
    for source in $cpu/level/level_*.c $cpu/int8_kernels.c src/backends/common/cpu_kernels.c; do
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
         src/backends/common/exec.c src/backends/common/fusion.c src/backends/common/kernel.c $work/registry.c src/backends/common/lower/*.c src/backends/common/select.c src/backends/common/share.c
         src/backends/common/selftest/*.c src/backends/common/exec_plan.c src/backends/common/workspace.c $work/random.c
         src/foundations/tensors/autodiff.c src/foundations/tensors/builder.c src/foundations/tensors/check.c src/foundations/tensors/commit*.c src/foundations/tensors/finish.c src/foundations/tensors/op.c
         src/foundations/tensors/plan*.c src/foundations/tensors/profile.c src/foundations/tensors/program.c src/foundations/tensors/quant.c src/foundations/tensors/tensor.c src/foundations/tensors/ops/*.c
         src/foundations/base/bytes.c src/foundations/base/cpu.c src/foundations/base/fpmode.c src/foundations/base/guest.c src/foundations/base/mem.c src/foundations/base/status.c src/foundations/base/text.c
         $os/clock.c $os/error.c $os/file.c $os/machine.c $os/memory.c $os/thread.c
         src/foundations/base/utf8.c src/foundations/trust/blake3/blake3.c src/foundations/trust/blake3/blake3_lanes.c src/foundations/trust/blake3/blake3_portable.c
         src/foundations/trust/blake3/blake3_tree.c src/foundations/trust/merkle/blob_tree.c src/foundations/trust/cbor/cbor_head.c src/foundations/trust/merkle/chunk_values.c src/foundations/trust/hash.c
         src/foundations/trust/merkle/root.c src/foundations/trust/merkle/tile.c
         tests/gm_test_plain.c tests/backends/common/pool_alone.c tests/backends/common/topology_alone.c
         src/training/conformance/case.c src/training/conformance/case_ops*.c src/training/conformance/draw.c src/training/conformance/edges.c
         src/training/conformance/golden.c src/training/conformance/host_run.c src/training/conformance/reference/*.c
         tests/backends/common/devices.c tests/backends/common/test_golden.c $work/golden_lines.c
         tests/backends/common/kit.c tests/backends/common/test_attention_tiles.c tests/backends/common/test_matvec.c"
# The CPU's backend alone.
sed '/opencl/d; /cuda/d' src/backends/registry.c > "$work/registry.c"
# No libsodium here, and no tensor cores whose test would draw.
cat > "$work/random.c" <<'END'
#include <stdlib.h>
#include "foundations/trust/random.h"
void gm_random_fill(void *out, size_t size_bytes) { (void)out, (void)size_bytes, abort(); }
END
# As CMake makes it.
{
    echo '#include "training/conformance/golden.h"'
    echo 'const char *const gm_golden_lines[] = {'
    sed 's/.*/"&",/' tests/golden/operations.txt
    echo '};'
    echo "const uint32_t gm_golden_line_count = $(wc -l < tests/golden/operations.txt);"
} > "$work/golden_lines.c"

# Lists of words and of files, split on purpose.
# shellcheck disable=SC2086
"$compiler" $flags $sources "$work"/*.o -static -Wl,--gc-sections -o "$work/test" -lm
"$emulator" "$work/test"
