#!/bin/sh
# Workers on the fake CUDA driver (tests/backends/cuda/fake) must give the same weights as local training on
# the CPU. This is tested in shards, where a trusted CPU recomputes every result, and in segments on
# tensor cores.
#
#   test_cuda.sh GRADMILL FAKE-DRIVER
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
export spot_checks=yes
export LD_LIBRARY_PATH="${2%/*}" OCL_ICD_VENDORS=/dev/null
unset CUDA_VISIBLE_DEVICES
if "$gradmill" devices --no-test | grep -q 'built without CUDA kernels'; then
    say "skipped: gradmill was built without CUDA kernels"
    exit 77
fi

gpu_judged() {
    [ "$(job_number rejected)" -eq 0 ] || fail "$story: an honest result was rejected"
    has_tokens "$story" verdict 2
}

gpu_trains() { # JOB BROKER-OPTIONS...
    story=$1
    shift
    train_alone "$story"
    broker_start "$@"
    worker_start house --no-segments
    worker_start "$story" --device cuda:0 --json
    until_true worker_ready "$story"
    job_until "$story" gpu_judged
    for name in "$story" house broker; do
        finish TERM "$name"
    done
    grep -q 'cuda:0' "$dir/$story.log" || fail "$story: the worker has another device"
    grep -q 'worker: [1-9][0-9]* tasks* accepted' "$dir/$story.log" || fail "$story: nothing of the GPU was accepted"
    rm -rf "$dir/broker"
}

job_write shards 6 4 1.0
gpu_trains shards --segments never

job_write segments 8 2 0
sed -i 's|exact-f32/1|tensor24/2|' "$dir/segments.json"
export GM_FAKE_CUDA_CAPABILITY=89
gpu_trains segments --segments always
