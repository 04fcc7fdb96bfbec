#!/bin/sh
# Tests federated learning on the images of three hospitals, which never leave their sites. The
# model must improve on held-out data, the privacy budgets must be charged, and none of a hospital's
# data may reach the broker.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/market.sh
. "$here/market.sh"
market_open "$1"
example=$here/../../examples/private
sites="1 2 3"

python3 "$example/make_pictures.py" "$dir" || fail "no pictures"
cp "$example/config.json" "$dir/"

# job_make NAME STEPS: writes a job over the datasets that the three sites have announced.
job_make() {
    sed "s/\"xrays\"/\"$1\"/; s/\"steps\": [0-9]*/\"steps\": $2/" "$example/job.json" >"$dir/$1.json"
    for site in $sites; do
        sed -i "s/HOSPITAL $site/$(text_field card <"$dir/site$site.txt")/" "$dir/$1.json"
    done
}

sed "s/BUYER/$(key_hex requester)/" "$example/policy.json" >"$dir/named.json"
for site in $sites; do
    "$gradmill" data add "xrays$site" "$dir/hospital$site" --policy "$dir/named.json" \
        --dir "$dir/site$site" --json >"$dir/site$site.txt" || fail "site $site keeps no data"
done
job_make xrays 60

"$gradmill" train "$dir/xrays.json" --out "$dir/alone" 2>"$dir/said.txt" && fail "it trained alone on data that it has not"
grep -q 'stays at its sites' "$dir/said.txt" || fail "it does not say why: $(cat "$dir/said.txt")"

sed "s/HOSPITAL ./$(text_field card <"$dir/site1.txt")/g" "$example/job.json" >"$dir/twice.json"
"$gradmill" simulate "$dir/twice.json" 2>&1 | grep -q 'number 2: dataset "xrays1" is number 1 already' ||
    fail "a data set was taken twice"

# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start house
worker_start stranger
printf 'take owner=%s profile=private/1\nleave\n' "$(key_hex requester)" >"$dir/deals.txt"
for site in $sites; do
    worker_start "site$site" --policy "$dir/deals.txt"
done
# `gradmill offers` lists the sites' datasets with their privacy budgets.
offered() { ask offers --json | grep -F "$(text_field card <"$dir/site2.txt")" | grep -q 'epsilon 4 at delta 1e-05'; }
until_true offered
job_submit xrays
job_wait
ask status "$job" --json >"$dir/status.txt"
text_field profile <"$dir/status.txt" | grep -qx private/1 || fail "the profile is not said"
# With two classes, guessing gives a loss of ln 2 = 0.69, so the model must do better.
loss=$(sed -n 's/.*"loss_validation":\([0-9.]*\).*/\1/p' "$dir/status.txt" | tail -n 1)
awk "BEGIN { exit !($loss < 0.6) }" || fail "it did not learn: $loss"
say "ok: learnt from three sites, loss $loss on other pictures"

for site in $sites; do
    "$gradmill" data show --dir "$dir/site$site" --json >"$dir/shown.txt"
    [ "$(number_field steps <"$dir/shown.txt")" = 60 ] || fail "site $site: $(cat "$dir/shown.txt")"
done
[ "$(find "$dir/stranger/receipts" -name '*.cborseq' | wc -l)" = 0 ] || fail "a stranger was given a task"
# None of the sites' private blobs may appear at the broker or at another worker.
for file in "$dir"/site[123]/private/blobs/*; do
    ! find "$dir/broker" "$dir/house" "$dir/stranger" -name "${file##*/}" | grep -q . ||
        fail "the broker has ${file##*/}"
done

# If a site's privacy budget is too small for a job, the site says so and sends nothing.
for site in $sites; do
    finish TERM "site$site"
done
"$gradmill" data show --dir "$dir/site1" | sed -n 2p >&2
sed 's/"epsilon": [0-9.]*/"epsilon": 0.5/' "$dir/named.json" >"$dir/policy.json"
"$gradmill" data add xrays1 "$dir/hospital1" --policy "$dir/policy.json" --dir "$dir/site1" --json >"$dir/site1.txt"
job_make again 3
for site in $sites; do
    worker_start "site$site"
done
job_submit again
refused() { grep -q 'the privacy budget "people" is spent' "$dir/site1.log"; }
until_true refused
[ "$("$gradmill" data show --dir "$dir/site1" --json | number_field budget_steps)" = 60 ] || fail "it spent more"
say "ok: nothing leaves when a budget is spent"
# After a crash, `broker check` must miss no blob of a federated job, and the job continues.
finish KILL broker
"$gradmill" broker check "$dir/broker" >"$dir/said.txt" 2>&1 || fail "the broker misses something: $(cat "$dir/said.txt")"
# shellcheck disable=SC2119 # none of the arguments
broker_start
job_wait
say "ok: and the others go on"
