#!/bin/sh
# mistakes.sh GRADMILL LAPTOP: checks that an owner's common mistakes with the service lose neither
# the key nor the pay, and that each is reported.
. tests/e2e/market.sh
. tests/features/service/lib.sh
. tests/features/service/laptop.sh
market_open "$1"
laptop_gpus "$2"
service_manager_start
job_write job 2 2 0
mint=EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v contract=0x1111111111111111111111111111111111111111
token=0x3333333333333333333333333333333333333333
broker_start --price 1000 --pays-on "solana:$mint:6" --pays-on "8453:$contract:6:$token"
cd "$dir" || fail "no folder"

lend() { run 0 service install --threads 1 --memory 64MiB --test-for 0 --no-mains --no-yield "$@"; }
top_says() { "$gradmill" top --json 2>/dev/null | grep -q -e "$1"; }
top_has() { top_says "$1" || fail "top lacks $1"; }
service_is_over() { ! service_do is-active; }

lend "broker $(key_hex broker) at $address" --dir first --no-idle --max-download 90Mbit --label 'a --b "c"'
unsaid Warning
key=$(key_hex first/worker)
operate credit requester.key.pub 100 >/dev/null || fail "no credits"
worker_start house
until top_says '"machine":{"paid":[1-9]'; do
    job=$(ask submit job.json --budget 1 --json 2>>buyer.log | text_field job)
    job_wait
done
finish TERM house

# ---- The broker's own contract, mint and token are refused as payout addresses. ----

run 3 payout $mint --chain solana
said 'own contract or mint'
run 3 payout $contract --chain 8453
run 3 payout $token --chain 8453
run 0 payout 0x2222222222222222222222222222222222222222 --chain 8453

# ---- A timed pause shows when it ends, and a pause of zero length does end. ----

before_s=$(date +%s)
run 0 pause --for 2h
said 'pause ends at 2'
run 0 top
said 'pause ends at 2'
end_s=$("$gradmill" top --json | number_field paused_until)
[ "${end_s:-0}" -ge $((before_s + 7198)) ] || fail "the pause ends too early"
[ "${end_s:-0}" -le $(($(date +%s) + 7202)) ] || fail "the pause ends too late"
run 0 pause
unsaid 'pause ends'
run 0 resume

# ---- Commands report a killed service, and the files that it has lost. ----

kill -KILL "$(pid_of service)"
until_true service_is_over
run 4 top
said 'journalctl --user -u gradmill-worker'
mv first/worker.key away.key
: >first/traffic
service_do start || fail "the service does not start with a new key"
grep -q 'NEW KEY' service.log || fail "the new key was not mentioned"
grep -q "stay with the key $key" service.log || fail "the earlier key was not named"
grep -qsx "$key" first/worker-*.key.pub || fail "the earlier public key is gone"
grep -q 'traffic is counted from 0 again' service.log || fail "the lost traffic was not mentioned"
top_has '"machine":{"paid":0,'
mv away.key first/worker.key
service_do restart || fail "the service does not start with its earlier key"
top_has '"machine":{"paid":[1-9]'
[ "$(key_hex first/worker)" = "$key" ] || fail "worker.key.pub is that of another key"

# ---- Changing the folder keeps the key, and harmful options are reported. ----

lend --dir second --for 9h --until "$(date -d '9 hours' +%H:%M)" --exit-when-idle 9h --lie gradient
top_has "\"worker\":\"$key\""
cmp first/worker.key second/worker.key || fail "the key depends on the old folder"
said "Its options: .*--max-download 90Mbit --label 'a --b \"c\"'"
for option in --for --until --exit-when-idle --lie; do said "Warning: $option "; done

# The installation must warn of a missing sensor exactly if the worker lacks it, which depends on
# this machine.
mkdir third
key_make third/worker
lend --reset --dir third --no-idle --max-temperature 150
top_has "\"worker\":\"$key\""
until_true top_says '"slots":\[{'
if top_says '"temperature_c"'; then unsaid 'sensor for its limit'; else said 'as now: cpu (--max-temperature)'; fi
run 0 service uninstall
said 'no longer runs'
run 4 top
unsaid 'is installed'

# ---- Without systemd, nothing claims to have stopped or changed a running worker. ----

tools=$dir/nothing
lend
unsaid 'still runs'
command=$(sed -n 's/^  (\(set -a .*\))$/\1/p' said.log)
run 4 top
said 'installed without systemd'
sh -c "$command" >by-hand.log 2>&1 &
echo $! >by-hand.pid
until_true top_says '"slots":\[{'
lend --max-upload 10Mbit
said 'still runs, and keeps the options'
run 0 service uninstall
said 'still runs.*gradmill finish'
unsaid 'no longer runs'

# ---- Switching brokers prints the command that shows the pay left at the old one. ----

tools=
finish TERM by-hand
lend --no-idle
unsaid 'earlier broker'
earlier=$address
port=$((port + 2))
while port_taken "$port"; do port=$((port + 2)); done
key_make second
start second broker --open --listen "tcp://127.0.0.1:$port" --dir second-state --key second.key --house house.key.pub --price 1 --json
until_true grep -q '"event":"ready"' second.log
lend "broker $(key_hex second) at tcp://127.0.0.1:$port" --no-idle
said "leaves its earlier broker.*$earlier"
eval "run 0 $(tr -s '\n ' '  ' <said.log | sed "s/.*run: gradmill \(account .* --broker [^ ]*\).*/\1/")"
said 'in escrow'
