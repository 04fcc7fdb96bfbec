#!/bin/sh
# Every kernel text compiles in the dialects it claims, without a warning, and into nothing that is
# fused or approximated unless it is written so: test_dialects.sh opencl|cuda|intel|amd|rocm
#
#   kernels/*.cl            C, OpenCL C and CUDA (as C it is compiled with the CPU backend)
#   kernels/groups/*.cl     OpenCL C and CUDA
#   kernels/vector/*.cl     OpenCL C
#   src/backends/cuda/kernels/  CUDA
#
# Intel's and AMD's compilers get each text as the OpenCL backend gives it to their drivers. What they
# keep in memory for want of registers, where a loop needs it, is a fault: it is many times slower.
#
# With --self-test: what has to be found is found. Exits with 77 where the compiler is missing.
set -eu

dialect=$1
self_test=${2:-}
here=tests/kernels
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export PATH="$PATH:/usr/local/cuda/bin"
# shellcheck source=scripts/nvcc.sh
. scripts/nvcc.sh

skip() {
    echo "SKIPPED: $1"
    exit 77
}

failed=0
fail() {
    echo "FAILED: $*"
    failed=1
}

include() { # FILE...: as lines that include them
    for file in "$@"; do
        [ ! -e "$file" ] || echo "#include \"${file#src/}\""
    done
}

# ---- OpenCL C ----

rounded=-cl-fp32-correctly-rounded-divide-sqrt

as_opencl="-x cl -cl-std=CL1.2 -target spir64 -Wall -Wextra -Werror -I."

opencl() { # TEXT [OPTION...]
    text=$1
    shift
    clang $as_opencl "$@" "$text"
}

opencl_meaning() { # NAME TEXT [OPTION...]
    name=$1
    shift
    sh cmake/compile-cached.sh "${GM_CHECK_CACHE:-}" "$work/out.ll" clang "-S -emit-llvm" $as_opencl -O2 "$@" ||
        { fail "$name does not compile"; return; }
    awk -f $here/llvm.awk "$work/out.ll" >"$work/said.txt" || fail "$name means more than it says"
    sed "s|^|$name: |" "$work/said.txt"
}

opencl_all() {
    # Each must stand alone: a file includes what it uses.
    for file in $(find kernels -name '*.cl' -o -name '*.h' ! -name '*_text.h' | sort); do
        include "$file" >"$work/one.cl"
        opencl "$work/one.cl" -fsyntax-only $rounded || fail "$file does not compile as OpenCL C"
    done
    include kernels/*.cl kernels/groups/*.cl kernels/vector/*.cl >"$work/all.cl"
    include kernels/vector/*.cl >"$work/vector.cl"
    opencl_meaning "all kernels" "$work/all.cl" $rounded
    opencl_meaning "all kernels, dividing in binary64" "$work/all.cl" -DGM_DIVIDE_IN_F64
    opencl_meaning "merging without binary64" kernels/merge.cl $rounded -Xclang -cl-ext=-cl_khr_fp64
    for width in 4 8; do
        opencl_meaning "vectors of $width" "$work/vector.cl" $rounded \
            -DGM_VECTOR_WIDTH=$width -DGM_VECTOR_ROWS=4 -DGM_VECTOR_COUNT=3
    done
}

# ---- CUDA ----

# GM_FMA as an instruction that can be told from those the compiler makes.
marked() {
    cat <<'END'
#include "kernels/dialect.h"
static __device__ __forceinline__ float gm_written_fma(float a, float b, float c)
{
    float d;
    asm("/*written*/ fma.rn.f32 %0, %1, %2, %3;" : "=f"(d) : "f"(a), "f"(b), "f"(c));
    return d;
}
#undef GM_FMA
#define GM_FMA(a, b, c) gm_written_fma((a), (b), (c))
END
}

cuda_meaning() { # NAME TEXT [OPTION...]
    name=$1
    text=$2
    shift 2
    sh cmake/compile-cached.sh "${GM_CHECK_CACHE:-}" "$work/out.ptx" \
        nvcc -ptx $nvcc_flags -O3 -Werror all-warnings -I. -Isrc "$@" "$text" ||
        { fail "$name does not compile"; return; }
    awk -f $here/ptx.awk "$work/out.ptx" >"$work/said.txt" || fail "$name means more than it says"
    sed "s|^|$name: |" "$work/said.txt"
}

