#!/bin/sh
# When several machines share one key, the operator sees the state of each, and a buyer sees why a
# job makes no progress.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
listed() { operate status | grep -q -e "$1"; }
job_write job 1000000 1 0
segments=always
broker_start --segment-time 1h
worker_start house --no-segments
worker_start desk --label desk-1
operate members add "$dir/desk.key.pub" --role worker || fail "no member"
cp "$dir/desk.key" "$dir/night.key"
cp "$dir/desk.key.pub" "$dir/night.key.pub"
worker_start night --label night-1 --slot 1 --schedule "$(LC_ALL=C date -d '3 days' +%a) 01:00-02:00"
until_true listed 'machine "night-1" is off-hours (outside its hours'
until_true listed 'machine "desk-1" is idle'
until_true eval "operate members | grep -q desk-1"

job_submit job
until_true eval "ask status $job | grep -q 'in segments: computing'"
"$gradmill" pause --dir "$dir/desk" || fail "no pause"
until_true listed 'machine "desk-1" is paused (paused by its owner)'
! ask status "$job" | grep 'computing' || fail "the job of a paused device is said to compute"
ask offers | grep 'no devices' || fail "a paused device is on offer"
"$gradmill" top --dir "$dir/desk" --json | grep -q '"activity":"paused"' || fail "top disagrees"

kill "$(pid_of night)"
until_true listed 'machine "night-1" is gone'
! listed 'left 20' || fail "a key with a paused machine is said to have left"
