#!/bin/sh
# A site serves only the buyers that its policy names. Another key's job waits, says why, costs no
# budget and does not hold up a named buyer. It runs once the site has named that key.
# shellcheck disable=SC2119 # none of the arguments
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
cd "$dir" || exit 1
key_make friend

data() { "$gradmill" data "$@" --dir site; }
says_why() { ask status "$job" --json | grep -q 'waits for the sites.*table.*its policy names other buyers'; }
spent() { data show --json | number_field budget_steps; }

echo '{ "model_type": "gradmill-mlp", "inputs": 1, "hidden": [4], "outputs": 2 }' >config.json
awk 'BEGIN { print "person,x,target"; for (i = 0; i < 100; i++) print i "," i "," (i > 50) }' >table.csv
echo '{ "epsilon": 20, "delta": 1e-5, "classes": 2, "columns": { "x": [0.1, 100] } }' >nobody.json
! data add table table.csv --policy nobody.json 2>said.txt || fail "a policy without buyers was taken"
grep -q 'buyers: is missing' said.txt || fail "$(cat said.txt)"
sed "s/^{/{ \"buyers\": [\"$(key_hex friend)\"],/" nobody.json >policy.json
card=$(data add table table.csv --policy policy.json --json | text_field card)
cat >job.json <<END
{ "version": 3, "name": "table", "model": { "config": "config.json" }, "data": { "kind": "private", "sets": [ "$card" ] },
  "train": { "steps": 3, "batch": 30, "optimizer": { "name": "sgd", "lr": 1 } } }
END
sed 's/"lr": 1/"lr": 0.5/; s/"batch": 30/"batch": 20/' job.json >friend.json

broker_start
worker_start house
worker_start site
job_submit job
until_true says_why
ask status "$job" --json | grep -q 'sites that decline this job or its buyer: 1' || fail "the site is not named"
until_true grep -q "names other buyers.*$(key_hex requester)" site.log
[ "$(spent)" = 0 ] || fail "a stranger has spent the budget"

"$gradmill" submit friend.json --wait --key friend.key --broker "$address" --broker-key broker.key.pub >friend.log 2>&1 ||
    fail "the named buyer's job failed"
[ "$(spent)" = 3 ] || fail "$(spent) steps were spent, and the named buyer has 3"
[ "$(job_number step)" = 0 ] || fail "the stranger's job went on: $(job_text text)"
say "ok: only the named buyer is served"

! data buyers table requester.key.pub 2>said.txt || fail "the buyers changed beside a worker that would not notice"
finish TERM site
! data buyers table requester.key.pub missing.pub 2>said.txt || fail "a missing key was taken"
! data buyers table 2>said.txt || fail "no key was taken for a list"
! data buyers ../sets/table requester.key.pub 2>said.txt || fail "a path was taken for a name"
data show | grep -q "buyer: $(key_hex friend)" || fail "a refused command changed the buyers"
data buyers table requester.key.pub --json >shown.json || fail "the buyer was not named"
grep -qF "\"buyers\":[\"$(key_hex requester)\"]" shown.json || fail "the list was not replaced: $(cat shown.json)"
[ "$(text_field card <shown.json)" = "$card" ] || fail "the card has changed"
worker_start site
job_wait
[ "$(spent)" = 6 ] || fail "$(spent) steps were spent, and both jobs have 6"
say "ok: the waiting job runs once its buyer is named"
