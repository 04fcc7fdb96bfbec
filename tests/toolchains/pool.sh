#!/bin/sh
# Checks that one build's broker and worker finish a job in shards and in segments. A reference
# build replays their results, and must give the same hash in local training.
#
#   pool.sh GRADMILL REFERENCE DEVICE
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
market_open "$2"
job_write job 12 2 0.5
train_alone job

for segments in never always; do
    gradmill=$1
    # shellcheck disable=SC2119 # the defaults
    broker_start
    worker_start $segments --device "$3" --json
    until_true worker_ready $segments
    gradmill=$2
    worker_start house --no-segments
    gradmill=$1
    job_until job has_tokens $segments verdict
    [ "$(job_number rejected)" -eq 0 ] || fail "an honest result was rejected"
    ! grep 'wrong result' "$dir/$segments.log" || fail "the worker has found its own result wrong"
    for name in $segments house broker; do
        finish TERM "$name"
    done
    rm -rf "$dir/broker"
done
