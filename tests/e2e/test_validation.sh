#!/bin/sh
# A validation file is uploaded with its job, and the broker's workers must evaluate on it exactly
# as `train` does.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"

# The file has more samples than an evaluation reads, so the job's seed draws a subset.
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

# The last step of this job makes the weights overflow. That fails `train`, but at a broker a NaN in
# an evaluation does not fail the job.
job_text text | grep -q NaN && fail "a warning without a cause"
job_write wild 3 2 0
sed -i 's/"adamw", "lr": 1e-2/"sgd", "lr": 100, "weight_decay": 10/; s/"clip_norm": 1.0/"clip_norm": 0/' "$dir/wild.json"
ask submit "$dir/wild.json" --wait --json >/dev/null 2>"$dir/waited.txt" || fail "the job is not done: $(cat "$dir/waited.txt")"
ask status wild >"$dir/status.txt" || fail "status ended with $?"
ask fetch wild --out "$dir/wild" >/dev/null 2>"$dir/fetch.txt" || fail "fetch ended with $?"
for said in waited status fetch; do
    grep -q 'NaN or infinite' "$dir/$said.txt" || fail "no warning: $(cat "$dir/$said.txt")"
done
