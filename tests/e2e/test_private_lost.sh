#!/bin/sh
# A job with secure aggregation is run again without one of its three sites. The others must refuse
# to unmask the same round twice, the broker and the buyer must learn that the round was lost, and
# the remedy that the refusal suggests must work.
# shellcheck disable=SC2119 # none of the arguments
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

echo '{ "model_type": "gradmill-mlp", "inputs": 1, "hidden": [4], "outputs": 2 }' >"$dir/config.json"
awk 'BEGIN { print "person,x,target"; for (i = 0; i < 100; i++) print i "," i "," (i > 50) }' >"$dir/table.csv"

site_key() { "$gradmill" data key --dir "$dir/site$1"; }

site_add() { # SITE PEER PEER
    echo "{ \"peers\": [\"$(site_key "$2")\", \"$(site_key "$3")\"], \"epsilon\": 20, \"delta\": 1e-5, \"classes\": 2,
        \"buyers\": [\"$(key_hex requester)\"], \"columns\": { \"x\": [0, 100] } }" >"$dir/policy.json"
    "$gradmill" data add table "$dir/table.csv" --policy "$dir/policy.json" --dir "$dir/site$1" --json
}

site_add 1 2 2 2>&1 | grep -q 'at least 2 other sites, found 1' || fail "one peer counts twice"
site_add 1 2 1 2>&1 | grep -q 'at least 2 other sites, found 1' || fail "a site is its own peer"
"$gradmill" data remove table --dir "$dir/typo" 2>&1 | grep -q 'no dataset "table"' || fail "the cause is not named"
[ ! -e "$dir/typo" ] || fail "a mistyped folder was created"
sets=$({ site_add 1 2 3 && site_add 2 1 3 && site_add 3 1 2; } | sed 's/.*"card":\("[^"]*"\).*/\1/' | paste -sd,)

round_run() { # SEED LR
    cat >"$dir/job.json" <<END
{ "version": 1, "name": "once", "model": { "config": "config.json" }, "data": { "kind": "private", "sets": [ $sets ] },
  "train": { "steps": 1, "seed": $1, "batch": 30, "rounds": { "lr": $2, "combine": "secure" },
             "optimizer": { "name": "sgd", "lr": 1 } } }
END
    job_submit job
    until_true job_over
}

is_lost() { [ "$(job_text state)" != "done" ]; }
says_why() { job_says 'nothing was trained' && ask status "$job" | grep -q '1 of 1 rounds lost'; }

broker_start
for member in house site1 site2 site3; do
    worker_start $member
done
round_run 1 0.5
! is_lost || fail "a round of three sites is reported as lost"
finish TERM site3

round_run 2 0.5
says_why || fail "the buyer is not told: $(job_text text)"
grep -q 'round 1 was lost.*train.rounds.lr' "$dir/broker.log" || fail "the broker does not log it"
finish TERM broker
broker_start
{ is_lost && says_why; } || fail "a restart forgets the lost round"

round_run 2 0.501
! is_lost || fail "the remedy does not work"
say "ok: a lost round is reported, and another rounds.lr avoids it"
