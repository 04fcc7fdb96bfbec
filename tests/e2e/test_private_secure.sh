#!/bin/sh
# Three factories train with secure aggregation, so that the broker sees only masked updates, which
# look random, and their sum. One site leaves for good in the middle, and the others continue.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/market.sh
. "$here/market.sh"
market_open "$1"
example=$here/../../examples/sensors
sites="1 2 3"

python3 "$example/make_readings.py" "$dir" || fail "no readings"
cp "$example/config.json" "$dir/"
sed 's/"steps": [0-9]*/"steps": 12/; s/"median"/"secure"/' "$example/job.json" >"$dir/presses.json"
for site in $sites; do
    "$gradmill" data key --dir "$dir/site$site" >"$dir/site$site.peer" || fail "site $site has no key"
done
for site in $sites; do
    peers=$(for other in $sites; do [ "$other" = "$site" ] || sed 's/.*/"&"/' "$dir/site$other.peer"; done | paste -sd,)
    sed "s/^{/{ \"peers\": [$peers],/; s/BUYER/$(key_hex requester)/" "$example/policy.json" >"$dir/policy$site.json"
    "$gradmill" data add "presses$site" "$dir/factory$site.csv" --policy "$dir/policy$site.json" \
        --dir "$dir/site$site" --json >"$dir/site$site.txt" || fail "site $site keeps no data"
    sed -i "s/SITE $site/$(text_field card <"$dir/site$site.txt")/" "$dir/presses.json"
done

grep -q ':v2+' "$dir/presses.json" || fail "a card lacks the protocol's version"

# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start house
for site in $sites; do
    worker_start "site$site"
done
sed 's/"secure"/"mean"/' "$dir/presses.json" >"$dir/seen.json"
ask submit "$dir/seen.json" >"$dir/said.txt" 2>&1 && fail "a job was taken that sees the results"
grep -q 'its policy names peers' "$dir/said.txt" || fail "it does not say why: $(cat "$dir/said.txt")"
job_submit presses

steps_done() { [ "$("$gradmill" data show --dir "$dir/site2" --json | number_field steps)" -ge "$1" ]; }
until_true steps_done 32 # of 4 each
finish KILL site3
job_wait
market_fetch
ask status "$job" --json >"$dir/status.txt"
# One of the two classes has 70 % of the records, so a constant prediction has a loss of 0.61.
loss=$(sed -n 's/.*"loss_validation":\([0-9.]*\).*/\1/p' "$dir/status.txt" | tail -n 1)
awk "BEGIN { exit !($loss < 0.55) }" || fail "it did not learn: $loss"
[ "$("$gradmill" data show --dir "$dir/site2" --json | number_field steps)" = 48 ] || fail "not each step was paid for"
say "ok: loss $loss, though one of three left"
