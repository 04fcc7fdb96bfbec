#!/bin/sh
# Checks that an owner can see whether a machine is profitable. The worker's own counts match the
# ledger, even with a shared key and after a crash. It declines work that would lose money, and
# `top` names a device that yields to another program or has no power sensor.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
# shellcheck source=tests/e2e/top.sh
. "$(dirname "$0")/top.sh"

lend() { # NAME OPTIONS...: all with one key
    lender=$1
    shift
    start "$lender" worker --join "$line" --key "$dir/shared.key" --dir "$dir/$lender" --threads 1 "$@"
    until_true holds "$lender" 'len(slots) == 1'
}
job_run() {
    job=$(ask submit "$dir/$1.json" --budget 1 --json 2>>"$dir/submit.log" | text_field job)
    job_wait
}
# Each machine rounds its pay down separately, so their sum may be one nano-credit short of the
# ledger.
ledger_agrees() {
    holds b 'machine["pending"] == machine["unknown"] == 0' && other_pay=$(value b 'machine["pay"]') &&
        other_paid=$(value b 'machine["paid"]') &&
        operate account "$dir/shared.key.pub" --json >"$dir/ledger.json" &&
        holds a "machine['pending'] == machine['unknown'] == 0 and
            0 <= D(earnings['total']) - D(machine['pay']) - D('$other_pay') <= D('1e-9') and
            machine['paid'] + $other_paid == $(grep -c '"kind":"pay"' "$dir/ledger.json")"
}

market_open "$1"
mode_choose "${2:-}"
key_make shared
page=127.0.0.1:$(port_from $((port + 2)))
line="broker $(key_hex broker) at $address"
broker_start --price 1000 --fee 10% --currency euros
operate credit "$dir/requester.key.pub" 50 >/dev/null || fail "no credits"
worker_start house
job_write job $((6 * pace)) 4 0

# The CPU's power sensor may or may not be readable here, so the exact wattage is not checked.
"$gradmill" price --join "$line" --threads 1 --power-price 0.25 --watts 200 --json >"$dir/price.json"
python3 -c 'import json, sys
p = json.load(sys.stdin)
assert p["watts"] > 0 and abs(p["cost_per_hour"] - p["watts"] / 4000) < 1e-9
assert abs(p["net_per_hour"] + p["cost_per_hour"] - p["per_hour"]) < 1e-6' <"$dir/price.json" ||
    fail "price: $(cat "$dir/price.json")"

lend a --power-price 0.25 --watts 200 --http "$page"
lend b --slot 1 --power-price 0.25
until holds a 'machine["paid"] > 0 and energy["joules"] > 0' && holds b 'machine["paid"] > 0'; do
    ! late || fail "not both machines were paid"
    job_run job
done
until_true ledger_agrees
check a 'D(energy["net"]) == D(energy["pay"]) - D(energy["cost"])'
check a 'abs(D(energy["pay"]) - D(machine["pay"]) * D("0.9")) <= D("1e-9")'
check a 'abs(float(energy["cost"]) / 0.25 * 3.6e6 - energy["joules"]) < 1'
shows a '^energy .* kWh since .*, which cost 0\.[0-9]* euros' || fail "top shows no cost"
serves /metrics "^gradmill_worker_net_credits $(value a 'energy["net"]')$" || fail "no metric of the net pay"
if holds b '"power_w" not in slots[0]'; then
    shows b '^warning cpu: .*--watts' || fail "a device without a sensor counts as free"
    "$gradmill" price --join "$line" --threads 1 --power-price 0.25 | grep -q 'cost is unknown: give --watts' ||
        fail "price counts a device without a sensor as free"
fi
if [ $segments = always ]; then
    grep -q ': ran [0-9]* step' "$dir/a.log" || fail "no segment has run"
fi
say "ok: two machines of one key add up to its ledger"

