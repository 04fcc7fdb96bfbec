#!/bin/sh
# Runs an active and a standby broker on one PostgreSQL and one folder of blobs, or a bucket
# ($with_bucket). The active broker is killed, its successor is frozen until another has taken over,
# and finally the database crashes. The weights must still match those of local training.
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
job_write shared $steps 2 0.2 128
train_alone shared

first=$address
port_first=$port
port=$((port + 2))
while port_taken "$port"; do
    port=$((port + 2))
done
second=tcp://127.0.0.1:$port
address=$first,$second

standby_start() { # NAME ADDRESS
    name=$1
    listen=$2
    if [ -n "$with_bucket" ]; then
        set -- --dir "$dir/broker-$1" --blobs "$bucket_url" --blobs-at "$AWS_ENDPOINT_URL" # a disk of its own
    else
        set -- --dir "$dir/broker" --log "$dir/$1-log"
    fi
    : >"$dir/$name.log"
    start "$name" broker --open --listen "$listen" --segments "$segments" --key "$dir/broker.key" --house "$dir/house.key.pub" \
        --heartbeat 400ms --price 1 --json --store "$postgres_url" --standby "$@"
}

# The first broker becomes active at once, since no other broker uses the database yet.
standby_start one "$first"
until_true grep -q '"event":"ready"' "$dir/one.log"
standby_start two "$second"
until_true grep -q 'standby: .*in use by another broker' "$dir/two.log"
for name in house a b; do
    worker_start $name
done
operate credit "$dir/requester.key.pub" 1000 --json >/dev/null || fail "no credits"
job=$(ask submit "$dir/shared.json" --budget 900 --json | text_field job)
[ -n "$job" ] || fail "no job was submitted"

until_true job_at 5
finish KILL one
until_true grep -q '"event":"ready"' "$dir/two.log"
at=$(job_number step)
until_true job_at $((${at:-5} + 5))
say "ok: the second goes on at step ${at:-5} where the first was killed"

standby_start one "$first"
until_true grep -q 'standby: ' "$dir/one.log"
kill -STOP "$(pid_of two)"
until_true grep -q '"event":"ready"' "$dir/one.log"
kill -CONT "$(pid_of two)"
code=0
wait "$(pid_of two)" || code=$?
rm "$dir/two.pid"
[ "$code" -eq 7 ] || fail "who was overtaken ended with $code"
grep -q "a standby has taken over" "$dir/two.log" || fail "it does not say why it ended"
say "ok: who was frozen stops, and says why"

at=$(job_number step)
until_true job_at $((${at:-10} + 3))
postgres_stop immediate
sleep 1
postgres_start "$dir"
job_wait
same_params "two brokers, one killed, one frozen, and a database that fell over"

# The transparency log must verify, which shows that no credit was created or lost.
finish TERM one
log=$dir/one-log
[ -z "$with_bucket" ] || log=$dir/broker-one/log
"$gradmill" log verify "$log/public" >"$dir/verified.txt" || fail "the public log does not hold: $(cat "$dir/verified.txt")"

# Move the broker's state from PostgreSQL back into its own folder, and run without the database.
[ -z "$with_bucket" ] || mv "$dir/broker-one" "$dir/broker"
"$gradmill" broker move "$postgres_url" "$dir/broker" --json >"$dir/moved.json" || fail "the state does not move"
address=$first
port=$port_first
rm "$dir"/broker/needs-* # It also does without the bucket or its own log.
# shellcheck disable=SC2119 # The terms have moved with the state.
broker_start
job_wait
say "ok: the state moved to a file"
