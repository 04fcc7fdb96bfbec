#!/bin/sh
# Runs three brokers on one PostgreSQL and a shared folder, or a bucket ($with_bucket). Two are
# active, each with a partition ("desk") and a job of its own, and the third takes over when one is
# killed. Credits deposited in one partition pay for work in the other. The weights must match those
# of local training.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
# shellcheck source=tests/roles/broker/postgres_server.sh
. "$(dirname "$0")/../roles/broker/postgres_server.sh"
market_open "$1"
# shellcheck source=tests/foundations/s3/server.sh
. "$(dirname "$0")/../foundations/s3/server.sh"
trap 'result=$?; postgres_stop immediate; bucket_stop; (exit $result); market_close' EXIT
with_bucket=${with_bucket:-}
[ -z "$with_bucket" ] || bucket_start "$dir"
postgres_start "$dir"

steps=60
job_write even $steps 2 0.2 128
job_write odd $steps 4 0.2 128
train_alone odd
alone_odd=$alone
train_alone even
alone_even=$alone

addresses=$address
ports=$port
for _ in two three; do
    port=$((port + 2))
    while port_taken "$port"; do
        port=$((port + 2))
    done
    addresses=$addresses,tcp://127.0.0.1:$port
    ports="$ports $port"
done
address=$addresses
key_make second

desk_start() { # NAME PORT
    name=$1
    listen=tcp://127.0.0.1:$2
    if [ -n "$with_bucket" ]; then
        set -- --dir "$dir/broker-$name" --blobs "$bucket_url" # a disk of its own
    else
        set -- --dir "$dir/broker" --log "$dir/$name-log"
    fi
    : >"$dir/$name.log"
    start "$name" broker --open --listen "$listen" --segments "$segments" --key "$dir/broker.key" --house "$dir/house.key.pub" \
        --house "$dir/second.key.pub" --heartbeat 400ms --price 1 --json --store "$postgres_url" --desks 2 --standby \
        --others "$addresses" "$@"
}

# shellcheck disable=SC2086 # three words
set -- $ports
desk_start one "$1"
until_true grep -q '"event":"ready"' "$dir/one.log"
desk_start two "$2"
until_true grep -q '"event":"ready"' "$dir/two.log"
desk_start three "$3"
until_true grep -q 'standby: .*in use by another broker' "$dir/three.log"
grep -q 'serving partition 1 of 2' "$dir/one.log" || fail "the first is not at desk 1"
grep -q 'serving partition 2 of 2' "$dir/two.log" || fail "the second is not at desk 2"
until_true grep -q 'a broker serves partition 2' "$dir/one.log"
for name in house second a b c; do
    worker_start $name
done

operate credit "$dir/requester.key.pub" 1000 --json >/dev/null || fail "no credits"
even=$(ask submit "$dir/even.json" --budget 600 --json | text_field job)
odd=$(ask submit "$dir/odd.json" --budget 400 --json | text_field job)
[ -n "$even" ] || fail "no job was submitted"
[ -n "$odd" ] || fail "no second job was submitted"
grep -q 'job even: ' "$dir/one.log" || fail "the first job is not at the first desk"
grep -q 'job odd: ' "$dir/two.log" || fail "the second job is not at the second desk"
[ "$(ask status --json | wc -l)" -eq 2 ] || fail "status does not show both jobs"
say "ok: two jobs at two desks, paid out of one account"

job=$odd
until_true job_at 5
finish KILL two
until_true grep -q 'serving partition 2 of 2' "$dir/three.log"
job_wait
alone=$alone_odd
same_params "a job whose broker was killed"
rm -r "$dir/fetched"
job=$even
job_wait
alone=$alone_even
same_params "a job at the other desk"

total=$(for key in '' requester a b c; do
    printf '%s %s\n' "$(account_of "$key" free)" "$(account_of "$key" held)"
done | awk '{ sum += $1 + $2 } END { printf "%.6f", sum }')
[ "$total" = 1000.000000 ] || fail "of 1000 credits there are $total"
say "ok: the ledgers add up"

earned() { # WORKER VERB
    "$gradmill" "$2" --dir "$dir/$1" --json | sed -n '1s/.*\("last_hour".*"net":"[0-9.]*"\).*/\1/p'
}
earnings_agree() { [ -n "$(earned "$1" top)" ] && [ "$(earned "$1" top)" = "$(earned "$1" account)" ]; }
for name in a b c; do
    until_true earnings_agree $name
done
say "ok: top and account show the same earnings"
