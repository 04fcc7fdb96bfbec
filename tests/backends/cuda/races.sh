#!/bin/sh
# Checks that ThreadSanitizer finds no race among the threads of a CUDA block: races.sh PROGRAM
# FOLDERS
# FOLDERS contain the fakes of NVIDIA's libraries.
#
# With --self-test, two barriers of every kernel are disabled (the first alone may have nothing to
# order). Each kernel that has barriers must then run, and be reported.
set -eu

export LD_LIBRARY_PATH="$2"
export TSAN_OPTIONS="${TSAN_OPTIONS:-}:history_size=0" # of hundreds of threads, which costs
# Turn ASLR off, since gcc 12's ThreadSanitizer aborts if Linux randomizes 32 bits of addresses.
fixed_addresses=
if setarch "$(uname -m)" -R true 2>/dev/null; then
    fixed_addresses="setarch $(uname -m) -R"
fi
[ "${3:-}" = --self-test ] || exec $fixed_addresses "$1"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# Kernels built from the same source share their addresses of shared memory, so a race at one
# address must be reported for each of them.
export TSAN_OPTIONS="$TSAN_OPTIONS:suppress_equal_addresses=0"
GM_FAKE_CUDA_DEAF=2 $fixed_addresses "$1" >"$work/said.txt" 2>&1 || true
sed -n 's/^fake cuda: barrier 1 of \(.*\) orders nothing$/\1/p' "$work/said.txt" | sort -u >"$work/deaf.txt"
sed -n 's/^ *#[0-9]* \(gm_k_[a-z0-9_]*\) .*/\1/p' "$work/said.txt" | sort -u >"$work/reported.txt"
missed=$(comm -23 "$work/deaf.txt" "$work/reported.txt"; sed -n 's/ did not run$//p' "$work/said.txt")
if [ ! -s "$work/deaf.txt" ] || [ -n "$missed" ]; then
    tail -n 20 "$work/said.txt"
    echo "self-test: no race was reported in: ${missed:-any kernel}"
    exit 1
fi
echo "self-test: races were reported in all $(wc -l <"$work/deaf.txt") kernels"
