#!/bin/sh
# Follows docs/guides/rent-out-a-gpu.md on the CPU, at a broker with a paid job. The provider must
# earn credits, and its receipts must prove the work. With the argument "brief", the stress test
# takes a second instead of two minutes.
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh
# shellcheck source=tests/features/service/lib.sh
. tests/features/service/lib.sh
reader_open "$1"
job_write job 100000 2 0 # outlasts the guide
broker_start --price 1000000
worker_start house
operate credit "$dir/requester.key.pub" 10000 >/dev/null || fail "the buyer got no credits"
ask submit "$dir/job.json" --budget 10000 >/dev/null || fail "no job was submitted"
service_manager_start
folder=$HOME/.local/state/gradmill

reader_follow rent-out-a-gpu.md -e "s,KEY at tcp://HOST:7700\",$(key_hex broker) at $address\"${2:+ --test-for 1s}," \
    -e "/^gradmill top/i until_true has_earned $folder/worker.key.pub"

reader_saw 'per hour'
reader_saw '^state .*paused'
reader_saw "^$(sed -n '/^[0-9a-f]\{64\}/p' "$folder/worker.key.pub")" # the account is the provider's
! service_do is-active >/dev/null || fail "the service still runs"
gradmill verify "$folder/receipts" --json | grep -q '"received":true' || fail "the receipts prove no result"
