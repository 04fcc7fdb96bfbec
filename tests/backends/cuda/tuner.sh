#!/bin/sh
# Checks that the tuner times every row of kernels/tensor.def, and finds a kernel with other bits.
#
#   tuner.sh BENCH_TUNE LIBRARIES
set -eu
tune=$1
export LD_LIBRARY_PATH="$2" OCL_ICD_VENDORS=/dev/null
out=$(mktemp)
trap 'rm -f "$out"' EXIT

fail() {
    cat "$out"
    echo "$*"
    exit 1
}

"$tune" cuda --kernels all --quick --rounds 1 >"$out" || fail "the tuner failed"
names=$(sed -n 's/^GM_GROUP_ROW(\([^,]*\),.*/gm_k_\1/p' kernels/tensor.def)
[ -n "$names" ] || fail "the table has no rows"
for name in $names; do
    grep -q " $name  .* us  same bits" "$out" || fail "$name has no line"
done
grep -q ' up  *gm_k_tensor_matmul_128x64 .* of cuBLASLt$' "$out" || fail "cuBLASLt is not compared"

if GM_FAKE_CUDA_WRONG=gm_k_tensor_matmul_128x64 "$tune" cuda --kernels 128x64 --quick --rounds 1 >"$out"; then
    fail "a wrong kernel passed"
fi
grep -q 'gm_k_tensor_matmul_128x64 .* OTHER BITS' "$out" || fail "the wrong kernel is not named"