cuda_all() {
    { marked; include kernels/num/*.h kernels/*.cl kernels/groups/*.cl src/backends/cuda/kernels/*.cu; } >"$work/all.cu"
    # The texts tell apart what is older than 80, and 90a: with the newest that is enough for each check.
    known=$(nvcc --list-gpu-arch | sed 's/compute_//' | sort -n | sed -n '/^75$/,$p')
    [ "${GM_CONFORMANCE:-}" = full ] || known="75 $(echo "$known" | tail -n 1)"
    ! nvcc --help | grep -q compute_90a || known="$known 90a"
    [ "${GM_TRIALS:-}" != few ] || known=${known##* }
    for architecture in $known; do
        cuda_meaning "all kernels, compute_$architecture" "$work/all.cu" -fmad=false \
            -arch="compute_$architecture"
    done
    # The one file that other recent GPUs read differently from Hopper.
    { marked; include kernels/check.cl src/backends/cuda/kernels/tensor_matmul_warpgroups.cu; } >"$work/warpgroups.cu"
    cuda_meaning "without wgmma" "$work/warpgroups.cu" -fmad=false -arch=compute_80
}

# ---- GPUs of other makers ----

# The texts that the backend builds for a maker's GPUs. By tuning.def they never take tiles that a smaller
# size beats, nor heads of 128 dimensions at once where 64 serve.
texts_of() { # NAME, as devices' names begin
    row=$(sed -n "s/^GM_OPENCL_GPU(\"$1\", \(.*\))/\1/p" src/backends/opencl/tuning.def)
    idle=$(echo "$row" | awk -F', ' '
        $1 < $2 || $1 < $3 { print "_128.cl" }
        $2 < $3 { print "_64.cl" }
        $4 + $5 + $6 == 3 * 64 { print "attention_128.cl" }')
    for file in kernels/*.cl kernels/groups/*.cl; do
        case $file in
            */attention_*) echo "$idle" | grep -qx "${file##*/}" || echo "$file" ;;
            *) echo "$idle" | grep -qx "_${file##*_}" || echo "$file" ;;
        esac
    done
}

# registers MAKER TEXT FILE: none is missing, by what the maker's compiler said of the text.
registers() {
    awk -v known="$(sed -n "s/^$1 \([^ ]*\) .*/\1/p" $here/spills.txt | tr '\n' ' ')" \
        -v groups="gm_k_seeded $(sed -n 's/^GM_GROUP_ROW(\([^,]*\),.*/gm_k_\1/p' kernels/groups.def | tr '\n' ' ')" \
        -f "$here/$1.awk" "$3" || fail "$2: too few registers"
}

# As gm_opencl_options writes them for a GPU.
cut="-DGM_VECTOR_WIDTH=4 -DGM_VECTOR_ROWS=4 -DGM_VECTOR_COUNT=3"

intel_text() { # TEXT: for Arc
    rm -rf "$work/intel"
    mkdir "$work/intel"
    ocloc compile -file "$1" -device dg2-g10 -output text -output_no_suffix -out_dir "$work/intel" -options \
        "-cl-std=CL1.2 $rounded -cl-intel-greater-than-4GB-buffer-required $cut -I." >"$work/said.txt" 2>&1 ||
        { cat "$work/said.txt"; fail "$1 does not compile for Intel's GPUs"; return; }
    ocloc disasm -file "$work/intel/text" -device dg2-g10 -dump "$work/intel/parts" >"$work/said.txt" 2>&1 || true
    [ -e "$work/intel/parts/PTM.txt" ] || skip "this ocloc describes kernels in another way than 22.43 does"
    registers intel "$1" "$work/intel/parts/PTM.txt"
}

intel_all() {
    for file in $(texts_of Intel); do
        intel_text "$file"
    done
}

