#!/bin/sh
# Follows docs/guides/rent-out-a-gpu.md on the CPU, at a broker with a paid job: the provider earns credits, and
# its receipts prove the work.
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh
reader_open "$1"
job_write job 100000 2 0 # outlasts the guide
broker_start --price 1000
worker_start house
paid_job_submit
export XDG_CONFIG_HOME="$dir/config"

reader_follow rent-out-a-gpu.md -e "s,KEY at tcp://HOST:7700,$(key_hex broker) at $address," \
    -e '/^gradmill top/i until_true has_earned worker.key.pub'

reader_saw '^state .*paused'
reader_saw "^$(sed -n '/^[0-9a-f]\{64\}/p' worker.key.pub)" # the account is the provider's
gradmill verify gradmill-worker/receipts --json | grep -q '"received":true' || fail "the receipts prove no result"
