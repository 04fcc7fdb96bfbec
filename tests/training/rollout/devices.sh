#!/bin/sh
# devices.sh GRADMILL TEST_DECODE BACKEND [FAKE-FOLDER]: tests decoding and GRPO on OpenCL or CUDA.
# FAKE-FOLDER holds the fake CUDA driver.
set -eu
[ -z "${4:-}" ] || export LD_LIBRARY_PATH="$4"
unset CUDA_VISIBLE_DEVICES
if ! "$1" devices --json | grep -q "\"$3:0\""; then
    echo "SKIPPED: there is no device $3:0"
    exit 77
fi
sh tests/training/rollout/record.sh "$1" "$3:0"
GM_TEST_BACKEND=$3 "$2" --filter 'decode/*' --timeout 1500
