#!/bin/sh
# Checks for which GPU architectures `pip install` has nvcc compile: those in the machine, or none.
# A release build has all.
#
#   architectures.sh CMAKE
set -eu
# shellcheck source=tests/dist/lib.sh
. tests/dist/lib.sh
cmake=$1
PATH=$work/bin:$PATH:/usr/local/cuda/bin:/opt/cuda/bin
command -v nvcc >/dev/null || { echo "nvcc is missing: scripts/install-deps --ci"; exit 77; }
known=$(nvcc --list-gpu-code | sed 's/sm_//' | sort -n)
mkdir "$work/bin"

# expect "CAPABILITIES OF THE GPUS" "WHAT NVCC IS TOLD" [OPTIONS]: runs CMake as pip's build backend
# does, with a fake nvidia-smi.
expect() {
    # shellcheck disable=SC2016
    printf '#!/bin/sh\n[ "${1#*=}" = compute_cap ] || exec echo 580.1\nprintf "%%s\\n" %s\n[ -n "%s" ]\n' "$1" "$1" >"$work/bin/nvidia-smi"
    chmod +x "$work/bin/nvidia-smi"
    gpus=$1 wanted=$2
    shift 2
    "$cmake" -S . -B "$work/build" -G Ninja -U 'GM_*' -DSKBUILD=2 -DSKBUILD_SCRIPTS_DIR=bin -DSKBUILD_DATA_DIR=data \
        -DGM_TESTS=OFF "$@" >"$work/log" 2>&1 || { cat "$work/log"; fail "CMake failed for GPUs of \"$gpus\""; }
    told=$(grep -o 'code=[a-z]*_[0-9a]*' "$work/build/build.ninja" | sed 's/code=//' | awk '!seen[$0]++' | paste -sd ' ' -)
    # shellcheck disable=SC2254 # a pattern
    case $told in
        $wanted) ;;
        *) fail "GPUs of \"$gpus\" and $*: nvcc compiles for \"$told\", expected \"$wanted\"" ;;
    esac
}

expect "" ""
expect "8.9" "sm_89 compute_89"
expect "8.6 7.5 8.6" "sm_75 sm_86 compute_86"
newest=$(echo "$known" | tail -n 1)
expect "99.0" "sm_$newest* compute_$newest" # its driver compiles the PTX
expect "2.0" ""
grep -q "Install NVIDIA.s CUDA toolkit" "$work/log" || fail "the user is not told what to install"
expect "" "sm_80 compute_80" -DGM_CUDA_ARCHITECTURES=80
expect "8.9" "" -DGM_CUDA=OFF
# In a manual build, the options from scripts/cuda-here override what CMake cached under an earlier
# driver.
# shellcheck disable=SC2046
expect "8.9" "sm_89 compute_89" -DGM_CUDA=OFF -DGM_NVCC=/bin/false $(scripts/cuda-here)
! (expect "" "" -DGM_CUDA_ARCHITECTURES=80 -DGM_NVCC=/bin/false) >/dev/null 2>&1 || fail "kernels that were asked for are left out"
expect "8.9" "sm_75 sm_80 sm_86 sm_89 sm_90* compute_*" -DGM_PORTABLE=ON
