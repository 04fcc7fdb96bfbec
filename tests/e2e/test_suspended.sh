#!/bin/sh
# A broker without prices is suspended for longer than its workers' heartbeat timeout, and its job
# is then cancelled. No step may be lost.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

is_ahead() {
    status=$(ask status "$job" --json)
    shown=$(echo "$status" | number_field step)
    stored=$(echo "$status" | sed -n 's/.*computing; the weights of step \([0-9]*\) are stored.*/\1/p')
    [ -n "$stored" ] && [ "$shown" -gt "$stored" ]
}

has_fetched() {
    rm -rf "$dir/fetched"
    [ "$(ask fetch "$job" --out "$dir/fetched" --json | number_field step)" -ge "$shown" ]
}

job_write job 100000 2 0
broker_start --segments always --heartbeat 2s
worker_start house --no-segments
worker_start a
job_submit job
until_true is_ahead
kill -STOP "$(pid_of broker)"
sleep "${GM_E2E_SLEEP_S:-15}"
kill -CONT "$(pid_of broker)"
until_true grep -q 'the broker was suspended for' "$dir/broker.log"
until_true job_at $((shown + 1))
until_true is_ahead
! grep 'is void\|clock jumped' "$dir/broker.log" || fail "the suspension has cost the worker something"

ask cancel "$job" >/dev/null || fail "the job cannot be cancelled"
until_true has_fetched
say "ok: step $shown is kept"
