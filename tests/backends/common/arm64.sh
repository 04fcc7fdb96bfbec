#!/bin/sh
# Builds the multiplication for arm64 with the cross compiler and runs its test under qemu-user, so
# that the NEON level is held to the same bits on a machine of another kind. Exit code 77: the tools
# are not here.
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

flags="-std=c23 -O2 -Wall -Wextra -Wpedantic -Werror -Wshadow -Wstrict-prototypes
       -Wmissing-prototypes -ffp-contract=off -fno-math-errno -fno-strict-aliasing -ffunction-sections
       -D_GNU_SOURCE= -DGM_TEST_PLAIN -Isrc -I. -Itests"
cpu=src/backends/cpu
sources="src/foundations/base/fpmode.c $cpu/gemm/gemm.c $cpu/gemm/gemm_areas.c $cpu/gemm/gemm_own.c $cpu/gemm/gemm_thin.c $cpu/gemm/gemm_panels.c $cpu/gemm/gemm_levels.c $cpu/gemm/gemm_pack.c $cpu/gemm/gemm_micro_scalar.c
         $cpu/gemm/gemm_micro_neon.c src/foundations/base/cpu.c src/foundations/base/mem.c src/foundations/base/status.c src/foundations/base/os/posix/machine.c src/foundations/base/os/posix/memory.c
         tests/gm_test_plain.c tests/backends/common/pool_alone.c"

# Lists of words, split on purpose.
# shellcheck disable=SC2086
"$compiler" $flags $sources tests/backends/common/test_gemm.c -static -Wl,--gc-sections -o "$work/test" -lm
"$emulator" "$work/test"

for level in scalar neon sdot; do
    [ $level = sdot ] && architecture=armv8.2-a+dotprod || architecture=armv8-a
    # shellcheck disable=SC2086
    "$compiler" $flags -march=$architecture -DGM_CPU_LEVEL=$level -c $cpu/int8_kernels.c -o "$work/$level.o"
done
# shellcheck disable=SC2086
"$compiler" $flags $sources $cpu/int8.c "$work"/*.o tests/backends/common/int8_spec.c tests/backends/common/test_int8_kernels.c \
    -static -Wl,--gc-sections -o "$work/test" -lm
# With sdot, and without.
"$emulator" -cpu max "$work/test"
"$emulator" -cpu cortex-a53 "$work/test"