# The counters of pay must survive a crash, and those of energy a restart.
paid=$(value a 'machine["paid"]') joules=$(value a 'energy["joules"]')
finish TERM a
lend a --power-price 0.25 --watts 200
check a "machine['paid'] == $paid and energy['joules'] >= $joules"
until holds a "machine['paid'] > $paid"; do job_run job; done
finish KILL a
lend a --power-price 0.25 --watts 200
until_true ledger_agrees
say "ok: the counts outlast a restart and a crash"
[ $segments = never ] || exit 0 # Below, no worker would be left to run a segment.

# Work under the profile fast/1 cannot be verified, so it is unpaid. It takes --no-paid-only, and
# no --power-price, for a machine to accept it.
finish TERM b
lend b --slot 1 --no-paid-only
sed 's,exact-f32/1,fast/1,' "$dir/job.json" >"$dir/fast.json"
for options in '' '--no-paid-only --power-price 0.25 --watts 200'; do
    finish TERM a
    # shellcheck disable=SC2086 # several words
    lend a $options
    unpaid=$(value b 'machine["unpaid"]')
    until holds b "machine['unpaid'] > $unpaid"; do
        ! late || fail "no unpaid work was counted"
        job_run fast
    done
    check a 'machine["unpaid"] == 0'
done
until_true ledger_agrees

# This sample of tally.json records a power draw of 200 W for 1 kFLOP/s of paid work, which cannot
# be profitable.
finish TERM a
finish TERM b
mkdir "$dir/c"
: >"$dir/c/lock"
sed -e "s/\"time\":[0-9]*/\"time\":$(date +%s)/g" -e "s/\(\"broker\":\"\)[0-9a-f]*/\1$(key_hex broker)/" \
    -e "s/\(\"worker\":\"\)[0-9a-f]*/\1$(key_hex shared)/" "$(dirname "$0")/../stored/tally1.json" >"$dir/c/tally.json"
lend c --power-price 0.25 --slot 2
check c 'machine["paid"] == 41 and machine["returned"] == 2 and energy["net"] == "-0.16"'
until_true shows c 'declines work that would lose money: at 200 W and a paid .* the broker pays 1000 euros'
until_true shows c 'minimum price'
job_run job
! has_tokens c lease || fail "it took work that loses money"
finish TERM c
say "ok: work that loses money is declined"

# The worker gives up its only device while a program named in --yield-to runs.
game=game$$
cp "$(command -v sleep)" "$dir/$game"
lend a --yield-to "$game" --http "$page"
"$dir/$game" "$patience_s" &
echo $! >"$dir/game.pid"
until_true holds a 'slots[0]["condition"] == "yields"'
shows a "^warning cpu: yields to $game" || fail "top does not name the device that yields"
serves /healthz "^warning: cpu: yields to $game" || fail "/healthz does not name the device that yields"
serves /metrics '^gradmill_worker_device_state{device="cpu",state="yields"} 1' || fail "no metric of the yield"
finish TERM game
until_true holds a 'slots[0]["condition"] == ""'
"$gradmill" pause --dir "$dir/a" --device gpus 2>&1 | grep -q 'no device "gpus"' || fail "a CPU counts as a GPU"
"$gradmill" pause --dir "$dir/a" --device CPU,cpu:0 >/dev/null || fail "pause refuses the names that worker takes"
check a 'why == "paused by its owner"'
finish TERM a

# The owner suspends the worker while it holds a lease, which it must then return. The policy's
# program sends the signal, since the worker holds the lease while that runs.
printf '#!/bin/sh\nkill -USR1 %s\nsleep 4\necho 0\n' "\$(cat '$dir/a.pid')" >"$dir/decide"
chmod +x "$dir/decide"
echo "ask $dir/decide" >"$dir/policy"
lend a --policy "$dir/policy"
check a 'why == "paused by its owner"'
returned=$(value a 'machine["returned"]')
"$gradmill" resume --dir "$dir/a" --device cpu >/dev/null
until holds a "machine['returned'] > $returned"; do
    ! late || fail "no returned lease was counted"
    kill -CONT "$(pid_of a)"
    job_run job
done
