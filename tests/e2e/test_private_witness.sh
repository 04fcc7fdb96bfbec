#!/bin/sh
# Tests a site's privacy budget with a witness that co-signs its log, set up as in
# docs/reference/privacy.md. Each step waits for the witness's signature, and a site that is
# restored from an old backup sends nothing.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/market.sh
. "$here/market.sh"
market_open "$1"
budget=$dir/site/private/budgets

vkey=$("$gradmill" log key --state "$dir/seen") || fail "the witness has no key"
cat >"$dir/policy.json" <<END
{ "buyers": ["$(key_hex requester)"], "columns": { "pulse": [40, 200] }, "classes": 2, "epsilon": 20, "delta": 1e-5,
  "witness": { "vkey": "$vkey", "checkpoint": "$dir/seen/checkpoint" } }
END
awk 'BEGIN { print "person,pulse,target"; for (i = 0; i < 47; i++) print i "," 60 + i "," i % 2 }' >"$dir/ward.csv"
card=$("$gradmill" data add ward "$dir/ward.csv" --policy "$dir/policy.json" --dir "$dir/site" --json | text_field card)
case $card in ward:*:2:50:*) ;; *) fail "47 people are told as $card" ;; esac

echo '{ "model_type": "gradmill-mlp", "inputs": 1, "hidden": [4], "outputs": 2 }' >"$dir/config.json"
job_begin() { # NAME SEED
    cat >"$dir/$1.json" <<END
{ "version": 1, "name": "$1", "model": { "config": "config.json", "init_seed": $2 },
  "data": { "kind": "private", "sets": [ "$card" ] },
  "train": { "steps": 3, "batch": 5, "optimizer": { "name": "sgd", "lr": 0.1 } } }
END
    job_submit "$1"
}
shows() { "$gradmill" data show --dir "$dir/site" 2>&1 | grep -q "$1"; }
witness_start() { start witness log witness "$budget/people/public" --state "$dir/seen" --follow; }
sent_expect() { # COUNT WHEN
    tokens_count site attestation
    [ "$kept" -eq "$1" ] || fail "$kept results have left $2"
}

# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start house
witness_start # before there is a log
until_true grep -q waiting "$dir/witness.log"
worker_start site
job_begin first 1
job_wait
sent_expect 3 "in three steps"
shows 'witness: has signed all' || fail "the ethics board is not told of the witness"
cp -a "$budget" "$dir/backup"

finish TERM witness
job_begin second 2
until_true shows 'witness: has not signed'
sent_expect 3 "while the witness was away"
witness_start
job_wait
sent_expect 6 "when he was back"
finish TERM site

mv "$budget" "$dir/newest"
mv "$dir/backup" "$budget"
until_true grep -q 'an old copy' "$dir/witness.log"
finish 0 witness
[ "$code" -eq 7 ] || fail "the witness ended with $code"
shows 'witness: .*an old copy' || fail "the ethics board is not told of the backup"
worker_start site
job_begin third 3
until_true grep -q 'an old copy, which would spend the budget twice' "$dir/site.log"
finish TERM site
sent_expect 6 "from a backup"
ask cancel "$job" >/dev/null 2>&1

rm -r "$budget"
mv "$dir/newest" "$budget"
witness_start
worker_start site
job_begin fourth 4
job_wait
sent_expect 9 "with the newest log back"
"$gradmill" data show --dir "$dir/site" >&2
