#!/bin/sh
# A worker's identical GPUs share one segment of steps, and must give the same weights as a single
# device. The test uses four devices of the fake CUDA driver, or else two of PoCL. Cheating on the
# second device is proven, and a device that fails costs only one step.
#
#   test_groups.sh GRADMILL [FAKE-DRIVER]
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
export spot_checks=yes
if [ $# -gt 1 ]; then
    export LD_LIBRARY_PATH="${2%/*}" OCL_ICD_VENDORS=/dev/null
    export GM_FAKE_CUDA_DEVICES=4 GM_FAKE_CUDA_ALIKE=1 GM_FAKE_CUDA_CAPABILITY=61 GM_FAKE_CUDA_ORDER=lazy
    unset CUDA_VISIBLE_DEVICES
    count=$(trials 4 2 2) # each start-up test takes seconds
    steps=40 shard_samples=1 devices=$(seq -s , -f cuda:%g 0 $((count - 1)))
else
    export POCL_DEVICES="pthread pthread"
    # On a fast CPU, the broker would not share smaller shards, since copying them takes longer.
    count=2 steps=300 shard_samples=16 devices=opencl:0,opencl:1
fi
"$gradmill" devices --no-test >"$dir/devices.txt"
if ! grep -q "^${devices##*,}" "$dir/devices.txt" || { [ $# -gt 1 ] && grep -q 'without CUDA kernels' "$dir/devices.txt"; }; then
    say "skipped: $devices cannot be used"
    exit 77
fi

is_offered() { [ "$(ask offers --json | grep "$(key_hex "$1")" | grep -c "\"group_devices\":$count")" -eq "$count" ]; }

group_start() { # NAME OPTIONS...
    group=$1
    shift
    worker_start "$group" --device "$devices" --json "$@"
    until_true worker_ready "$group"
    until_true is_offered "$group"
}

logged() { grep -q -e "$2" "$dir/$1.log"; }

# Use a LoRA job, so that the devices share a base model.
job_write base 1 1 0
train_alone base
job_write job 7 8 0
sed -i 's|"model": {[^}]*}|"model": { "base": "alone-base" }, "adapter": { "rank": 2 }|' "$dir/job.json"
train_alone job
broker_start --segments always --segment-time 1m
worker_start house --no-segments

# A new worker's first segment has four steps. In its second, fault injection makes all devices but
# the first fail.
group_start honest --lie card,after=1
ask submit "$dir/job.json" --dry-run --set train.shards=1 | grep -q "1 of a worker's $count equal devices; \"shards\": $count" ||
    fail "the quote does not say how to use the group"
ask submit "$dir/job.json" --dry-run --json | grep -q "\"group_devices\":$count" || fail "the quote counts on no group"
job_until job logged honest 'leaves the segment .*--lie card'
logged honest "the segment runs on $count devices" || fail "no segment ran on all devices"
! logged honest 'the lease is over\|the broker says\|wrong result' || fail "a lost device has cost a segment"
[ "$(trials all few few)" = all ] || exit 0
until_true logged honest 'the device is there again'
worker_leave honest

# A second job, with DiLoCo, takes a device out of a running group of devices, and its replicas
# share the others. Pausing the worker stops them all.
diloco_write rounds 8 2 4
sed -i 's/"shards": 2/"shards": 4/' "$dir/rounds.json"
train_alone rounds
rounds_alone=$alone
job_write long "$steps" 4 0 4
train_alone long
group_start busy
job_submit long
long_job=$job long_alone=$alone alone=$rounds_alone
until_true logged busy "the segment runs on $count devices"
job_until rounds true
workers_tell pause busy
workers_tell resume busy
job=$long_job alone=$long_alone
job_wait
rm -rf "$dir/fetched"
same_params "a group that gave devices back"
! logged busy 'leaves the segment\|wrong result' || fail "a device that was needed elsewhere counts as failed"

# The devices also share the sampling of a GRPO job, whose answers must match the recorded rollouts.
cp -r "$(dirname "$0")/../stored/rollouts1" "$dir/fed"
sed -i 's/"batch": 64,/& "shards": 4,/; s/"tokens": 3/&, "record": "rollouts.jsonl"/' "$dir/fed/job.json"
mkdir "$dir/alone-fed"
train_alone fed/job
before=$(grep -c "runs on $count devices" "$dir/busy.log")
fed_on_all() {
    sleep 2 # A device is not lent for this long after a segment of its own.
    rm -rf "$dir/fetched" "$dir/feeder"
    job=$(ask submit "$dir/fed/job.json" --out "$dir/feeder" --json | text_field job)
    same_params "a fed job"
    [ "$(grep -c "runs on $count devices" "$dir/busy.log")" -gt "$before" ]
}
until_true fed_on_all
! logged busy 'leaves the segment' || fail "a device has failed to sample"
worker_leave busy

# Saving after every step makes each step a separately audited segment. Sooner or later an audit
# picks the second shard, which is forged.
job_write forged 100 "$count" 0 $((count * shard_samples))
sed -i 's/"seed": 3,/& "save_every": 1,/' "$dir/forged.json"
train_alone forged
# A liar may be caught at its first step, before it has borrowed a device. Another one then tries.
liars=0
group_is_banned() {
    [ "$liars" -eq 0 ] || ask cancel "$job" >/dev/null
    liars=$((liars + 1))
    group_start "liar$liars" --lie shard
    job_submit forged
    until_true logged broker "key $(key_hex "liar$liars") is banned"
    logged "liar$liars" "the segment runs on $count devices"
}
until group_is_banned; do
    [ "$liars" -lt 8 ] || fail "no liar has used a group"
done
worker_start cpu
job_wait
rm -rf "$dir/fetched"
same_params "a lie on the second device"