# The functions that a driver's library would add, as their instructions, so that registers are counted as
# there. Kernels are compiled, never run: where an item is matters little.
amd_library() {
    cat <<'END'
#define get_local_id(d) __builtin_amdgcn_workitem_id_x()
#define get_group_id(d) ((d) == 0 ? __builtin_amdgcn_workgroup_id_x() : __builtin_amdgcn_workgroup_id_y())
#define get_global_offset(d) ((ulong)__builtin_amdgcn_workgroup_id_z())
#define get_local_size(d) 256
#define get_global_id(d) ((d) == 0 ? get_group_id(0) * 256 + get_local_id(0) : get_group_id(d))
#define fma(a, b, c) __builtin_fmaf((a), (b), (c))
#define sqrt(x) __builtin_choose_expr(sizeof(x) == 8, __builtin_sqrt(x), __builtin_sqrtf(x))
#define mul_hi(a, b) ((uint)((ulong)(a) * (b) >> 32))
#define barrier(flags) (__builtin_amdgcn_fence(__ATOMIC_SEQ_CST, "workgroup"), __builtin_amdgcn_s_barrier())
#define atomic_min(p, x) (*(p) = *(p) < (x) ? *(p) : (x))
END
}

amd_compiler="clang -mcpu=gfx1030" # RDNA 2

amd_text() { # TEXT [OPTION...]
    name=$1
    amd_library >"$work/library.h"
    # shellcheck disable=SC2086 # options
    $amd_compiler -x cl -cl-std=CL1.2 -target amdgcn-amd-amdhsa -nogpulib -O3 -S -I. $cut \
        -include "$work/library.h" -o "$work/out.s" "$@" || { fail "$name does not compile for AMD's GPUs"; return; }
    registers amd "$name" "$work/out.s"
}

amd_all() {
    for file in $(texts_of AMD); do
        amd_text "$file" $rounded
        amd_text "$file" -DGM_DIVIDE_IN_F64
    done
}

# The large tiles that ROCm's row prefers, on RDNA 3, with a compiler as recent as ROCm's.
rocm_all() {
    texts=$(texts_of gfx | grep '_128\.cl$') || fail "ROCm's row takes no large tiles"
    for file in $texts; do
        amd_text "$file" $rounded
    done
}

# ---- what has to be found ----

kernel() { # BODY
    echo '#include "kernels/num/bits.h"'
    echo 'GM_KERNEL void gm_k_seeded(GM_GLOBAL const float *x, GM_GLOBAL float *y GM_ITEM_PARAMS)'
    echo "{ gm_u64 i = GM_ID(0); $1 }"
}

expect() { # good|FOUND WHAT COMMAND...
    wanted=$1
    what=$2
    shift 2
    failed=0
    "$@" >"$work/self.txt" 2>&1
    right=no
    if [ "$wanted" = good ]; then
        [ $failed = 1 ] || right=yes
    elif [ $failed = 1 ] && grep -q -e "$wanted" "$work/self.txt"; then
        right=yes
    fi
    failed=0
    if [ $right = no ]; then
        cat "$work/self.txt"
        faults=$((faults + 1))
        echo "self-test: $what: expected $wanted"
    fi
}

opencl_self_test() {
    kernel 'y[i] = x[0] * x[1] + GM_DIV(x[2], GM_SQRT(x[3])) + GM_FMA(x[4], x[5], x[6]);' >"$work/a.cl"
    sed 's/FP_CONTRACT OFF/FP_CONTRACT ON/' kernels/dialect.h >"$work/fused.h"
    sed 's|kernels/dialect.h|fused.h|' kernels/num/bits.h >"$work/bits.h"
    sed 's|kernels/num/bits.h|bits.h|' "$work/a.cl" >"$work/b.cl"
    kernel 'y[i] = exp(x[i]);' >"$work/c.cl"
    kernel 'y[i] = mad(x[i], x[1], x[2]);' >"$work/d.cl"
    expect good "a text in order" opencl_meaning a "$work/a.cl" $rounded
    expect fmuladd "a product and a sum that may fuse" opencl_meaning b "$work/b.cl" -I"$work" $rounded
    expect fpmath "a division that need not be right" opencl_meaning a "$work/a.cl"
    expect less-precise "an option" opencl_meaning a "$work/a.cl" $rounded -cl-mad-enable
    expect no-signed-zeros "an option" opencl_meaning a "$work/a.cl" $rounded -cl-no-signed-zeros
    expect 'exp is not' "a library's exponential" opencl_meaning c "$work/c.cl" $rounded
    expect 'mad is not' "mad" opencl_meaning d "$work/d.cl" $rounded
}

