#!/bin/sh
# Opens federated jobs with secure aggregation that earlier releases stored halfway. One of version 2
# must go on to the same weights as under its release. One of version 1 must end and keep its weights,
# and its job file must then run under version 2, on the same datasets and their remaining budgets.
#
#   test_private_stored.sh GRADMILL
#   test_private_stored.sh GRADMILL --make NAME     writes tests/stored/NAME.txz with that release
# shellcheck disable=SC1091,SC2154,SC2119 # what market.sh sets; none of the arguments
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/market.sh
. "$here/market.sh"
market_open "$1"
sites="1 2 3"

all_start() {
    broker_start
    for member in house site1 site2 site3; do
        worker_start $member
    done
}

all_stop() {
    for member in broker house site1 site2 site3; do
        finish KILL $member
    done
}

sites_make() {
    echo '{ "model_type": "gradmill-mlp", "inputs": 1, "hidden": [4], "outputs": 2 }' >"$dir/config.json"
    awk 'BEGIN { print "person,x,target"; for (i = 0; i < 100; i++) print i "," i "," (i > 50) }' >"$dir/table.csv"
    sets=
    for site in $sites; do
        peers=$(for other in $sites; do
            [ "$other" = "$site" ] || "$gradmill" data key --dir "$dir/site$other"
        done | sed 's/.*/"&"/' | paste -sd,)
        echo "{ \"buyers\": [\"$(key_hex requester)\"], 
            \"peers\": [$peers], \"epsilon\": 20, \"delta\": 1e-5, \"classes\": 2, \"columns\": { \"x\": [0, 100] } }" >"$dir/policy.json"
        card=$("$gradmill" data add table "$dir/table.csv" --policy "$dir/policy.json" --dir "$dir/site$site" --json | text_field card)
        sets="$sets${sets:+, }\"$card\""
    done
    cat >"$dir/job.json" <<END
{ "version": 1, "name": "stored", "model": { "config": "config.json" }, "data": { "kind": "private", "sets": [ $sets ] },
  "train": { "steps": 12, "batch": 30, "rounds": { "lr": 0.5, "combine": "secure" }, "optimizer": { "name": "sgd", "lr": 1 } } }
END
}

sample_make() {
    sites_make
    all_start
    job_submit job
    until_true job_at 2
    all_stop
    [ "$(spent steps)" -lt 12 ] || fail "the job had ended before it was stopped"
    echo "$job" >"$dir/job.txt"
    mkdir "$dir/sample"
    (cd "$dir" && tar -c broker ./*.key ./*.key.pub site?/private job.txt job.json config.json) | tar -xC "$dir/sample"
    all_start
    job_wait
    market_fetch
    echo "$params" >"$dir/sample/params.txt"
    tar --sort=name --owner=0 --group=0 -cJf "$here/../stored/$1.txz" -C "$dir/sample" .
}

shown() { "$gradmill" data show --dir "$dir/site1" "$@"; }
spent() { shown --json 2>/dev/null | number_field "$1"; }

sample_unpack() {
    (cd "$dir" && rm -rf broker house site? fetched ./*.log)
    tar -xJf "$here/../stored/$1.txz" -C "$dir" --no-same-owner
    job=$(cat "$dir/job.txt")
}

lacks_buyers() { ask status "$job" --json | grep -q 'waits for the sites.*names no buyers'; }

buyer_name() {
    for site in $sites; do
        "$gradmill" data buyers table "$dir/requester.key.pub" --dir "$dir/site$site" >/dev/null || fail "no buyer"
    done
}

# Until its sites name the buyer, the job waits and loses no round.
sample_resume() {
    sample_unpack "$1"
    shown | grep -q 'no job may use it' || fail "the site does not say that it lacks buyers"
    spent_before=$(spent budget_steps)
    all_start
    until_true lacks_buyers
    [ "$(spent budget_steps)" = "$spent_before" ] || fail "a dataset without buyers has computed"
    all_stop
    buyer_name
    all_start
    job_wait
    market_fetch
    [ "$params" = "$(cat "$dir/params.txt")" ] || fail "$1 ends in other weights"
    [ "$(spent budget_steps)" = 12 ] || fail "$1: $(spent budget_steps) steps were paid for"
    say "ok: $1 goes on"
}

if [ "${2:-}" = --make ]; then
    sample_make "$3"
    exit
fi

sample_resume secagg2
all_stop

# The stored datasets open as version 2, even with a policy that allows version 1.
sample_unpack secagg1
sed -i 's/{/{ "allow_secagg_v1": true,/' "$dir/site1/private/sets/table/policy.json"
buyer_name
card=$(shown --json | text_field card)
[ "$card" != "${card%+*}" ] || fail "the card lacks the digest of its columns: $card"
card=${card%+*}
grep -qF "\"${card%:v2}\"" "$dir/job.json" || fail "the dataset has another card: $card"
[ "$card" != "${card%:v2}" ] || fail "the card lacks the protocol's version: $card"
spent_before=$(spent budget_steps)
[ "$spent_before" -ge 2 ] || fail "the spent budget was lost"
[ "$(spent steps)" = "$spent_before" ] || fail "the dataset has another root"

all_start
until_true job_over
[ "$state" = failed ] || fail "the job of version 1 is $state"
job_at 2 || fail "the job of version 1 has lost its steps"
ask fetch "$job" --job "$dir/job.json" --out "$dir/last" >"$dir/fetch.log" 2>&1 || fail "its last weights were not fetched"
"$gradmill" verify "$dir/last" >"$dir/verify.log" 2>&1 || fail "its result does not verify"
ask fetch "$job" --state --out "$dir/way" >"$dir/fetch.log" 2>&1 || fail "its state was not fetched"
! ask submit --state "$dir/way" >"$dir/submit.log" 2>&1 || fail "the broker took a job of version 1"
tr -s '\n ' ' ' <"$dir/submit.log" | grep -q 'version 1 of secure aggregation' || fail "the refusal gives no reason"
[ "$(spent budget_steps)" = "$spent_before" ] || fail "a site has worked for the job of version 1"
say "ok: secagg1 has ended, and keeps its weights"

job_submit job
job_wait
[ "$(spent budget_steps)" = $((spent_before + 12)) ] || fail "$(spent budget_steps) steps were paid for in all"
say "ok: its unchanged job file runs, and adds to the spent budget"
