#!/bin/sh
# A worker with an established reputation reports NaN for a segment of steps. A trusted worker that
# takes only single shards must decide whether that is true.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
. "$(dirname "$0")/market.sh"
market_open "$1"
job_write job 40 1 0
broker_start --segments always --audit-samples 0 # without audits, every key is established
worker_start house --no-segments
worker_start a

code=0
start real submit "$dir/job.json" --wait --set train.optimizer.lr=100 --set train.optimizer.weight_decay=1 \
    --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/requester.key"
until_true grep -q diverged "$dir/real.log"
wait "$(pid_of real)" || code=$?
[ $code -eq 8 ] || fail "a real NaN ended with $code"
code=0
ask recheck job --wait || code=$?
[ $code -eq 8 ] || fail "its recheck ended with $code"
