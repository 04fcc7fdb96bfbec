#!/bin/sh
# Tests a worker that uses an invitation while its broker is down, and workers that are embedded in
# another program.
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
market_open "$(realpath "$1")"
host=$(realpath "$2")
job_write job 100000 2 0
job_write short 2 1 0

broker_start --closed
line=$(operate invite --role worker --name desk --json | text_field line)
finish TERM broker
top_says() { "$gradmill" top --dir "$dir/desk" --json 2>/dev/null | grep -q "$1"; }
start desk worker --join "$line" --dir "$dir/desk" --threads 1
until_true top_says 'to redeem its invitation'
finish INT desk
[ "$code" -eq 0 ] || fail "Ctrl-C while it waits for the broker gave exit code $code"
start desk worker --join "$line" --dir "$dir/desk" --threads 1
until_true top_says 'to redeem its invitation'
broker_start --closed
joined() { operate members | grep -q '^desk .* member  *worker'; }
until_true joined
until_true top_says '"slots":\[{'
grep -q "earnings go to the key $dir/desk/worker.key" "$dir/desk.log" || fail "the worker does not name the key that it made"
finish TERM broker
until_true top_says '"why":"[^"]*127.0.0.1'
finish TERM desk

rm -r "$dir/broker"
broker_access=--open
broker_start --segments never
job_submit job
worker_start house
mkdir -p "$dir/host/held"
cd "$dir/host" || exit 1
: >held/lock
echo 0 >held/paused
printf '#!/bin/sh\necho >>asked\necho 0\n' >decide
chmod +x decide
echo "ask $PWD/decide" >policy
code=0
timeout "$patience_s" "$host" "broker $(key_hex broker) at $address" policy=policy >"$dir/host.log" 2>&1 || code=$?
[ "$code" -ne 77 ] || exit 77
[ "$code" -eq 0 ] || fail "the host ended with $code"
[ "$(wc -l <asked)" -ge 2 ] || fail "the policy's command was not asked in both runs"
