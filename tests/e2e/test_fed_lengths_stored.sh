#!/bin/sh
# A broker resumes a GRPO job with length classes from a stored database. The job must cost the same
# as it would without the interruption.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
stored=$(dirname "$0")/../stored
cp "$stored"/rollouts3/* "$dir/"
tar -C "$dir" --no-same-owner -xJf "$stored/store13-lengths.txz"
alone=$(cat "$dir/params")

feed() { # FOLDER
    job=$(ask submit "$dir/job.json" --set objective.record=rollouts.jsonl --set verify.replicate=1 --out "$dir/$1" \
        --budget 100 --json 2>"$dir/$1.log" | text_field job)
    [ -n "$job" ] || fail "the job was not fed to its end"
}

broker_start --segments auto --price 1000000
stored_job=$(ask status --json | text_field job)
worker_start house --no-segments
worker_start a
worker_start b
feed twins
[ "$job" = "$stored_job" ] || fail "the stored job was not continued"
same_params "the stored job"
[ "$(job_number single_steps)" = 0 ] || fail "a step had no twin"
ask verify "$job" >/dev/null 2>&1 || fail "verify ended with $?"
cost=$(job_text cost)

# Compare with a fresh job's cost, with a tolerance because each segment's pay is rounded.
feed fresh
awk "BEGIN { exit !($cost > 0 && ($cost - $(job_text cost)) ^ 2 < 1e-12) }" || fail "it cost $cost, and a new one $(job_text cost)"
