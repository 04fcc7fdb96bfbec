#!/bin/sh
# The conformance suite on Intel's OpenCL runtime for CPUs, a second compiler beside PoCL's. It does not
# advertise CL_FP_FMA, so this also shows that the start-up test decides about a device, and no flag.
#
#   intel_cpu.sh GRADMILL
set -eu
runtime=$PWD/build-intel/lib
[ -f "$runtime/libintelocl.so" ] || { echo "Intel's runtime is missing: scripts/install-deps --all-tests"; exit 77; }
# The folder brings a loader of its own, which reads other variables than Debian's.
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
! echo "$said" | grep -q 'without its dot products'
