#!/bin/sh
# A working OpenCL device must pass all of `selftest --report`: report_opencl.sh GRADMILL
set -eu
. tests/cli/lib.sh
if ! "$gradmill" devices --no-test | grep -q '^opencl:0'; then
    echo "SKIPPED: there is no OpenCL device"
    exit 77
fi
expect 0 'all kernels have passed' selftest --report report.json --device opencl
[ "$(grep -c '"verdict": "passed"' report.json)" -gt 100 ] || fail "too few kernels have a verdict"
grep -q '"launches"' report.json || fail "no kernel was timed"
