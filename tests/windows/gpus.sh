#!/bin/sh
# On Windows a job must give the same hash as on Linux, both through the fake NVIDIA driver and
# through OpenCL, which Wine passes on to PoCL.
#
#   gpus.sh ZIP LINUX-PROGRAM opencl|FOLDER-OF-THE-FAKE-DRIVER
set -eu
# shellcheck source=tests/windows/lib.sh
. tests/windows/lib.sh
job_write job 4

same_hash() { # DEVICE
    rm -rf cpu gpu
    [ "$(params job.json gpu --device "$1")" = "$(on_linux params job.json cpu --device cpu)" ] ||
        fail "$1 ends in other weights than Linux's CPU"
}

if [ "$3" = opencl ]; then
    unset OCL_ICD_VENDORS
    expect 0 '^opencl:0' devices --no-test
    same_hash opencl:0
    exit 0
fi

export GM_FAKE_CUDA_CAPABILITY=89
unset CUDA_VISIBLE_DEVICES
cuda_kernels_need

# The driver's DLL must not be loaded from the current folder or the PATH, where anybody may have
# put it.
cp "$3"/*.dll .
WINEPATH=$(windows_path "$PWD")
export WINEPATH
expect 0 'no nvcuda.dll was found' devices --no-test

mv ./*.dll "$unpacked/"
expect 0 '^cuda:0' devices --no-test
same_hash cuda:0
sed -i 's,"name": "job",&\, "profile": "tensor24/2",' job.json
same_hash cuda:0
expect 0 'these cases have passed' selftest --report report.json --only relu
grep driver report.json
