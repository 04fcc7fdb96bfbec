#!/bin/sh
# A pool trains an adapter on two GPUs of the fake CUDA driver. A third party with an empty home
# folder and no network then recomputes it, on the CPU and through OpenCL.
#
#   test_provenance_devices.sh GRADMILL FAKE-DRIVER
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
driver=$(realpath "${2%/*}")
market_open "$(realpath "$1")"
cd "$dir" || exit 1
"$gradmill" devices --no-test >devices.txt
if LD_LIBRARY_PATH=$driver "$gradmill" devices --no-test | grep -q 'without CUDA kernels' ||
    ! grep -q '^opencl:0' devices.txt || ! unshare --net true; then
    say "skipped: this needs CUDA kernels, an OpenCL device and a network namespace"
    exit 77
fi
opencl_cache=${POCL_CACHE_DIR:-$dir/pocl}
export XDG_CONFIG_HOME="$dir/buyer" XDG_CACHE_HOME="$dir/buyer"
unset CUDA_VISIBLE_DEVICES

job_write base 1 1 0
train_alone base
job_write job 6 2 0
sed -i 's|"model": {[^}]*}|"model": { "base": "alone-base" }, "adapter": { "rank": 2 }|' job.json

start up up --listen "$address" --segments always
until_true grep -q 'gradmill submit' up.log
line=$(grep ' invitation .* gradmill worker' up.log | tail -n 1 | cut -d "'" -f 2)
LD_LIBRARY_PATH=$driver OCL_ICD_VENDORS=/dev/null GM_FAKE_CUDA_DEVICES=2 GM_FAKE_CUDA_ALIKE=1 \
    GM_FAKE_CUDA_CAPABILITY=61 GRADMILL_JOIN=$line XDG_CONFIG_HOME=$dir/provider \
    "$gradmill" worker --device cuda:0,cuda:1 --dir gpus --json >gpus.log 2>&1 &
echo $! >gpus.pid
until_true worker_ready gpus
has_group() { [ "$("$gradmill" offers --json | grep -c '"group_devices":2')" -eq 2 ]; }
until_true has_group
# Resubmit until the GPUs get the job, since the pool's own worker may get it instead.
until grep -q 'the segment runs on 2 devices' gpus.log; do
    ! late || fail "the GPUs never took part"
    rm -rf model
    "$gradmill" submit job.json --out model >submit.log 2>&1 || fail "submit ended with $?"
done
finish TERM gpus
finish TERM up

for device in cpu opencl:0; do
    rm -rf home
    mkdir home
    unshare --net env -u XDG_CONFIG_HOME -u XDG_CACHE_HOME HOME="$dir/home" POCL_CACHE_DIR="$opencl_cache" \
        "$gradmill" verify model --base alone-base --data text.txt --replay all --device $device \
        >verdict.txt 2>replay.log || fail "the replay on $device ended with $?"
    grep -q '^Reproduced' verdict.txt || fail "$device: $(cat verdict.txt)"
    say "ok: $(grep ' parameters in ' replay.log)"
done
