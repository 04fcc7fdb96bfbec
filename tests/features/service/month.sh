#!/bin/sh
# month.sh GRADMILL LAPTOP: a month of two providers and a buyer, on a shifted clock. It has an
# installation, new terms, an outage, an upgrade and the payment, and every statement must agree
# with the ledger that examples/ledger.py recomputes from the broker's public log.
. tests/e2e/market.sh
. tests/features/service/lib.sh
. tests/features/service/laptop.sh
market_open "$1"
laptop_gpus "$2"
set -- /usr/lib/*/faketime/libfaketimeMT.so.1
[ -f "$1" ] || { say "SKIPPED: libfaketime is missing" && exit 77; }
examples=$PWD/examples page=127.0.0.1:$(port_from $((port + 2)))
service_manager_start
cd "$dir" || fail "no folder"
job_write job 4 2 0
job_write long 40 2 0
train_alone long

day_set() { printf '%+d\n' $(($(date -u -d "$1 12:00" +%s) - $(env -u LD_PRELOAD date +%s))) >clock.new && mv clock.new clock; }
day_set 2031-03-01
export LD_PRELOAD="$1" FAKETIME_TIMESTAMP_FILE="$dir/clock" FAKETIME_CACHE_DURATION=1 DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0

day_begin() { # DATE OPTION...
    [ ! -f broker.pid ] || finish TERM broker
    day_set "$1"
    shift
    broker_start --http "$page" --public-page "$@"
}
state_is() { "$gradmill" top --json 2>/dev/null | grep -q "\"state\":\"$1\""; }
shows() { "$gradmill" top >said.log 2>&1 && says "$1"; }
earned() { operate account "$1" --json | sed -n 1p | text_field earned; }
both_earn() {
    before_laptop=$(earned laptop) before_desk=$(earned desk)
    while [ "$(earned laptop)" = "$before_laptop" ] || [ "$(earned desk)" = "$before_desk" ]; do
        ! late || fail "a provider earns nothing"
        job=$(ask submit job.json --budget 2000 --json 2>>buyer.log | text_field job)
        job_wait
    done
}

# ---- Each provider runs the command that its invitation prints. ----

day_begin 2031-03-01 --closed --price 2000000000 --fee 10% --currency euros
operate members add requester.key.pub --name vision >/dev/null || fail "no buyer"
operate credit vision 100000 >/dev/null 2>&1 || fail "no credits"
worker_start house
command=$(operate invite --role worker --name laptop | grep -o 'service install .*')
eval "run 0 $command --test-for 0 --no-idle --no-mains --no-yield --max-traffic 100GB"
line=$(operate invite --role worker --name desk --json | text_field line)
start desk worker --join "$line" --dir desk --threads 1
until_true state_is idle
until_true grep -q "has joined by invitation as desk" broker.log
both_earn

# ---- The fee doubles after a day's notice. ----

day_begin 2031-03-10 --fee 20%
until_true shows 'new terms from 2031-03-11.* a fee of 20% (now 10%)'
both_earn
day_begin 2031-03-12
both_earn

# ---- The broker dies during a job, and is away for two days. ----

job=$(ask submit long.json --budget 20000 --json 2>>buyer.log | text_field job)
until_true job_at 2
finish KILL broker
until_true state_is unreachable
day_begin 2031-03-14
job_wait
same_params "a job across the outage"

# ---- The laptop's owner hears of a new version, and installs it from another folder. ----

day_begin 2031-03-31 --recommend '99.0.0 https://gradmill.example/get' --message 'Payday is the 9th.'
until_true shows 'recommends version 99.0.0.*Payday is the 9th'
mkdir newer && cp "$gradmill" newer/
gradmill=$dir/newer/gradmill
run 0 service install --test-for 0
[ "$(readlink "/proc/$(pid_of service)/exe")" = "$gradmill" ] || fail "the old program still runs"
run 0 service status
said '--max-traffic 100GB'
both_earn
curl -s "http://$page/v1/public" >public.json

# ---- The operator pays, once March's last pay has left escrow. ----

day_begin 2031-04-09
is_released() { [ "$(operate account --all --json | grep -c '"held":"0"')" -eq 3 ]; }
until_true is_released
operate account --all --csv >pay.csv || fail "no list"
for _ in 1 2; do operate debit --from pay.csv >/dev/null || fail "the list cannot be booked"; done
day_begin 2031-04-10
for period in 2031-03 2031-04 2031-03-01:2031-03-10; do
    set -- --from "${period%:*}" --to "${period#*:}" --json
    { "$gradmill" account "$@" >"laptop-$period.json" && "$gradmill" account --dir desk "$@" >"desk-$period.json" &&
        ask account "$@" >"vision-$period.json" && operate account "$@" >"operator-$period.json"; } || fail "no statement for $period"
done
finish TERM broker
/usr/bin/python3 "$examples/ledger.py" broker/log/public >ledger.txt || fail "the log does not add up"
python3 - <<'END' || fail "the month does not add up: $(cat ledger.txt pay.csv public.json)"
import csv, json
from decimal import Decimal as D

def statement(who, period):
    account, *entries, sums = map(json.loads, open(f"{who}-{period}.json"))
    items = {item: D(amount) for item, amount in sums["sums"].items()}
    assert D(sums["closing"]) - D(sums["opening"]) == sum(items.values()) == sum(D(e["credits"]) for e in entries)
    return {"key": account["key"], "opening": D(sums["opening"]), "closing": D(sums["closing"]), **items}

days = [line.split() for line in open("ledger.txt") if line.startswith("2031-")]

def ledger(last_day):
    """Returns what the log has for all keys together, available and in escrow."""
    _, _, free, held, budgets, _ = [row for row in days if row[0] <= last_day][-1]
    assert D(budgets) == 0
    return D(free) + D(held)

listed = {row["name"]: D(row["amount"]) for row in csv.DictReader(open("pay.csv"))}
march, april = ({who: statement(who, period) for who in ("laptop", "desk", "vision", "operator")} for period in ("2031-03", "2031-04"))
for month, last_day in (march, "2031-03-31"), (april, "2031-04-30"):
    assert sum(month[who]["closing"] for who in ("laptop", "desk", "vision")) == ledger(last_day), last_day
for who, first in march.items():
    assert (first["opening"], first["closing"]) == (0, april[who]["opening"]), who
assert sum(each["closing"] for each in april.values()) + sum(listed.values()) == march["vision"]["credit"] == 100000
assert listed.keys() == {"laptop", "desk"}
for who, paid in listed.items():
    early, pay = statement(who, "2031-03-01:2031-03-10")["pay"], march[who]["pay"]
    assert 0 < early < pay and "pay" not in april[who] and april[who]["debit"] == -paid
    assert -D("1e-6") < early * D("0.9") + (pay - early) * D("0.8") - paid < D("0.010001"), who
shown = json.load(open("public.json"))["models"]
assert len(shown) == 2 and "Fake 0" in str(shown) and all(D(str(row["pay"])) > 0 for row in shown)
END
