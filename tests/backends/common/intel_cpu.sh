#!/bin/sh
# Runs the conformance suite on Intel's OpenCL runtime for CPUs, as a second compiler beside PoCL's.
# That runtime does not advertise CL_FP_FMA, so this also shows that a device is accepted by our
# start-up test, and not by such flags.
#
#   intel_cpu.sh GRADMILL
set -eu
runtime=$PWD/build-intel/lib
[ -f "$runtime/libintelocl.so" ] || { echo "Intel's runtime is missing: scripts/install-deps --all-tests"; exit 77; }
# Intel's runtime ships its own ICD loader, which reads different variables than Debian's.
export OCL_ICD_VENDORS=/dev/null OCL_ICD_FILENAMES="$runtime/libintelocl.so" LD_LIBRARY_PATH="$runtime"

listed=$("$1" devices --json | grep '"backend":"opencl"')
echo "$listed"
echo "$listed" | grep -q '"driver":"Intel(R) OpenCL.*"profiles":\["exact-f32/1"'
for level in vector gpu; do
    "$1" selftest --device opencl --level $level --profile exact-f32/1
done
"$1" selftest --device opencl --profile tensor24/2
said=$("$1" selftest --device opencl --level gpu --profile int8/1)
echo "$said"
! echo "$said" | grep -q 'its dot products failed'
