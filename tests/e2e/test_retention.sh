#!/bin/sh
# No other user can read a copy of a dataset, and a worker keeps one only while a job needs it.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
umask 022

is_closed() { [ "$(stat -c %a "$dir/$1")" = 700 ] || fail "other users can read $1"; }
has_data() { [ -n "$(ls "$dir/$1/blobs")" ]; }
has_none() { ! has_data "$1"; }
has_notes() { [ -s "$dir/$1/last-use" ]; }

# The stored folders of earlier releases are open like these.
mkdir -p "$dir/broker/blobs" "$dir/house/blobs" "$dir/backup"
job_write endless 1000000 1 0
job_write short 2 1 0
# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start house
job_submit endless
endless=$job
until_true job_at 1
"$gradmill" broker backup "$dir/broker" "$dir/backup" >/dev/null || fail "no backup"
for folder in broker/blobs house/blobs backup; do is_closed $folder; done
say "ok: the folders are closed"

# A worker asks about all its datasets when it exits, so these answers need no wait.
job_submit short
job_wait
finish TERM house
has_data house || fail "the end of one job has cost another its dataset"
has_notes house || fail "the worker has not noted what it holds"
say "ok: a running job's data stays"

worker_start house
ask cancel "$endless" >/dev/null || fail "the job was not cancelled"
until_true has_none house
runs house || fail "the worker has ended"
say "ok: a running worker deletes the data of a job that has ended"

job_submit short
job_wait
finish TERM house
has_none house || fail "a worker that exits leaves the data of a finished job behind"
say "ok: so does one that exits"

worker_start house
job_submit endless
until_true job_at 1
finish TERM house
operate members add "$dir/requester.key.pub" >/dev/null 2>&1 || fail "the buyer is no member"
finish TERM broker
broker_start --closed --segments always
worker_start house --no-segments
key_make guest
operate members add "$dir/guest.key.pub" --name guest --vouch >/dev/null 2>&1 || fail "the guest is no member"
worker_start guest
until_true has_data guest
operate members remove guest >/dev/null 2>&1 || fail "the guest is not removed"
wait "$(pid_of guest)" && fail "a removed worker has ended well"
rm "$dir/guest.pid"
has_none guest || fail "a removed worker keeps the data of a running job"
say "ok: so does one that is removed"