cuda_self_test() {
    { marked; kernel 'y[i] = x[0] * x[1] + GM_DIV(x[2], GM_SQRT(x[3])) + GM_FMA(x[4], x[5], x[6]);'; } \
        >"$work/a.cu"
    kernel 'y[i] = __fmaf_rn(x[0], x[1], x[2]);' >"$work/b.cu"
    kernel 'y[i] = __expf(x[i]);' >"$work/c.cu"
    kernel 'y[i] = x[1] / x[2] * sqrtf(x[3]);' >"$work/d.cu"
    sed 's/gm_k_seeded/gm_k_fast_seeded/' "$work/c.cu" >"$work/fast.cu"
    expect good "a text in order" cuda_meaning a "$work/a.cu" -fmad=false
    expect 'gm_k_seeded: fma.rn' "a product and a sum that fused" cuda_meaning a "$work/a.cu" -fmad=true
    expect ftz "subnormals flushed" cuda_meaning a "$work/a.cu" -fmad=false -ftz=true
    expect 'gm_k_seeded: fma.rn' "a fused multiply-add by other words than GM_FMA" \
        cuda_meaning b "$work/b.cu" -fmad=false
    expect ex2.approx "an approximate exponential" cuda_meaning c "$work/c.cu" -fmad=false
    expect div.full "an approximate division" cuda_meaning d "$work/d.cu" -fmad=false -prec-div=false
    expect sqrt.approx "an approximate root" cuda_meaning d "$work/d.cu" -fmad=false -prec-sqrt=false
    kernel 'y[i] = (float)((double)x[0] * x[1] + x[2]);' >"$work/e.cu"
    sed 's/gm_k_seeded/gm_k_merge_lora/' "$work/e.cu" >"$work/merge.cu"
    sed 's/gm_k_seeded/gm_k_merge_lora/' "$work/c.cu" >"$work/merge_exp.cu"
    expect 'gm_k_seeded: mul.rn.f64' "binary64" cuda_meaning e "$work/e.cu" -fmad=false
    expect good "binary64 in the merge" cuda_meaning merge "$work/merge.cu" -fmad=false
    expect ex2.approx "an approximation in the merge" cuda_meaning merge "$work/merge_exp.cu" -fmad=false
    expect good "an exponential that fast/1 may use" cuda_meaning fast "$work/fast.cu" -fmad=false
}

# 400 sums for every item, in a loop: more than there are registers.
crowded() {
    echo '#include "kernels/num/bits.h"'
    echo 'GM_GROUP_KERNEL(256) void gm_k_seeded(GM_GLOBAL const float *x, GM_GLOBAL float *y, gm_u32 n GM_GROUP_PARAMS)'
    echo '{ float s[400]; for (gm_u32 j = 0; j < 400; j++) s[j] = x[j];'
    echo 'for (gm_u32 i = 0; i < n; i++) { GM_UNROLL for (gm_u32 j = 0; j < 400; j++) s[j] += x[i] * x[i + j]; }'
    echo 'for (gm_u32 j = 0; j < 400; j++) y[GM_LOCAL_ID * 400 + j] = s[j]; }'
}

maker_self_test() { # intel|amd
    kernel 'y[i] = x[i];' >"$work/a.cl"
    crowded >"$work/b.cl"
    expect good "a text in order" "$1_text" "$work/a.cl"
    expect 'gm_k_seeded: .* memory' "too few registers" "$1_text" "$work/b.cl"
}

intel_self_test() {
    maker_self_test intel
}

amd_self_test() {
    maker_self_test amd
}

rocm_self_test() {
    maker_self_test amd
}

case $dialect in
rocm)
    command -v clang-22 >/dev/null || skip "clang-22 is not installed"
    amd_compiler="clang-22 -mcpu=gfx1100 -w" ;;
opencl | amd) command -v clang >/dev/null || skip "clang is not installed" ;;
cuda) command -v nvcc >/dev/null || skip "nvcc is not installed" ;;
intel) command -v ocloc >/dev/null || skip "ocloc, Intel's compiler, is not installed" ;;
*)
    echo "usage: $0 opencl|cuda|intel|amd|rocm [--self-test]" >&2
    exit 2 ;;
esac
if [ -z "$self_test" ]; then
    "${dialect}_all"
    exit $failed
fi
faults=0
"${dialect}_self_test"
[ $faults = 0 ] || exit 1
echo "self-test: everything was found"
