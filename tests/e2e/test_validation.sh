#!/bin/sh
# A validation file travels with its job: the market evaluates on it as `train` does.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"

# The file has more samples than an evaluation reads, so they are drawn by the seed.
job_write job 12 2 0
seq 1000 1400 >"$dir/held.txt"
sed -i 's/"validation": 0.1/"validation": "held.txt"/' "$dir/job.json"
train_alone job

broker_start
worker_start house
worker_start a
job_submit job
job_wait
same_params "a job with a validation file"
last_loss() { sed -n 's/.*"loss_validation":\([0-9.]*\).*/\1/p' "$dir/$1/log.jsonl" | tail -n 1; }
loss=$(last_loss alone-job)
[ "${loss:-none}" = "$(last_loss fetched)" ] || fail "the validation loss is not $loss, as alone"
say "ok: the validation loss of the job alone"
