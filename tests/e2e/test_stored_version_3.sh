#!/bin/sh
# The stored job that tests/stored/make_version_3 wrote must still give its known hash and
# validation losses, both as a resumed run and as a job that changes brokers twice while evaluations
# of earlier steps are pending.
# shellcheck disable=SC1091,SC2154,SC2119 # what market.sh sets
. "$(dirname "$0")/market.sh"
market_open "$1"
mode_choose "${2:-}"
alone=743fac0bd302c01b0327a9e8427e1a2d843910170973feb86aa7338ddaa574dc

same_validation() {
    grep loss_validation "$dir/$1/log.jsonl" | diff "$dir/validation.txt" - || fail "$1 has other validation losses"
}
job_take_over() {
    job=$(ask submit --state "$dir/$1" --json | text_field job)
    [ -n "$job" ] || fail "$1 was not taken over"
}

tar -xJf "$(dirname "$0")/../stored/version3.txz" -C "$dir" --no-same-owner
"$gradmill" train "$dir/job.json" --out "$dir/run" --resume --threads 1 --json >"$dir/run.log" 2>&1
grep -q 'resuming after step' "$dir/run.log" || fail "the stopped run did not resume"
[ "$(text_field params <"$dir/run.log")" = $alone ] || fail "the stopped run ends in other weights"
same_validation run

# No worker is connected, so the evaluations are still pending after the broker's crash and when the
# job moves again.
broker_start
job_take_over moving
finish KILL broker
broker_start
ask fetch "$job" --state --out "$dir/again" >/dev/null || fail "the job was not taken"
ask cancel "$job" >/dev/null || fail "the job was not cancelled"

job_take_over again
worker_start house
worker_start a
job_wait
same_params "a job that moved with pending evaluations"
same_validation fetched
