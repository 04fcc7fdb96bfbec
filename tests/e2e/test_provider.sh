#!/bin/sh
# Checks that a worker's earnings, traffic counters and paused state survive restarts of the worker
# and the broker.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"

own() { # VERB [OPTIONS]: of worker a
    verb=$1
    shift
    "$gradmill" "$verb" --dir "$dir/a" "$@"
}
own_says() { own top --json 2>/dev/null | grep -q "$1"; }
own_start() {
    start a worker --join "$line" --dir "$dir/a" --threads 1 --max-upload 80Mbit "$@"
    until_true own_says '"state"'
}
pay_rows() { COLUMNS=400 own "$1" | sed -En 's/^ *(earned|fee|escrow) +/\1 /p'; }
pay_agrees() { [ "$(pay_rows top)" = "$(pay_rows account)" ]; }
offered() { # host memory is told last, with the first request for a task
    ask offers --json >"$dir/offers.json" && grep -q '"host_memory_bytes":[1-9]' "$dir/offers.json"
}
uploaded() { own top --json | number_field up_bytes; }

market_open "$1"
job_write job 3 2 0
broker_start --price 1000 --fee 1.5% --currency euros
line="broker $(key_hex broker) at $address"
"$gradmill" price --join "$line" --threads 1 | grep -q 'up to .* euros per hour, .* euros per day' ||
    fail "price names no pay"
"$gradmill" price --join "$line" --threads 1 --memory 100000GiB --host-memory 1GiB --json \
    >"$dir/excess.json" 2>"$dir/excess.txt" || fail "price refuses a large --memory"
grep -q 'fits_with_host_memory' "$dir/excess.json" && fail "a CPU is credited with host memory"
grep -q '"Llama 3.1 70B","context":32768' "$dir/excess.json" && fail "price claims absent memory"
"$gradmill" price --join "$line" --threads 1 --memory 512MiB --json |
    grep -q '"fits":\[{"model":"SmolLM2-135M","context":512}\]' || fail "price does not say what fits"
operate credit "$dir/requester.key.pub" 5 >/dev/null || fail "no credits"
own_start --max-traffic 1GB --memory 100000GiB --host-memory 100000GiB
until_true own_says '"slots":\[{'
until_true offered
has=$("$gradmill" devices --json | sed 's,},\n,' | head -n 1 | number_field memory_bytes)
for field in memory_bytes host_memory_bytes; do
    [ "$(number_field $field <"$dir/offers.json")" -eq "$has" ] || fail "$(cat "$dir/offers.json")"
done
grep -q 'but cpu has only' "$dir/a.log" || fail "the worker does not say that it offers less"
job=$(ask submit "$dir/job.json" --budget 1 --json | text_field job)
worker_start house
job_wait
until_true own_says '"last_hour":"0\.[0-9]'
until_true pay_agrees
pay_rows top | grep -q '^fee 1.5% of new work; fees leave you 0\.[0-9]* euros' || fail "$(own top)"
[ "$(own top --json | number_field result_bytes)" -gt 0 ] || fail "no results were counted"

# An owner's pause must not be ended by SIGCONT, which systemd sends after SIGTERM.
sent=$(uploaded)
own pause >/dev/null
signal_taken a CONT
finish TERM a
finish KILL broker
own_start
own_says '"why":"paused by its owner"' || fail "the pause was lost"
grep -q 'starts paused, until gradmill resume' "$dir/a.log" || fail "it does not say that it is paused"
own_says '"known":false' || fail "earnings without a broker: $(own top)"
[ "$(uploaded)" -ge "$sent" ] || fail "the month's traffic was lost"
broker_start --price 1000 --fee 1.5% --currency euros
until_true own_says '"last_hour":"0\.[0-9]'
until_true pay_agrees
own pause --for 1h >/dev/null
finish KILL a
own_start --max-traffic 1MB
grep -q 'starts paused, until 2.* or gradmill resume' "$dir/a.log" || fail "the timed pause was lost"
own resume >/dev/null
until_true own_says 'monthly traffic cap of 1.00 MB; resumes on 2'

# The traffic cap resets in a new month. A job that would exceed it is declined before its data is
# fetched.
finish KILL a
echo "1000000000 999999999 999999999" >"$dir/a/traffic"
own_start --max-traffic 15MB
until_true own_says '"state":"idle".*"slots":\[{'
head -c 5000000 /dev/zero >"$dir/text.txt"
job_write large 2 2 0
finish TERM house
job=$(ask submit "$dir/large.json" --budget 1 --json | text_field job)
worker_start house
until_true grep -q 'monthly traffic cap does not leave' "$dir/a.log"
[ "$(own top --json | number_field down_bytes)" -lt 1000000 ] || fail "it fetched the data: $(own top)"
job_wait

finish TERM a
echo damaged >"$dir/a/traffic"
"$gradmill" worker --join "$line" --dir "$dir/a" --max-traffic 1GB 2>&1 | grep -q 'traffic is damaged' ||
    fail "a damaged count was not refused"
