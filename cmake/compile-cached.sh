#!/bin/sh
# Runs a compiler, or copies its cached output for the same sources. nvcc and clang take minutes for
# our kernels, and ccache handles neither PTX, nor fatbins, nor OpenCL C. If CACHE is an empty
# string, nothing is cached.
#
#   compile-cached.sh CACHE OUTPUT COMPILER PHASE ARGUMENT...
#
# PHASE holds options such as "-fatbin" or "-S -emit-llvm".
# shellcheck disable=SC2086 # a phase may be several options
set -eu
cache=$1 output=$2 compiler=$3 phase=$4
shift 4
[ -n "$cache" ] || exec "$compiler" $phase "$@" -o "$output"

# The key covers the compiler, its options and the content of every file that it reads. It has no absolute path,
# so that all clones share the cache.
rule=$("$compiler" -M "$@")
contents=$(printf '%s\n' "$rule" | sed '1s/^[^:]*://; s/\\$//' | xargs sha256sum)
key=$({
    "$compiler" --version
    printf '%s\n' "$phase" "$@" "${NVCC_PREPEND_FLAGS:-}" "${NVCC_APPEND_FLAGS:-}" | grep -v '^/'
    printf '%s\n' "$contents" | cut -c 1-64
} | sha256sum | cut -c 1-64)

kept=$cache/kernels/$key
if [ -f "$kept" ]; then
    echo kernel_hit >>"${CCACHE_STATSLOG:-/dev/null}"
    touch -c "$kept" || true # only what is no longer used expires
    exec cp "$kept" "$output"
fi
echo kernel_miss >>"${CCACHE_STATSLOG:-/dev/null}"
"$compiler" $phase "$@" -o "$output"
# Failing to write the cache is not an error, since it only slows down the next build.
{ mkdir -p "$cache/kernels" && cp "$output" "$kept.$$" && mv "$kept.$$" "$kept"; } || rm -f "$kept.$$" || true
find "$cache/kernels" -type f -mtime +14 -delete || true
