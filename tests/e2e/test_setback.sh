#!/bin/sh
# When a job's progress goes back, because the worker of a segment dies, every view of it says why.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
/sbin/ldconfig -p | grep -q libmicrohttpd || { say "skipped: there is no libmicrohttpd"; exit 77; }
market_open "$1"

# The worker is stopped, and the broker has been told of steps whose state it lacks.
stopped_ahead() {
    kill -STOP "$(pid_of a)"
    status=$(ask status "$job" --json)
    shown=$(echo "$status" | number_field step)
    stored=$(echo "$status" | sed -n 's/.*computing; the weights of step \([0-9]*\) are stored.*/\1/p')
    [ -z "$stored" ] || [ "$shown" -le "$stored" ] || ! grep -q "\"step\":$shown," "$dir/watch.log" || return 0
    kill -CONT "$(pid_of a)"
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
until_true stopped_ahead
finish KILL a

until_true grep -q "warning: the job went back from step [0-9]* to [0-9]*, $why" "$dir/watch.log"
ask status "$job" | grep -q "$why" || fail "status says: $(ask status "$job")"
ask explain "$job" | grep -q "$why" || fail "explain says: $(ask explain "$job")"
curl -s "${page}v1/jobs" | grep -q '"setback":"a segment is void' || fail "the page has: $(curl -s "${page}v1/jobs")"
say "ok: $(grep 'went back' "$dir/watch.log")"

worker_start b
made_up() { ! job_says "$why"; }
until_true made_up
job_at "$shown" || fail "the reason is gone before the steps are made up for"
