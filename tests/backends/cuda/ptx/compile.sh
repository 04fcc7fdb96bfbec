#!/bin/sh
# Compiles all kernels to FOLDER/*.ptx with the build's options. The portable ones take several units
# here, so that unchanged ones come from the cache.
#
#   compile.sh NVCC ARCHITECTURE FOLDER
set -eu
nvcc=$1 architecture=$2 folder=$3
# shellcheck source=scripts/nvcc.sh
. scripts/nvcc.sh

unit() { # NAME SOURCE...
    name=$1
    shift
    printf '#include "%s"\n' "$@" >"$folder/$name.cu"
    # shellcheck disable=SC2086 # several flags
    sh cmake/compile-cached.sh "${GM_CHECK_CACHE:-}" "$folder/$name.ptx" "$nvcc" -ptx \
        $nvcc_flags -O3 -fmad=false -arch="compute_$architecture" -w -I. -Isrc "$folder/$name.cu"
}

mkdir -p "$folder"
# nvcc takes a second to start, so small files share a unit.
unit plain kernels/*.cl
for family in $(printf '%s\n' kernels/groups/*.cl | sed 's,.*/,,; s/[_.].*//' | sort -u); do
    unit "groups_$family" kernels/groups/"$family"*.cl
done
nvcc_flags="$nvcc_flags -DGM_FUNCTIONS_ONLY"
for source in src/backends/cuda/kernels/*.cu; do
    unit "$(basename "$source" .cu)" "$source"
done
