#!/bin/sh
# Checks that the build accepts the real nvcc and compiles kernels with it, despite the math.h of a
# newer glibc.
#
#   nvcc_glibc.sh CMAKE
#
# One header imitates that glibc. It declares what 2.41 and 2.43 add under _GNU_SOURCE, and causes
# the same errors as their real headers.
set -eu
cmake=$1 root=$PWD
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
nvcc=$(PATH=$PATH:/usr/local/cuda/bin:/opt/cuda/bin:$root/build-nvcc/cuda/bin command -v nvcc) ||
    { echo "nvcc is missing: scripts/install-deps --ci" && exit 77; }
# shellcheck source=scripts/nvcc.sh
. scripts/nvcc.sh
export GM_GPUS="89 580" CPLUS_INCLUDE_PATH="$work/glibc"
gpus_read

fail() {
    echo "FAILED: $*"
    exit 1
}

glibc_declare() { # CONDITION DECLARATIONS
    mkdir -p "$work/glibc/bits"
    printf '#include_next <bits/math-vector.h>\n#if %s\nextern "C" { %s }\n#endif\n' "$1" "$2" >"$work/glibc/bits/math-vector.h"
}

advice_expect() { # PATTERN
    advice=$(nvcc_fault "$nvcc")
    echo "$advice" | grep -q -e "$1" || fail "expected \"$1\", but the advice is: $advice"
}

new='double sinpi(double) noexcept(true); double cospi(double) noexcept(true); double rsqrt(double) noexcept(true);'
glibc_declare 'defined __USE_GNU' "$new"
: >"$work/empty.cu"
! "$nvcc" -std=c++17 -ptx "$work/empty.cu" -o "$work/empty.ptx" >"$work/log" 2>&1 || fail "the stand-in troubles no nvcc"
grep -q 'exception specification is incompatible' "$work/log" || fail "the stand-in gives another error: $(cat "$work/log")"
[ -z "$(nvcc_fault "$nvcc")" ] || fail "$(nvcc_fault "$nvcc")"

# Run the build's real rule on just one file of kernels, since all of them take minutes.
"$cmake" -S . -B "$work/build" -G Ninja -DGM_TESTS=OFF -DGM_CUDA=ON -DGM_NVCC="$nvcc" -DGM_CUDA_ARCHITECTURES=89 \
    -DGM_CUDA_PTX=OFF >"$work/log" 2>&1 || fail "$(cat "$work/log")"
echo '#include "kernels/optimizer.cl"' >"$work/build/src/backends/cuda/portable.cu"
"$cmake" --build "$work/build" --target src/backends/cuda/portable.fatbin >"$work/log" 2>&1 || fail "$(cat "$work/log")"
[ -s "$work/build/src/backends/cuda/portable.fatbin" ] || fail "the build has made no kernels"

# For each failure that the build cannot work around, it must give the right advice.
glibc_declare 1 "$new"
advice_expect "conflict with this system's glibc"
glibc_declare 1 'not C++'
advice_expect 'cannot compile an empty file'
glibc_declare 0 ''
export NVCC_APPEND_FLAGS="-ccbin $work/no-g++" # An nvcc that is a script may set NVCC_CCBIN itself.
advice_expect 'needs a g++'
printf '#!/bin/sh\nexec g++ -U__GNUC__ -D__GNUC__=99 "$@"\n' >"$work/g++"
chmod +x "$work/g++"
NVCC_APPEND_FLAGS="-ccbin $work/g++"
advice_expect 'needs a g++'
