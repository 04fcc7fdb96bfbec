#!/bin/sh
# Resumes federated jobs with secure aggregation that earlier releases stored halfway. They must
# give the same weights as under those releases. A dataset that allows version 1 of the protocol
# causes a warning, and upgrading it keeps its privacy budget.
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
        echo "{ \"peers\": [$peers], \"epsilon\": 20, \"delta\": 1e-5, \"classes\": 2, \"columns\": { \"x\": [0, 100] } }" >"$dir/policy.json"
        card=$("$gradmill" data add table "$dir/table.csv" --policy "$dir/policy.json" --dir "$dir/site$site" --json | text_field card)
        sets="$sets${sets:+, }\"$card\""
    done
    cat >"$dir/job.json" <<END
{ "name": "stored", "model": { "config": "config.json" }, "data": { "kind": "private", "sets": [ $sets ] },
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

sample_resume() {
    (cd "$dir" && rm -rf broker house site? fetched ./*.log)
    tar -xJf "$here/../stored/$1.txz" -C "$dir" --no-same-owner
    job=$(cat "$dir/job.txt")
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
! grep -q 'data upgrade' "$dir/site1.log" || fail "version 2 warns"
all_stop

sample_resume secagg1
grep -q 'gradmill data upgrade table --dir' "$dir/site1.log" || fail "the worker does not warn"
shown | grep -q 'gradmill data upgrade table --dir' || fail "data show does not warn"
finish TERM site1
before=$(shown --json 2>/dev/null)
old_line=$(echo "$before" | text_field card)
"$gradmill" data upgrade table --dir "$dir/site1" >/dev/null || fail "no upgrade"
[ "$(shown --json 2>&1 | sed 's/:v2"/"/; s/_v1":false/_v1":true/')" = "$before" ] || fail "the upgrade changed more than the line: $(shown)"
shown --json | grep -q '"allows_secagg_v1":false' || fail "it still allows version 1"
worker_start site1

# The old job file asks for version 1 of secure aggregation, which the site now refuses with a
# reason.
job_submit job
says_why() { ask status "$job" | grep -q 'refuses version 1 of secure aggregation'; }
until_true says_why
ask cancel "$job" >/dev/null || fail "the job cannot be cancelled"
[ "$(spent budget_steps)" = 12 ] || fail "a refusal cost something"

# Adding ":v2" to that site's line makes the job use version 2, which the other two sites already
# allow.
finish TERM site1
worker_start site1
sed -i "s/${old_line##*:}/&:v2/" "$dir/job.json"
job_submit job
job_wait
[ "$(spent budget_steps)" = 24 ] || fail "$(spent budget_steps) steps were paid for in all"
say "ok: the upgrade ends version 1 and keeps the budget"
