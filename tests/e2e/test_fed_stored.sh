#!/bin/sh
# A broker loads a stored GRPO job that its buyer had stopped early. The job must end at that step,
# although the buyer is no longer connected.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
tar -C "$dir" --no-same-owner -xJf "$(dirname "$0")/../stored/store13-ended.txz"
alone=$(cat "$dir/params")
broker_start --segments auto
job=$(ask status --json | text_field job)
[ "$(job_text state)" = running ] || fail "the stored job does not run"
worker_start house
job_wait
same_params "the job that stopped early"
