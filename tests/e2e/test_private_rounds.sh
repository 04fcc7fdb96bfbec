#!/bin/sh
# Tests federated learning in rounds of several local steps, on three factories' growing tables of
# sensor readings. The broker takes the median of their updates, and tells the buyer what each site
# contributed.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/market.sh
. "$here/market.sh"
market_open "$1"
example=$here/../../examples/sensors
sites="1 2 3"

python3 "$example/make_readings.py" "$dir" || fail "no readings"
cp "$example/config.json" "$dir/"
sed "s/BUYER/$(key_hex requester)/" "$example/policy.json" >"$dir/named.json"
sed 's/"steps": [0-9]*/"steps": 12/' "$example/job.json" >"$dir/presses.json"
for site in $sites; do
    "$gradmill" data add "presses$site" "$dir/factory$site.csv" --policy "$dir/named.json" \
        --dir "$dir/site$site" --json >"$dir/site$site.txt" || fail "site $site keeps no data"
    sed -i "s/SITE $site/$(text_field card <"$dir/site$site.txt")/" "$dir/presses.json"
done

# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start house
for site in $sites; do
    worker_start "site$site"
done
# While the worker runs, append readings of one machine that is in the dataset and one that is not.
start follower data add presses1 "$dir/factory1.csv" --follow --dir "$dir/site1"
job_submit presses
printf '2026-12-02T00:00,press 7,50,4,1000,8,1\n2026-12-02T00:00,press 9999,50,4,1000,8,1\n' >>"$dir/factory1.csv"
stranger_told() { grep -q 'somebody who is not in the dataset' "$dir/follower.log"; }
until_true stranger_told
[ "$(wc -c <"$dir/site1/private/sets/presses1/joined")" = $((40 + 12 + 4 * 5)) ] || fail "the reading did not join"
job_wait
market_fetch
"$gradmill" verify "$dir/fetched" >/dev/null || fail "the files do not match their provenance"
"$gradmill" verify "$dir/fetched" --replay all 2>&1 | grep -q 'records no job' || fail "a federated job is replayed"
ask status "$job" --json >"$dir/status.txt"
# One of the two classes has 70 % of the records, so a constant prediction has a loss of 0.61.
loss=$(sed -n 's/.*"loss_validation":\([0-9.]*\).*/\1/p' "$dir/status.txt" | tail -n 1)
awk "BEGIN { exit !($loss < 0.5) }" || fail "it did not learn: $loss"
awk -F, 'NR > 1 { sum += $2 } END { exit !(NR == 4 && sum > 0) }' "$dir/fetched/sites.csv" ||
    fail "what the sites brought: $(cat "$dir/fetched/sites.csv")"
[ "$("$gradmill" data show --dir "$dir/site2" --json | number_field steps)" = 48 ] || fail "not each step was paid for"
say "ok: loss $loss; $(tr '\n' ' ' <"$dir/fetched/sites.csv")"
