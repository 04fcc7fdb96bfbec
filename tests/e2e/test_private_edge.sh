#!/bin/sh
# Tests a federated site on a small device with 512 MB of memory. It has a million sensor readings,
# gets more through a pipe, and loses its network for longer than the broker's timeout. GM_E2E_EDGE
# may name another gradmill for that site, such as one for arm64 under qemu.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/market.sh
. "$here/market.sh"
market_open "$1"
example=$here/../../examples/sensors
printf '#!/bin/sh\nulimit -d 500000 && exec "%s" "$@"\n' "$1" >"$dir/small"
chmod +x "$dir/small"
edge=${GM_E2E_EDGE:-$dir/small}

python3 "$example/make_readings.py" "$dir" || fail "no readings"
awk 'NR == 1 { print; next } { row[count++] = $0 } END { for (i = 0; i < 1000000; i++) print row[i % count] }' \
    "$dir/factory1.csv" >"$dir/million.csv"
mv "$dir/million.csv" "$dir/factory1.csv"
cp "$example/config.json" "$dir/"
sed "s/BUYER/$(key_hex requester)/" "$example/policy.json" >"$dir/named.json"
sed 's/"steps": [0-9]*/"steps": 20/' "$example/job.json" >"$dir/presses.json"

# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start house
for site in 3 2 1; do
    [ $site != 1 ] || gradmill=$edge
    "$gradmill" data add "presses$site" "$dir/factory$site.csv" --policy "$dir/named.json" \
        --dir "$dir/site$site" --json >"$dir/site$site.txt" || fail "site $site keeps no data"
    sed -i "s/SITE $site/$(text_field card <"$dir/site$site.txt")/" "$dir/presses.json"
    worker_start "site$site"
done
gradmill=$1
until_true grep -q 'slot 0' "$dir/site1.log"

steps_of() { "$gradmill" data show --dir "$dir/$1" --json | number_field steps; }
has_done() { [ "$(steps_of "$1")" -ge "$2" ]; }
job_submit presses
until_true has_done site1 8
kill -STOP "$(pid_of site1)"
before=$(steps_of site1)
echo '2026-12-02T00:00,press 7,50,4,1000,8,1' | "$edge" data add presses1 - --follow --dir "$dir/site1" ||
    fail "no reading came through the pipe"
[ "$(wc -c <"$dir/site1/private/sets/presses1/joined")" = $((40 + 12 + 4 * 5)) ] || fail "the reading did not join"
until_true has_done site2 $((before + 12)) # the others go on
kill -CONT "$(pid_of site1)"
job_wait
has_done site1 $((before + 8)) || fail "it did not come back"
loss=$(ask status "$job" --json | sed -n 's/.*"loss_validation":\([0-9.]*\).*/\1/p' | tail -n 1)
awk "BEGIN { exit !($loss < 0.5) }" || fail "it did not learn: $loss"
say "ok: loss $loss; the device did $(steps_of site1) of $(steps_of site2) steps in" \
    "$(awk '/^VmHWM/ { print int($2 / 1024) }' "/proc/$(pid_of site1)/status") MiB"
