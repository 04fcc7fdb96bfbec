#!/bin/sh
# The stored jobs of models exported from PyTorch must give the same hashes and metrics on another
# backend as on the CPU.
#
#   exported_backend.sh GRADMILL opencl
#   exported_backend.sh GRADMILL cuda FOLDER-OF-THE-FAKE-DRIVER
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
if [ "$2" = cuda ]; then
    export LD_LIBRARY_PATH="$3"
    unset CUDA_VISIBLE_DEVICES
    cuda_kernels_need
elif ! "$gradmill" devices --no-test --json | grep -q '"backend":"opencl"'; then
    echo "SKIPPED: no OpenCL device (Debian: pocl-opencl-icd)"
    exit 77
fi

for name in tagger regressor; do
    job=$sources/tests/training/model/exported/$name/job.json
    for backend in cpu "$2"; do
        params "$job" "$name-$backend" --backend "$backend" --set train.shards=2 >"$backend.txt"
        expect 0 '"verdict"' eval "$name-$backend" "$job" --backend "$backend" --json --out "$name-$backend.jsonl"
    done
    cmp cpu.txt "$2.txt" || fail "$name has another hash on $2"
    cmp "$name-cpu.jsonl" "$name-$2.jsonl" || fail "$name has other figures on $2"
done
