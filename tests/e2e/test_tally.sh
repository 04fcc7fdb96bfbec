#!/bin/sh
# A worker's own counters of pay and energy (tally.json) must stay correct when another version, key
# or broker has used its folder, when the broker has forgotten its leases, and while old receipts
# are still being read.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
# shellcheck source=tests/e2e/top.sh
. "$(dirname "$0")/top.sh"

lend() { # BROKER KEY: stops the worker that runs
    lent_to=$1 lent_by=$2
    [ ! -f "$dir/pc.pid" ] || finish TERM pc
    start pc worker --join "broker $(key_hex "$lent_to") at $address" --key "$dir/$lent_by.key" --dir "$dir/pc" \
        --threads 1 --power-price 0.0000001 --watts 1
    until_true holds pc '"machine" in globals()'
}
earn() {
    paid=$(value pc 'machine["paid"]')
    until holds pc "machine['paid'] > $paid"; do
        ! late || fail "the machine was not paid"
        job=$(ask submit "$dir/job.json" --budget 1 --json 2>>"$dir/submit.log" | text_field job)
        job_wait
    done
    until_true holds pc 'machine["pending"] == 0'
}

market_open "$1"
key_make pc
key_make other
broker_start --price 1000
operate credit "$dir/requester.key.pub" 50 >/dev/null || fail "no credits"
worker_start house
job_write job 6 4 0

# Imitate an older version, which adds receipts but does not update tally.json.
lend broker pc
earn
metered=$(value pc 'energy["pay"]')
finish TERM pc
cp "$dir/pc/tally.json" "$dir/saved.json"
lend broker pc
earn
pay=$(value pc 'machine["pay"]')
finish TERM pc
cp "$dir/saved.json" "$dir/pc/tally.json"
lend broker pc
check pc "machine['pay'] == '$pay' and 0 < D(energy['pay']) == D('$metered') < D('$pay')"
say "ok: pay whose energy is missing is not net pay"

lend broker other
check pc 'machine["paid"] == 0 and D(machine["pay"]) == D(energy["pay"]) == D(energy["cost"]) == 0'
lend broker pc
check pc "machine['pay'] == '$pay'"
finish TERM broker
lend other pc
check pc 'machine["paid"] == 0 and D(machine["pay"]) == 0'
finish TERM pc
broker_start --price 1000
lend broker pc
check pc "machine['pay'] == '$pay'"
say "ok: keys and brokers do not mix"

# Add pending results that the broker does not know, as after a restore from a backup.
finish TERM pc
finish TERM broker
python3 -c 'import json, sys, time
tally = json.load(open(sys.argv[1]))
tally["open"] = {f"{i + 1:032x}": {"time": int(time.time()), "price": 1, "flops": 1} for i in range(200)}
json.dump(tally, open(sys.argv[1], "w"))' "$dir/pc/tally.json"
lend broker pc
until_true holds pc 'len(slots) == 1'
check pc 'machine["pending"] == 200'
finish TERM pc
[ "$(wc -c <"$dir/pc/receipts/unsettled")" -eq $((200 * 16)) ] || fail "some leases were not kept"
broker_start --price 1000
lend broker pc
until_true holds pc 'machine["pending"] == 0'
check pc "machine['unknown'] == 200 and machine['pay'] == '$pay'"
shows pc '^machine .* 0 pending, 200 with an unknown verdict' || fail "top does not show the forgotten results"
say "ok: results that the broker has forgotten are not pending"

# Make more receipts than the worker can read during the test, given that it pauses after every 256
# KiB.
finish TERM pc
cat "$dir"/pc/receipts/*.cborseq >"$dir/receipts"
python3 -c 'import os, sys
tokens = open(sys.argv[1], "rb").read()
open(sys.argv[1], "wb").write(tokens * (1 + (16 << 20) // len(tokens)))
for i in range(1000):
    os.link(sys.argv[1], f"{sys.argv[2]}/old{i}.cborseq")' "$dir/receipts" "$dir/pc/receipts"
lend broker pc
check pc 'machine["counting"]'
shows pc '^machine still counts its receipts' || fail "top does not say that its counts are partial"
rm "$dir"/pc/receipts/old*
until_true holds pc 'not machine["counting"]'
say "ok: partial counts are named as such"
