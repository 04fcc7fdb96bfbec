#!/bin/sh
# When a job's step count goes back because a worker died in the middle of a segment, every view of
# the job must say why.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
/sbin/ldconfig -p | grep -q libmicrohttpd || { say "skipped: there is no libmicrohttpd"; exit 77; }
market_open "$1"

# Suspends the worker at a moment when it has reported steps whose weights the broker does not have
# yet. Earlier steps must be stored, since fetch refuses untrained weights.
stopped_ahead() {
    kill -STOP "$(pid_of "$1")"
    status=$(ask status "$job" --json)
    shown=$(echo "$status" | number_field step)
    stored=$(echo "$status" | sed -n 's/.*computing; the weights of step \([0-9]*\) are stored.*/\1/p')
    [ "${stored:-0}" -eq 0 ] || [ "$shown" -le "$stored" ] || ! grep -q "\"step\":$shown," "$dir/watch.log" || return 0
    kill -CONT "$(pid_of "$1")"
    return 1
}

why='because a segment is void (its worker'
job_write job 100000 2 0
broker_start --segments always --http 127.0.0.1:0
page=$(text_field page <"$dir/broker.log")
worker_start house --no-segments
worker_start a
job_submit job
start watch status "$job" --wait --json --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/requester.key"
until_true stopped_ahead a
ask fetch "$job" --out "$dir/behind" 2>&1 | grep -q "are the latest that its workers have uploaded" || fail "fetch does not say why it is behind"
finish KILL a

until_true grep -q "warning: the job is at step [0-9]*: it went back from step [0-9]*, $why" "$dir/watch.log"
until_true grep -q "^{\"event\":\"step\".*\"setback\":\"it went back from step [0-9]*, $why" "$dir/watch.log"
start late status "$job" --wait --json --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/requester.key"
until_true grep -q "warning: .*$why" "$dir/late.log"
ask status "$job" --json | text_field setback | grep -q "$why" || fail "the record has no reason"
ask status "$job" | grep -q "$why" || fail "status says: $(ask status "$job")"
ask explain "$job" | grep -q "$why" || fail "explain says: $(ask explain "$job")"
page_get broker "${page}v1/jobs" | grep -q "\"setback\":\"it went back from step [0-9]*, $why" || fail "the page has: $(page_get broker "${page}v1/jobs")"
say "ok: $(grep 'went back' "$dir/watch.log")"

worker_start b
made_up() { ! job_says "$why"; }
until_true made_up
job_at "$shown" || fail "the reason is gone before the steps are made up for"

until_true stopped_ahead b
ask cancel "$job" 2>&1 | grep -q "$why\|are still on a worker" || fail "cancel does not say what is missing"
until_true job_says "$why"
until_true grep -q "the job is cancelled after step" "$dir/watch.log"
finish TERM broker
broker_start --segments always
[ "$(ask status "$job" | grep -o "$why" | wc -l)" -eq 1 ] || fail "after a restart: $(ask status "$job")"
